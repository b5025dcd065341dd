// Mutants of transactions: each names the test that must fail with it, which for some is their simulator.

import type { Mutant } from "./mutant-list.ts";

export const transactionMutants: readonly Mutant[] = [
  {
    id: "transactions: a committed read includes the last stable offset",
    file: "src/partition/committed-reader.ts",
    find: "reader.fetch(from, lastStableOffset(replica, state))",
    replace: "reader.fetch(from, lastStableOffset(replica, state) + 1)",
    test: "test/simulation/transactions.test.ts",
  },
  {
    id: "transactions: a new coordinator does not repeat markers",
    file: "src/transactions/machine.ts",
    find: '    if (isPrepared(state)) turn.remind("markers", id, 0);\n',
    replace: "",
    test: "test/simulation/transactions.test.ts",
  },
  {
    id: "transactions: a marker that failed counts as written",
    file: "src/transactions/machine.ts",
    find: "if (left.length > 0) {",
    replace: "if (left.length < 0) {",
    test: "test/transactions/machine.test.ts",
  },
  {
    id: "transactions: a marker is taken twice",
    file: "src/partition/producers.ts",
    find: "Math.max(before.endedSerial, marker.serial)",
    replace: "before.endedSerial",
    test: "test/transactions/partition.test.ts",
  },
  {
    id: "transactions: a batch behind its marker opens a transaction",
    file: "src/partition/transaction-rules.ts",
    find: ": !hasEnded(state, verification.serial)",
    replace: ": true",
    test: "test/transactions/partition.test.ts",
  },
  {
    id: "transactions: a new instance does not abort what is open",
    file: "src/transactions/transitions.ts",
    find: 'if (before.status === "Ongoing") return {',
    replace: "if (false) return {",
    test: "test/simulation/transactions.test.ts",
  },
  {
    id: "transactions: a fenced producer learns the new epoch",
    file: "src/transactions/transitions.ts",
    find: "...(current === null && noPrevious)",
    replace: "",
    test: "test/transactions/machine.test.ts",
  },
  {
    id: "transactions: an open transaction's producer is forgotten by age",
    file: "src/partition/producers.ts",
    find: "if (!hasOpen(state)) this",
    replace: "this",
    test: "test/transactions/partition.test.ts",
  },
  {
    id: "transactions: an open transaction's producer is forgotten by number",
    file: "src/partition/producers.ts",
    find: "if (hasOpen(state)) continue;",
    replace: "",
    test: "test/transactions/partition.test.ts",
  },
  {
    id: "transactions: an abort is listed without its marker",
    file: "src/partition/committed-reader.ts",
    find: "aborted = known.among(read.batches)",
    replace: "aborted = known.all",
    test: "test/transactions/partition.test.ts",
  },
  {
    id: "transactions: aborts that memory has forgotten count as commits",
    file: "src/partition/committed-reader.ts",
    find: "from.offset < aborted.completeFrom",
    replace: "from.offset < 0",
    test: "test/transactions/partition.test.ts",
  },
  {
    id: "transactions: an abort commits its offsets",
    file: "src/groups/pending-offsets.ts",
    find: 'else if (type === "commit")',
    replace: "else",
    test: "test/simulation/transactions.test.ts",
  },
  {
    id: "transactions: a snapshot's offsets replace its pending ones",
    file: "src/groups/pending-offsets.ts",
    find: " || from.baseOffset < 0",
    replace: "",
    test: "test/transactions/broker.test.ts",
  },
  {
    id: "transactions: coordinators sleep after a restart",
    file: "src/broker/transaction-markers.ts",
    find: "      this.#wakeAll();\n",
    replace: "",
    test: "test/transactions/broker.test.ts",
  },
];
