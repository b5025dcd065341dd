// Where each record of a request goes: by its own partition, the path's, its key (Kafka's murmur2), or together with
// the other keyless records of the request.
//
// Promise: all records are placed or none; order within a partition is request order.

import { ownerOf } from "../../src/authorize.ts";
import type { TopicView } from "../../src/broker/broker.ts";
import { partitionForKey } from "../../src/bytes/murmur2.ts";
import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { keyNeeded, timestampFault } from "../../src/records/batch-validator.ts";
import { headerNames } from "../contract/names.ts";
import type { RouteContext } from "./route-context.ts";
import type { InputError } from "./problem.ts";
import { errorsMax, type RecordInput } from "./record-json.ts";

/** The records of one partition and their places in the request. */
export interface PartitionRecords {
  readonly partition: number;
  readonly records: RecordInput[];
  readonly places: number[];
}

export interface Placed {
  readonly ok: true;
  readonly records: readonly RecordInput[];
  /** One a partition, in order of first appearance. */
  readonly appends: readonly PartitionRecords[];
}

/** `partitions` is the count by which records are placed. */
export interface PlacementView extends TopicView {
  /** The topic's newest count that is known here. Left out: the same. */
  readonly knownCount?: number;
}

/** The topic as the first try of a request with an Idempotency-Key met it: partitions may have been added since, and a
 *  retry must find its records again. */
export function placementOfFirstAttempt(
  call: RouteContext,
  view: TopicView,
  records: readonly RecordInput[],
): PlacementView | Refusal | Promise<PlacementView | Refusal> {
  const key = call.context.headers[headerNames.idempotencyKey];
  if (key === undefined || call.partition >= 0) return view;
  const count = call.services.broker.records.countForKey({
    topic: view.name,
    principal: ownerOf(call.caller),
    key,
    partitionsOf: (partitions) => records.map((record) => placeOf(record, key, partitions)),
  });
  if (count === view.partitions) return view;
  return Promise.resolve(count).then((found) =>
    typeof found === "number"
      ? { ...view, partitions: found, knownCount: Math.max(found, view.partitions) }
      : found,
  );
}

function placeOf(record: RecordInput, idempotencyKey: string, partitions: number): number {
  if (record.partition >= 0) return record.partition;
  return partitionForKey(record.key ?? encodeUtf8(idempotencyKey), partitions);
}

/** Gives each record its partition and, where it has none, the node's clock as timestamp. */
export function placeRecords(
  call: RouteContext,
  view: TopicView,
  records: readonly RecordInput[],
): Placed | Refusal {
  if (call.partition >= view.partitions) return unknownPartition(call.topic, call.partition, view);
  const errors = checkRecords(call, view, records);
  if (errors.length > 0) return refuseMisfits(errors);
  const now = call.services.world.now();
  let keyless = -1;
  for (const record of records) {
    if (record.timestamp < 0) record.timestamp = now;
    if (record.partition >= 0) continue;
    if (call.partition >= 0) record.partition = call.partition;
    else if (record.key !== null) record.partition = partitionForKey(record.key, view.partitions);
    else record.partition = keyless < 0 ? (keyless = keylessPartition(call, view)) : keyless;
  }
  return { ok: true, records, appends: byPartition(records) };
}

export function unknownPartition(topic: string, partition: number, view: TopicView): Refusal {
  const detail = `Topic ${topic} has partitions 0 to ${view.partitions - 1}, got ${partition}`;
  return refuse("unknown_topic_or_partition", detail, { members: { partitions: view.partitions } });
}

/** With an Idempotency-Key its hash decides, so that a retry lands where the first attempt did. */
function keylessPartition(call: RouteContext, view: TopicView): number {
  const key = call.context.headers[headerNames.idempotencyKey];
  return key === undefined
    ? nextOnlinePartition(call, view)
    : partitionForKey(encodeUtf8(key), view.partitions);
}

/** A topic may have thousands of partitions, all of them offline. */
const skippedMax = 64;

/** For keyless records. An offline one only if no other is found. */
export function nextOnlinePartition({ services }: RouteContext, view: TopicView): number {
  const { name, partitions } = view;
  for (let left = Math.min(partitions - 1, skippedMax); ; left--) {
    const partition = services.nextKeylessPartition(view);
    if (left === 0 || !services.broker.records.mayBeOffline(name, partition)) return partition;
  }
}

/** A write under a key or a sequence cannot be moved here: it may be a retry. So its sender is told where the next can go. */
export function setOnlineHeader(call: RouteContext, topic: string): void {
  const online = call.services.broker.records.online(topic);
  if (online !== null) call.setHeader(headerNames.online, online);
}

/** Which records the topic cannot take, by their keys, partitions and timestamps; in request order. The broker judges each
 *  partition's batch by itself: what it would refuse must be found here, before another partition's is appended. */
export function checkRecords(
  call: RouteContext,
  view: TopicView,
  records: readonly RecordInput[],
): readonly InputError[] {
  const errors: InputError[] = [];
  let rules: (TopicView & { readonly now: number }) | undefined;
  const timed = view.timestampType === "CreateTime";
  for (let index = 0; index < records.length && errors.length < errorsMax; index++) {
    const { key, partition, timestamp } = records[index];
    if (key === null && view.compacted)
      errors.push({ index, code: "invalid_record", detail: keyNeeded });
    const late =
      timed && timestamp >= 0
        ? timestampFault(timestamp, (rules ??= { ...view, now: call.services.world.now() }))
        : null;
    if (late !== null) errors.push({ index, code: "invalid_timestamp", detail: late });
    if (partition < 0) continue;
    if (call.partition >= 0 && partition !== call.partition) {
      const detail = `the path says partition ${call.partition}, the record ${partition}`;
      errors.push({ index, code: "invalid_request", detail });
    } else if (partition >= view.partitions) {
      const { detail } = unknownPartition(view.name, partition, view);
      errors.push({ index, code: "unknown_topic_or_partition", detail });
    }
  }
  return errors;
}

/** Of what checkRecords() has found; not empty. */
export function refuseMisfits(errors: readonly InputError[]): Refusal {
  const code = errors[0].code === "invalid_record" ? "invalid_record" : "invalid_request";
  return refuse(code, `Cannot write records: ${errors[0].detail}`, { members: { errors } });
}

function byPartition(records: readonly RecordInput[]): readonly PartitionRecords[] {
  // A request of one record needs no table of appends.
  if (records.length === 1)
    return [{ partition: records[0].partition, records: [records[0]], places: [0] }];
  const appends = new Map<number, PartitionRecords>();
  for (let place = 0; place < records.length; place++) {
    const record = records[place];
    let append = appends.get(record.partition);
    if (append === undefined) {
      append = { partition: record.partition, records: [], places: [] };
      appends.set(record.partition, append);
    }
    append.records.push(record);
    append.places.push(place);
  }
  return [...appends.values()];
}
