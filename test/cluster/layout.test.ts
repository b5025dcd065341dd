import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type { ClusterState } from "../../src/cluster/cluster-state.ts";
import { CopiesUnderWay, copiesPerNodeMax, movesMax } from "../../src/cluster/copies-under-way.ts";
import { idsOf, Layout } from "../../src/cluster/layout.ts";
import { rulesFault, labelWarnings, topicFault } from "../../src/cluster/placement-faults.ts";
import { place, reassignments } from "../../src/cluster/placement.ts";
import { ReadDemand } from "../../src/cluster/read-demand.ts";
import { votersPlan, votersWarnings } from "../../src/cluster/voters.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { clusterOf, do_, id, join } from "./states.ts";

const at = (places: string): ClusterState => clusterOf(places.split(" "));
const configsOf = (text: string): Record<string, string> =>
  Object.fromEntries(
    [...text.matchAll(/(\w+)=(\S+)/g)].map(([, name, value]) => [`placement.${name}`, value]),
  );
const labels = (state: ClusterState, nodeIds: readonly number[]): string =>
  nodeIds.map((nodeId) => state.nodes.get(nodeId)!.region).join(" ");
const topicId = id(1);

function withTopic(
  state: ClusterState,
  { partitions = 1, factor = 3, rules = "" } = {},
): ClusterState {
  const assignments = place(state, { partitions, factor });
  do_(state, { kind: "createTopic", name: "t", topicId, assignments, configs: configsOf(rules) });
  return state;
}

/** Plans, and confirms as the leaders would; whether anything moved. */
function repair(state: ClusterState): boolean {
  const [moves] = reassignments(state, 100);
  if (moves === undefined) return false;
  do_(state, { kind: "assignReplicas", ...moves });
  const topic = state.topic("t")!;
  for (const [partition, { revision, readers: learners }] of topic.moves) {
    const voters = topic.assignments[partition];
    do_(state, { kind: "confirmReplicas", topicId, partition, revision, voters, learners });
  }
  return true;
}

test.each([
  // nodes, rules, factor; the topic's voters, its leader first; the controller's
  ["a@m a@m a@m", "", 3, "a", "a"],
  ["a a a a a", "", 3, "a a a", "a a a a a"],
  ["a a b b b", "", 3, "b b b", "b b b"],
  ["a b b", "", 3, "b b a", "a b b"],
  ["a@m a@m a@m b b", "", 3, "b b a", "a b b"],
  ["a a a b c", "", 3, "a b c", "a b c"],
  ["a a a b b b c c c", "", 5, "a a b b c", "a a b b c"],
  ["a b b b c", "survive=machine", 3, "b b b", "b b b"],
  ["a a a b b b", "leader=b", 3, "b b b", "b b b"],
  ["a a a b b b", "leader=b,a", 3, "b a b", "a b b"],
  ["a b c d", "leader=d,c", 3, "d c a", "a c d"],
  ["a b b c", "only=b", 3, "b b", "a b c"],
])(
  "on %p with %p, %i voters lie in %p, the controller's in %p",
  (nodes, rules, factor, topic, controller) => {
    const state = at(nodes);
    do_(state, { kind: "alterPlacement", changes: configsOf(rules) });
    expect(labels(state, idsOf(place(state, { partitions: 1, factor })[0]))).toBe(topic);
    const voters = votersPlan(state, { down: new Set(), silent: new Set(), leader: 1 });
    expect(labels(state, voters ?? [1])).toBe(controller);
  },
);

test("of four regions a partition takes those with the shortest round trips", () => {
  const wish = {
    partitions: 1,
    factor: 3,
    tripMs: (_: number, to: number) => (to === 2 ? 200 : 30),
  };
  expect(idsOf(place(at("a b c d"), wish)[0])).toEqual([1, 3, 4]);
});

test.each([
  ["a a b b", "survive=region", 3, "Two regions cannot both survive each other"],
  ["a b c", "survive=region only=a,b", 3, "got a and b"],
  ["a a a b c", "survive=region", 5, "fewer than half"],
  ["a b c", "only=x", 3, "no node is within"],
  ["a b c", "leader=b only=a", 1, "outside placement.only"],
  ["a b c", "readers=x", 3, "has no node"],
  ["a b c", "readers=all", 1, "factor of 3"],
])("on %p, %p cannot be kept with factor %i", (nodes, rules, factor, why) => {
  expect(rulesFault(Layout.of(at(nodes), configsOf(rules)), factor)).toContain(why);
});

test("the cluster's defaults give way to a topic's own placement.only", () => {
  const state = at("a b c");
  do_(state, { kind: "alterPlacement", changes: configsOf("leader=b,a readers=c") });
  const layout = Layout.of(state, configsOf("only=a"));
  expect(layout.rules).toMatchObject({ leader: ["a"], readers: [] });
  expect(rulesFault(layout, null)).toBeNull();
});

