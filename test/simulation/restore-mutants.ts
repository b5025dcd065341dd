// Mutants of what keeps the records that a cluster has gone on without after a restore.

import type { Mutant } from "./mutant-list.ts";

const test = "test/broker/last-holder.test.ts";

export const restoreMutants: readonly Mutant[] = [
  {
    id: "last holder: a replica that was moved away is deleted uncompared",
    file: "src/broker/partition-logs.ts",
    find: "await departures.compare(logId)",
    replace: "true",
    test,
  },
  {
    id: "last holder: a replica that has left is deleted while nobody answers",
    file: "src/cluster/departures.ts",
    find: 'answers.includes("older program")',
    replace: "true",
    test,
  },
  {
    id: "last holder: a replica that could not be compared stays for ever",
    file: "src/cluster/reconciler.ts",
    find: "this.#lookAtGone();\n      this.#seekDamage();",
    replace: "this.#seekDamage();",
    test,
  },
  {
    id: "last holder: a successor waits for the seldom look at replicas that have left",
    file: "src/cluster/reconciler.ts",
    find: "this.#blocked.add(logId);",
    replace: "return;",
    test,
  },
  {
    id: "last holder: entries that the others have deleted count as lost",
    file: "src/cluster/departures.ts",
    find: " && isComparable",
    replace: "",
    test,
  },
  {
    id: "last holder: the last write of a replica that has left is not copied",
    file: "src/cluster/departures.ts",
    find: "await host.keepUnconfirmed(log, Math.max(index, commit + 1))",
    replace: "void log",
    test,
  },
  {
    id: "last holder: an append overwrites a last write without a copy",
    file: "src/consensus/unconfirmed-tails.ts",
    find: "other.index > commit ? other.index : null",
    replace: "other.index > commit ? null : null",
    test,
  },
  {
    id: "last holder: a snapshot overwrites a last write without a copy",
    file: "src/consensus/unconfirmed-tails.ts",
    find: "null : commit + 1",
    replace: "null : null",
    test,
  },
  {
    id: "last holder: a copy that hangs keeps a replica from following",
    file: "src/consensus/unconfirmed-tails.ts",
    find: "await within(world, copyMsMax, done)",
    replace: "await done",
    test,
  },
  {
    id: "last holder: a restored sole voter leads a term again that its learner knows",
    file: "src/consensus/recollection.ts",
    find: "learners.length > 0",
    replace: "learners.length < 0",
    test,
  },
  {
    id: "last holder: a forgotten election is no sign of an older folder",
    file: "src/cluster/quarantine.ts",
    find: "if (hasForgottenElection(candidate, copies)) return verdict;",
    replace: "",
    test,
  },
  {
    id: "way out: a recovery counts on the vote of a replica that has parted",
    file: "src/cluster/recovery.ts",
    find: " || open?.isHalted === true",
    replace: "",
    test,
  },
  {
    id: "way out: a recovery expects a replica with a damaged state to lead",
    file: "src/cluster/recovery.ts",
    find: "open?.damaged === true",
    replace: "false",
    test: "test/broker/unmet-damage.test.ts",
  },
  {
    id: "a restored voter ignores a member that it does not know",
    file: "src/node/peer-side.ts",
    find: "this.#host?.recollection?.onUnknown(from);",
    replace: "void from;",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "a node that is starting takes no introduction",
    file: "src/node/peer-side.ts",
    find: "return this.#introduce(request, asker);",
    replace: "return this.#owner === null ? starting : this.#introduce(request, asker);",
    test: "test/simulation/unknown-members.test.ts",
  },
  {
    id: "a node learns who an unknown member is only after its start",
    file: "src/node/peer-side.ts",
    find: "void this.list.seek(from);",
    replace: "",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "a node that waits for an unknown member does not ask who that is",
    file: "src/node/peer-side.ts",
    find: " && this.#host?.recollection?.isWaiting !== true",
    replace: "",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "another committed entry counts as a copy of the leader's",
    file: "raft/replication.ts",
    find: "  return term === core.term ? 0 : term;",
    replace: "  return 0;",
    test: "test/raft/parted-logs.test.ts",
  },
];
