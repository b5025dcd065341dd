// A node's folder is copied at one step of a partition's life, put back at a later one, and the node crashes at a step of
// its next start. A step is a flush of that node's journal.
//
//   bun test/broker/restore-sweep.ts [--every N] [--first N]        every Nth of all cases; restored-folders.test.ts runs a few
//
// Afterwards the partition takes writes, its replicas are equal, they have every record that was acknowledged while the node
// was not the only voter, and a voter among three that lost a record has been replaced.
// `cluster recover` is allowed only if the node went down in a joint configuration, and must lose nothing either.

import { deepStrictEqual, ok } from "node:assert";
import { parseArgs } from "node:util";

import type { RecoveryPlan } from "../../src/cluster/recovery-plan.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** Node ids; node 3 is restored. */
export interface Move {
  readonly from: readonly number[];
  readonly to: readonly number[];
}

export interface RestoreCase extends Move {
  readonly copyAt: number;
  /** Beyond the last step: when all is over. */
  readonly restoreAt: number;
  /** 0: no crash. */
  readonly crashAt: number;
}

export const moves: readonly Move[] = [
  { from: [3], to: [3, 1, 2] },
  { from: [3], to: [3, 1] },
  { from: [3], to: [1] },
  { from: [1, 3], to: [1, 2, 3] },
  { from: [1, 2], to: [1, 2, 3] },
  { from: [1], to: [1, 3] },
  { from: [1, 2, 3], to: [3, 2, 1] },
];

const topicId = "00000000-0000-4000-8000-000000000001";
const logId = `${topicId}/0`;

/** Rejects where a promise is broken. Resolves with the steps of the partition's life and of the restored start. */
export async function runRestore(of: RestoreCase) {
  const cluster = await BrokerCluster.of(3);
  const node = cluster.node(3);
  const promised: string[] = [];
  let copy = node.store.copy();
  let promisedAtCopy = 0;
  const living = live(cluster, of, promised);
  const life = await countSteps(cluster, living, (step) => {
    if (step === of.copyAt) [copy, promisedAtCopy] = [node.store.copy(), promised.length];
    return step === of.restoreAt;
  });
  const mustGo = life < of.restoreAt && of.to.length === 3 && promised.length > promisedAtCopy + 1;
  const voted = node.host.incarnationOf(logId);
  const wasJoint = cluster.nodes.some((one) => isChangingVoters(one));
  node.crash();
  node.store = copy;
  const starting = node.start().then(() => pause(cluster, 500));
  const start = await countSteps(cluster, starting, (step) => step === of.crashAt);
  if (start === of.crashAt && start > 0) {
    node.crash();
    await cluster.until(node.start());
  }
  // Through the restored node, which would answer alone if it took itself for the only voter.
  if ((await cluster.until(cluster.append(3, "t", ["restored"], { timeoutMs: 5_000 }))).ok)
    promised.push("restored");
  await cluster.until(living, 200_000);
  const recovered = wasJoint && (await recoverIfLeaderless(cluster));
  await check(cluster, of, promised);
  ok(!mustGo || node.host.incarnationOf(logId) !== voted, "a voter that lost records was kept");
  return { life, start, recovered };
}

async function live(cluster: BrokerCluster, { from, to }: Move, promised: string[]): Promise<void> {
  const { broker } = cluster.node(1);
  const assignments = [from.map((nodeId) => ({ nodeId, incarnation: 1 }))];
  const topic = { name: "t", topicId, assignments, configs: {}, explicitFactor: true };
  const write = async (value: string): Promise<void> => {
    const members = cluster.leading(logId)?.host.replica(logId)?.members;
    const isShared = members?.voters.some(({ nodeId }) => nodeId !== 3) === true;
    const written = await cluster.append(1, "t", [value], { timeoutMs: 3_000 });
    if (written.ok && isShared) promised.push(value);
  };
  must(await broker.controller.submit({ kind: "createTopic", ...topic }));
  for (const value of "ab") await write(value);
  const changes = [{ partition: 0, nodes: to, expected: from }];
  must(await broker.controller.submit({ kind: "assignReplicas", topicId, changes }));
  for (const value of "cdef") await write(value).then(() => pause(cluster, 10));
  await pause(cluster, 1_500);
  for (const value of "gh") await write(value);
  await pause(cluster, 500);
}

