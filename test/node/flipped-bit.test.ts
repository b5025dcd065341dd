// The files of one of three real nodes change while it is down: it notices, does not lead, and is repaired from the others.

import { describe, expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { startNodeProcess } from "../durability/node-process.ts";
import {
  type ClusterMember,
  type ClusterProcesses,
  json,
  threeNodes,
  until,
  untilThreeVoters,
} from "./cluster-processes.ts";

const count = 40;
const wanted = Array.from({ length: count }, (_, i) => `record-${i}-${"x".repeat(200)}`);

async function write({ url }: ClusterMember, value: string): Promise<void> {
  const response = await fetch(`${url}/v1/topics/orders/records`, {
    method: "POST",
    headers: { "content-type": "application/json", "idempotency-key": value.slice(0, 40) },
    body: JSON.stringify({ records: [{ value }] }),
  });
  if (response.status !== 200) throw new Error(`${response.status} ${await response.text()}`);
}

/** What the node itself has, not its leader. */
async function localValues({ url }: ClusterMember): Promise<readonly string[]> {
  const path = "/v1/topics/orders/records?maxRecords=10000";
  const { records } = await json(url + path, { headers: { "rivulet-consistency": "local" } });
  return records.map(({ value }) => value);
}

/** Waits until the node has exactly these; a node that made up or lost one never has. */
function untilLocal(member: ClusterMember, values: readonly string[]): Promise<void> {
  const text = JSON.stringify(values);
  const same = async (): Promise<boolean> => JSON.stringify(await localValues(member)) === text;
  return until(`${values.length} records on ${member.url}`, same, 60_000);
}

/** Changes the marker's bytes in every copy that the folder's journal has of them: heads stand there twice, and what was sealed
 *  may still be in its flat file. How many copies there were. */
function damage(data: string, marker: string, change: (bytes: Buffer, at: number) => void): number {
  const folder = join(data, "journal");
  let copies = 0;
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const file = join(entry.parentPath, entry.name);
    const bytes = readFileSync(file);
    for (let at = bytes.indexOf(marker); at >= 0; at = bytes.indexOf(marker, at + 1)) {
      change(bytes, at);
      copies += 1;
    }
    writeFileSync(file, bytes);
  }
  return copies;
}

const oneBit = (bytes: Buffer, at: number): void => void (bytes[at] ^= 1);
/** The first copy that it is given, no other. */
const onlyOnce = (): typeof oneBit => {
  let left = 1;
  return (bytes, at) => (left-- > 0 ? oneBit(bytes, at) : undefined);
};
const hole = (bytes: Buffer, at: number): void => void bytes.fill(0, at, at + 8);

/** The node again, which may be busy with its damage before it is ready. */
async function restart(member: ClusterMember): Promise<void> {
  const args = ["--http", member.url.slice("http://".length), "--peer", member.peer];
  member.process = await startNodeProcess({ data: member.data, args, until: "/livez" });
}

interface Member {
  readonly incarnation: number;
  readonly voter: boolean;
  readonly inSync?: boolean;
}

/** Of the topic's partition, by node. */
async function members({ url }: ClusterMember): Promise<readonly Member[]> {
  const { items } = await json(`${url}/v1/cluster/partitions?topic=orders`);
  return items[0].members as unknown as readonly Member[];
}

async function controllerMembers({ url }: ClusterMember): Promise<readonly Member[]> {
  const { controller } = await json(`${url}/v1/cluster`);
  return controller.members as readonly Member[];
}

const newest = (all: readonly Member[]): number =>
  Math.max(...all.map(({ incarnation }) => incarnation));

/** Three voters again, one of them younger than any before. */
const replaced = (before: readonly Member[], all: readonly Member[]): boolean =>
  all.length === 3 &&
  all.every(({ voter, inSync }) => voter && inSync !== false) &&
  newest(all) > newest(before);

/** Three nodes with all of the records each. */
async function written(): Promise<ClusterProcesses> {
  const cluster = await threeNodes();
  for (const [i, value] of wanted.entries()) await write(cluster.members[i % 3], value);
  for (const member of cluster.members) await untilLocal(member, wanted);
  return cluster;
}

/** The second is killed and damaged, and comes back. */
async function damageSecond(
  { members: [, second] }: ClusterProcesses,
  marker: string,
  change: (bytes: Buffer, at: number) => void,
): Promise<void> {
  await second.process.killHard();
  expect(damage(second.data, marker, change)).toBeGreaterThan(0);
  await restart(second);
}

/** The second is a full member: with it and one other, the third is not needed; also after another start. */
async function expectWhole(cluster: ClusterProcesses): Promise<void> {
  const [first, second, third] = cluster.members;
  await untilLocal(second, wanted);
  await untilThreeVoters(first.url);
  await third.process.killHard();
  await write(second, "one-more");
  const all = [...wanted, "one-more"];
  for (const member of [first, second]) await untilLocal(member, all);
  await second.process.stop();
  await restart(second);
  await untilLocal(second, all);
}

describe.concurrent("a node whose files changed while it was down", () => {
  test("by one bit in the cluster's metadata comes back whole: it stands there twice", async () => {
    await using cluster = await written();
    await damageSecond(cluster, "orders", onlyOnce());
    await expectWhole(cluster);
  }, 180_000);

  for (const [what, change] of Object.entries({ "one bit": oneBit, "a hole": hole }))
    test(`by ${what} in a record has its replica replaced from the others`, async () => {
      await using cluster = await written();
      const [first] = cluster.members;
      const before = await members(first);
      await damageSecond(cluster, "record-20-", change);
      const done = async (): Promise<boolean> => replaced(before, await members(first));
      await until("the replica to be replaced", done, 60_000);
      await expectWhole(cluster);
    }, 180_000);

  test("by a hole in both copies of the metadata gets everything from the others: a vote may have stood there", async () => {
    await using cluster = await written();
    const [first] = cluster.members;
    const before = [await controllerMembers(first), await members(first)];
    await damageSecond(cluster, "orders", hole);
    const done = async (): Promise<boolean> =>
      replaced(before[0], await controllerMembers(first)) &&
      replaced(before[1], await members(first));
    await until("all of the node's replicas to be replaced", done, 60_000);
    await expectWhole(cluster);
  }, 180_000);
});
