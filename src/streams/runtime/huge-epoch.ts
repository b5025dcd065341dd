// An epoch that is too large for one commit, as when one row of a foreign key's right side has a million results, or that goes
// to more topics or partitions than one commit may.
//
//   write its parts into the changelog -> write their number: now it counts -> commit each part, and delete it with that
//
// Promise: every record comes out once, whenever the owner dies: the next one drops parts without a number, and goes on
// with the others. Its end is in the last part, so views show all of it or nothing; output topics get it part by part.

import { Buffer } from "node:buffer";
import { pack } from "msgpackr";
import type { AtomicRecord } from "../../../edge/client/client.ts";
import { unpackPlain } from "../../dataflow/value-bytes.ts";
import { limits } from "../../limits.ts";
import { jsonRecord, tagged, tags, type ChangelogRecord } from "./changelog-format.ts";
import type { Commit } from "./changelog.ts";

/** By sizeOf(). A commit may have 32 MiB and 100,000 records as they travel, an ordinary write 16 MiB. */
const commitBytesMax = 8 * 1024 * 1024;
const partBytes = 4 * 1024 * 1024;

const hugeKey = Uint8Array.of(tags.huge);

/** How many of the outputs may share a commit, in which the changelog is a topic and a partition too. */
export async function outputsMaxOf(
  outputs: Commit["outputs"],
  partitionsOf: (topic: string) => Promise<number>,
): Promise<number> {
  const byTopic = Map.groupBy(outputs, ({ topic }) => topic);
  if (byTopic.size >= limits.commitTopicsMax) return limits.commitTopicsMax - 1;
  if (outputs.length < limits.commitPartitionsMax) return Infinity;
  const widths = Array.from(byTopic, async ([topic, own]) => {
    const places = new Set(own.map(({ partition, key }) => partition ?? key));
    return Math.min(places.size, await partitionsOf(topic));
  });
  const width = (await Promise.all(widths)).reduce((sum, one) => sum + one, 0);
  return width < limits.commitPartitionsMax ? Infinity : limits.commitPartitionsMax - 1;
}

/** The commits that make the epoch count, in order. */
export function* commitsOf(epoch: Commit, outputsMax: number): Generator<Commit, void> {
  if (bytesOf(epoch) <= commitBytesMax && epoch.outputs.length <= outputsMax) {
    yield epoch;
    return;
  }
  const parts = partsOf(epoch, outputsMax);
  for (const { key, part } of parts) yield { rows: [{ key, value: pack(part) }], outputs: [] };
  yield { rows: [jsonRecord(tags.huge, parts.length)], outputs: [] };
  yield* finishing(parts);
}

/** The commits that end what an owner left; `left`: the changelog's records with the tags `part` and `huge`. */
export function* commitsAfter(left: readonly ChangelogRecord[]): Generator<Commit, void> {
  const parts = left
    .filter(({ key }) => key[0] === tags.part)
    .sort((a, b) => Buffer.compare(a.key, b.key));
  if (parts.length < left.length)
    yield* finishing(parts.map(({ key, value }) => ({ key, part: unpackPlain(value!) as Commit })));
  else if (parts.length > 0)
    yield { rows: parts.map(({ key }) => ({ key, value: null })), outputs: [] };
}

interface Part {
  readonly key: Uint8Array;
  readonly part: Commit;
}

function* finishing(parts: readonly Part[]): Generator<Commit, void> {
  for (const { key, part } of parts) {
    const done = key === parts.at(-1)!.key ? [key, hugeKey] : [key];
    yield {
      ...part,
      isDecided: true,
      rows: [...done.map((one) => ({ key: one, value: null })), ...part.rows],
    };
  }
}

function partsOf({ rows, outputs }: Commit, outputsMax: number): Part[] {
  const parts: { rows: ChangelogRecord[]; outputs: AtomicRecord[] }[] = [];
  let bytes = Infinity;
  const partFor = (record: ChangelogRecord | AtomicRecord) => {
    bytes += sizeOf(record);
    if (bytes > partBytes || parts.at(-1)!.outputs.length === outputsMax) {
      parts.push({ rows: [], outputs: [] });
      bytes = sizeOf(record);
    }
    return parts.at(-1)!;
  };
  for (const output of outputs) partFor(output).outputs.push(output);
  for (const row of rows) partFor(row).rows.push(row);
  return parts.map((part, at) => ({
    key: tagged(tags.part, Buffer.from(String(at).padStart(6, "0"))),
    part,
  }));
}

export const bytesOf = ({ outputs, rows }: Commit): number =>
  [...outputs, ...rows].reduce((sum, one) => sum + sizeOf(one), 0);

/** About what a record counts for in a commit, bytes. */
function sizeOf({
  key,
  value,
  headers,
}: (ChangelogRecord & { headers?: undefined }) | AtomicRecord): number {
  let bytes = 128 + lengthOf(key) + lengthOf(value);
  if (Array.isArray(headers))
    for (const [name, one] of headers as [string, unknown][])
      bytes += 128 + name.length + lengthOf(one);
  return bytes;
}

function lengthOf(value: unknown): number {
  if (typeof value === "string") return Buffer.byteLength(value);
  return value instanceof Uint8Array ? value.length : 0;
}
