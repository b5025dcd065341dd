// Placement and fencing under a seeded scheduler: the real plan(), JobTable and takeFence(), among nodes that die, sleep at
// any await, and learn of the table late. The log and its fences are a model.

import { expect, test } from "bun:test";
import { rulesOf } from "../../src/cluster/placement-rules.ts";
import { takeFence } from "../../src/jobs/fence.ts";
import type { JobSpec } from "../../src/jobs/job.ts";
import { JobTable, placesRecord, specRecord } from "../../src/jobs/job-table.ts";
import { lostMs, plan, steadyMs, type PlannedNode } from "../../src/jobs/placement.ts";
import { Stream } from "../world/random.ts";

const specOf = (name: string, tasks: number, more = {}): JobSpec => ({
  kind: "connector",
  name,
  tasks,
  config: {},
  target: "running",
  principal: "User:a",
  revision: 1,
  firstRevision: 1,
  ...more,
});

interface Node {
  readonly nodeId: number;
  isUp: boolean;
  changedAt: number;
  /** Its tasks by number, as far as it has heard. */
  readonly runs: Map<number, { isOver: boolean }>;
  readonly waiting: (() => void)[];
}

class Simulation {
  readonly spec = specOf("a", 5);
  readonly table = new JobTable();
  readonly nodes: Node[];
  readonly logs = Array.from({ length: 5 }, () => ({ epoch: 0, numbers: [] as number[] }));
  readonly faults: string[] = [];
  readonly #random: Stream;
  #now = 0;

  constructor(seed: number) {
    this.#random = new Stream(seed);
    this.table.apply(specRecord(this.spec, this.spec));
    this.nodes = [1, 2, 3].map((nodeId) => ({
      nodeId,
      isUp: true,
      changedAt: 0,
      runs: new Map(),
      waiting: [],
    }));
  }

