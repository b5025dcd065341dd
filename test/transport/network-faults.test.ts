// What the network between two nodes does to their lanes: a proxy stands for it.

import { afterEach, describe, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { connect } from "node:http2";
import { connect as connectSocket } from "node:net";
import { connect as connectTls } from "node:tls";
import * as tlsSockets from "../../src/sockets/tls.ts";
import { askToJoin } from "../../src/transport/ask-to-join.ts";
import type { Http2TransportOptions } from "../../src/transport/http2-transport.ts";
import { PeerServer, type PeerServerOptions } from "../../src/transport/peer-server.ts";
import { Line } from "../edge/line.ts";
import { lanes } from "../../src/transport/transport.ts";
import { systemWorld } from "../../src/world.ts";
import { settle, until } from "../world/real-time.ts";
import { StillWorld } from "../world/virtual-world.ts";
import { tlsOf } from "./certificates.ts";
import { addressed, pattern } from "./conformance.ts";
import { codeOf, type LoggedMember, startNode } from "./http2-nodes.ts";
import { Proxy } from "./proxy.ts";
import { textPacket } from "./recorder.ts";

const ends: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

interface Setup {
  readonly a: LoggedMember;
  readonly b: LoggedMember;
  /** Between node 1 and node 2's port. */
  readonly proxy: Proxy;
}

/** Node 1 reaches node 2 through a proxy; node 2 reaches node 1 directly, when `back`. */
async function throughProxy(
  options: Partial<Http2TransportOptions>,
  { back, onlyHttp1 = false }: { readonly back: boolean; readonly onlyHttp1?: boolean },
): Promise<Setup> {
  const [a, b] = [await startNode(1, options), await startNode(2, options)];
  const proxy = await Proxy.to(b.transport.address.port);
  proxy.onlyHttp1 = onlyHttp1;
  ends.push(
    () => a.transport.close(),
    () => b.transport.close(),
    () => proxy.close(),
  );
  a.transport.setPeers([{ nodeId: 2, ...proxy.address }]);
  if (back) b.transport.setPeers([addressed(a)]);
  await until(() => a.told.events.includes("up 2"), "node 2 to be up");
  if (back) await until(() => b.told.events.includes("up 1"), "node 1 to be up");
  return { a, b, proxy };
}

const quick = { stallMs: 600, pingMs: 100, backOffMsMin: 20 };

describe("lanes through a network that", () => {
  test("falls silent are broken by the watchdog, and there again when it speaks", async () => {
    const { a, b, proxy } = await throughProxy({ timings: quick }, { back: false });
    proxy.pause();
    a.transport.send(2, "append", textPacket("swallowed"));
    await until(() => a.transport.links()[0].appendStalledMs > 100, "the stall to show");
    await until(() => a.told.events.includes("down 2"), "the lanes to be broken");
    expect(a.told.events.slice(1).sort()).toEqual(
      [...lanes.map((lane) => `broken 2 ${lane}`), "down 2"].sort(),
    );
    expect(a.lines.map(({ fields }) => fields["code"])).toContain("request_timed_out");
    proxy.resume();
    await until(() => a.told.events.at(-1) === "up 2", "node 2 to be up again");
    a.transport.send(2, "append", textPacket("heard"));
    await until(() => b.told.heads().includes("heard"), "the packet");
  });

  test("keeps the end of a process from its peer are broken when the next process shows itself", async () => {
    const refusals: unknown[] = [];
    const onRefused = (_: number, why: unknown): void => void refusals.push(why);
    const timings = { ...quick, refusedMs: 600_000 };
    const { a, b, proxy } = await throughProxy({ onRefused, timings }, { back: false });
    proxy.pause();
    const next = await startNode(2);
    ends.push(() => next.transport.close());
    next.transport.setPeers([addressed(a)]);
    await until(() => a.told.events.length >= 5, "the lanes to the former process to be broken");
    expect(a.told.events.slice(0, 5).sort()).toEqual(
      ["up 2", ...lanes.map((lane) => `broken 2 ${lane}`)].sort(),
    );
    // Not by the watchdog, which would take seconds.
    expect(a.lines.map(({ fields }) => fields["code"])).toContain("replaced_process");
    // It has ended them itself.
    expect(refusals).toEqual([]);
    proxy.resume();
    await until(
      () => a.told.events.at(-1) === "up 2",
      "a new connection, with no pause as after a refusal",
    );
    await b.transport.close();
  });

  test("lost a node for long are there again as soon as it shows itself", async () => {
    // The next attempt would be in ten minutes.
    const timings = { ...quick, backOffMsMin: 600_000, backOffMsMax: 600_000 };
    const { a, b, proxy } = await throughProxy({ timings }, { back: false });
    await proxy.close();
    await until(() => a.told.events.includes("down 2"), "node 2 to be down");
    const again = await Proxy.to(b.transport.address.port, proxy.port);
    ends.push(() => again.close());
    b.transport.setPeers([addressed(a)]);
    await until(() => a.told.events.at(-1) === "up 2", "node 2 to be up again");
  });

  test("is idle stay open: pings are acknowledged", async () => {
    const { a, b } = await throughProxy(
      { timings: { ...quick, stallMs: 1_000, pingMs: 1 } },
      { back: true },
    );
    const startedAt = performance.now();
    // Several rounds of the watchdog.
    await until(() => performance.now() - startedAt > 2_600, "some idle time");
    expect([a.told.events, b.told.events]).toEqual([["up 2"], ["up 1"]]);
  });

  test("brings appends and nothing behind them keep the lane of calls open", async () => {
    const world = new StillWorld();
    const a = await startNode(1, { timings: { pingMs: Infinity } });
    const b = await startNode(2, { world });
    ends.push(
      ...[a, b].map(
        ({ transport }) =>
          () =>
            transport.close(),
      ),
    );
    a.transport.setPeers([addressed(b)]);
    await until(() => a.told.events.includes("up 2"), "node 2 to be up");
    world.advance(6_000);
    a.transport.send(2, "append", textPacket("append"));
    await until(() => b.told.heads().includes("append"), "the append");
    world.advance(4_500);
    await until(() => a.told.events.lastIndexOf("up 2") > 0, "silent lanes to be opened anew");
    expect(a.told.events).not.toContain("broken 2 call");
  });

  test("resets connections: what is broken is told, and one way open is not down", async () => {
    const { a, proxy } = await throughProxy({ timings: quick }, { back: true });
    proxy.cut();
    await until(() => a.told.events.length >= 6, "node 2 to be up again");
    expect(a.told.events[0]).toBe("up 2");
    expect(a.told.events.slice(1, 5).sort()).toEqual(
      lanes.map((lane) => `broken 2 ${lane}`).sort(),
    );
    expect(a.told.events.slice(5)).toEqual(["up 2"]);
  });

  test("knows HTTP/1.1 alone carry packets all the same, by HTTP/2 again when that gets through", async () => {
    const timings = { ...quick, probeMs: 100 };
    const { a, b, proxy } = await throughProxy({ timings }, { back: false, onlyHttp1: true });
    const body = [pattern(700_000)];
    for (let i = 0; i < 10; i += 1) a.transport.send(2, "bulk", textPacket(String(i), body));
    a.transport.send(2, "control", textPacket("beat"));
    await until(() => b.told.packets.length === 11, "the packets");
    expect(b.told.heads("bulk")).toEqual(Array.from({ length: 10 }, (_, i) => String(i)));
    const protocols = () => a.lines.map(({ fields }) => fields["protocol"]);
    expect(protocols()).not.toContain("HTTP/2");
    proxy.onlyHttp1 = false;
    await until(() => protocols().includes("HTTP/2"), "HTTP/2");
    await b.transport.close();
    a.transport.send(2, "control", textPacket("x"));
    await until(() => a.told.events.includes("down 2"), "node 2 to be down");
  });
});

async function port(options: Partial<PeerServerOptions>): Promise<number> {
  const server = new PeerServer({
    world: systemWorld,
    host: "127.0.0.1",
    port: 0,
    tls: null,
    strangersMax: 100,
    answer(request) {
      if (request.path === "/member") request.trust();
      return Promise.resolve({ status: 200, body: (to) => void to.write("x") });
    },
    ...options,
  });
  ends.push(() => server.stop());
  return server.listen();
}

/** An HTTP/2 frame of less than 128 bytes. */
const frame = ([type, flags, stream]: readonly number[], payload = ""): string =>
  String.fromCharCode(0, 0, payload.length, type, flags, 0, 0, 0, stream) + payload;
const never = () => new Promise<never>(() => undefined);

describe("a peer port", () => {
  test("loses no connection from sight when one port calls two of its addresses", async () => {
    const world = new StillWorld();
    const own = await port({ world, strangerMsMax: 100 });
    using _sameName = spyOn(tlsSockets, "nameOf").mockReturnValue("127.0.0.1 1");
    using undo = new DisposableStack();
    const twins = [new Line(own), new Line(own)];
    for (const { socket } of twins) undo.defer(() => void socket.destroy());
    await until(() => {
      world.advance(2_000);
      return twins.every(({ socket }) => socket.destroyed);
    }, "both to be closed");
  });

  test("keeps a member's connection while something is under way, and a stranger's for a moment", async () => {
    const world = new StillWorld();
    const own = await port({ world, strangerMsMax: 100 });
    const ended: string[] = [];
    const silent = connectSocket(own, "127.0.0.1");
    silent.on("close", () => ended.push("silent"));
    const halfOpen = new Line(own);
    halfOpen.socket.on("close", () => ended.push("half open"));
    halfOpen.send("POST /stranger HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n");
    await halfOpen.until(() => halfOpen.text !== "");
    for (const path of ["/member", "/stranger"]) {
      const session = connect(`http://127.0.0.1:${own}`);
      session.on("close", () => ended.push(path));
      session.on("error", () => undefined);
      const stream = session.request({ ":method": "POST", ":path": path });
      stream.on("error", () => undefined);
      stream.write("x");
      ends.push(() => Promise.resolve(session.destroy()));
      await new Promise((resolve) => stream.once("response", resolve));
    }
    world.advance(2_000);
    await until(() => ended.length >= 3, "the strangers' connections to be closed");
    await settle();
    expect(ended.sort()).toEqual(["/stranger", "half open", "silent"]);
  });

  test("has room for a member, however many strangers come", async () => {
    const own = await port({ strangersMax: 4 });
    let ended = 0;
    for (let i = 0; i < 20; i += 1) {
      const socket = connectSocket(own, "127.0.0.1");
      socket.on("error", () => undefined);
      socket.on("close", () => (ended += 1));
      ends.push(() => Promise.resolve(void socket.destroy()));
    }
    await until(() => ended === 16, "strangers to make room");
    const session = connect(`http://127.0.0.1:${own}`);
    ends.push(() => Promise.resolve(session.destroy()));
    const stream = session.request({ ":method": "POST", ":path": "/member" });
    await new Promise((resolve) => stream.once("data", resolve));
    await until(() => ended > 16, "one more stranger to make room");
    expect(ended).toBe(17);
  });

  const preface = `PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${frame([4, 0, 0])}`;
  const post = frame([1, 4, 1], "\x83\x86\x84\x01\x01h");
  const chunked = "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n";

  test.each<[string, string, string, number]>([
    ["requests that are sent ahead", "", "GET / HTTP/1.1\r\nHost: h\r\n\r\n", 100],
    ["chunks of one byte", chunked, "1\r\nx\r\n", 600],
    ["frames of one byte", preface + post, frame([0, 0, 1], "x"), 600],
    ["pings", preface, frame([6, 0, 0], "12345678"), 600],
    ["settings", preface, frame([4, 0, 0]), 600],
    ["window updates", preface, frame([8, 0, 0], "\0\0\0\x01"), 600],
    ["priorities", preface, frame([2, 0, 3], "\0\0\0\0\x01"), 600],
    ["unknown frames", preface, frame([77, 0, 0]), 600],
    ["few long frames", preface, `\0\x40\0M\0\0\0\0\0${"x".repeat(16_384)}`, 10],
  ])("ends a stranger's flood of %s", async (_, first, again, count) => {
    const line = new Line(await port({ strangerMsMax: Infinity, answer: never }));
    line.socket.write(first + again.repeat(count), "latin1");
    await line.until(() => line.closed);
  });

  test("lets the connections of an address that has flooded it begin only behind rests", async () => {
    const world = new StillWorld();
    // Each look at the clock is a millisecond later: whatever is done owes a rest.
    let looks = 0;
    const monotonic = world.monotonic.bind(world);
    Object.assign(world, { monotonic: () => monotonic() + looks++, defer: setImmediate });
    const own = await port({ world, strangerMsMax: Infinity });
    const request = "GET / HTTP/1.1\r\nHost: h\r\n\r\n";
    const call = (localAddress: string, text: string) => {
      const socket = connectSocket({ port: own, host: "127.0.0.1", localAddress });
      ends.push(() => Promise.resolve(void socket.destroy()));
      socket
        .on("error", () => undefined)
        .resume()
        .write(text);
      return socket;
    };
    const flood = call("127.0.0.2", request.repeat(100));
    await new Promise((resolve) => flood.once("close", resolve));
    await settle();
    const again = [1, 2, 3, 4].map(() => call("127.0.0.2", request));
    for (const other of ["127.0.0.3", "127.0.0.4"]) {
      const socket = call(other, request);
      await until(() => socket.bytesRead > 0, "another address to be answered");
    }
    expect(again.some(({ bytesRead }) => bytesRead === 0)).toBe(true);
    await until(() => {
      world.advance(1_000);
      return again.every(({ bytesRead }) => bytesRead > 0);
    }, "all to be answered");
  });

  test.each([null, tlsOf("cluster")])(
    "gathers no single bytes of one who waits: %#",
    async (tls) => {
      // The turn never ends: the second connection does not begin.
      const world = { ...systemWorld, defer: () => undefined };
      const to = { host: "127.0.0.1", port: await port({ world, tls, strangerMsMax: Infinity }) };
      using named = spyOn(tlsSockets, "nameOf");
      const call = () => {
        const socket = tls ? connectTls({ ...to, rejectUnauthorized: false }) : connectSocket(to);
        ends.push(() => Promise.resolve(void socket.destroy()));
        socket.on("error", () => undefined).write("GET / HTTP/1.1\r\nHost: h\r\n\r\n");
        return socket.setNoDelay();
      };
      await once(call(), "data");
      named.mockClear();
      const second = call();
      const waiting = () => named.mock.calls.flat().find((socket) => socket.readableLength > 0);
      await until(() => waiting() !== undefined, "the second to wait");
      for (let sent = 0; sent < 300; sent += 1) {
        await new Promise((resolve) => second.write("x", resolve));
        await new Promise((resolve) => setImmediate(resolve));
      }
      expect(waiting()!.readableLength).toBeLessThan(50);
    },
  );

  test("takes any number of lines and requests from a member", async () => {
    const line = new Line(
      await port({
        answer(request) {
          request.trust();
          const read = new Promise((resolve) => request.body.on("end", resolve).resume());
          return read.then(() => ({ status: 200, body: new Uint8Array(0) }));
        },
      }),
    );
    const head = "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 20000\r\n\r\n";
    for (let sent = 1; sent <= 50; sent += 1) {
      line.send(head + "\r\n".repeat(10_000));
      await line.until(() => line.closed || line.text.split(" 200 ").length > sent);
    }
    expect(line.closed).toBe(false);
  });
});

test.each([null, tlsOf("cluster")])("a member's frames are not looked at: %#", async (tls) => {
  const sizes = { body: 0, seen: 0 };
  const answer: PeerServerOptions["answer"] = (request) => {
    request.trust();
    const { socket } = request.body as IncomingMessage;
    request.body.on("data", ({ length }: Buffer) => {
      sizes.body += length;
      sizes.seen = socket.bytesRead;
    });
    return Promise.resolve({ status: 200, body: (to) => void to.write("x") });
  };
  const origin = `${tls === null ? "http" : "https"}://127.0.0.1:${await port({ tls, answer })}`;
  const session = connect(origin, { rejectUnauthorized: false });
  ends.push(() => Promise.resolve(session.destroy()));
  const stream = session.request({ ":method": "POST" }).on("error", () => undefined);
  await new Promise((resolve) => stream.once("response", resolve));
  stream.write(Buffer.alloc(4_000_000));
  await until(() => sizes.body === 4_000_000, "the body");
  expect(sizes.seen).toBeLessThan(1_000_000);
});

describe("Bun and node:http2 still", () => {
  test("end a request's body at once when its client is gone", async () => {
    let ended = "";
    const server = Bun.serve({
      port: 0,
      hostname: "127.0.0.1",
      http2: true,
      async fetch(request) {
        const reader = request.body!.getReader() as ReadableStreamDefaultReader<Uint8Array>;
        await reader.read();
        void reader.read().then(
          ({ done }) => void (ended = `done ${done}`),
          () => void (ended = "failed"),
        );
        return new Response("got it");
      },
    });
    ends.push(() => server.stop(true));
    const session = connect(`http://127.0.0.1:${server.port}`);
    const stream = session.request({ ":method": "POST", ":path": "/" });
    stream.write("x");
    await new Promise((resolve) => stream.once("response", resolve));
    session.destroy();
    await until(() => ended !== "", "the body to end");
  });
});

test.each([
  ["requests", "GET / HTTP/1.1\r\nHost: x\r\n\r\n".repeat(2_000)],
  [
    "one-byte chunks",
    `POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${"1\r\nx\r\n".repeat(200_000)}`,
  ],
])("a stranger who floods the peer port with %s is dropped at once", async (_, flood) => {
  let asked = 0;
  const answer = () => Promise.resolve({ status: 404, body: Uint8Array.of(++asked) });
  const line = new Line(await port({ strangerMsMax: 600_000, answer }));
  line.send(flood);
  await line.until(() => line.closed);
  expect(asked).toBeLessThanOrEqual(256);
});

test.each(["10.0.0.256", "%H", "a b", ""])(
  "a peer at %p, which no URL can name, is only unreachable",
  async (host) => {
    const [a, b] = [await startNode(1), await startNode(2)];
    ends.push(
      () => a.transport.close(),
      () => b.transport.close(),
    );
    const address = { host, port: 7490 };
    a.transport.setPeers([{ nodeId: 3, ...address }, addressed(b)]);
    await until(() => a.told.events.includes("up 2"), "node 2 to be up");
    const asked = askToJoin({ world: systemWorld, address, request: null });
    expect(await codeOf(asked)).toBe("node_unreachable");
  },
);
