// kill -9 during a mirror's first copy, on real nodes: bun test/mirror/kills.ts [--mb 100] [--nodes 3]
//
// Each time another seventh has left the source, the link stalls within an answer and a node is killed and started again: the leader
// of the copy's first partition, the source, or the whole target at once. In the end every replica must have the source's records.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { flagOf } from "../bench/report.ts";
import { until, type ClusterMember, type ClusterProcesses } from "../node/cluster-processes.ts";
import { FarLink } from "./far-link.ts";
import {
  ask,
  copied,
  mirrorHistory,
  startCluster,
  untilCopied,
  writeHistory,
} from "./first-copy.ts";

const bytes = 1e6 * Number(flagOf(process.argv, "mb") ?? 100);
const partitions = 2;
const victims = ["leader", "target", "source", "leader", "target"] as const;

await using source = await startCluster(1);
await using target = await startCluster(flagOf(process.argv, "nodes") === "1" ? 1 : 3);
const [{ url: from }, { url }] = [source.members[0], target.members[0]];
const records = await writeHistory(from, { bytes, partitions, batchRecords: 32 });
// The next kill need not wait until every node is ready.
target.program = { until: "/livez" };
using link = await FarLink.to(from, 0);
await Promise.all([mirrorHistory(url, link.url), link.stallAfter(bytes / 7)]);
for (const victim of victims) {
  if (victim === "source") await killAndStart(source, source.members);
  else await killAndStart(target, victim === "target" ? target.members : [await leader()]);
  await untilCopied(url, 0);
  console.log(`killed the ${victim}: ${await copied(url)} of ${records} records are there`);
  await link.stallAfter(bytes / 7);
}
void link.stallAfter(Infinity);
await untilCopied(url, records);
const wanted = await digestAt(from);
for (const member of target.members) {
  const isSame = async () => (await digestAt(member.url)) === wanted;
  await until(`the source's records at ${member.url}`, isSame, 120_000);
}
assert.equal(await copied(url), records);
console.log(`all ${target.members.length} replicas have the source's ${records} records`);

async function killAndStart(cluster: ClusterProcesses, members: readonly ClusterMember[]) {
  await Promise.all(members.map(({ process }) => process.killHard()));
  await Promise.all(members.map((member) => cluster.restart(member)));
}

async function leader(): Promise<ClusterMember> {
  type Partitions = { items: { leader: number | null }[] };
  const { items } = await ask<Partitions>(url, "GET topics/history/partitions");
  return target.members[(items[0].leader ?? 1) - 1];
}

/** Of the offset, time and value of every record in that node's own replicas. */
async function digestAt(node: string): Promise<string> {
  type Page = { records: { offset: number; timestamp: number; value: string }[] };
  const hash = createHash("sha256");
  for (let partition = 0; partition < partitions; partition += 1)
    for (let offset = 0; ;) {
      const query = `partition=${partition}&offset=${offset}&maxRecords=1000`;
      const headers = { "rivulet-consistency": "local" };
      const answer = await fetch(`${node}/v1/topics/history/records?${query}`, { headers });
      const page = (await answer.json()) as Page;
      if (page.records.length === 0) break;
      for (const one of page.records) hash.update(`${one.offset} ${one.timestamp} ${one.value}\n`);
      offset = page.records.at(-1)!.offset + 1;
    }
  return hash.digest("hex");
}
