// What a bench and a proof of a mirror's first copy share: real nodes, a source with a history, and the wait for its copy.

import { randomBytes } from "node:crypto";
import { ClusterProcesses, until, untilThreeVoters } from "../node/cluster-processes.ts";

export interface History {
  readonly bytes: number;
  readonly partitions: number;
  /** Records of 1,000 random characters in each batch. */
  readonly batchRecords: number;
}

const recordBytes = 1_000;

/** `line`: "POST topics". Asks again while the answer is 503; throws for another refusal. */
export async function ask<Answer>(url: string, line: string, body?: object): Promise<Answer> {
  const [method, path] = line.split(" ");
  const headers = { "content-type": "application/json" };
  const answer = await fetch(`${url}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
  if (answer.ok) return (await answer.json()) as Answer;
  if (answer.status !== 503) throw new Error(`${line}: ${await answer.text()}`);
  await Bun.sleep(100);
  return await ask(url, line, body);
}

/** Its members stand in the order of their ids. */
export async function startCluster(nodes: 1 | 3): Promise<ClusterProcesses> {
  const cluster = new ClusterProcesses();
  while (cluster.members.length < nodes) await cluster.add();
  if (nodes === 3) await untilThreeVoters(cluster.members[0].url);
  return cluster;
}

/** Makes the topic `history`. Resolves to the number of its records. */
export async function writeHistory(url: string, history: History): Promise<number> {
  const { bytes, partitions, batchRecords } = history;
  await ask(url, "POST topics", { name: "history", partitions });
  const batches = Math.ceil(bytes / recordBytes / batchRecords);
  let begun = 0;
  const writers = Array.from({ length: 32 }, async () => {
    while (begun < batches) {
      const partition = begun++ % partitions;
      const text = randomBytes((batchRecords * recordBytes) / 2).toString("hex");
      const records = Array.from({ length: batchRecords }, (_, at) => ({
        partition,
        value: text.slice(at * recordBytes, (at + 1) * recordBytes),
      }));
      await ask(url, "POST topics/history/records", { records });
    }
  });
  await Promise.all(writers);
  return batches * batchRecords;
}

export const mirrorHistory = (target: string, source: string): Promise<unknown> =>
  ask(target, "POST mirrors", { name: "m", from: { urls: [source] }, pattern: "history" });

/** Records of `history` that are committed at that node's cluster. */
export async function copied(url: string): Promise<number> {
  type Partitions = { items: { highWatermark: number }[] };
  const { items } = await ask<Partitions>(url, "GET topics/history/partitions");
  return items.reduce((sum, { highWatermark }) => sum + highWatermark, 0);
}

/** Looks seldom: asking costs the node CPU too. Throws after ten minutes. */
export async function untilCopied(url: string, records: number): Promise<void> {
  const isThere = () => Bun.sleep(50).then(async () => (await copied(url)) >= records);
  await until(`${records} records`, isThere, 600_000);
}
