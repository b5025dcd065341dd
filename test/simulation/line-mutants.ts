// Mutants that show on a line which is slow, broken, or loses large packets: each names the test that must fail with it.

import type { Mutant } from "./mutant-list.ts";

export const lineMutants: readonly Mutant[] = [
  {
    id: "a page is sent again with each heartbeat",
    file: "src/consensus/replica-storage.ts",
    find: "if (this.#mayBeUnderWay(to, lo)) return [];",
    replace: "",
    test: "test/consensus/bad-lines.test.ts",
  },
  {
    id: "a leader whose appends are lost never steps down",
    file: "src/consensus/election-trigger.ts",
    find: "node.stepDown()",
    replace: "undefined",
    test: "test/consensus/bad-lines.test.ts",
  },
  {
    id: "a leader steps down though the others need its vote",
    file: "src/consensus/election-trigger.ts",
    find: "return isQuorum(core.tracker.confState(),",
    replace: "return isQuorum({ ...core.tracker.confState(), voters: [] },",
    test: "test/consensus/bad-lines.test.ts",
  },
  {
    id: "a stall is forgotten with its connection",
    file: "src/consensus/liveness/node-health.ts",
    find: "isBlocked || ",
    replace: "",
    test: "test/consensus/bad-lines.test.ts",
  },
  {
    id: "voters behind one bad line elect nobody",
    file: "src/consensus/election-trigger.ts",
    find: "? this.#othersCanElect(node) :",
    replace: "? true :",
    test: "test/consensus/bad-lines.test.ts",
  },
  {
    id: "nodes that find each other blocked give way again at once",
    file: "src/consensus/liveness/blocked-links.ts",
    find: " || nowMs - this.#neededAt < rememberedMs",
    replace: "",
    test: "test/consensus/bad-lines.test.ts",
  },
  {
    id: "a probe is not echoed",
    file: "src/consensus/liveness/node-heartbeats.ts",
    find: 'encodeProbe("probeEcho")',
    replace: '{ ...encodeProbe("probeEcho"), body: [] }',
    test: "test/broker/bad-lines.test.ts",
  },
  {
    id: "far links are probed though a near one passes",
    file: "src/consensus/liveness/blocked-links.ts",
    find: " || link.tripMs > tripMsMax",
    replace: "",
    test: "test/broker/bad-lines.test.ts",
  },
  {
    id: "a leader hands over to a voter that cannot send it anything",
    file: "src/consensus/election-trigger.ts",
    find: "liveness?.isUnfitToReceive === true",
    replace: "false",
    test: "test/broker/bad-lines.test.ts",
  },
  {
    id: "a question that holds up the heartbeats is asked again and again",
    file: "src/consensus/liveness/node-heartbeats.ts",
    find: "if (isLost && ",
    replace: "if (false && ",
    test: "test/broker/bad-lines.test.ts",
  },
  {
    id: "a leadership returns to the end of a broken link",
    file: "src/cluster/leaderships.ts",
    find: "this.#connectivity.worse.has(first.nodeId)",
    replace: "false",
    test: "test/transactions/broken-link.test.ts",
  },
  {
    id: "a held-up change is begun behind its deadline",
    file: "src/transport/deadlines.ts",
    find: "this.#world.monotonic() < deadline",
    replace: "deadline >= 0",
    test: "test/broker/late-copies.test.ts",
  },
  {
    id: "a held-up change is sent again for a client that has left",
    file: "src/transport/deadlines.ts",
    find: " && !hasCallerLeft(sentAt)",
    replace: "",
    test: "test/broker/late-copies.test.ts",
  },
  {
    id: "a change is given up while it may still begin",
    file: "src/transport/deadlines.ts",
    find: "if (mayStillBegin) await",
    replace: "if (mayStillBegin) void",
    test: "test/transport/deadlines.test.ts",
  },
];
