// A machine's own state and a leader's, which want into the journal at the same time: what reaches it, and in which
// order.

import { beforeEach, expect, test } from "bun:test";

import type { Message } from "../../raft/types.ts";
import { AwaitedReads } from "../../src/consensus/awaited-reads.ts";
import type { Applier } from "../../src/consensus/applier.ts";
import { raftIdOf } from "../../src/consensus/identity.ts";
import { encodeSnapshotData } from "../../src/consensus/partition-snapshot.ts";
import type { Payload } from "../../src/consensus/payload.ts";
import type { ReplicaContext } from "../../src/consensus/replica-context.ts";
import type { NumberedPart } from "../../src/consensus/state-parts.ts";
import { StateSendings, type OutgoingState } from "../../src/consensus/state-sending.ts";
import { StateStore } from "../../src/consensus/state-store.ts";
import { decodeStatePacket } from "../../src/consensus/wire/state-packets.ts";
import { Fault } from "../../src/errors.ts";
import type { StatePart } from "../../src/journal/journal.ts";
import { limits } from "../../src/limits.ts";
import { logIndex, offset, localReplicaId } from "../../src/quantities.ts";
import type { OutPacket } from "../../src/transport/transport.ts";
import { settle } from "../world/real-time.ts";
import { StillWorld } from "../world/virtual-world.ts";

const [own, leaders] = [logIndex(40), logIndex(90)];
const [here, there] = [1, 2].map((nodeId) => raftIdOf({ nodeId, incarnation: 1 }));

/** Writes that the journal has been asked for: "index/number", "!" behind a last part. */
let written: string[] = [];
let answers: number[] = [];
let flush: (() => void)[] = [];
let failing = false;
let installs = false;
let received = { bytes: 0 };
let stored = logIndex(0);
/** How often the schedule heard that the replica is not due any more. */
let begun = 0;
let stopped: Fault | null = null;

function* parts(count: number): Generator<NumberedPart, void, undefined> {
  for (let number = 0; number < count; number += 1)
    yield { number, last: number === count - 1, bytes: new Uint8Array(10) };
}

function write(part: StatePart | null): Promise<void> {
  written.push(part === null ? "commit" : `${part.index}/${part.number}${part.last ? "!" : ""}`);
  if (failing) return Promise.reject(new Fault("storage_full", "No room"));
  return new Promise((resolve) => void flush.push(resolve));
}

const feed = {
  loaded: true,
  applied: own,
  get stopped() {
    return stopped;
  },
};

function newStore(): StateStore {
  const context = {
    received,
    journal: { state: () => ({ snapshotIndex: stored }) },
    schedule: { saving: () => void (begun += 1), saved: () => undefined },
    sender: {
      sendAnswer: (_to: number, { head }: OutPacket) => {
        const answer = decodeStatePacket({ from: 1, head, body: new Uint8Array(0) }, 2);
        answers.push(answer.ok ? answer.number : -1);
        return true;
      },
    },
  };
  return new StateStore({
    needsCopy: () => false,
    context: context as unknown as ReplicaContext,
    replica: localReplicaId(0),
    feed: feed as unknown as Applier,
    unsettled: () => null,
    installs: () => installs,
    freeze: () => parts(5),
    write,
    finish: write,
  });
}

let store = newStore();

/** What was written so far becomes durable. */
async function flushed(): Promise<void> {
  await settle();
  for (const done of flush.splice(0)) done();
  await settle();
}

function arrives(number: number, transfer = 1): void {
  const mark = { logId: "g", from: there, to: here, transfer, index: leaders, number };
  store.take({ ...mark, of: "state" }, new Uint8Array(10));
}

const facts = {
  stateIndex: leaders,
  configurationIndex: 0,
  baseOffset: offset(0),
  logStartOffset: offset(0),
};

