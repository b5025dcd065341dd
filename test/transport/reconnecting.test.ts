// How long a node waits for a peer, and when it leaves HTTP/1.1. The caller's clock stands until a test moves it.

import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { Http2Wire } from "../../src/transport/http2-wire.ts";
import { defaultTimings, type Timings } from "../../src/transport/peer-connection.ts";
import { PeerRoutes } from "../../src/transport/peer-routes.ts";
import { lanes, lanesByConnection } from "../../src/transport/transport.ts";
import { until } from "../world/real-time.ts";
import { StillWorld } from "../world/virtual-world.ts";
import { tlsOf } from "./certificates.ts";
import { addressed, connected, introduce } from "./conformance.ts";
import { type LoggedMember, startNode } from "./http2-nodes.ts";
import { textPacket } from "./recorder.ts";

const { connectMsMax } = defaultTimings;
const answer = Reflect.get(PeerRoutes.prototype, "answer");

const started: LoggedMember[] = [];
afterEach(async () => {
  mock.restore();
  for (const { transport } of started.splice(0)) await transport.close();
});

async function call(answering: typeof answer, timings: Partial<Timings> = {}) {
  spyOn(PeerRoutes.prototype, "answer").mockImplementation(answering);
  const world = new StillWorld();
  const [caller, callee] = [await startNode(1, { world, timings }), await startNode(2)];
  started.push(caller, callee);
  caller.transport.setPeers([addressed(callee)]);
  return { world, caller };
}

/** The peer answers each request when the test lets it. */
async function callSlowPeer() {
  const held: (() => void)[] = [];
  const called = await call(async function (this: PeerRoutes, request) {
    const answered = await answer.call(this, request);
    await new Promise<void>((resolve) => held.push(resolve));
    return answered;
  });
  const answerAfter = async (requests: number, ms: number): Promise<void> => {
    await until(() => held.length === requests, `${requests} requests`);
    called.world.advance(ms);
    for (const go of held.splice(0)) go();
  };
  return { ...called, answerAfter };
}

test("a slow peer that has taken the connection has twice the time for its hello, and more for the lanes", async () => {
  const { caller, answerAfter } = await callSlowPeer();
  await answerAfter(lanesByConnection.length, 2 * connectMsMax - 1);
  await answerAfter(lanes.length, connectMsMax - 1);
  await until(() => caller.told.events.includes("up 2"), "node 2 to be up");
});

test.each([
  ["hello", 2 * connectMsMax, 0],
  ["lanes", 0, connectMsMax],
])("but not for ever: %s", async (_, helloMs, lanesMs) => {
  const { caller, answerAfter } = await callSlowPeer();
  await answerAfter(lanesByConnection.length, helloMs);
  if (lanesMs > 0) await answerAfter(lanes.length, lanesMs);
  await until(() => caller.lines.length > 0, "the attempt to end");
  expect(caller.lines[0].message).toBe("No connection to a peer");
});

test("HTTP/1.1 is kept behind a proxy that lets a hello pass by HTTP/2, but no lane", async () => {
  const { world, caller } = await call(
    function (this: PeerRoutes, request) {
      return request.path.includes("/lanes/")
        ? Promise.resolve({ status: 502, body: new Uint8Array(0) })
        : answer.call(this, request);
    },
    { connectMsMax: 1e9, stallMs: 1e9 },
  );
  await until(() => {
    world.advance(10);
    return caller.told.events.includes("up 2");
  }, "node 2 to be up");
  const hellos = spyOn(Http2Wire.prototype, "ask");
  world.advance(2 * defaultTimings.probeMs);
  expect(hellos).toHaveBeenCalledTimes(0);
});

test("nodes whose machine has stood still keep their lanes", async () => {
  const world = new StillWorld();
  const nodes = [await startNode(1, { world }), await startNode(2, { world })];
  started.push(...nodes);
  introduce(nodes);
  await connected(nodes);
  const [sender, receiver] = nodes;
  sender.transport.send(2, "append", textPacket("unacknowledged"));
  await until(() => receiver.told.heads().length > 0, "the packet");
  const monotonic = world.monotonic.bind(world);
  spyOn(world, "monotonic").mockImplementation(() => monotonic() + 60_000);
  expect(sender.transport.links()[0].appendStalledMs).toBeLessThanOrEqual(1_000);
  world.advance(500);
  expect(nodes.map(({ transport }) => transport.metrics())).toMatchObject([
    { lanes_broken: 0, lanes_inbound: lanes.length },
    { lanes_broken: 0, lanes_inbound: lanes.length },
  ]);
});

test("the log tells that a peer has come back with a certificate that is refused, once", async () => {
  const world = new StillWorld();
  spyOn(world, "now").mockImplementation(Date.now);
  const [tls, timings] = [tlsOf("cluster"), { connectMsMax: 1e9, stallMs: 1e9 }];
  const [caller, callee] = [
    await startNode(1, { world, tls, timings }),
    await startNode(2, { tls }),
  ];
  started.push(caller);
  const peer = addressed(callee);
  caller.transport.setPeers([peer]);
  await until(() => caller.told.events.includes("up 2"), "node 2 to be up");
  await callee.transport.close();
  const warnings = () => caller.lines.filter(({ level }) => level === "warn");
  await until(() => warnings().length === 1, "the break to be logged");
  const listen = { host: peer.host, port: peer.port };
  started.push(await startNode(2, { tls: tlsOf("other"), listen }));
  const hellos = spyOn(Http2Wire.prototype, "ask");
  await until(() => {
    world.advance(500);
    return hellos.mock.calls.length > 3 * lanesByConnection.length;
  }, "several attempts");
  expect(warnings().slice(1)).toMatchObject([
    { fields: { detail: expect.stringContaining("certificate") } },
  ]);
});
