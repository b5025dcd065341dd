// A crowd without keys, each from an address of its own, beside one user who takes more than any of them. The bounds are made small.

import { describe, expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import { behindProxies } from "../../edge/http/forwarded.ts";
import { IncomingBody } from "../../edge/http/incoming-body.ts";
import { requestOf } from "../edge/web-door.ts";
import { serve, type ServeOptions } from "../../edge/serve.ts";
import { createDoor } from "../../edge/server/door.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { limits } from "../../src/limits.ts";
import { systemWorld as world } from "../../src/world.ts";
import { Line } from "../edge/line.ts";
import { until } from "../world/real-time.ts";
import { startSecureNode } from "./secure-node.ts";

async function open(bounds: Pick<ServeOptions, "connectionsMax" | "heldBytesMax" | "proxies">) {
  const secure = await startSecureNode({ kafka: null });
  const { broker, security } = secure.node;
  const door = createDoor({ broker, slabs: createSlabPool(), world, options: { security } });
  const served = await serve({ door, world, host: "127.0.0.1", port: 0, ...bounds });
  await secure.send(secure.admin, "POST /v1/topics", { name: "t" });
  const lines: Line[] = [];
  const call = (text: string, from?: string): Line => {
    lines.push(new Line(served.port, from));
    lines.at(-1)!.send(text);
    return lines.at(-1)!;
  };
  return {
    user: (line: string, more = "") =>
      call(`${line} HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer ${secure.admin}\r\n${more}\r\n`),
    crowd: (text: string) => Array.from({ length: 40 }, (_, i) => call(text, `127.0.1.${i + 1}`)),
    write: () =>
      secure.send(secure.admin, "POST /v1/topics/t/records", { records: [{ value: "news" }] }),
    async [Symbol.asyncDispose]() {
      for (const { socket } of lines) socket.destroy();
      await served.stop({ graceMs: 0 });
      await secure.stop();
    },
  };
}

const closedOf = (lines: readonly Line[]): number => lines.filter(({ closed }) => closed).length;

describe.if(process.platform === "linux")("strangers from many addresses", () => {
  test.each([[[]], [["127.0.0.1"]]])(
    "take no user's connection, with the proxies %j",
    async (proxies) => {
      await using port = await open({ connectionsMax: 20, proxies });
      const tails = Array.from({ length: 8 }, () => port.user("GET /v1/topics/t/tail"));
      await until(() => tails.every(({ text }) => text.includes(" 200 ")), "the tails to begin");
      const crowd = port.crowd("GET /livez HTTP/1.1\r\nHost: h\r\n\r\n");
      await until(() => closedOf([...tails, ...crowd]) >= 28, "room to be made");
      await port.write();
      await until(
        () => tails.every(({ text, closed }) => closed || text.includes("news")),
        "the record",
      );
      expect(closedOf(tails)).toBe(0);
    },
  );

  test("take no memory from a user's upload", async () => {
    await using port = await open({ heldBytesMax: () => 200_000 });
    const fields = "Content-Length: 90001\r\nExpect: 100-continue\r\n";
    const upload = port.user("POST /v1/topics/t/records", fields);
    await upload.until(() => upload.text.includes(" 100 "));
    upload.send("x".repeat(90_000));
    const crowd = port.crowd(`GET /livez HTTP/1.1\r\nX: ${"x".repeat(20_000)}`);
    await until(() => closedOf(crowd) >= 30, "room to be made");
    upload.send("x");
    await upload.until(() => upload.closed || upload.text.includes(" 200 "));
    expect(upload.text).toContain(" 200 ");
  });
});

test("behind a proxy, strangers with much under way leave users their room, and no more", async () => {
  await using secure = await startSecureNode({ kafka: null });
  const { broker, security } = secure.node;
  const { underWayBytesMax } = limits;
  Object.assign(limits, { underWayBytesMax: 1_000_000 });
  const door = createDoor({ broker, slabs: createSlabPool(), world, options: { security } });
  Object.assign(limits, { underWayBytesMax });
  const answer = behindProxies(["10.0.0.1"], (request) => door.answer(request));
  await secure.send(secure.admin, "POST /v1/topics", { name: "t" });
  await secure.allow("ANONYMOUS", "write", "topic", "t");
  async function write(from: string, more = {}): Promise<number> {
    const headers = { "x-forwarded-for": from, "content-type": "text/plain", ...more };
    const request = requestOf(new Request("http://h/v1/topics/t/records", { headers }));
    const body = new IncomingBody(40_000, { wanted: () => undefined, counted: () => undefined });
    body.fill(Buffer.alloc(40_000));
    return (await answer({ ...request, method: "POST", ip: "10.0.0.1", body })).status;
  }
  const key = { authorization: `Bearer ${secure.admin}` };
  const strangers = Array.from({ length: 30 }, (_, i) => write(`10.1.0.${i}`));
  const users = await Promise.all(Array.from({ length: 30 }, () => write("10.2.0.1", key)));
  expect(await Promise.all(strangers)).toContain(503);
  expect(users.filter((status) => status === 200)).toHaveLength(8);
  expect(await write("10.2.0.1", key)).toBe(200);
  door.close();
});
