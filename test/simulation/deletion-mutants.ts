// Mutants of the rule that a deleted topic's name is free only when it takes no more writes, and of how long streams are kept, each
// with the test that must fail.

import type { Mutant } from "./mutant-list.ts";

export const deletionMutants: readonly (Mutant & { readonly test: string })[] = [
  {
    id: "the name of a deleted topic is free at once",
    file: "src/cluster/deleted-topics.ts",
    find: "if (former.length === 0) return null;",
    replace: "if (former.length >= 0) return null;",
    test: "test/broker/recreated-topics.test.ts",
  },
  {
    id: "a node that a deletion waits for is removed without force",
    file: "src/cluster/planner.ts",
    find: "if (state.deletionsAwaiting(nodeId).size > 0) continue;",
    replace: "",
    test: "test/broker/recreated-topics.test.ts",
  },
  {
    id: "a deletion is confirmed before the disk knows that it is committed",
    file: "src/broker/deletion-confirmer.ts",
    find: "await journal.sync();",
    replace: "",
    test: "test/broker/recreated-topics.test.ts",
  },
  {
    id: "a deletion is confirmed only when no write of the metadata is queued",
    file: "src/broker/deletion-confirmer.ts",
    find: "await journal.enqueue({ replica: metadata.replica });",
    replace: "",
    test: "test/broker/recreated-topics.test.ts",
  },
  {
    id: "s2: a node that lags takes a stream's retention for set",
    file: "src/s2/streams.ts",
    find: "granted(await broker.cluster.catchUp());\n    if (!this.#exists(stream)) throw",
    replace: "if (!this.#exists(stream)) throw",
    test: "test/s2/retention.test.ts",
  },
  {
    id: "s2: the earlier of two retentions stays on the topic",
    file: "src/s2/streams.ts",
    find: "rowOf(await catalog.table(), stream) ?? stream",
    replace: "stream",
    test: "test/s2/retention.test.ts",
  },
  {
    id: "a durable stream ends by a deadline from before a loss",
    file: "src/durable-streams/lifetimes.ts",
    find: "if (mayLackRenewals(fold, stream)) {",
    replace: "if (false) {",
    test: "test/durable-streams/recovered.test.ts",
  },
];
