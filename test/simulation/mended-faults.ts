// Faults that the log once had, each shown by a program of somebody who had not written it: the test that stands for that
// program, and the mutants that undo the mend. `mutants.ts --mended` plants them.
//
// Promise: tests and mutants are there under these names, and docs/testing.md has a row for each mutant (mutants.test.ts).
// Left to others: most of the mutants themselves, which stand in the list of their part (mutant-list.ts).

import type { Mutant } from "./mutant-list.ts";

export interface MendedFault {
  readonly fault: string;
  /** Under test/, without ".test.ts"; and words of the test's name. */
  readonly test: readonly [file: string, name: string];
  /** Ids of mutants. */
  readonly undoneBy: readonly string[];
}

export const mendedFaults: readonly MendedFault[] = [
  {
    fault: "a stale page reaches a follower",
    test: ["consensus/former-terms", "a page that came while another led"],
    undoneBy: [
      "a page read in a former term is sent",
      "a read that spans a cut brings the former entries",
    ],
  },
  {
    fault: "an older folder parts the logs",
    test: ["consensus/damage", "is not followed in silence"],
    undoneBy: [
      "a leader that lacks committed entries is followed",
      "an acknowledgement beyond the leader's log counts",
      "nobody remembers what a disk had",
    ],
  },
  {
    fault: "a restored node stays frozen",
    test: ["cluster/lost-rows", "a node whose folder came back from an older copy"],
    undoneBy: [
      "a later incarnation of itself is not heard of",
      "replicas that a node has forgotten are made anew as what they were",
    ],
  },
  {
    fault: "an unwritten batch is a duplicate",
    test: ["partition/state-tables", "the first batch behind a second that began the producer"],
    undoneBy: [
      "a sequence below the known ones counts as a duplicate",
      "a batch that was never written is called a duplicate",
    ],
  },
  {
    fault: "a second batch overtakes the first",
    test: ["kafka/batch-order", "does not overtake"],
    undoneBy: ["a batch behind an unwritten one begins its producer"],
  },
  {
    fault: "a stranger takes a producer's id",
    test: ["broker/broker-edges", "producer ids are drawn from all numbers"],
    undoneBy: ["producer ids can be guessed"],
  },
  {
    fault: "a full disk at a new file",
    test: ["journal/promises", "a disk that is full while a new file begins"],
    undoneBy: [
      "a disk that is full while a file begins stops the journal for good",
      "a file that could not begin keeps the node from starting",
    ],
  },
  {
    fault: "one damaged entry spreads",
    test: ["journal/promises", "one damaged entry harms itself alone"],
    undoneBy: [
      "damage spreads to the other logs of its file",
      "damage spreads to the entries behind it",
    ],
  },
  {
    fault: "files beside damage are given up",
    test: ["journal/promises", "files beside a damaged entry are cleaned"],
    undoneBy: ["nothing is merged once damage was met"],
  },
  {
    fault: "retention by age drops too much",
    test: ["journal/promises", "by age drops what expired, and nothing from a damaged entry on"],
    undoneBy: ["retention by age passes over damage"],
  },
  {
    fault: "retention by size keeps too little",
    test: ["journal/promises", "by size keeps what was promised"],
    undoneBy: ["retention by size lets go of what must stay"],
  },
  {
    fault: "durability os loses what a majority had",
    test: ["node/membership", "durability os is for a node that is alone"],
    undoneBy: [
      "a member may forget what it acknowledged",
      "a vote is not synced under durability os",
    ],
  },
  {
    fault: "a large state never arrives",
    test: ["consensus/large-states", "a state of 70 MiB arrives"],
    undoneBy: [
      "a state travels in one piece",
      "a state is restored from its first part alone",
      "the last part of a state does not wait for the others",
    ],
  },
  {
    fault: "one wrong clock deletes for all",
    test: ["broker/wrong-clock", "a leader's clock is 40 days ahead for 3 s"],
    undoneBy: [
      "records grow old by a wrong clock",
      "entries are stamped by the own clock, however wrong it is",
      "a node does not say that its clock is off",
    ],
  },
  {
    fault: "a second cluster forms",
    test: ["node/founding", "a first node that lost its disk says how to come back"],
    undoneBy: ["a first node without its disk forms a second cluster"],
  },
  {
    fault: "a member without a file stays down",
    test: ["node/lost-files", "a member loses %s"],
    undoneBy: [
      "a member that has lost its journal does not ask its peers",
      "a member whose journal is gone goes on with its old replicas",
    ],
  },
  {
    fault: "no way on without a majority",
    test: ["node/recover", "cluster recover goes on with the node that is left"],
    undoneBy: ["a recovery leaves the lost voters in place"],
  },
  {
    fault: "a session is read by nobody",
    test: ["edge/sessions", "the client carries it by itself"],
    undoneBy: ["a session is not waited for", "the door passes over a session"],
  },
  {
    fault: "a newer node stops the older ones",
    test: ["levels/two-programs", "nodes of both programs follow the metadata"],
    undoneBy: ["a newer program writes its own level among older ones"],
  },
  {
    fault: "first writes of a topic are refused",
    test: ["edge/races", "the first writes of a topic through all nodes are all taken"],
    undoneBy: [
      "a lost race is told before the winner's change is here",
      "a first write that loses the race is refused",
    ],
  },
  {
    fault: "PUT of a topic is refused",
    test: ["edge/races", "PUT of a topic through all nodes"],
    undoneBy: ["a PUT that loses the race is refused"],
  },
];

