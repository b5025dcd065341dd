// Damage on real files of a cluster is fetched again from a peer.

import { expect, test } from "bun:test";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { verifyFolder } from "../../src/journal/verify.ts";
import { json, threeNodes, until, type ClusterMember } from "./cluster-processes.ts";

const command = [process.execPath, join(import.meta.dir, "../durability/small-files-node.ts")];
const values = Array.from({ length: 40 }, (_, i) => `record-${i}-${"x".repeat(100_000)}`);

function segmentWith({ data }: ClusterMember, text: string): string | undefined {
  const folder = join(data, "journal/segments");
  const files = readdirSync(folder).map((name) => join(folder, name));
  return files.find((file) => readFileSync(file).includes(text));
}

function hasOnDisk({ data }: ClusterMember, text: string): boolean {
  return readdirSync(join(data, "journal"), { recursive: true, withFileTypes: true }).some(
    (one) => one.isFile() && readFileSync(join(one.parentPath, one.name)).includes(text),
  );
}

test("a flipped bit and a lost segment are mended from peers, and the replica stays", async () => {
  await using cluster = await threeNodes({ command });
  const [first, second] = cluster.members;
  const client = connect(first.url);
  for (const [offset, value] of values.entries()) {
    await client.send("t", [{ value }]);
    // A follower that lags writes many records in one flush, and so into one segment.
    await until("its copy", async () => hasOnDisk(second, `record-${offset}-`));
  }
  const incarnations = async () => {
    const { items } = await json(`${first.url}/v1/cluster/partitions?topic=t`);
    return JSON.stringify(items[0].members, ["nodeId", "incarnation"]);
  };
  const before = await incarnations();
  await until("sealing", async () => segmentWith(second, "record-30-") !== undefined);
  await second.process.stop();
  const flipped = segmentWith(second, "record-3-")!;
  const bytes = readFileSync(flipped);
  // SQLite leaves stale copies of a row in pages that it has split.
  while (bytes.includes("record-3-")) bytes[bytes.indexOf("record-3-")] ^= 1;
  writeFileSync(flipped, bytes);
  rmSync(segmentWith(second, "record-15-")!);
  expect(verifyFolder(second.data)).toMatchObject({
    damage: [{ detail: "no segment has them" }, { baseOffset: 3 }],
  });

  await cluster.restart(second);
  await until(
    "both ranges to be mended",
    async () => {
      const headers = { "rivulet-consistency": "local" };
      await json(`${second.url}/v1/topics/t/partitions/0/records?offset=3`, { headers });
      const metrics = await (await fetch(`${second.url}/metrics`)).text();
      return metrics.includes("rivulet_journal_ranges_mended_total 2");
    },
    60_000,
  );
  expect(await incarnations()).toBe(before);
  await second.process.stop();
  expect(verifyFolder(second.data)).toMatchObject({ damage: [] });

  await cluster.restart(second);
  for (const other of cluster.members) if (other !== second) await other.process.killHard();
  for (const [offset, value] of values.slice(0, 30).entries()) {
    const path = `/v1/topics/t/partitions/0/records?offset=${offset}&maxRecords=1`;
    const { records } = await json(second.url + path, {
      headers: { "rivulet-consistency": "local" },
    });
    expect(records[0].value === value).toBe(true);
  }
}, 180_000);
