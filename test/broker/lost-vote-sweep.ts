// A node's disk loses a write, and a node restarts at one step of a partition's move. A step is a change of the log's
// configuration on any node, in memory or on the disk.
//
//   bun test/broker/lost-vote-sweep.ts [--every N] [--first N]        every Nth of all cases; lost-votes.test.ts runs a few
//
// Afterwards the move ends, the partition takes writes, and each replica has every acknowledged record.
// `cluster recover` is allowed only if the node was becoming the only one of three voters: it may have committed alone.

import { deepStrictEqual } from "node:assert";
import { parseArgs } from "node:util";

import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { recover } from "./restore-sweep.ts";

export interface LostVoteCase {
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** Node id. */
  readonly loser: number;
  readonly loss: "before the move" | "at the restart";
  readonly step: number;
}

/** Rejects where a promise is broken. False: the move has fewer steps. */
export async function runLostVote({ from, to, loser, loss, step }: LostVoteCase): Promise<boolean> {
  const cluster = await BrokerCluster.of(Math.max(3, ...from, ...to));
  const node = cluster.node(loser);
  const { broker, nodeId: via } = cluster.node(loser === 1 ? 2 : 1);
  const metadata = () => cluster.node(via).broker.controller.state;
  const isSettled = (): boolean => metadata().unsettled === 0;
  const isOver = (): boolean => isSettled() && !metadata().nodes.get(loser)!.quarantined;
  const settle = async (): Promise<void> => {
    await cluster.world.run(3_000);
    await cluster.eventually("the end of the move and of the quarantine", isOver, 60_000);
  };
  const loseWrite = await writeToLose(cluster, node);
  // A topic keeps as many replicas as it began with.
  const first = from.slice(0, to.length);
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [first] })));
  if (first.length < from.length) await move(cluster, via, from).then(settle);
  must(await cluster.until(cluster.append(via, "t", ["a"])));
  if (loss === "before the move") {
    await cluster.world.run(500);
    node.crash();
    loseWrite();
    await cluster.until(node.start());
    await settle();
  }
  must(await cluster.until(cluster.append(via, "t", ["b"])));
  for (const one of cluster.nodes) one.diskMs.append = one === node ? 30 : 10;
  await move(cluster, via, to);
  const logId = `${broker.topics.named("t")!.topicId}/0`;
  for (let at = 0; at < step; at += 1) {
    const seen = configurationsOf(cluster, logId);
    await cluster.eventually(
      "a step",
      () => isSettled() || configurationsOf(cluster, logId) !== seen,
    );
    if (isSettled()) return false;
  }
  node.crash();
  if (loss === "at the restart") loseWrite();
  await cluster.until(node.start());
  if (loss === "at the restart" && from.length === 3 && to.every((nodeId) => nodeId === loser))
    await settle().catch(() => recover(cluster));
  await settle();
  must(await cluster.until(cluster.append(via, "t", ["c"])));
  await cluster.world.run(1_000);
  for (const nodeId of to) {
    const read = await cluster.until(cluster.read(nodeId, "t", { consistency: "local" }));
    deepStrictEqual(read, ["a", "b", "c"]);
  }
  return true;
}

/** Begins a move of "t", through the node `via`. */
export async function move(cluster: BrokerCluster, via: number, nodes: readonly number[]) {
  const asked = cluster.broker(via).cluster.reassign([{ topic: "t", partition: 0, nodes }]);
  must((await cluster.until(asked))[0]);
}

/** Writes to another topic. The answer destroys that flush while the node is down, which marks all of its replicas. */
export async function writeToLose(cluster: BrokerCluster, node: BrokerNode): Promise<() => void> {
  const { nodeId, broker } = node;
  must(await cluster.until(broker.topics.create({ name: "beside", replicas: [[nodeId]] })));
  must(await cluster.until(cluster.append(nodeId, "beside", ["x"])));
  const { number, lastIndex } = node.host.replica(`${broker.topics.named("beside")!.topicId}/0`)!;
  return () => node.store.loseFlush({ log: number, index: lastIndex });
}

function configurationsOf({ nodes }: BrokerCluster, logId: string): string {
  return JSON.stringify(
    nodes.map(({ host, journal }) => {
      const replica = host.replica(logId);
      return replica && [replica.members, journal.state(replica.number).configuration];
    }),
  );
}

/** Among one to three replicas, with each number of them that stay: the first ones, or the last. */
function* moves(): Generator<Pick<LostVoteCase, "from" | "to">> {
  for (const from of [[1], [1, 2], [1, 2, 3]])
    for (let size = 1; size <= 3; size += 1)
      for (let kept = 0; kept <= Math.min(size, from.length); kept += 1) {
        const added = Array.from({ length: size - kept }, (_, i) => from.length + 1 + i);
        if (kept < from.length || kept < size)
          yield { from, to: [...from.slice(0, kept), ...added] };
        if (kept > 0 && kept < from.length) yield { from, to: [...from.slice(-kept), ...added] };
      }
}

function* seriesOfSteps(): Generator<Omit<LostVoteCase, "step">> {
  for (const { from, to } of moves()) {
    for (const loser of from) yield { from, to, loser, loss: "before the move" };
    for (const loser of new Set([...from, ...to]))
      yield { from, to, loser, loss: "at the restart" };
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: { every: { type: "string", default: "1" }, first: { type: "string", default: "0" } },
  });
  const [every, stepsMax] = [Number(values.every), 60];
  const counts = { series: 0, passed: 0, failed: 0 };
  for (const series of seriesOfSteps())
    for (
      let step = (Number(values.first) + counts.series++) % every;
      step < stepsMax;
      step += every
    )
      try {
        if (!(await runLostVote({ ...series, step }))) break;
        counts.passed += 1;
      } catch (error) {
        counts.failed += 1;
        console.log(JSON.stringify({ ...series, step }), String(error).replaceAll(/\s+/g, " "));
      }
  console.log(counts);
  process.exit(counts.failed === 0 ? 0 : 1);
}
