// Mutants whose harm takes one kind of fault or of scenario: seeds that draw nothing else find them soon.

import type { Scenario } from "./cluster/scenario.ts";
import type { Edit, Mutant } from "./mutant-list.ts";

/** Three nodes or more, whose followers are caught up from the disk. */
const readsFromDisk = ({ nodes, cacheBytesMax }: Scenario): boolean =>
  nodes >= 3 && cacheBytesMax <= 2_000;

const withoutTermCheck: Edit = {
  file: "src/consensus/catch-up.ts",
  find: "    return entries.every(({ index, term }) => this.#journal.term(replica, index) === term);",
  replace: "    return replica >= 0;",
};

export const drawnMutants: readonly Mutant[] = [
  {
    id: "no term is skipped after a start",
    file: "raft/election.ts",
    find: "core.term + 1 + core.termsToSkip",
    replace: "core.term + 1",
    faults: ["forgotten-election"],
    test: "test/consensus/forgotten-terms.test.ts",
  },
  {
    id: "a page read in a former term is sent",
    file: "src/consensus/replica-storage.ts",
    find: "    this.#parts.reads.forget(to);",
    replace: "",
    also: withoutTermCheck,
    faults: ["tug-of-war"],
    where: readsFromDisk,
    test: "test/consensus/former-terms.test.ts",
  },
  {
    id: "a read that spans a cut brings the former entries",
    file: "src/journal/reading.ts",
    find: "log.generation !== generation ||",
    replace: "generation < 0 ||",
    also: withoutTermCheck,
    faults: ["tug-of-war"],
    where: readsFromDisk,
    test: "test/consensus/former-terms.test.ts",
  },
  {
    id: "entries are stamped by the own clock, however wrong it is",
    file: "src/consensus/durable-log.ts",
    find: "return Math.max(this.#parts.context.clock.now(), lastTime);",
    replace: "return Math.max(this.#parts.context.world.now(), lastTime);",
    faults: ["clock-leap"],
  },
  {
    id: "a leader takes writes before it knows the time",
    file: "src/consensus/role-keeper.ts",
    find: "if (log.awaitsClock(() => this.becomeReady())) return;",
    replace: "",
    faults: ["downtime"],
  },
  {
    id: "a clock that is behind the log tells the time",
    file: "src/consensus/liveness/entry-times.ts",
    find: "voters.length > 1",
    replace: "voters.length < 0",
    faults: ["downtime"],
  },
  {
    id: "records grow old by a wrong clock",
    file: "src/broker/retention.ts",
    find: "    timestampMin: retentionMs === null ? null : clock.passed() - retentionMs,",
    replace: "    timestampMin: clock.now() + clock.aheadMs - settings.retentionMs,",
    faults: ["clock-leap"],
  },
  {
    id: "a sequence below the known ones counts as a duplicate",
    file: "src/partition/producers.ts",
    find: "  return state === undefined ? append : outOfOrder(batch, expected);",
    replace: '  return state === undefined ? append : { kind: "duplicate", batch: known[0]! };',
    faults: ["transfer"],
  },
  {
    id: "a batch that was never written is called a duplicate",
    faults: ["transfer"],
    file: "src/partition/producers.ts",
    find: "  return state === undefined ? append : outOfOrder(batch, expected);",
    replace:
      '  if (newest !== undefined && precedes(last, newest.firstSequence))\n    return { kind: "duplicate", batch: newest };\n  return state === undefined ? append : outOfOrder(batch, expected);',
    test: "test/partition/state-tables.test.ts",
  },
  {
    id: "an acknowledgement beyond the leader's log counts",
    faults: ["parted-logs", "purge"],
    also: {
      file: "src/consensus/liveness/accusation.ts",
      find: "return index > last",
      replace: "return false",
    },
    file: "raft/replication.ts",
    find: "  if (message.index > core.log.lastIndex()) return false;",
    replace: "",
    test: "test/raft/parted-logs.test.ts",
  },
  {
    id: "retention by age passes over damage",
    faults: ["lasting-damage"],
    file: "src/journal/reading.ts",
    find: "firstIndex >= fromIndex && firstIndex < young.index",
    replace: "firstIndex > young.index",
    test: "test/journal/promises.test.ts",
  },
  {
    id: "deleted entries count as lost with the first that lives",
    faults: ["lasting-damage"],
    file: "src/journal/reading.ts",
    find: "log.boundHole(page.damage)",
    replace: "page.damage",
    test: "test/journal/promises.test.ts",
  },
  {
    id: "a replica with a damaged record takes no part",
    file: "src/consensus/replica-faults.ts",
    find: "  const votes = voteLost === undefined && commit <= lastIndex;",
    replace: "  const votes = commit < 0;",
    faults: ["bit-flip"],
  },
  {
    id: "a damaged replica never leads so that others get what they lack",
    file: "src/consensus/hosted-replica.ts",
    find: "this.#damage === null || this.#elections.standIn.isDue",
    replace: "this.#damage === null",
    faults: ["bit-flip"],
  },
  {
    id: "a flat file begins before the last one is synced",
    file: "src/journal/wal.ts",
    find: 'durability === "os" && this.files.length > 0',
    replace: "false",
    where: ({ durability, faults }) => durability === "os" && faults.includes("disk-full"),
  },
  {
    id: "a vote is not synced under durability os",
    file: "src/journal/flush.ts",
    find: "this.sync ||= write.votes || ",
    replace: "this.sync ||= ",
    where: ({ durability }) => durability === "os",
  },
  {
    id: "a newer program writes its own level among older ones",
    file: "src/levels.ts",
    find: "this.#committed?.level ?? oldest",
    replace: "newest",
    where: ({ newerPackets }) => newerPackets.length > 0,
  },
  {
    id: "replicas rejoin when all nodes have lost power at once",
    file: "src/consensus/liveness/disk-memory.ts",
    find: "durable > this.#options.reach().found",
    replace: "durable === 0 || durable > this.#options.reach().found",
    faults: ["power-cut-all"],
  },
  {
    id: "a span is deleted above the newest state",
    file: "src/journal/compactor.ts",
    find: "log.dropped ? Infinity : log.durableStart.index",
    replace: "log.dropped ? Infinity : log.hardState.commit",
    faults: ["crash"],
  },
  {
    id: "a leader's snapshot or copy takes the vote away",
    file: "src/journal/flush.ts",
    find: "if (hardState !== null) this.#hardStates.set(log, hardState);",
    replace:
      "if (hardState !== null) this.#hardStates.set(log, reset === null ? hardState : Object.assign(hardState, { vote: 0 }));",
    faults: ["crash", "isolate"],
  },
];
