// HTTP/2 on real sockets, over a handler that sends back what it gets.

import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, constants } from "node:http2";
import { connect as connectTcp } from "node:net";
import { speakHttp2 } from "../../../edge/http/http2.ts";
import { HttpServer } from "../../../edge/http/server.ts";
import { onNode } from "../../../src/sockets/listen.ts";
import { crowdingMs } from "../../../src/sockets/turn-costs.ts";
import { systemWorld } from "../../../src/world.ts";

test.each(["turns", "clock"] as const)(
  "uploads over HTTP/2 arrive whole: by turns, an offender's by the clock (%s)",
  async (pace) => {
    const waits = { turns: 0, clock: 0 };
    const server = new HttpServer({
      listen: await onNode({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true }),
      world: {
        ...systemWorld,
        isOffender: () => pace === "clock",
        setTimer(ms, work) {
          if (ms === crowdingMs) waits.clock += 1;
          return systemWorld.setTimer(ms, work);
        },
      },
      connectionsMax: 10,
      heldBytesMax: 1e9,
      speakHttp2,
      deferDear(work) {
        waits.turns += 1;
        systemWorld.defer(work);
      },
      async answer({ body }) {
        const chunks = [];
        for (let chunk = await body!.read(); chunk; chunk = await body!.read()) chunks.push(chunk);
        return { status: 200, headers: {}, body: Buffer.concat(chunks) };
      },
    });
    const session = connect(`http://127.0.0.1:${server.port}`);
    const comesBack = async (sent: Buffer): Promise<boolean> => {
      const stream = session.request({ ":method": "POST", ":path": "/" });
      stream.end(sent);
      return Buffer.concat(await Array.fromAsync<Buffer>(stream)).equals(sent);
    };
    const all = await Promise.all([1e6, 2e6, 3e6].map((bytes) => comesBack(randomBytes(bytes))));
    session.close();
    await server.stop(1_000);
    expect(all).toEqual([true, true, true]);
    expect(waits[pace]).toBeGreaterThan({ turns: 20, clock: 8 }[pace]);
  },
);

test.each(["its source fails", "others need the room"])(
  "an answer breaks off with an error when %s",
  async (why) => {
    const begun = Promise.withResolvers<void>();
    const body = (): ReadableStream<Uint8Array> =>
      new ReadableStream({
        start: (controller) => controller.enqueue(new Uint8Array(1)),
        async pull(controller) {
          await begun.promise;
          if (why === "its source fails") throw new Error(why);
          controller.enqueue(new Uint8Array(1e6));
        },
      });
    const server = new HttpServer({
      listen: await onNode({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true }),
      world: systemWorld,
      connectionsMax: 10,
      heldBytesMax: 1.5e6,
      speakHttp2,
      answer: () => ({ status: 200, headers: {}, body: body() }),
    });
    const session = connect(`http://127.0.0.1:${server.port}`);
    const streams = [1, 2].map(() =>
      session.request({ ":path": "/" }).on("error", () => undefined),
    );
    const codesAt = (event: string) =>
      streams.map((one) => new Promise((resolve) => one.on(event, () => resolve(one.rstCode))));
    await Promise.all(codesAt("data"));
    begun.resolve();
    const code = await Promise.race(codesAt("close"));
    session.destroy();
    await server.stop(0);
    expect(code).toBe(constants.NGHTTP2_INTERNAL_ERROR);
  },
);

test("the pieces of an answer arrive whole, and are freed", async () => {
  const pieces = Array.from(
    { length: 30 },
    (_, i) => new Uint8Array(randomBytes(40_000 * (i + 1))),
  );
  const sent = Buffer.concat(pieces);
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      for (const piece of pieces) controller.enqueue(piece);
      controller.close();
    },
  });
  const server = new HttpServer({
    listen: await onNode({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true }),
    world: systemWorld,
    connectionsMax: 10,
    heldBytesMax: 1e9,
    speakHttp2,
    answer: () => ({ status: 200, headers: {}, body }),
  });
  const session = connect(`http://127.0.0.1:${server.port}`);
  const got = Buffer.concat(await Array.fromAsync<Buffer>(session.request({ ":path": "/" })));
  session.close();
  await server.stop(1_000);
  expect([got.equals(sent), pieces.some(({ length }) => length > 0)]).toEqual([true, false]);
});

test.each([
  ["places", { streamsMax: 3, heldBytesMax: 1e9 }],
  ["bytes of heads", { heldBytesMax: 35_000 }],
])("streams that wait make room, but take no connection's place: %s", async (_, room) => {
  const signals: AbortSignal[] = [];
  const server = new HttpServer({
    listen: await onNode({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true }),
    world: systemWorld,
    connectionsMax: 2,
    ...room,
    speakHttp2,
    answer({ signal }) {
      signals.push(signal);
      return { status: 200, headers: {}, body: new ReadableStream() };
    },
  });
  const session = connect(`http://127.0.0.1:${server.port}`);
  for (let i = 0; i < 8; i++) {
    const stream = session.request({ ":path": "/", long: "a".repeat(8_000) });
    await new Promise((resolve) => stream.on("response", resolve).on("error", resolve));
  }
  const open = signals.filter(({ aborted }) => !aborted).length;
  session.destroy();
  await server.stop(0);
  expect([signals.length, open]).toEqual([8, 3]);
});