test("a topic that placement.only leaves short of replicas says so", () => {
  const state = withTopic(at("a b c"), { rules: "only=a" });
  expect(topicFault(state, state.topic("t")!, 3)).toContain("outside placement.only=a");
  repair(state);
  expect(topicFault(state, state.topic("t")!, 3)).toContain("1 of 3 replicas");
});

test("nodes that turn out to be one machine are warned of, then kept apart", () => {
  const state = withTopic(at("a a a a"));
  const tell = (machine: string | null): void => {
    for (const nodeId of [1, 2])
      do_(state, { kind: "registerNode", nodeId, version: "1", kernel: "k", machine });
  };
  tell(null);
  expect(labelWarnings(state).join()).toStartWith("Nodes 1, 2 run on one host");
  tell("m");
  expect(labelWarnings(state)).toEqual([]);
  expect(reassignments(state, 9)[0].changes[0].nodes).toContainAllValues([1, 3, 4]);
});

test("the same --machine on all nodes is reported, and costs no copy and no vote", () => {
  const state = withTopic(at("a a a"));
  do_(state, { kind: "setControllerVoters", voters: [1, 2, 3], expected: [1] });
  for (const nodeId of [1, 2, 3]) {
    do_(state, { kind: "registerNode", nodeId, version: "1", machine: "m" });
    expect(reassignments(state, 9)).toEqual([]);
    expect(votersPlan(state, { down: new Set(), silent: new Set(), leader: 1 })).toBeNull();
  }
  expect(topicFault(state, state.topic("t")!, 1)).toContain("share the machine m");
});

test("no rule moves a partition or the controller to voters of whom most are silent", () => {
  const silent = new Set([2]);
  expect(reassignments(withTopic(at("a a b"), { rules: "only=a" }), 9, { silent })).toEqual([]);
  const state = at("a a a b c");
  do_(state, { kind: "setControllerVoters", voters: [1, 2, 3, 4, 5], expected: [1] });
  expect(votersPlan(state, { down: new Set(), silent: new Set([4, 5]), leader: 1 })).toBeNull();
});

/** A cluster whose controller's voters follow each plan. */
function voting(nodes: string) {
  const state = at(nodes);
  const plan = (down: readonly number[], silent = down): string => {
    const leader = [...state.nodes.keys()].find((nodeId) => !silent.includes(nodeId))!;
    const view = { down: new Set(down), silent: new Set(silent), leader };
    const [voters, expected] = [votersPlan(state, view), state.controllerVoters];
    if (voters !== null) do_(state, { kind: "setControllerVoters", voters, expected });
    expect(votersPlan(state, view)).toBeNull();
    const marked = (nodeId: number) => labels(state, [nodeId]) + (down.includes(nodeId) ? "!" : "");
    return state.controllerVoters.map(marked).sort().join(" ");
  };
  plan([]);
  return { state, plan };
}

test.each([
  // nodes, those that are down; the controller's voters, "!": down
  ["a a a b b b c c c", [1, 2, 3], "a! b b c c"],
  ["a a a b b b c c c", [7, 8, 9], "a a b b c!"],
  ["a a a b b b c c c", [1], "a a b b c"],
  ["a a a b b b c c c", [1, 2], "a b b c c"],
  ["a a b b c c d d", [1, 2], "b b c c d"],
  ["a a a b b c", [4], "a b c"],
  ["a a a b c", [4], "a b! c"],
  ["a a a b c", [1], "a b c"],
  ["a a a b b b", [1], "a a b"],
  ["a a b b", [1], "a a! b"],
])("on %p with %j down the controller's voters are %p", (nodes, down, voters) => {
  expect(voting(nodes).plan(down)).toBe(voters);
});

test("whoever falls silent, the controller's voters survive the regions that they did", () => {
  const regions = fc.array(fc.constantFrom("a", "b", "c", "d"), { minLength: 3, maxLength: 10 });
  const some = fc.uniqueArray(fc.integer({ min: 2, max: 10 }), { maxLength: 4 });
  fc.assert(
    fc.property(regions, fc.array(fc.tuple(some, some)), (nodes, steps) => {
      const { state, plan } = voting(nodes.join(" "));
      fc.pre(votersWarnings(state).length === 0);
      for (const [down, silent] of steps) {
        plan(down, [...down, ...silent]);
        expect(votersWarnings(state)).toEqual([]);
      }
    }),
    { numRuns: 300 },
  );
});

test("a drained region gives up its last vote, and the price is told", () => {
  const { state, plan } = voting("a a a b b b c c c");
  for (const nodeId of [1, 2, 3]) do_(state, { kind: "markNode", nodeId, maintenance: "drain" });
  expect(plan([1, 2, 3])).toBe("b b c");
  expect(votersWarnings(state).join()).toStartWith(
    "The metadata does not survive the loss of b, which has 2 of the controller's 3 voters",
  );
});

