// Committed records of a topic, as a node reads them for itself. Every function throws Fault where the broker refuses.

import { catchUpWith } from "../broker/late-metadata.ts";
import type { Broker, TopicView } from "../broker/broker.ts";
import { Fault, granted } from "../errors.ts";
import { nextOffsetAt } from "../records/batch-layout.ts";
import { isControlAt } from "../records/control-batch.ts";
import { openRecords } from "../records/record-iterator.ts";
import { rotate } from "../rotation.ts";
import type { LoggedRecord } from "./copy.ts";

export interface LogPage {
  readonly partition: number;
  /** Owned by the caller. */
  readonly records: readonly LoggedRecord[];
  readonly nextOffset: number;
  /** Of what is committed. */
  readonly endOffset: number;
}

export interface PagesWanted {
  /** By partition. */
  readonly offsets: readonly number[];
  readonly waitMs: number;
  readonly signal?: AbortSignal;
}

const pageBytes = 512 * 1024;
const searchedPagesMax = 8;

/** A page for each partition. */
export async function readPages(
  broker: Broker,
  topic: string,
  { offsets, waitMs, signal }: PagesWanted,
): Promise<LogPage[]> {
  const positions = offsets.map((offset, partition) => ({
    topic,
    partition,
    offset,
    maxBytes: pageBytes,
  }));
  const response = granted(
    await broker.records.fetch({
      positions: rotate(positions, ({ offset }) => offset),
      maxBytes: pageBytes,
      minBytes: 1,
      maxWaitMs: waitMs,
      plain: true,
      ...(signal && { signal }),
    }),
  );
  try {
    const parts = response.partitions.toSorted((a, b) => a.partition - b.partition);
    return parts.map((part) => {
      if (!part.ok && part.code === "storage_damaged")
        throw new Fault(part.code, part.detail, { members: { offset: part.members?.["offset"] } });
      const { partition, batches, lastStableOffset } = granted(part);
      return { partition, ...recordsIn(batches, offsets[partition]), endOffset: lastStableOffset };
    });
  } finally {
    response.release();
  }
}

/** Of the first batch that reaches this offset, if there is one. */
export async function batchEndOf(
  broker: Broker,
  place: { readonly topic: string; readonly partition: number; readonly offset: number },
): Promise<number | undefined> {
  const wanted = { positions: [{ ...place, maxBytes: 1 }], maxBytes: 1, minBytes: 1, maxWaitMs: 0 };
  const response = granted(await broker.records.fetch(wanted));
  try {
    const batch = granted(response.partitions[0]).batches.at(0);
    return batch && nextOffsetAt(batch, 0);
  } finally {
    response.release();
  }
}

/** Of a topic with few records. Its last offsets have none where they have jumped, behind a loss or a restore. */
export async function lastRecordOf(broker: Broker, topic: string) {
  const [{ logStartOffset: start, lastStableOffset: end }] = await boundsOf(broker, topic);
  const pageAt = async (at: number) =>
    (await readPages(broker, topic, { offsets: [at], waitMs: 0 }))[0];
  let last = (await pageAt(Math.max(start, end - 1))).records.at(-1);
  for (let at = last ? end : start, pages = 0; at < end; pages++) {
    if (pages === searchedPagesMax) return undefined;
    const { records, nextOffset } = await pageAt(at);
    [last, at] = [records.at(-1) ?? last, nextOffset];
  }
  return last;
}

/** By partition, with all that was committed before the call. */
export async function boundsOf(broker: Broker, topic: string) {
  return granted(await broker.records.currentBounds(topic, [], "linearizable"));
}

/** Also one that another node has made a moment ago. */
export async function topicNamed(broker: Broker, name: string): Promise<TopicView | null> {
  granted(await catchUpWith(broker, [{ topic: name }]));
  return broker.topics.named(name);
}

function recordsIn(
  batches: readonly Uint8Array[],
  fromOffset: number,
): Pick<LogPage, "records" | "nextOffset"> {
  const records: LoggedRecord[] = [];
  let nextOffset = fromOffset;
  for (const borrowed of batches) {
    const bytes = new Uint8Array(borrowed);
    const cursor = granted(openRecords(bytes, 0, { fromOffset }));
    nextOffset = nextOffsetAt(bytes, 0);
    if (isControlAt(bytes, 0)) continue;
    while (cursor.next())
      if (cursor.key !== null)
        records.push({ key: cursor.key, value: cursor.value, offset: cursor.offset });
  }
  return { records, nextOffset };
}
