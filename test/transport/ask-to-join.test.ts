// What silence tells a node that asks to join.

import { expect, test } from "bun:test";
import type { Fault } from "../../src/errors.ts";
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