test.each([
  // nodes, factor, the drained ones; the fault
  ["a a b b c c", 3, [1, 2], "loss of b, which has 2 of its 3 voters, while node 1 is drained"],
  ["a a a b b", 3, [1, 2], "loss of b, which has 2 of its 3 voters, while node 1 is drained"],
  ["a a b b c c", 3, [1], null],
  ["a a b b c c d d", 3, [1, 2], null],
  ["a a b b c c", 2, [1, 2], null],
  ["a a b b c c", 1, [1, 2], null],
])(
  "on %p a topic of factor %i with %j drained has the fault %p",
  (nodes, factor, drained, text) => {
    const state = at(nodes);
    const assignments = place(state, { partitions: 1, factor });
    do_(state, {
      kind: "createTopic",
      name: "t",
      topicId,
      assignments,
      configs: {},
      explicitFactor: true,
    });
    const mark = (maintenance: "drain" | "none"): string | null => {
      for (const nodeId of drained) do_(state, { kind: "markNode", nodeId, maintenance });
      while (repair(state));
      return topicFault(state, state.topic("t")!, factor);
    };
    expect(mark("drain")).toBe(text && `partition 0: it does not survive the ${text}`);
    expect(mark("none")).toBeNull();
  },
);

test.each([
  ["a a b b c c", [1, 2], "b c a"],
  ["a a b b c c d d", [1, 2], "b c d"],
  ["a a b b c c", [1, 2, 3, 4], "c c a"],
])("on %p with %j silent a new partition lies in %p", (nodes, silent, voters) => {
  const state = at(nodes);
  const [placed] = place(state, { partitions: 1, factor: 3, avoid: new Set(silent) });
  expect(labels(state, idsOf(placed))).toBe(voters);
});

test("while the first region of placement.leader is down, the next one is preferred", () => {
  const down = new Set([1]);
  const [{ changes }] = reassignments(withTopic(at("a b c"), { rules: "leader=a,c" }), 9, {
    down,
    silent: down,
  });
  expect(changes[0].nodes).toEqual([3, 1, 2]);
});

test("a node fills a few replicas at a time, not counting those that cannot go on", () => {
  const state = withTopic(at("a"), { partitions: 10 });
  join(state, 2, "a");
  const copies = new CopiesUnderWay(new VirtualWorld(1));
  const plan = () => reassignments(state, 100, { room: copies.room(state, new Set()) });
  const [moves] = plan();
  expect(moves.changes).toHaveLength(copiesPerNodeMax);
  copies.begin(state, moves);
  do_(state, { kind: "assignReplicas", ...moves });
  expect(plan()).toEqual([]);
  expect(copies.room(state, new Set([1]))(2)).toBe(copiesPerNodeMax);
});

test("moves that cannot end do not keep the planner from ending them, or from beginning others", async () => {
  const state = withTopic(at("a"), { partitions: movesMax });
  join(state, 2, "a");
  do_(state, { kind: "assignReplicas", ...reassignments(state, movesMax)[0] });
  const world = new VirtualWorld(1);
  const copies = new CopiesUnderWay(world);
  expect(copies.movesLeft(state, new Set([2]))).toBe(movesMax);
  expect(copies.movesLeft(state, new Set())).toBe(0);
  await world.run(10 * 60_000);
  expect(copies.movesLeft(state, new Set())).toBe(movesMax);
});

test("from anywhere the voters are right after one move, and the readers after another", () => {
  const nodes = fc.array(fc.constantFrom("", "a/1", "a/2", "a@m", "b", "b@n", "c", "d"), {
    minLength: 1,
  });
  const rules = fc.subarray(["survive=machine", "leader=c,a", "only=a,b,c", "readers=all"]);
  fc.assert(
    fc.property(
      nodes,
      nodes,
      rules,
      fc.integer({ min: 1, max: 5 }),
      (first, later, set, factor) => {
        const state = withTopic(clusterOf(first), { partitions: 3, factor, rules: set.join(" ") });
        for (const label of [...later, "a"]) join(state, 9, label);
        repair(state);
        const { assignments, configs } = state.topic("t")!;
        for (const voters of assignments)
          expect(Layout.of(state, configs).fault(idsOf(voters))).toBeNull();
        repair(state);
        expect(repair(state)).toBe(false);
      },
    ),
    { numRuns: 200 },
  );
});

/** Regions with a reader after minutes in each of which 100 records were written and so many read. */
function readersAfter(minutes: number, records: number, having: readonly string[] = []) {
  const demand = new ReadDemand();
  for (let minute = 0; minute <= minutes; minute += 1)
    demand.record(
      records === 0 ? [] : [{ logId: `${topicId}/0`, region: "us", records, end: 100 * minute }],
    );
  return demand.regionsOf({ topicId, partition: 0 }, having).join();
}

describe("placement.readers=auto", () => {
  test("a region gets a reader after ten minutes of reading more than was written", () => {
    expect([readersAfter(9, 101), readersAfter(10, 101), readersAfter(99, 100)]).toEqual([
      "",
      "us",
      "",
    ]);
  });

  test.each([
    [1_439, 49, "us"],
    [1_440, 49, ""],
    [1_440, 0, ""],
    [3_000, 50, "us"],
  ])("after %i minutes at %i percent it is left with %p", (minutes, records, left) =>
    expect(readersAfter(minutes, records, ["us"])).toBe(left),
  );
});