  async step(faultRate: number): Promise<void> {
    this.#now += 1_000;
    const node = this.#random.pick(this.nodes);
    if (this.#random.chance(node.isUp ? faultRate : 0.1)) this.#flip(node);
    const seen = this.nodes.map(({ nodeId, isUp, changedAt }) => {
      return { nodeId, isUp, sinceMs: this.#now - changedAt, region: null, isLeaving: false };
    });
    for (const [spec, places] of plan(this.table, seen))
      this.table.apply(placesRecord(spec, places));
    if (!node.isUp) return;
    if (this.#random.chance(0.2)) this.#follow(node);
    for (let calls = 0; calls < 3; calls += 1) {
      node.waiting.splice(this.#random.below(node.waiting.length), 1).at(0)?.();
      for (let turns = 0; turns < 8; turns += 1) await Promise.resolve();
    }
  }

  /** It goes down as by SIGSTOP, or as by kill -9. */
  #flip(node: Node): void {
    [node.isUp, node.changedAt] = [!node.isUp, this.#now];
    if (node.isUp || this.#random.chance(0.7)) return;
    node.runs.clear();
    node.waiting.length = 0;
  }

  #follow(node: Node): void {
    for (const task of this.logs.keys()) {
      const run = node.runs.get(task);
      if (this.#owns(node, task) === (run !== undefined)) continue;
      node.runs.delete(task);
      if (run === undefined) void this.#run(node, task);
      else run.isOver = true;
    }
  }

  #owns(node: Node, task: number): boolean {
    return this.table.owns({ ...this.spec, task }, node.nodeId);
  }

  async #run(node: Node, task: number): Promise<void> {
    const [run, log] = [{ isOver: false }, this.logs[task]];
    node.runs.set(task, run);
    let hasOwnedSinceRaise = false;
    const call = <T>(work: () => T) =>
      new Promise<T>((resolve) => {
        node.waiting.push(() => {
          const result = work();
          hasOwnedSinceRaise ||= this.#owns(node, task);
          resolve(result);
        });
      });
    const raise = () => {
      hasOwnedSinceRaise = false;
      return { id: "", epoch: ++log.epoch };
    };
    const steps = { owns: () => call(() => this.#owns(node, task)), raise: () => call(raise) };
    while (!run.isOver) {
      const fence = await takeFence(steps).catch(() => null);
      if (fence === null) continue;
      let next = await call(() => log.numbers.length);
      const commit = (): boolean => {
        if (fence.epoch !== log.epoch) return false;
        if (!hasOwnedSinceRaise)
          this.faults.push(`node ${node.nodeId} took task ${task} from its owner`);
        return log.numbers.push(next++) > 0;
      };
      while (!run.isOver && (await call(commit)));
    }
  }
}

test("whatever sleeps or dies: no number twice, no task taken from its owner, and in the end all run, evenly", async () => {
  for (let seed = 1; seed <= 60; seed += 1) {
    const simulation = new Simulation(seed);
    const { logs, table, spec, nodes, faults } = simulation;
    for (let step = 0; step < 1_000; step += 1) await simulation.step(0.1);
    for (let step = 0; step < 300; step += 1) await simulation.step(0);
    const before = logs.map(({ numbers }) => numbers.length);
    for (let step = 0; step < 200; step += 1) await simulation.step(0);
    const loads = nodes.map(
      ({ nodeId }) => table.placesOf(spec).filter((one) => one.nodeId === nodeId).length,
    );
    expect({
      seed,
      faults,
      areDense: logs.every(({ numbers }) => numbers.every((n, at) => n === at)),
      allRun: logs.every(({ numbers }, task) => numbers.length > before[task]),
      loads: loads.toSorted((a, b) => a - b),
    }).toEqual({ seed, faults: [], areDense: true, allRun: true, loads: [1, 2, 2] });
  }
}, 60_000);

type Case = [
  name: string,
  before: number[],
  nodes: Partial<PlannedNode>[],
  after: number[],
  spec?: object,
];

test.each<Case>([
  ["new tasks spread", [], [{}, {}], [1, 2, 1]],
  [
    "a node that was just here keeps its tasks",
    [1, 2],
    [{ isUp: false, sinceMs: lostMs - 1 }, {}],
    [1, 2],
  ],
  ["a lost node's tasks move, and no other", [1, 2, 3], [{ isUp: false }, {}, {}], [2, 2, 3]],
  ["a node that is drained is left at once", [1, 1], [{ isLeaving: true }, { sinceMs: 0 }], [2, 2]],
  ["the last node keeps them though it is drained", [1], [{ isLeaving: true }], [1]],
  ["a new node gets nothing yet", [1, 1, 1, 1], [{}, { sinceMs: steadyMs - 1 }], [1, 1, 1, 1]],
  ["then one at a time", [1, 1, 1, 1], [{}, {}], [2, 1, 1, 1]],
  ["a region is kept to", [], [{}, { region: "eu/a" }], [2, 2], { region: "eu" }],
  ["and left when it is lost", [2], [{}, { region: "eu", isUp: false }], [1], { region: "eu" }],
  ["and returned to", [1], [{}, { region: "eu" }], [2], { region: "eu" }],
])("plan(): %s", (...[, before, given, after, more]) => {
  const [table, spec] = [
    new JobTable(),
    specOf("a", after.length, typeof more === "object" ? more : {}),
  ];
  table.apply(specRecord(spec, spec));
  table.apply(
    placesRecord(
      spec,
      before.map((nodeId) => ({ nodeId, from: null })),
    ),
  );
  const usual = { region: null, isUp: true, sinceMs: steadyMs, isLeaving: false };
  const nodes = given.map((node, at) => ({ nodeId: at + 1, ...usual, ...node }));
  const places = [...plan(table, nodes).values()].at(0) ?? table.placesOf(spec);
  expect(places.map(({ nodeId }) => nodeId)).toEqual(after);
});

test.each<[string, number, Partial<PlannedNode>, number]>([
  ["one outside placement.only moves at once", 1, { sinceMs: 0 }, 2],
  ["the last node within it keeps it though it is drained", 2, { isLeaving: true }, 2],
  ["so does one that the planner does not hear, for others may", 2, { isUp: false }, 2],
  ["with no node there at all, it goes anywhere", 2, { region: null, isUp: false }, 1],
])("plan() of a task whose state is restricted: %s", (...[, before, inEu, after]) => {
  const [table, spec] = [new JobTable(), specOf("a", 1)];
  table.apply(specRecord(spec, spec));
  table.apply(placesRecord(spec, [{ nodeId: before, from: null }]));
  const usual = { isUp: true, sinceMs: steadyMs, isLeaving: false };
  const nodes = [
    { ...usual, nodeId: 1, region: "us" },
    { ...usual, nodeId: 2, region: "eu/a", ...inEu },
  ];
  const rules = rulesOf({ placementDefaults: {} }, { "placement.only": "eu" });
  const moves = [...plan(table, nodes, () => [rules]).values()].flat();
  expect(moves).toEqual(after === before ? [] : [{ nodeId: after, from: before }]);
});