const isChangingVoters = ({ host }: BrokerNode): boolean =>
  host.replica(logId)?.members.joint === true;

async function recoverIfLeaderless(cluster: BrokerCluster): Promise<boolean> {
  if ((await cluster.until(cluster.append(1, "t", ["probe"], { timeoutMs: 5_000 }))).ok)
    return false;
  await recover(cluster);
  return true;
}

/** `cluster recover`, and the restarts that it orders. */
export async function recover(cluster: BrokerCluster): Promise<RecoveryPlan> {
  const { broker } = cluster.node(1);
  const plan = must(
    await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!)),
  );
  for (const node of cluster.nodes.filter(({ order }) => order !== null)) {
    node.crash();
    await cluster.until(node.start());
  }
  return plan;
}

async function check(cluster: BrokerCluster, { to }: Move, promised: string[]): Promise<void> {
  const { controller } = cluster.node(1).broker;
  const isOver = () =>
    controller.state.unsettled === 0 && !controller.state.nodes.get(3)!.quarantined;
  await cluster.eventually("the end of the move and of the quarantine", isOver, 40_000);
  must(await cluster.until(cluster.append(1, "t", ["last"])));
  await cluster.world.run(1_500);
  // A loss too small for a warning is found by the leader, later.
  await cluster.eventually("the end of a replacement", isOver);
  const all = await cluster.until(cluster.read(1, "t"));
  deepStrictEqual(
    { lost: [...promised, "last"].filter((one) => !all.includes(one)) },
    { lost: [] },
  );
  for (const nodeId of to)
    deepStrictEqual(await cluster.until(cluster.read(nodeId, "t", { consistency: "local" })), all);
}

/** Runs until the work is done, or `isLast` says so of a step. */
async function countSteps(
  cluster: BrokerCluster,
  work: Promise<void>,
  isLast: (step: number) => boolean,
): Promise<number> {
  const progress = { isDone: false };
  work.finally(() => (progress.isDone = true)).catch(() => undefined);
  let [step, seen] = [0, durableOf(cluster)];
  while (!progress.isDone) {
    await cluster.world.run(1);
    if (durableOf(cluster) === seen) continue;
    seen = durableOf(cluster);
    if (isLast(++step)) return step;
  }
  await work;
  return step;
}

function durableOf(cluster: BrokerCluster): number {
  try {
    return cluster.node(3).journal.reach.durable;
  } catch {
    // Its journal is not open yet.
    return 0;
  }
}

const pause = ({ world }: BrokerCluster, ms: number): Promise<void> =>
  new Promise((resolve) => void world.setTimer(ms, resolve));

/** Every copy with every later restore; every copy, restored when all is over, with every crash. */
async function* casesOf(move: Move): AsyncGenerator<RestoreCase> {
  const late = { ...move, copyAt: 0, restoreAt: 99, crashAt: 0 };
  const { life, start } = await runRestore(late);
  for (let copyAt = 0; copyAt < life; copyAt += 1) {
    for (let restoreAt = copyAt + 1; restoreAt <= life; restoreAt += 1)
      yield { ...late, copyAt, restoreAt };
    for (let crashAt = 0; crashAt <= start; crashAt += 1) yield { ...late, copyAt, crashAt };
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: { every: { type: "string" }, first: { type: "string" } },
  });
  const counts = { cases: 0, run: 0, recovered: 0, failed: 0 };
  for (const move of moves)
    for await (const one of casesOf(move)) {
      if (counts.cases++ % Number(values.every ?? 1) !== Number(values.first ?? 0)) continue;
      counts.run += 1;
      await runRestore(one).then(
        ({ recovered }) => (counts.recovered += Number(recovered)),
        (error: unknown) => {
          counts.failed += 1;
          console.log(JSON.stringify(one), String(error).replaceAll(/\s+/g, " "));
        },
      );
    }
  console.log(counts);
  process.exit(counts.failed === 0 ? 0 : 1);
}