const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/** Its time runs twenty times as fast. `waited` hears of each timer that ends. */
async function hastyServer(body: Uint8Array | null, waited: (ms: number) => void) {
  return new HttpServer({
    listen: await onNode({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true }),
    world: {
      ...systemWorld,
      monotonic: () => systemWorld.monotonic() * 20,
      setTimer: (ms, work) =>
        systemWorld.setTimer(ms / 20, () => {
          waited(ms);
          work();
        }),
    },
    connectionsMax: 10,
    heldBytesMax: 1e9,
    speakHttp2,
    answer: () => ({ status: 200, headers: {}, body }),
  });
}

function arrays(): number {
  Bun.gc(true);
  return heapStats().objectTypeCounts["Uint8Array"];
}

test("an unread body in frames of one byte is not kept as an array for each", async () => {
  const server = await hastyServer(Uint8Array.of(1), () => undefined);
  const before = arrays();
  const socket = connectTcp(server.port, "127.0.0.1");
  const hasPong = Promise.withResolvers<void>();
  socket.on("data", (bytes: Buffer) => bytes.includes("all here") && hasPong.resolve());
  // With a window of 0 the answer cannot go out.
  const [noWindow, post] = ["000006040000000000000400000000", "000006010400000001838684010161"];
  socket.write(preface);
  socket.write(`${noWindow}${post}${"00000100000000000120".repeat(20_000)}`, "hex");
  socket.write("\0\0\x08\x06\0\0\0\0\0all here");
  await hasPong.promise;
  const kept = arrays() - before;
  socket.destroy();
  await server.stop(0);
  expect(kept).toBeLessThan(2_000);
});

test("those that wait in the runtime, behind a full window, are counted", async () => {
  const hasLeft = Promise.withResolvers<void>();
  const server = new HttpServer({
    listen: await onNode({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true }),
    world: systemWorld,
    connectionsMax: 10,
    heldBytesMax: 1e6,
    speakHttp2,
    answer({ signal }) {
      signal.addEventListener("abort", () => hasLeft.resolve());
      return { status: 200, headers: {}, body: new ReadableStream() };
    },
  });
  const socket = connectTcp(server.port, "127.0.0.1").on("error", () => undefined);
  const send = async (hex: string): Promise<void> => {
    socket.write(`${hex}000008060000000000${Buffer.from("all here").toHex()}`, "hex");
    while (!((await once(socket, "data"))[0] as Buffer).includes("all here"));
  };
  socket.write(preface);
  await send("000000040000000000000006010400000001838684010161");
  await send("000000040100000000");
  for (let i = 0; i < 16; i++) await send(`004000000000000001${"20".repeat(16_384)}`);
  socket.write("00000100000000000120".repeat(20_000), "hex");
  await hasLeft.promise;
  socket.destroy();
  await server.stop(0);
});

test("a stop does not wait for an idle caller to close its side", async () => {
  const waitedMs: number[] = [];
  const server = await hastyServer(null, (ms) => waitedMs.push(ms));
  const socket = connectTcp({ host: "127.0.0.1", port: server.port, allowHalfOpen: true });
  socket.write(`${preface}\0\0\0\x04\0\0\0\0\0`);
  await once(socket, "data");
  await server.stop(30_000);
  socket.destroy();
  expect(waitedMs).not.toContain(30_000);
});

test.each(["caller", "node"])("a slow reader gets all though the %s says GOAWAY", async (who) => {
  const body = new Uint8Array(20_000_000);
  let sweeps = 0;
  const server = await hastyServer(body, (ms) => {
    if (ms !== 1_000) return;
    if (++sweeps === 3 && who === "node") void server.stop(300_000);
    if (sweeps === 8) socket.resume();
  });
  const socket = connectTcp({ host: "127.0.0.1", port: server.port }).pause();
  const windows = "00000604000000000000044000000000000408000000000040000000";
  socket.write(preface);
  socket.write(`${windows}000006010500000001828684010161`, "hex");
  if (who === "caller") socket.write(`00000807${"00".repeat(13)}`, "hex");
  await once(socket, "end");
  await server.stop(0);
  expect(socket.bytesRead).toBeGreaterThan(body.length);
});

test("unencoded UTF-8 in a target means what it does over HTTP/1.1", async () => {
  const target = Promise.withResolvers<string>();
  const server = new HttpServer({
    listen: await onNode({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true }),
    world: systemWorld,
    connectionsMax: 10,
    heldBytesMax: 1e9,
    speakHttp2,
    answer(request) {
      target.resolve(request.target);
      return { status: 204, headers: {}, body: null };
    },
  });
  // As curl sends it. HPACK: GET, http, then literal values of :authority and :path.
  const path = Buffer.from("/?prefix=mü");
  const head = Buffer.of(0x82, 0x86, 0x01, 1, 0x61, 0x04, path.length, ...path);
  const socket = connectTcp(server.port, "127.0.0.1").on("error", () => undefined);
  socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  socket.write(Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0));
  socket.write(Buffer.of(0, 0, head.length, 1, 5, 0, 0, 0, 1, ...head));
  const seen = await target.promise;
  socket.destroy();
  await server.stop(0);
  expect(seen).toBe("/?prefix=m%c3%bc");
});
