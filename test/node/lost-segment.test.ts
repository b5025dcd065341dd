// A segment is gone, and with it all that told the times of its records.

import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startBroker } from "../../src/testing/index.ts";
import { until } from "../journal/folder-journal.ts";

/** A run seals what the one before it wrote. */
async function startSealed(dir: string) {
  const broker = await startBroker({ storage: { dir } });
  const flat = () => readdirSync(join(dir, "journal")).filter((name) => name.startsWith("wal-"));
  await until(() => flat().length <= 2);
  return broker;
}

test("a search by time does not pass over the records of a lost segment", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-lost-segment-"));
  using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  const began = Date.now();
  for (const offsets of [[0], [1], [2, 3], []]) {
    await using broker = await startSealed(dir);
    for (const offset of offsets) await broker.send("t", { value: "x", timestamp: began + offset });
  }
  rmSync(join(dir, "journal", "segments", "0000000002-0.db"));
  await using broker = await startSealed(dir);
  const firstSince = async (ms: number) => {
    const path = `/v1/topics/t/partitions/0/records?maxRecords=1&timestamp=${began + ms}`;
    const answer = await fetch(broker.url + path);
    const body = (await answer.json()) as { code?: string; records: { offset: number }[] };
    return body.code ?? body.records.map(({ offset }) => offset);
  };
  expect(await Promise.all([0, 1, 3, 4].map(firstSince))).toEqual([
    [0],
    "storage_damaged",
    [3],
    [],
  ]);
}, 90_000);
