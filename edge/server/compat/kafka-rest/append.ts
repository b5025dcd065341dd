// Writing records as a Kafka producer does behind a proxy: as many batches as it takes, and an outcome for each record.
//
// Promise: the records of one partition are written in the order of the request. Left to others: the right to write
// (operation.ts), where a record goes (placement.ts).

import type { PartitionAppend, TopicView } from "../../../../src/broker/broker.ts";
import { Fault, granted, refuse, type Refusal } from "../../../../src/errors.ts";
import { limits } from "../../../../src/limits.ts";
import { batchBytes, batchesOf, buildBatch } from "../../../../src/records/batch-builder.ts";
import { checkRecords, placeRecords, type PartitionRecords } from "../../placement.ts";
import { timestampOf } from "../../receipts.ts";
import type { RecordInput } from "../../record-json.ts";
import type { RouteContext } from "../../route-context.ts";
import { encodeRecords, usesSchemas } from "../../schema-write.ts";
import { topicForWrite, type Partitioned } from "../../topic-for-write.ts";

export interface Written {
  readonly ok: true;
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
}

type RecordParts = {
  readonly [K in "key" | "value" | "headers" | "partition" | "timestamp"]?:
    RecordInput[K] | undefined;
};

export function newRecord(parts: RecordParts): RecordInput {
  const { key = null, value = null, headers = [], partition = -1, timestamp = -1 } = parts;
  if (headers.length > limits.headersPerRecordMax)
    throw new Fault("invalid_record", `A record may have ${limits.headersPerRecordMax} headers`);
  return { key, value, headers, partition, timestamp, dated: timestamp >= 0 };
}

/** The call's topic. It is created if the node's settings and the caller's rights allow. Throws a Fault. */
export async function writableTopic(http: RouteContext, records?: Partitioned): Promise<TopicView> {
  return granted(await topicForWrite(http, records));
}

/** Encodes the records if the topic has schemas. Throws a Fault for the first that it cannot take. */
export async function admit(
  http: RouteContext,
  view: TopicView,
  records: readonly RecordInput[],
): Promise<void> {
  if (usesSchemas(view, records)) granted(await encodeRecords(http, view, records));
  const [misfit] = checkRecords(http, view, records);
  if (misfit !== undefined)
    throw new Fault("invalid_record", `Cannot write to ${view.name}: ${misfit.detail}`);
}

/** Of records that were admitted; resolves when each is committed or refused, with an outcome in its place. */
export async function append(
  http: RouteContext,
  view: TopicView,
  records: readonly RecordInput[],
): Promise<readonly (Written | Refusal)[]> {
  const { broker, slabs, steps, options, metrics } = http.services;
  const outcomes: (Written | Refusal)[] = records.map(() => tooLarge(view));
  const batches = granted(placeRecords(http, view, records)).appends.flatMap((own) =>
    fitting(own, view.maxMessageBytes),
  );
  if (batches.length === 0) return outcomes;
  const appends = await http.map(batches, ({ partition, records: own }): PartitionAppend => {
    const batch = slabs.allocate(batchBytes(own));
    buildBatch(batch.bytes, own);
    http.chargeStored(batch.bytes.length);
    return { topic: view.name, topicId: view.topicId, partition, batch };
  });
  try {
    const how = { acks: "all", timeoutMs: options.requestTimeoutMs, trusted: true } as const;
    // One sender for all steps: a partition's batches may lie in two of them.
    const appended = await steps.overPartitions(http.context.request.address, appends, (some) =>
      broker.records.produce({ ...how, appends: some, sender: appends }),
    );
    for (const [at, { partition, places }] of batches.entries()) {
      const one = appended[at];
      if (one.ok) metrics.recordsWritten += places.length;
      for (const [i, place] of places.entries()) {
        const timestamp = one.ok ? timestampOf(one, records[place]) : -1;
        outcomes[place] = one.ok
          ? { ok: true, partition, offset: one.baseOffset + i, timestamp }
          : one;
      }
    }
    return outcomes;
  } finally {
    for (const { batch } of appends) batch.release();
  }
}

/** Without the records that are too large by themselves. */
function fitting({ partition, records, places }: PartitionRecords, bytesMax: number) {
  const left = [...places];
  return batchesOf(records, bytesMax)
    .map((own) => ({ partition, records: own, places: left.splice(0, own.length) }))
    .filter(({ records: own }) => own.length > 1 || batchBytes(own) <= bytesMax);
}

function tooLarge({ name, maxMessageBytes }: TopicView): Refusal {
  const detail = `The record is too large for ${name}: max.message.bytes is ${maxMessageBytes}`;
  return refuse("message_too_large", detail);
}
