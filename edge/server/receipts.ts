// Receipts: where a record went, as JSON text; and ranges of them for those who want no line a record.

import type { Appended, Produced, TopicView } from "../../src/broker/broker.ts";
import type { World } from "../../src/world.ts";
import { headerNames } from "../contract/names.ts";
import type { RecordInput } from "./record-json.ts";
import type { RouteContext } from "./route-context.ts";

export function receiptText(partition: number, offset: number, timestamp: number): string {
  return `{"partition":${partition},"offset":${offset},"timestamp":${timestamp}}`;
}

/** A replay says what the first answer said: then the clock stamped all records that brought no timestamp alike, and
 *  unless others of the batch are dated into the future, that stamp is the batch's largest. */
export function timestampOf(appended: Appended, record: RecordInput): number {
  const { logAppendTime, duplicate, maxTimestamp } = appended;
  if (logAppendTime >= 0) return logAppendTime;
  return duplicate && !record.dated ? maxTimestamp : record.timestamp;
}

/** How many are older than the topic keeps any: they are gone with its next round of retention, of which whoever copies an
 *  old log must hear. */
export function countExpired(
  records: readonly Pick<RecordInput, "timestamp">[],
  { retentionMs, timestampType }: Pick<TopicView, "retentionMs" | "timestampType">,
  world: Pick<World, "now">,
): number {
  if (retentionMs === null || timestampType === "LogAppendTime") return 0;
  const oldest = world.now() - retentionMs;
  let expired = 0;
  for (const { timestamp } of records) if (timestamp >= 0 && timestamp < oldest) expired++;
  return expired;
}

export function setIdempotencyHeaders(
  call: Pick<RouteContext, "setHeader">,
  outcomes: readonly Produced[],
): void {
  let expires = Infinity;
  let replayed = true;
  for (const outcome of outcomes) {
    if (!outcome.ok || !outcome.duplicate) replayed = false;
    if (outcome.ok && outcome.idempotencyExpires !== null)
      expires = Math.min(expires, outcome.idempotencyExpires);
  }
  if (replayed) call.setHeader(headerNames.idempotencyReplayed, "true");
  if (expires < Infinity) call.setHeader(headerNames.idempotencyExpires, String(expires));
}

interface Range {
  readonly firstOffset: number;
  lastOffset: number;
  count: number;
}

/** One range a partition, however many records: the first and the last offset, and how many of those between are meant.
 *  Less than all of them means that others wrote there too. */
export class ReceiptRanges {
  readonly #ranges = new Map<number, Range>();

  add(partition: number, offset: number): void {
    const range = this.#ranges.get(partition);
    if (range === undefined) {
      this.#ranges.set(partition, { firstOffset: offset, lastOffset: offset, count: 1 });
      return;
    }
    range.lastOffset = offset;
    range.count++;
  }

  /** In order of partition, joined by commas. */
  texts(): string {
    const sorted = [...this.#ranges].sort(([a], [b]) => a - b);
    return sorted.map(([partition, range]) => JSON.stringify({ partition, ...range })).join(",");
  }
}