/** Whether the snapshot with this last part can be installed. */
function holds(number: number, transfer = 1, from = there): boolean {
  const data = encodeSnapshotData({ ...facts, transfer, number, bytes: new Uint8Array(1) });
  const members = { votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  return store.holds(from, { index: 80, term: 1, confState: { voters: [1], ...members }, data });
}

beforeEach(() => {
  [written, answers, flush] = [[], [], []];
  [failing, installs, received, stopped] = [false, false, { bytes: 0 }, null];
  [stored, begun] = [logIndex(0), 0];
  store = newStore();
});

test("an own state ends where a leader's takes its place", async () => {
  const saved = store.save().catch((fault: Fault) => fault.code);
  await flushed();
  await flushed();
  store.installing();
  await flushed();
  expect(written).toEqual(["40/0", "40/1", "40/2"]);
  // Whoever waits for it would cut the log.
  expect(await saved).toBe("overloaded");
});

test("a state that is stored already is not due again before more was written", async () => {
  stored = own;
  const saved = store.save();
  await flushed();
  await saved;
  expect(written).toEqual(["commit"]);
  expect(begun).toBe(1);
});

test("nothing of a state is written when its replica has ended", async () => {
  const saved = store.save().catch((fault: Fault) => fault.code);
  await flushed();
  arrives(0);
  stopped = new Fault("unknown_topic_or_partition", "It was deleted");
  await flushed();
  expect(await saved).toBe("unknown_topic_or_partition");
  expect([written, answers]).toEqual([["40/0", "40/1"], [0]]);
});

test("a leader's part is confirmed when it is durable, and the snapshot waits for all of them", async () => {
  arrives(0);
  arrives(1);
  await settle();
  expect([answers, received.bytes, holds(1)]).toEqual([[], 20, false]);
  await flushed();
  await flushed();
  expect([written, answers, received.bytes]).toEqual([["90/0", "90/1"], [1, 2], 0]);
  expect([holds(2), holds(0, 9)]).toEqual([true, true]);
  expect([holds(1), holds(3), holds(2, 9), holds(2, 1, here)]).toEqual(Array(4).fill(false));
});

test("an own state makes void what has come of a leader's; its sender hears so and begins anew", async () => {
  arrives(0);
  await flushed();
  const saved = store.save();
  await settle();
  arrives(1);
  expect([answers, holds(1)]).toEqual([[1, 0], false]);
  for (let i = 0; i < 5; i += 1) await flushed();
  await saved;
  arrives(0, 2);
  await flushed();
  expect(written.slice(-2)).toEqual(["40/4!", "90/0"]);
});

test("no own state begins while a leader's is being installed, and no other leader's", async () => {
  installs = true;
  expect(await store.save().catch((fault: Fault) => fault.code)).toBe("overloaded");
  arrives(0, 2);
  expect([written, answers]).toEqual([[], [0]]);
});

test("a part that finds no room, on the disk or in memory, is not waited for", async () => {
  failing = true;
  arrives(0);
  await settle();
  received.bytes = limits.receivedBytesMax;
  arrives(0, 2);
  expect(answers).toEqual([0, 0]);
});

test("a follower that falls silent, or has lost what it had, is given up and told to the core", async () => {
  const world = new StillWorld();
  const counters = { snapshotsSent: 0, snapshotsUnderWay: 0 };
  const lane: OutPacket[] = [];
  const sender = { sendState: (_: number, packet: OutPacket) => lane.push(packet) > 0 };
  const leave = (): void => lane.splice(0).forEach((packet) => packet.release?.());
  const ended: string[] = [];
  const sendings = new StateSendings({
    context: { world, counters, sender } as unknown as ReplicaContext,
    logId: "g",
    replica: localReplicaId(1),
    awaited: new AwaitedReads(world),
    learnersOfSoleVoter: () => null,
    isAwaited: () => true,
    isThrottled: () => false,
    onEnd: (to, outcome) => void ended.push(`${to} ${outcome}`),
  });
  const begin = (): void => {
    const data: OutgoingState = { ...facts, parts: parts(5) };
    const message = { from: here, to: there, snapshot: { data } };
    sendings.begin(message as unknown as Message<Payload>);
  };
  const wanted = (transfer: number, number: number): void =>
    sendings.wanted({
      of: "state",
      logId: "g",
      from: there,
      to: here,
      transfer,
      index: leaders,
      number,
    });
  begin();
  // The wait in a slow lane is no silence.
  world.advance(60_000);
  leave();
  wanted(1, 1);
  world.advance(60_000);
  leave();
  world.advance(9_000);
  wanted(1, 2);
  leave();
  world.advance(9_000);
  expect([ended, counters.snapshotsUnderWay]).toEqual([[], 1]);
  world.advance(1_000);
  expect([ended, counters.snapshotsUnderWay]).toEqual([[`${there} failed`], 0]);
  begin();
  wanted(1, 0);
  expect(ended.length).toBe(1);
  wanted(2, 0);
  expect([ended.length, counters.snapshotsUnderWay]).toEqual([2, 0]);
  // What the core sends anew takes the former's place without a word.
  begin();
  begin();
  expect([ended.length, counters.snapshotsUnderWay]).toEqual([2, 1]);
  await settle();
});
