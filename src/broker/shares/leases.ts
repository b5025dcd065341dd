// Leases for workers without a session: each record with a text that names its delivery.
//
//   <topic id>.<partition>.<holder>.<offset>        holder: 96 random bits of one request, which leases a record once
//
// Left to others: waiting and asking (acquiring.ts, settling.ts).

import { refuse, type Refusal } from "../../errors.ts";
import type { Acknowledgement } from "../../shares/share-partition.ts";
import type { Place } from "../../shares/state-machine.ts";
import { leaseLimits, type LeasedRecord, type LeaseRequest, type Settlement } from "../shares.ts";
import type { Taken } from "./share-calls.ts";
import { recordsIn } from "./taking.ts";

const leaseForm = /^([\da-f-]{36})\.(\d{1,9})\.([\w-]{16})\.(\d{1,15})$/;
const dayMs = 24 * 3_600_000;
const types = {
  ack: "accept",
  nack: "release",
  reject: "reject",
  extend: "renew",
  return: "return",
} as const;

export function leasedRecords(
  { batches, acquired }: Taken,
  of: Place & { readonly topic: string; readonly holder: string },
): LeasedRecord[] {
  const { topic, partition } = of;
  const prefix = `${of.topicId}.${partition}.${of.holder}.`;
  const records: LeasedRecord[] = [];
  let at = 0;
  for (const batch of batches)
    for (const record = recordsIn(batch); record.next();) {
      const { offset, timestamp, key, value } = record;
      while (acquired[at].lastOffset < offset) at += 1;
      const { deliveryCount } = acquired[at];
      const [lease, headers] = [prefix + offset, record.headers()];
      records.push({
        topic,
        partition,
        offset,
        timestamp,
        key,
        value,
        headers,
        lease,
        deliveryCount,
      });
    }
  return records;
}

/** What the settlement says, and of which partition. */
export function readSettlement(
  settlement: Settlement,
): (Place & { readonly ack: Acknowledgement }) | Refusal {
  const found = leaseForm.exec(settlement.lease);
  if (found === null) return refuse("invalid_request", "Cannot settle: that is no lease");
  const [, topicId, partition, holder, offset] = found;
  const { delayMs, leaseMs, reason, waitsOutLease } = settlement as Partial<Details>;
  const refusal =
    outside("delayMs", delayMs, [0, leaseLimits.delayMsMax]) ??
    outside("leaseMs", leaseMs, [leaseLimits.leaseMsMin, leaseLimits.leaseMsMax]);
  if (refusal !== null) return refusal;
  const ack = {
    holder,
    first: Number(offset),
    last: Number(offset),
    type: types[settlement.type],
    ms: settlement.type === "extend" ? leaseMs : delayMs,
    reason: reason?.slice(0, leaseLimits.reasonLengthMax).toWellFormed(),
    waitsOutLease,
  };
  return { topicId, partition: Number(partition), ack };
}

interface Details {
  readonly delayMs: number;
  readonly leaseMs: number;
  readonly reason: string;
  readonly waitsOutLease: boolean;
}

/** Why it is beyond the bounds; null: it is not. */
export function refuseLease(request: LeaseRequest): Refusal | null {
  const { topicsMax, recordsMax, leaseMsMin, leaseMsMax, deliveryLimitMax } = leaseLimits;
  const { deadLetterTopic = "" } = request;
  const isEndless = request.internal && request.deliveryLimit === Infinity;
  if (deadLetterTopic.startsWith("__") || !/^[\w.-]{0,249}$/.test(deadLetterTopic))
    return refuse("invalid_request", `Dead letters cannot go to a topic ${deadLetterTopic}`);
  return (
    outside("The number of topics", request.topics.length, [1, topicsMax]) ??
    outside("maxRecords", request.maxRecords, [1, recordsMax]) ??
    outside("maxBytes", request.maxBytes, [1, Number.MAX_SAFE_INTEGER]) ??
    outside("waitMs", request.waitMs, [0, dayMs]) ??
    outside("leaseMs", request.leaseMs, [leaseMsMin, leaseMsMax]) ??
    outside("deliveryLimit", isEndless ? undefined : request.deliveryLimit, [1, deliveryLimitMax])
  );
}

export function outside(
  name: string,
  value: number | undefined,
  [min, max]: readonly [number, number],
): Refusal | null {
  if (value === undefined || (min <= value && value <= max)) return null;
  return refuse("invalid_request", `${name} must be ${min} to ${max}, got ${value}`);
}
