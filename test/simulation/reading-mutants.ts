// Mutants of reading at home (docs/regions.md).

import type { Mutant } from "./mutant-list.ts";

const marks = { file: "src/broker/regions/marks.ts", test: "test/simulation/ages.test.ts" };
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
    id: "at home: a read forgets the end that its replica told",
    file: "src/broker/partition-log.ts",
    find: "read.ok && !this.neighbour?.bounds",
    replace: "false",
    test: "test/regions/stale-reads.test.ts",
  },
  {
    id: "at home: a read that a move overtakes asks the empty replica",
    file: "src/broker/partition-log.ts",
    find: "here !== null && holds(here, from)",
    replace: "here !== null",
    test: "test/broker/partition-log.test.ts",
  },
];