/** Those that no list of a part has. */
export const mendedMutants: readonly Mutant[] = [
  {
    id: "a file that could not begin keeps the node from starting",
    file: "src/journal/recovery.ts",
    find: "await this.#disk.remove(unused.map(({ name }) => name));",
    replace: "if (unused.length > 0) throw newestLost(unused[0].name);",
    faults: ["disk-full", "crash"],
    test: "test/journal/journal-faults.test.ts",
  },
  {
    id: "nothing is merged once damage was met",
    faults: ["lasting-damage"],
    file: "src/journal/compactor.ts",
    find: "    const { segments, freeBytes } = this.#parts;\n    try {",
    replace:
      "    const { segments, freeBytes, table } = this.#parts;\n    if (table.logs.values().some((log) => log.damage.length > 0)) return;\n    try {",
    test: "test/journal/promises.test.ts",
  },
  {
    id: "a state travels in one piece",
    faults: ["large-states", "membership"],
    file: "src/consensus/state-parts.ts",
    find: "  const parts = machine[Symbol.iterator]();",
    replace: "  const parts = [joinBytes([...machine])][Symbol.iterator]();",
    test: "test/consensus/large-states.test.ts",
  },
  {
    id: "a node does not say that its clock is off",
    episodes: ["wrongClock"],
    file: "src/broker/local-broker.ts",
    find: "[`${fault}: nothing expires by it`]",
    replace: "[]",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a member that has lost its journal does not ask its peers",
    episodes: ["loseFiles"],
    file: "src/node/membership.ts",
    find: "  return membership.peers.length > 0 || (peer !== null && peer.join.length > 0);",
    replace: "  return false;",
    test: "test/node/lost-files.test.ts",
  },
  {
    id: "a recovery leaves the lost voters in place",
    file: "src/cluster/sole-survivor.ts",
    find: "{ replica, entries, hardState, configuration, usesReserve: true }",
    replace: "{ replica, entries, hardState, usesReserve: true }",
    episodes: ["loseMajority"],
  },
  {
    id: "a batch behind an unwritten one begins its producer",
    episodes: ["pipeline"],
    file: "src/partition/append.ts",
    find: "state === undefined && conditions?.followsAnother === true",
    replace: "false",
    test: "test/kafka/batch-order.test.ts",
  },
  {
    id: "the door passes over a session",
    episodes: ["readElsewhere"],
    file: "edge/server/session.ts",
    find: "  if (text === undefined) return [];",
    replace: "  if (text !== null) return [];",
    test: "test/edge/sessions.test.ts",
  },
  {
    id: "a first write that loses the race is refused",
    file: "src/broker/topic-admin.ts",
    find: "      if (topic !== null) return topic.view;\n      if (!isOvertaken(created)) return created;",
    replace: "      return created;",
    episodes: ["join"],
  },
  {
    id: "a PUT that loses the race is refused",
    episodes: ["ensure"],
    file: "edge/server/topics.ts",
    find: "  const outcome = await broker.topics.create(wanted);\n",
    replace:
      '  const wasKnown = broker.topics.named(call.topic) !== null;\n  const outcome = await broker.topics.create(wanted);\n  if (!wasKnown && "ok" in outcome) return call.refuse(outcome);\n',
    test: "test/edge/races.test.ts",
  },
];
