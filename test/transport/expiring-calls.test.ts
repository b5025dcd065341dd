// Two channels with clocks of their own, and a line on which the test decides when each packet arrives.

import { expect, test } from "bun:test";
import { joinBytes } from "../../src/bytes/join.ts";
import type { Fault } from "../../src/errors.ts";
import { onBehalfOf } from "../../src/leaving.ts";
import { decodeCallMessage, encodeCallMessage } from "../../src/transport/call-message.ts";
import { createCalls, type RpcChannel } from "../../src/transport/rpc-channel.ts";
import type { OutPacket } from "../../src/transport/transport.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

function pair() {
  const world = new VirtualWorld();
  const line = { ms: 1, isOlder: false, questions: 0, clock: (ms: number) => ms + 5_000_000 };
  const channels: RpcChannel[] = [1, 2].map((nodeId) => {
    const send = (to: number, lane: "call", packet: OutPacket): boolean => {
      const message = decodeCallMessage(packet.head)!;
      if (message.kind === "question") line.questions += 1;
      const head = encodeCallMessage(line.isOlder ? { ...message, time: undefined } : message);
      const arrived = { from: nodeId, lane, head, body: joinBytes(packet.body) };
      world.setTimer(line.ms, () => channels[to - 1].onPacket(arrived));
      return true;
    };
    const monotonic = () => (nodeId === 1 ? world.monotonic() : line.clock(world.monotonic()));
    const own = {
      monotonic,
      setTimer: world.setTimer.bind(world),
      randomBytes: (n: number) => new Uint8Array(n),
    };
    return createCalls({
      world: own as unknown as VirtualWorld,
      transport: { send, links: () => [] },
      nodeId,
    });
  });
  const [caller, callee] = channels;
  const begun: unknown[] = [];
  callee.serve("change", ({ head }) => Promise.resolve({ head: begun.push(head) }));
  const ended: { readonly told: string; readonly begun: number }[] = [];
  const ask = (head: string, timeoutMs = 10_000): void =>
    void caller
      .call({ to: 2, verb: "change", head, timeoutMs, expires: true })
      .then(
        () => "done",
        (fault: Fault) => `${fault.code} ${fault.sideEffects}`,
      )
      .then((told) => ended.push({ told, begun: begun.length }));
  return { world, line, caller, ask, begun, ended };
}

async function acquainted() {
  const parts = pair();
  parts.ask("first");
  await parts.world.run(10);
  expect(parts.begun.splice(0)).toEqual(["first"]);
  parts.ended.length = parts.line.questions = 0;
  return parts;
}

test.each([1, 500, 990, 1_010, 3_000, 20_000])(
  "a change that is held up for %d ms begins before its caller is told, or never",
  async (ms) => {
    for (const end of ["silence", "a broken lane", "its timeout"]) {
      const { world, line, caller, ask, begun, ended } = await acquainted();
      line.ms = ms;
      ask("late", end === "its timeout" ? 400 : 10_000);
      if (end === "silence") caller.onReach(2, false);
      if (end === "a broken lane") caller.onBroken(2, "call");
      await world.run(60_000);
      expect(ended).toMatchObject([{ begun: begun.length }]);
    }
  },
);

test("a known clock costs no round trip, also after a quiet while", async () => {
  const { world, line, ask, begun } = await acquainted();
  await world.run(600_000);
  ask("next");
  await world.run(10);
  expect({ begun, questions: line.questions }).toEqual({ begun: ["next"], questions: 1 });
});

test.each([
  ["a slow line", { ms: 1_200 }],
  ["an older program", { ms: 2_000, isOlder: true }],
  ["a clock that runs away", { clock: (ms: number) => 9_000_000 + 1.5 * ms }],
])("a change is done once despite %s", async (_, change) => {
  const { world, line, ask, begun, ended } = await acquainted();
  Object.assign(line, change);
  ask("next");
  await world.run(10_000);
  expect({ begun, ended }).toMatchObject({ begun: ["next"], ended: [{ told: "done" }] });
});

test("the clock of a former process gives no longer life", async () => {
  const { world, line, caller, ask, begun } = await acquainted();
  caller.onDown(2);
  Object.assign(line, { ms: 20_000, clock: (ms: number) => ms });
  ask("late");
  await world.run(60_000);
  expect(begun).toEqual([]);
});

test("a change is not sent again once its door has stopped waiting for it", async () => {
  const { world, line, ask, begun, ended } = await acquainted();
  line.ms = 2_000;
  await onBehalfOf({ signal: new AbortController().signal, graceEnd: 0 }, () => ask("late"));
  await world.run(60_000);
  expect({ begun, ended }).toMatchObject({
    begun: [],
    ended: [{ told: "request_timed_out none" }],
  });
});

test("nor for a client whose hang-up is read just behind the refusal, as after a pause", async () => {
  const { world, line, ask, begun } = await acquainted();
  line.ms = 1_500;
  const connection = new AbortController();
  void onBehalfOf({ signal: connection.signal, graceEnd: 0 }, () => {
    ask("late");
    return new Promise(() => undefined);
  });
  await world.run(3_010);
  connection.abort();
  await world.run(60_000);
  expect(begun).toEqual([]);
});
