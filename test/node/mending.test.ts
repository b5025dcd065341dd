// Damage on real files of a cluster is fetched again from a peer.

import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { controllerLogId } from "../../src/cluster/controller.ts";
import { verifyFolder } from "../../src/journal/verify.ts";
import { json, threeNodes, until, type ClusterMember } from "./cluster-processes.ts";

const command = [process.execPath, join(import.meta.dir, "../durability/small-files-node.ts")];
const valueAt = (offset: number) => `record-${offset}-${"x".repeat(100_000)}`;

/** Oldest first, without the newest two, which may be unfinished or hold the partition's saved state. */
function segmentsOf({ data }: ClusterMember): string[] {
  const folder = join(data, "journal/segments");
  const names = existsSync(folder) ? readdirSync(folder).filter((one) => one.endsWith(".db")) : [];
  return names
    .sort()
    .slice(0, -2)
    .map((name) => join(folder, name));
}

const holds = (text: string) => (file: string) => readFileSync(file).includes(text);

/** One with nothing of the metadata: that loss has the node replace its replica of the metadata before it serves. */
function segmentToLose(member: ClusterMember): string | undefined {
  return segmentsOf(member).find(
    (file) => !holds(controllerLogId)(file) && !holds("record-3-")(file),
  );
}

/** Only the active flat file and the spare one are left. */
function isSealed({ data }: ClusterMember): boolean {
  return readdirSync(join(data, "journal")).filter((name) => name.startsWith("wal-")).length <= 2;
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
  let written = 0;
  while (segmentToLose(second) === undefined) {
    const offset = written++;
    await client.send("t", [{ value: valueAt(offset) }]);
    // A follower that lags writes many records in one flush, and so into one segment.
    await until("its copy", async () => hasOnDisk(second, `record-${offset}-`));
    await until("sealing", async () => isSealed(second));
  }
  const incarnations = async () => {
    const { items } = await json(`${first.url}/v1/cluster/partitions?topic=t`);
    return JSON.stringify(items[0].members, ["nodeId", "incarnation"]);
  };
  const before = await incarnations();
  await second.process.stop();
  rmSync(segmentToLose(second)!);
  const flipped = segmentsOf(second).find(holds("record-3-"))!;
  const bytes = readFileSync(flipped);
  // SQLite leaves stale copies of a row in pages that it has split.
  while (bytes.includes("record-3-")) bytes[bytes.indexOf("record-3-")] ^= 1;
  writeFileSync(flipped, bytes);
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
  for (let offset = 0; offset < written - 1; offset++) {
    const path = `/v1/topics/t/partitions/0/records?offset=${offset}&maxRecords=1`;
    const { records } = await json(second.url + path, {
      headers: { "rivulet-consistency": "local" },
    });
    expect(records[0].value === valueAt(offset)).toBe(true);
  }
}, 180_000);
