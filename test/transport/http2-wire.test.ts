// A calling node's HTTP/2 connection, while it does not know who answers.

import { expect, test } from "bun:test";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Http1Wire } from "../../src/transport/http1-wire.ts";
import { Http2Wire } from "../../src/transport/http2-wire.ts";
import type { WireAnswer } from "../../src/transport/peer-client.ts";
import { systemWorld } from "../../src/world.ts";

const settings = Buffer.from("000000040000000000", "hex");
/** HEADERS with the status 200. Flags: 4 leaves the stream open, 5 ends it. */
const head = (stream: number, flags: number): Buffer =>
  Buffer.of(0, 0, 1, 1, flags, 0, 0, stream >> 8, stream & 0xff, 0x88);

/** A question that has arrived, and the socket by which to answer it. */
async function asked<T = WireAnswer>(
  ask = (wire: Http2Wire) => wire.ask("/peer/v1/hello", {}, new Uint8Array(0)) as Promise<T>,
) {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const wire = new Http2Wire({ host: "127.0.0.1", port, tls: null }, systemWorld);
  const answer = ask(wire);
  const [socket] = (await once(server, "connection")) as [Socket];
  await once(socket, "data");
  socket.on("error", () => undefined).write(settings);
  server.close();
  return { answer, socket, [Symbol.dispose]: () => wire.close() };
}

test("ask() gives up on one who opens streams instead of answering", async () => {
  using call = await asked();
  call.socket.write(Buffer.concat(Array.from({ length: 20_000 }, (_, n) => head(2 * n + 2, 4))));
  expect(await call.answer.catch(String)).toContain("it sends more than it was asked for");
});

test("so does a stripe, whose connection has had no hello", async () => {
  const ended = Promise.withResolvers<unknown>();
  using call = await asked((wire) => wire.openStripe("append/0", {}, ended.resolve));
  call.socket.write(head(1, 4));
  (await call.answer).write(new Uint8Array(1_000_000));
  call.socket.end(Buffer.concat(Array.from({ length: 20_000 }, (_, n) => head(2 * n + 2, 4))));
  expect(String(await ended.promise)).toContain("it sends more than it was asked for");
});

test("a trusted stripe takes a proxy's window update for each of many small writes", async () => {
  const ended = Promise.withResolvers<unknown>();
  using call = await asked((wire) => wire.openStripe("append/0", {}, ended.resolve));
  call.socket.write(head(1, 4));
  (await call.answer).trust();
  const windowUpdate = Buffer.from("00000408000000000000000001", "hex");
  const lastData = Buffer.from("000000000100000001", "hex");
  call.socket.write(Buffer.concat([...Array<Buffer>(12_000).fill(windowUpdate), lastData]));
  expect(String(await ended.promise)).toContain("stripes/append/0 ended");
});

test("ask() gives up on one who sends only interim answers", async () => {
  using call = await asked();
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

test("ask() takes an answer behind a few frames that it did not ask for", async () => {
  using call = await asked();
  call.socket.write(Buffer.concat([head(2, 4), head(1, 5)]));
  expect(await call.answer).toMatchObject({ status: 200 });
});
