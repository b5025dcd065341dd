// Answers that a slow line has brought in part when their time is over. The lanes are real; the calls' clock is not.

import { expect, spyOn, test } from "bun:test";
import { limits } from "../../src/limits.ts";
import { createCalls } from "../../src/transport/rpc-channel.ts";
import { until } from "../world/real-time.ts";
import { StillWorld } from "../world/virtual-world.ts";
import { addressed } from "./conformance.ts";
import { codeOf, startNode } from "./http2-nodes.ts";
import { Proxy } from "./proxy.ts";

test("a patient call waits while its answer or one ahead of it arrives, but not for a hung handler", async () => {
  await using stack = new AsyncDisposableStack();
  const world = new StillWorld();
  const [a, b] = [await startNode(1), await startNode(2)];
  const proxy = await Proxy.to(a.transport.address.port);
  for (const one of [proxy, a.transport, b.transport]) stack.defer(() => one.close());
  const [caller, callee] = [a, b].map(({ nodeId, transport, told }) => {
    const calls = createCalls({ world, transport, nodeId });
    spyOn(told, "onPacket").mockImplementation((packet) => calls.onPacket(packet));
    return calls;
  });
  a.transport.setPeers([addressed(b)]);
  b.transport.setPeers([{ nodeId: 1, ...proxy.address }]);
  await until(() => a.told.events.includes("up 2") && b.told.events.includes("up 1"), "lanes");
  callee.serve("hang", () => new Promise(() => undefined));
  callee.serve("read", async () => ({ head: null, body: [new Uint8Array(2 ** 21)] }));
  const ask = (verb: string, how = { isPatient: true }) =>
    codeOf(caller.call({ to: 2, verb, head: null, timeoutMs: 10_000, ...how }));

  proxy.bytesMax = 100_000;
  const late = [ask("hang"), ask("read", { isPatient: false })];
  const reads = Array.from({ length: limits.openPacketsMax + 1 }, () => ask("read"));
  await until(() => a.transport.arriving!(2, "call").length > 0, "a part of an answer");
  world.advance(35_000);
  expect(await Promise.all(late)).toEqual(late.map(() => "request_timed_out"));
  proxy.bytesMax = Infinity;
  proxy.resume();
  expect(await Promise.all(reads)).toEqual(reads.map(() => "fulfilled"));
}, 60_000);
