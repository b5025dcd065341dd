// What silence tells a node that asks to join, and how long an answer may be.

import { expect, test } from "bun:test";
import type { Joined, SoleReplica } from "../../src/cluster/membership.ts";
import type { Fault } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { isUnanswered } from "../../src/node/joining.ts";
import { askToJoin } from "../../src/transport/ask-to-join.ts";
import { systemWorld } from "../../src/world.ts";
import { StillWorld } from "../world/virtual-world.ts";
import { startNode } from "./http2-nodes.ts";

test.each([
  ["a host that says nothing has not answered", true],
  ["a member that falls silent after the handshake has answered", false],
])("%s", async (_, isSilent) => {
  const still = new StillWorld();
  const never = () => still.run(120_000).then(() => new Promise(() => undefined));
  const { transport } = await startNode(1, { onJoin: never });
  await using _member = { [Symbol.asyncDispose]: () => transport.close() };
  using mute = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: { open: () => void never(), data: () => undefined },
  });
  const asked = askToJoin({
    world: { ...systemWorld, setTimer: still.setTimer.bind(still) },
    address: isSilent ? { host: "127.0.0.1", port: mute.port } : transport.address,
    request: {},
  });
  const fault = (await asked.catch((thrown: unknown) => thrown)) as Fault;
  expect([fault.code, isUnanswered(fault)]).toEqual(["request_timed_out", isSilent]);
});

test("an answer may name as many sole replicas as a node can have", async () => {
  const sole = Array.from({ length: limits.partitionsPerNodeMax }, (_, partition): SoleReplica => ({
    logId: "l".repeat(42),
    topic: "t".repeat(limits.topicNameCharsMax),
    partition,
    incarnation: 1,
    isEmptied: false,
  }));
  const { transport } = await startNode(1, { onJoin: async () => ({ sole }) });
  await using _member = { [Symbol.asyncDispose]: () => transport.close() };
  const answer = await askToJoin({ world: systemWorld, address: transport.address, request: {} });
  expect((answer as Joined).sole?.length).toBe(sole.length);
}, 60_000);
