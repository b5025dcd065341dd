// Mutants of reading at home (docs/regions.md).

import type { Mutant } from "./mutant-list.ts";

const marks = { file: "src/broker/regions/marks.ts", test: "test/simulation/ages.test.ts" };
const moving = { file: "src/broker/partition-log.ts", test: "test/regions/moving-reads.test.ts" };
const test = "test/regions/reading.test.ts";

export const readingMutants: readonly Mutant[] = [
  {
    ...marks,
    id: "at home: a mark counts before its entries have come",
    find: "commitIndex >= index",
    replace: "true",
  },
  {
    ...marks,
    id: "at home: a leader without a majority gives marks",
    test: "test/regions/marks.test.ts",
    find: "if (steady.includes(nodeId)) ",
    replace: "",
  },
  {
    ...marks,
    id: "at home: a mark is dated by its arrival",
    test: "test/regions/marks.test.ts",
    find: "leader.markedAt = leader.askedAt",
    replace: "leader.markedAt = this.#parts.world.monotonic()",
  },
  {
    ...marks,
    id: "at home: a former leader's mark stays",
    find: "rows.push([logId, null])",
    replace: "count += 0",
  },
  {
    ...marks,
    id: "at home: a replica without a mark is trusted for ever",
    test: "test/regions/stale-reads.test.ts",
    find: "if (!this.#unknownSince.has(replica)) ",
    replace: "",
  },
  {
    id: "at home: Kafka's consumers wake no log",
    file: "src/broker/cluster-view.ts",
    test: "test/regions/stale-reads.test.ts",
    find: "seekLeader(log);",
    replace: "",
  },
  {
    test,
    id: "at home: a replica's end passes for the log's",
    file: "edge/server/read-answer.ts",
    find: "historyAgeMs === undefined && this.#endsBy",
    replace: "this.#endsBy",
  },
  {
    test,
    id: "at home: a commit behind a poll releases partitions",
    file: "edge/server/group-member.ts",
    find: "filter(isUncommitted), owned }",
    replace: "filter(isUncommitted), owned: [] }",
  },
  {
    test,
    id: "at home: a token forgets what is not confirmed",
    file: "edge/server/group-member.ts",
    find: "isUnconfirmed: isUncommitted(one)",
    replace: "isUnconfirmed: false",
  },
  {
    ...moving,
    id: "at home: a read forgets the end that its replica told",
    file: "src/broker/fetch.ts",
    find: "read.bounds ?? this.log!",
    replace: "this.log!",
  },
  {
    ...moving,
    id: "at home: a read that a move overtakes does not begin again",
    find: "if (this.here === here) return read;",
    replace: "if (here) return read;",
  },
  {
    ...moving,
    id: "at home: an empty neighbour tells a session where the log ends",
    find: " && near.bounds.highWatermark >= endMin",
    replace: "",
  },
  {
    file: "src/broker/log-bounds.ts",
    id: "at home: a leader that has less than a session is believed",
    test: "test/broker/partition-log.test.ts",
    find: "isPassedOver(told, endMin)",
    replace: "false",
  },
  {
    id: "at home: a read that a deletion overtakes is not told the log start",
    file: "src/partition/reader.ts",
    test: "test/partition/log-start.test.ts",
    find: ": (this.#refuseOffset(from.offset) ?? this.#refuseRead(thrown))",
    replace: ": refusalOf(thrown)",
  },
  {
    id: "at home: a session does not cover the end of a transaction that it has read",
    file: "edge/server/record-reader.ts",
    test: "test/regions/stale-reads.test.ts",
    find: "needsMarker ? highWatermark : Math.max(next, markersEnd)",
    replace: "next",
  },
  {
    id: "at home: a session does not cover the end of a transaction that was open before its records",
    file: "src/partition/partition-state.ts",
    test: "test/regions/stale-reads.test.ts",
    find: "if (control) this.#markersEnd = baseOffset + 1;",
    replace: "",
  },
  {
    id: "at home: a read leaves its session behind",
    file: "src/broker/fetch.ts",
    test: "test/regions/forgotten-commit.test.ts",
    find: "request.seen?.get(asked.partition) ?? -1",
    replace: "-1",
  },
  {
    id: "at home: a leader's report that has less than a session is believed",
    file: "src/broker/offsets.ts",
    test: "test/regions/stale-reads.test.ts",
    find: " || bounds.highWatermark < endMin",
    replace: "",
  },
  {
    id: "at home: a leader that lacks a session's record says that there is none",
    file: "src/broker/partition-log.ts",
    test: "test/regions/floors.test.ts",
    find: " || endMin === 0",
    replace: " || true",
  },
  {
    id: "at home: a leader believes itself, though it has less than was seen",
    file: "src/broker/partition-log.ts",
    test: "test/regions/floors.test.ts",
    find: "this.isLedHere && this.has(endMin)",
    replace: "this.isLedHere",
  },
  {
    id: "at home: a cut leaves the last commits in memory",
    file: "src/broker/regions/regions.ts",
    test: "test/regions/stale-reads.test.ts",
    find: "lostCount > this.#lostCount",
    replace: "false",
  },
  {
    id: "at home: a whole topic is as fresh as its known partitions",
    file: "edge/server/whole-topic.ts",
    test: "test/regions/whole-topic.test.ts",
    find: "call.services.broker.cluster.metadataAgeMs()",
    replace: "0",
  },
  {
    id: "at home: a topic that has changed is not read again",
    file: "edge/server/whole-topic.ts",
    test: "test/regions/whole-topic.test.ts",
    find: " && isSame",
    replace: "",
  },
  {
    id: "at home: the metadata grows two seconds old in a rest",
    file: "src/broker/regions/marks.ts",
    test: "test/regions/whole-topic.test.ts",
    find: "this.#wantsMetadata = true;",
    replace: "",
  },
];
