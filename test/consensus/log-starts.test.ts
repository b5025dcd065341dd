// Where a replica's log starts: when a leader's snapshots say so, and when it has moved on.

import { expect, test } from "bun:test";
import { encodeConfiguration, soleVoter } from "../../src/consensus/configuration.ts";
import { DurableLog } from "../../src/consensus/durable-log.ts";
import { raftIdOf } from "../../src/consensus/identity.ts";
import { LogStarts } from "../../src/consensus/log-starts.ts";
import type { ReplicaContext } from "../../src/consensus/replica-context.ts";
import type { StateMachine } from "../../src/consensus/replica.ts";
import { SnapshotSchedule } from "../../src/consensus/snapshot-schedule.ts";
import { Fault } from "../../src/errors.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { localReplicaId, logIndex, offset, term } from "../../src/quantities.ts";
import { ArrayJournal } from "./array-journal.ts";
import { TestCluster } from "./cluster.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const startAt = (index: number, first: number) => ({
  index: logIndex(index),
  prevTerm: term(1),
  offset: offset(first),
});

test("a second snapshot of the same entry moves the start on behind the records that were deleted since", () => {
  const journal = new ArrayJournal(new VirtualWorld(1));
  const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  const starts = new LogStarts(journal, replica, {
    save: () => Promise.resolve(),
    committed: () => logIndex(0),
  });
  starts.found(startAt(34, 65));
  starts.found(startAt(34, 88));
  expect(starts.current).toEqual(startAt(34, 88));
  // Neither ever falls.
  starts.found(startAt(15, 65));
  expect(starts.current).toEqual(startAt(34, 88));
});

test("an entry that was once taken for a change of members may be deleted", async () => {
  const cluster = await TestCluster.of(1);
  const [node] = cluster.nodes;
  cluster.group("g");
  const words = Array.from({ length: 20 }, (_, i) => `w${i}`);
  await cluster.world.until(cluster.on(1).replica.lead());
  await cluster.say(node, words);
  const state = soleVoter(raftIdOf(node.id));
  const { number } = cluster.on(1).replica;
  const configuration = encodeConfiguration({ state, index: 0, changes: [5] });
  await cluster.world.until(node.journal.enqueue({ replica: number, configuration }));
  const again = async () => {
    node.crash();
    await node.start();
    await cluster.world.until(cluster.on(1).replica.lead());
  };
  await again();
  const { replica } = cluster.on(1);
  const start = {
    index: logIndex(10),
    prevTerm: node.journal.term(number, logIndex(9))!,
    offset: offset(0),
  };
  expect(await cluster.world.until(replica.advanceLogStart(start))).toEqual({ ok: true });
  await again();
  expect(cluster.on(1).machine.said).toEqual(words);
});

test("a start that is applied while a cut ends is cut too before it is told", async () => {
  for (let turns = 0; turns < 12; turns++) {
    const world = new VirtualWorld(1);
    const stored = { logStart: startAt(1, 0) };
    const trim = (_: unknown, start: typeof stored.logStart) =>
      Promise.resolve(void (stored.logStart = start));
    const journal = { state: () => stored, trim } as unknown as Journal;
    const starts = new LogStarts(journal, localReplicaId(1), {
      save: () => Promise.resolve(),
      committed: () => logIndex(9),
    });
    starts.applied(startAt(2, 10), logIndex(5));
    starts.applyLogStart();
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    starts.applied(startAt(3, 20), logIndex(6));
    expect(await world.until(starts.settled())).toEqual({ ok: true });
    expect(stored.logStart).toEqual(startAt(3, 20));
  }
});

test("a state that is to be saved behind a refused write that no core hears of is refused too", async () => {
  const world = new VirtualWorld(1);
  const journal = new ArrayJournal(world);
  const number = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  const log = new DurableLog({
    context: { world, journal, schedule: new SnapshotSchedule() } as unknown as ReplicaContext,
    number,
    logId: "topic/0",
    raftId: 1,
    machine: {} as StateMachine,
    initial: soleVoter(1),
    node: () => null,
    onIdle: () => undefined,
  });
  const full = new Fault("storage_full", "the disk is full");
  journal.enqueue = () => Promise.reject(full);
  await log.write({ replica: number, entries: [] }).catch(() => undefined);
  expect(await log.states.save().catch((error: unknown) => error)).toBe(full);
});

test("a follower whose disk had no room for the cut of a quiet log cuts it when there is some", async () => {
  const cluster = await TestCluster.of(3);
  cluster.group("g");
  const { replica } = cluster.on(1);
  await cluster.until(replica.lead());
  await cluster.say(cluster.node(1), ["a", "b", "c"]);
  await cluster.world.run(1_000);
  const { store, journal } = cluster.node(3);
  const { replica: follower, machine } = cluster.on(3);
  // The entry fits, the state does not.
  machine.padding = [new Uint8Array(200_000)];
  store.disk.capacityBytes = store.disk.usedBytes() + 100_000;
  const start = { index: logIndex(3), prevTerm: replica.role.term, offset: offset(0) };
  expect(await cluster.until(replica.advanceLogStart(start))).toEqual({ ok: true });
  await cluster.world.run(3_000);
  const stored = journal.state(follower.number);
  expect([follower.logStart.index, stored.logStart.index]).toEqual([logIndex(3), logIndex(1)]);
  store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.world.run(10_000);
  expect(stored.logStart).toEqual(start);
});
