// An upgraded node answers as the release before did until the level rises, and has the new routes and APIs from then on.

import { expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { routes } from "../../edge/server/door.ts";
import { parseAddress } from "../../src/address.ts";
import { apis } from "../../src/kafka/api-table.ts";
import { startNode } from "../../src/node/node.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { ask } from "../push/receiver.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

const keysOfLevel2 = [
  0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29,
  30, 31, 32, 33, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 55, 60, 61,
  65, 66, 68, 69, 74, 75,
];

/** As ApiVersions 0 tells them. */
async function keysAt(port: number): Promise<readonly number[]> {
  const socket = connect(port, "127.0.0.1");
  socket.write(Buffer.from("0000000a0012000000000001ffff", "hex"));
  const [answer] = (await once(socket, "data")) as [Buffer];
  socket.destroy();
  return Array.from({ length: answer.readInt32BE(10) }, (_, i) => answer.readInt16BE(14 + 6 * i));
}

/** Ids of the routes of level 3 that say so. */
async function refusedAt(url: string): Promise<readonly string[]> {
  const refused: string[] = [];
  for (const { id, method, path } of routes.filter(({ since }) => since === 3)) {
    const answer = await fetch(url + path.replaceAll(/\{\w+\}/g, "x"), { method });
    if ((await answer.text()).includes("unsupported_version")) refused.push(id);
  }
  return refused;
}

test("routes and Kafka's APIs of level 3 come with that level, without a restart", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-since-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  const http = parseAddress("127.0.0.1:0")!;
  const program = { levels: [2, 2] } as const;
  const older = await startNode({ storage: { dir }, http, version: "0.1.0", program });
  if ("heldBy" in older) throw new Error("The folder is held");
  await older.stop({ graceMs: 0 });

  const kafka = await sparePort();
  await using node = await startNodeProcess({ data: dir, args: ["--kafka", `127.0.0.1:${kafka}`] });
  expect(await keysAt(kafka)).toEqual(keysOfLevel2);
  const later = routes.filter(({ since }) => since === 3).map(({ id }) => id);
  expect(later).not.toBeEmpty();
  expect(await refusedAt(node.url)).toEqual(later);

  await fetch(`${node.url}/v1/cluster/level`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ action: "finish" }),
  });
  expect(await keysAt(kafka)).toEqual(apis.map(({ key }) => key));
  expect(await refusedAt(node.url)).toEqual([]);
}, 60_000);

test("a subscription decodes only from level 4 on, for a driver of 0.2.0 would pass its records over", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-since-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  const http = parseAddress("127.0.0.1:0")!;
  const program = { levels: [2, 3] } as const;
  const older = await startNode({ storage: { dir }, http, version: "0.2.0", program });
  if ("heldBy" in older) throw new Error("The folder is held");
  await older.stop({ graceMs: 0 });

  await using node = await startNodeProcess({ data: dir, args: ["--push-allow", "127.0.0.1"] });
  await ask(node, "POST /v1/topics/orders/records", { records: [{ value: "1" }] });
  const body = { group: "billing", topics: ["orders"], url: node.url, from: "latest" };
  const put = (decode: boolean) => ask(node, "PUT /v1/subscriptions/billing", { ...body, decode });
  const refused = { code: "unsupported_version" };
  expect(await put(true)).toMatchObject(refused);
  expect(await put(false)).toMatchObject({ http: 201 });
  expect(await put(true)).toMatchObject(refused);
  await ask(node, "POST /v1/cluster/level", { action: "finish" });
  expect(await put(true)).toMatchObject({ http: 200, decode: true });
}, 60_000);
