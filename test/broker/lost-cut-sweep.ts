// A leader is deposed with records that nobody has answered, and its log is cut. Then disks lose flushes from around that time.
//
//   histories x flushes that are lost or damaged x { all nodes return; some do, and `cluster recover` }
//
// Promise of the cluster: no offset means two records; what is acknowledged and missing is named, or lies behind the end of the copy that
// was kept; with one harmed node of three nothing is missing. `bun test/broker/lost-cut-sweep.ts [PART PARTS [flip]]` tries all.

import { ok } from "node:assert";

import { lostOffsets, type OffsetRange } from "../../src/cluster/holes.ts";
import { committedIn } from "../../src/consensus/committed-index.ts";
import { keepRecords, type KeepBatches } from "../../src/consensus/keep-records.ts";
import { rowKinds } from "../../src/journal/control-rows.ts";
import { baseOffsetAt } from "../../src/records/batch-layout.ts";
import { isLossAt } from "../../src/records/loss-batch.ts";
import { valuesIn } from "./batches.ts";
import type { BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { recover } from "./restore-sweep.ts";
import { written } from "./written-partition.ts";

export interface History {
  /** Records in each batch that node 4 takes while it is cut off. An election and a batch of two take their places. */
  readonly tail: readonly number[];
  readonly elections: number;
  /** Written when it is back. */
  readonly later: readonly string[];
}

export interface Harm {
  /** Node id, and the number of one of its flushes. */
  readonly lost: readonly (readonly [number, number])[];
  /** Left out: they are lost. */
  readonly how?: "garble" | "flip";
  readonly survivors: readonly number[];
}

/** The controller has its majority without them. */
const voters = [4, 5, 6];

/** All nodes are down afterwards. `flushes`: by node id, those since the first record that speak of the partition. */
export async function deposed({ tail, elections, later }: History) {
  const { cluster, logId, start, moveTo } = await written([4, 5]);
  await cluster.join();
  await cluster.eventually("its first heartbeat", () => cluster.node(1).host.reaches(6));
  await moveTo(voters);
  const acknowledged = new Map([[0, "a"]]);
  const write = async (...values: string[]): Promise<void> => {
    const outcome = await cluster.until(cluster.append(5, "t", values));
    ok(outcome.ok);
    for (const [i, value] of values.entries()) acknowledged.set(outcome.baseOffset + i, value);
    await cluster.world.run(300);
  };
  const before = cluster.nodes.map(({ store }) => store.flushes().length);
  const led = { ...cluster.node(4).host.stored(logId)! };
  cluster.network.isolate(4, [5, 6]);
  const batches = tail.map((records) => Array.from({ length: records }, () => "unanswered"));
  await cluster.until(
    Promise.all(batches.map((one) => cluster.append(4, "t", one, { timeoutMs: 50 }))),
  );
  await cluster.world.run(5_000);
  await write("x", "x");
  for (let left = elections - 1; left > 0; left -= 1) {
    const leader = [5, 6]
      .map((id) => cluster.node(id))
      .find(({ host }) => host.replica(logId)!.role.leader)!;
    leader.crash();
    await start(leader);
    await write("y");
  }
  cluster.network.heal();
  await cluster.world.run(3_000);
  for (const value of later) await write(value);
  // Commit indexes ride along with these.
  for (const name of ["u", "v"])
    must(await cluster.until(cluster.node(1).broker.topics.create({ name, replicas: [[1]] })));
  await cluster.world.run(300);
  const numbers = new Map(voters.map((id) => [id, cluster.node(id).host.stored(logId)!.replica]));
  for (const node of cluster.nodes) node.crash();
  const stores = cluster.nodes.map(({ store }) => store.copy());
  const flushes = (id: number): number[] =>
    stores[id - 1].flushes().flatMap(({ heads }, i) => {
      const isOwn = heads.some(({ log }) => log === numbers.get(id) || log === -1);
      const isFirst = heads.some(({ kind }) => kind === rowKinds.checkpoint);
      const isOther =
        heads.some(({ log }) => log >= 0) && !heads.some(({ log }) => log === numbers.get(id));
      return i >= before[id - 1] && isOwn && !isFirst && !isOther ? [i] : [];
    });
  return { cluster, logId, acknowledged, led, stores, flushes };
}

/** Throws where the promise is broken. */
export async function suffer(
  past: Awaited<ReturnType<typeof deposed>>,
  { lost, how = "garble", survivors }: Harm,
) {
  const { cluster, logId, acknowledged, led, stores } = past;
  for (const node of cluster.living) node.crash();
  for (const node of cluster.nodes)
    Object.assign(node, { store: stores[node.nodeId - 1].copy(), order: null });
  const found = lost.map(([id, number]) => cluster.node(id).store.flushes()[number]);
  for (const flush of found) flush[how]();
  const gone = voters.filter((id) => !survivors.includes(id));
  const nodes = cluster.nodes.filter(({ nodeId }) => !gone.includes(nodeId));
  await cluster.until(Promise.all(nodes.map((node) => node.start())), 90_000);
  await cluster.world.run(3_000);
  const probe = (timeoutMs: number) =>
    cluster.until(cluster.append(1, "t", ["last"], { timeoutMs }), 60_000);
  const mayLack: OffsetRange[] = [];
  let ownTail = Infinity;
  if (!(await probe(8_000)).ok) {
    ok(gone.length > 0 || new Set(lost.map(([id]) => id)).size > 1, "one harmed node stops it");
    for (const id of gone)
      must(await cluster.until(cluster.broker(1).cluster.removeNode(id, { force: true }), 60_000));
    await cluster.world.run(1_000);
    const ends = new Map(survivors.map((id) => [id, { ...cluster.node(id).host.stored(logId)! }]));
    const { best } = (await recover(cluster)).partitions.find((one) => one.topic === "t")!;
    const { nextOffset, lastTerm, hardState } = ends.get(best!.replica.nodeId)!;
    mayLack.push(...lostOffsets(best!.holes ?? []), { offset: nextOffset, endOffset: Infinity });
    // Nothing on its disk says that the log went on otherwise.
    if (lastTerm === led.lastTerm && hardState.commit <= led.lastIndex) ownTail = 1;
    must(await probe(30_000));
  }
  await cluster.world.run(3_000);
  const seen = new Map<number, string>();
  for (const node of cluster.living)
    for (const [at, value] of await cluster.until(committedOn(node, logId))) {
      ok((seen.get(at) ?? value) === value, `offset ${at} is ${value} and ${seen.get(at)}`);
      seen.set(at, value);
    }
  for (const [at, value] of acknowledged) {
    if (at >= ownTail || seen.get(at) === value) continue;
    const isNamed = mayLack.some(({ offset, endOffset }) => offset <= at && at < endOffset);
    ok(isNamed && !seen.has(at), `offset ${at} was ${value}, and is ${seen.get(at)}`);
  }
}

/** Offsets and values that a reader could get from that node. */
async function committedOn({ journal, host }: BrokerNode, logId: string) {
  const log = host.stored(logId);
  const records: [number, string][] = [];
  const keep: KeepBatches = (_, batches) => {
    for (const batch of batches.filter((one) => !isLossAt(one, 0)))
      for (const [i, value] of valuesIn(batch).entries())
        records.push([baseOffsetAt(batch, 0) + i, value]);
    return Promise.resolve("");
  };
  if (log !== null && host.replica(logId)?.damaged === false)
    await keepRecords({ journal, keep }, log, { index: 1, endIndex: committedIn(log) + 1 });
  return records;
}

/** Each flush and each pair of the deposed leader's, and each with one of another node's. */
function harms(flushes: (id: number) => number[], how: Required<Harm>["how"]): Harm[] {
  const [own, others] = [4, 5].map((id) => flushes(id).map((number) => [id, number] as const));
  const pairs = own.flatMap((one, i) => [...own.slice(i + 1), ...others].map((two) => [one, two]));
  return [...own.map((one) => [one]), ...pairs].flatMap((lost) =>
    [voters, [4, 5], [4]]
      .filter((survivors) => lost.every(([id]) => survivors.includes(id)))
      .map((survivors) => ({ lost, how, survivors })),
  );
}

if (import.meta.main) {
  const [part = 0, parts = 1] = process.argv.slice(2).map(Number);
  const histories = [[1, 1], [1], [1, 1, 1], [5]].flatMap((tail) =>
    [1, 2].flatMap((elections) => [["d", "e"], []].map((later) => ({ tail, elections, later }))),
  );
  const how = process.argv.includes("flip") ? "flip" : "garble";
  let cases = 0;
  for (const history of histories) {
    let past = await deposed(history);
    for (const harm of harms(past.flushes, how).filter(() => cases++ % parts === part))
      await suffer(past, harm).catch(async (error: unknown) => {
        console.log(JSON.stringify({ ...history, ...harm }), String(error));
        process.exitCode = 1;
        past = await deposed(history);
      });
    console.log(`${JSON.stringify(history)} is done, ${Math.ceil(cases / parts)} cases so far`);
  }
}
