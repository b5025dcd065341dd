// A calling node's HTTP/2 connection, while it does not know who answers.

import { expect, test } from "bun:test";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Http1Wire } from "../../src/transport/http1-wire.ts";
import { Http2Wire } from "../../src/transport/http2-wire.ts";
import { systemWorld, type World } from "../../src/world.ts";
import { until } from "../world/real-time.ts";

const settings = Buffer.from("000000040000000000", "hex");
/** HEADERS with the status 200. Flags: 4 leaves the stream open, 5 ends it. */
const head = (stream: number, flags: number): Buffer =>
  Buffer.of(0, 0, 1, 1, flags, 0, 0, 0, stream, 0x88);

/** A question that has arrived, and the socket by which to answer it. */
async function asked(world: World) {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const wire = new Http2Wire({ host: "127.0.0.1", port, tls: null }, world);
  const answer = wire.ask("/peer/v1/hello", {}, new Uint8Array(0));
  const [socket] = (await once(server, "connection")) as [Socket];
  await once(socket, "data");
  socket.on("error", () => undefined).write(settings);
  server.close();
  return { answer, socket, [Symbol.dispose]: () => wire.close() };
}

test("ask() gives up on one who opens streams instead of answering", async () => {
  using call = await asked(systemWorld);
  call.socket.write(Buffer.concat([head(2, 4), head(4, 4)]));
  expect(await call.answer.catch(String)).toContain("it opens streams of its own");
});

test("ask() gives up on one who sends only interim answers", async () => {
  using call = await asked(systemWorld);
  // HEADERS with the status 103.
  const hint = Buffer.from("0000050104000000010803313033", "hex");
  call.socket.write(Buffer.concat([...Array.from({ length: 20_000 }, () => hint), head(1, 5)]));
  expect(await call.answer.catch(String)).toContain("it sends more than it was asked for");
});

test("so does ask() over HTTP/1.1", async () => {
  const answer = `${"HTTP/1.1 103 Hints\r\n\r\n".repeat(100)}HTTP/1.1 204 None\r\n\r\n`;
  const socket = { data: (to: Bun.Socket) => void to.write(answer) };
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket });
  const wire = new Http1Wire({ host: "127.0.0.1", port: server.port, tls: null }, systemWorld);
  const told = await wire.ask("/peer/v1/hello", {}, new Uint8Array(0)).catch(String);
  wire.close();
  expect(told).toContain("it sends only interim answers");
});

test("ask() waits for one who is only slow", async () => {
  let looks = 0;
  const setTimer: World["setTimer"] = (ms, look) => {
    looks += 1;
    return systemWorld.setTimer(ms, look);
  };
  using call = await asked({ ...systemWorld, setTimer });
  await until(() => looks > 3, "some looks at the connection");
  call.socket.write(head(1, 5));
  expect(await call.answer).toMatchObject({ status: 200 });
});
