// kill -9 of a real node while it compacts real files, on Bun and on Deno. ROUNDS=N kills more often.

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, watch } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { readTopic } from "../../src/testing/records.ts";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { until } from "../node/cluster-processes.ts";
import { Stream } from "../world/random.ts";

const rounds = Number(process.env["ROUNDS"] ?? 2);
const root = join(import.meta.dir, "../..");
const deno = [join(root, "node_modules/.bin/deno"), "run", "-A", join(root, "src/main.ts")];
const configs = {
  "cleanup.policy": "compact",
  "min.cleanable.dirty.ratio": "0",
  "delete.retention.ms": "0",
};

const all = ({ url }: NodeProcess) => readTopic(url, "t", { enough: () => false, waitMsMax: 0 });

/** The damage that `rivulet verify` finds. */
const verify = (data: string): Promise<string> =>
  Bun.$`${process.execPath} ${join(root, "test/durability/verify-folder.ts")} ${data} 2>&1`
    .nothrow()
    .text();

/** Later records win, and a tombstone deletes. */
function tableOf(records: readonly { key: unknown; value: unknown }[]): Map<unknown, unknown> {
  const newest = new Map(records.map(({ key, value }) => [key, value]));
  return new Map([...newest].filter(([, value]) => value !== null));
}

/** Settles when so many files were made, written or deleted in the folder, or it has come to rest. */
async function changesIn(folder: string, count: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let left = count;
  const watcher = watch(folder, () => --left <= 0 && resolve());
  const timer = setTimeout(resolve, 3_000);
  await promise;
  clearTimeout(timer);
  watcher.close();
}

test(
  "after each kill the newest record of every key is there, and no deleted key",
  async () => {
    const data = mkdtempSync(join(tmpdir(), "rivulet-compact-"));
    using _ = { [Symbol.dispose]: () => rmSync(data, { recursive: true, force: true }) };
    const pausing = (ms: number) => ({ data, args: ["--config", `log.cleaner.backoff.ms=${ms}`] });
    const random = new Stream(1);
    const sent: { key: string; value: string | null }[] = [];
    const write = async ({ url }: NodeProcess): Promise<void> => {
      const records = Array.from({ length: 800 }, (_, i) => ({
        key: `k${random.below(2_000)}`,
        value: i < 799 && random.chance(0.2) ? null : `v${sent.length + i}`.padEnd(1_000, "."),
      }));
      await connect(url).send("t", records);
      sent.push(...records);
    };
    const untilClean = (node: NodeProcess) =>
      until("compaction", async () => (await all(node)).length === tableOf(sent).size, 100_000);
    for (let round = 0; round < rounds; round += 1) {
      {
        await using node = await startNodeProcess(pausing(1));
        if (round === 0) await connect(node.url).admin.createTopic("t", { configs });
        await write(node);
        if (round === 0) await untilClean(node);
        await write(node);
        await changesIn(join(data, "journal/segments"), random.below(40));
        await node.killHard();
      }
      expect(await verify(data)).toBe("");
      // Without a pass beside the read: a tombstone could go between two pages.
      await using node = await startNodeProcess(pausing(1e9));
      expect(tableOf(await all(node))).toEqual(tableOf(sent));
    }
    await using node = await startNodeProcess({ ...pausing(1), command: deno });
    await write(node);
    await untilClean(node);
    expect(tableOf(await all(node))).toEqual(tableOf(sent));
    await node.stop();
    expect(await verify(data)).toBe("");
  },
  100_000 * rounds,
);
