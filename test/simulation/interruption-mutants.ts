// Mutants whose harm shows when one write is refused, or is the last to reach the disk.

import type { Mutant } from "./mutant-list.ts";

const test = "test/consensus/interruptions.test.ts";

export const interruptionMutants: readonly Mutant[] = [
  {
    id: "changes of members outlive the log that a snapshot replaced",
    file: "src/consensus/configurations.ts",
    find: "this.#become({ state, index, changes: [] });",
    replace: "this.applied(index, state);",
    test,
  },
  {
    id: "the log is cut past a change of members that no core has applied",
    file: "src/consensus/durable-log.ts",
    find: "Math.min(this.commitIndex, change - 1)",
    replace: "this.commitIndex",
    test,
  },
  {
    id: "a saved state takes the commit index back",
    file: "src/consensus/durable-log.ts",
    find: "this.commitIndex, this.#queuedCommit, ",
    replace: "this.commitIndex, ",
    faults: ["crash-behind-write", "disk-slow"],
    test,
  },
  {
    id: "a core that starts anew forgets the commit index on the disk",
    file: "src/consensus/raft-driver.ts",
    find: "Math.max(hardState.commit, commitIndex)",
    replace: "commitIndex",
    faults: ["writes-refused", "disk-slow"],
    test,
  },
  {
    id: "what the core believed is written behind its refused write",
    file: "src/consensus/durable-log.ts",
    find: "this.#failure = { error };",
    replace: "this.#queuedCommit = 0;",
    test,
  },
  {
    id: "a replica's first row may come without its configuration",
    file: "src/consensus/durable-log.ts",
    find: "this.#stored.configuration === null",
    replace: "false",
    test,
  },
  {
    id: "an own state is saved over a leader's newer one",
    file: "src/consensus/state-store.ts",
    find: "if (index <= this.#storedIndex) throw overtaken();",
    replace: "",
    test,
  },
  {
    id: "asks for votes with entries that are not durable",
    file: "raft/election.ts",
    find: "!pre && core.log.unstable.entries.length > 0",
    replace: "false",
    test: "test/raft/former-terms.test.ts",
  },
  {
    id: "a leader whose disk is full leads on",
    file: "src/consensus/liveness/node-heartbeats.ts",
    find: "this.#options.events.onFull();",
    replace: "void state;",
    test: "test/broker/full-disks.test.ts",
  },
  {
    id: "a leadership is given to a node whose disk is full",
    file: "src/consensus/membership.ts",
    find: "this.#liveness?.fullDisks.has(nodeOf(id)) ?? false",
    replace: "false",
    test: "test/broker/full-disks.test.ts",
  },
  {
    id: "a leader takes records for a majority that is full",
    file: "src/consensus/liveness/full-disks.ts",
    find: "this.#nodes.size === 0 ||",
    replace: "true ||",
    test: "test/broker/full-disks.test.ts",
  },
  {
    id: "a leader counts on the room of a node that does not answer",
    file: "src/consensus/liveness/full-disks.ts",
    find: " && this.#answers(nodeId);",
    replace: ";",
    test: "test/broker/full-disks.test.ts",
  },
  {
    id: "a leader counts on the room of a disk that has failed",
    file: "src/consensus/liveness/node-heartbeats.ts",
    find: " && this.canLead(nodeId))",
    replace: ")",
    test: "test/broker/full-disks.test.ts",
  },
  {
    id: "a full follower goes by its own view of who has room",
    file: "src/consensus/liveness/full-disks.ts",
    find: "withRoom.includes(nodeId)",
    replace: "withRoom.includes(nodeId) && this.hasRoom(nodeId)",
    test: "test/broker/full-disks.test.ts",
  },
  {
    id: "full followers refuse what stands before a deletion",
    file: "src/consensus/durable-log.ts",
    find: "write.usesReserve = true;",
    replace: "write.usesReserve = false;",
    test: "test/broker/full-disks.test.ts",
  },
  {
    id: "a leadership is offered to the same voter for ever",
    file: "src/consensus/election-trigger.ts",
    find: " && !tried.includes(nodeId)",
    replace: "",
    test: "test/consensus/watched-logs.test.ts",
  },
  {
    id: "heartbeats name a stand-in that has stepped down",
    file: "src/consensus/hosted-replica.ts",
    find: "this.#alone || this.#standsIn) liveness?.forget",
    replace: "this.#alone) liveness?.forget",
    test: "test/consensus/damage.test.ts",
  },
];
