// Mutants of the follower that commits by its leader's acknowledgement. The core's simulator draws those for these ids.

import type { Mutant } from "./mutant-list.ts";

export const secondVoterMutants: readonly Mutant[] = [
  {
    id: "second voter: the leader acknowledges before its flush",
    file: "raft/leader-ack.ts",
    find: "core.tracker.progress(core.id)!.match",
    replace: "core.log.lastIndex()",
  },
  {
    id: "second voter: counts before its own flush",
    file: "raft/leader-ack.ts",
    find: "isDurable && ",
    replace: "",
  },
  {
    id: "second voter: terms are not compared",
    file: "raft/leader-ack.ts",
    find: " && ack.term === core.term",
    replace: "",
  },
  {
    id: "second voter: the entry's term is not compared",
    file: "raft/leader-ack.ts",
    find: "maybeCommit(ack.index, ack.term)",
    replace: "commitTo(ack.index)",
  },
  {
    id: "second voter: in a joint configuration",
    file: "raft/leader-ack.ts",
    find: "tracker.isJoint() || ",
    replace: "",
  },
  {
    id: "second voter: two of five",
    file: "raft/leader-ack.ts",
    find: "length > 3",
    replace: "length > 5",
  },
  {
    id: "second voter: a learner counts",
    file: "raft/leader-ack.ts",
    find: " && incoming.includes(other)",
    replace: "",
  },
  {
    id: "second voter: before the leader has committed in its term",
    file: "raft/leader-ack.ts",
    find: " || !core.committedInTerm()",
    replace: "",
  },
  {
    id: "second voter: reads miss what the other follower committed",
    file: "raft/leader-ack.ts",
    find: "index: core.reads.indexMin }",
    replace: "index: Math.max(core.log.committed, index) }",
  },
  {
    id: "second voter: ReadIndex takes the commit index",
    file: "raft/reads.ts",
    find: "Math.max(core.log.committed, core.reads.indexMin)",
    replace: "core.log.committed",
  },
];
