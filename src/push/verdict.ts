// What a target's answer means for the records of a delivery, and how long the next attempt waits. Pure.
//
//   2xx   all are acknowledged
//   207   {"ack": [{topic, partition, offset}]}: these are; the others have failed
//   410   the subscription ends
//   413   several records are sent again in halves (delivery.ts); a single one has failed
//   else  all have failed, as when there is no answer

import { parseKnownNames } from "../bytes/numeric-names.ts";
import type { Retry, Settings } from "./subscription.ts";

export interface Place {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

export interface Tried extends Place {
  /** Attempts that it was blamed for. */
  readonly failures: number;
}

export interface Verdict<T> {
  readonly acknowledged: readonly T[];
  readonly givenUp: readonly T[];
  /** In their order. */
  readonly again: readonly T[];
}

/** A target that asks for more is not believed. */
const retryAfterMsMax = 3_600_000;

export const placeKey = ({ topic, partition, offset }: Place): string =>
  `${topic}/${partition}/${offset}`;

/** `status`: null when there was no answer; not 410. */
export function verdictOf<T extends Tried>(
  records: readonly T[],
  { status, text }: { readonly status: number | null; readonly text: string },
  { ordered, retry }: Pick<Settings, "ordered" | "retry">,
): Verdict<T> {
  if (isSuccess(status)) return { acknowledged: records, givenUp: [], again: [] };
  const named = status === 207 ? placesIn(text) : null;
  const verdict = { acknowledged: [] as T[], givenUp: [] as T[], again: [] as T[] };
  // A target that keeps order stops at a partition's first failure: those behind it were not tried.
  const stopsAtFailure = named !== null && ordered === "partition";
  const stopped = new Set<string>();
  for (const record of records) {
    const partition = `${record.topic}/${record.partition}`;
    if (named?.has(placeKey(record))) verdict.acknowledged.push(record);
    else if (stopped.has(partition)) verdict.again.push(record);
    else {
      if (stopsAtFailure) stopped.add(partition);
      const failures = record.failures + 1;
      const isSpent = failures >= (retry.attempts ?? Infinity);
      (isSpent ? verdict.givenUp : verdict.again).push({ ...record, failures });
    }
  }
  return verdict;
}

export const isSuccess = (status: number | null): boolean =>
  status !== null && status >= 200 && status < 300 && status !== 207;

/** null: it is not the answer that 207 promises. */
function placesIn(text: string): ReadonlySet<string> | null {
  try {
    return new Set((parseKnownNames(text) as { readonly ack: readonly Place[] }).ack.map(placeKey));
  } catch {
    return null;
  }
}

/** Doubles with each failure from minMs to maxMs, and is drawn from the upper half, so that deliveries do not return together.
 *  `random`: in [0, 1). */
export function backOffMs({ minMs, maxMs }: Retry, failures: number, random: number): number {
  if (failures === 0) return 0;
  const ceiling = Math.min(maxMs, minMs * 2 ** Math.min(failures, 32));
  return Math.ceil(Math.max(minMs, ceiling * (0.5 + random / 2)));
}

/** Of a Retry-After header, in seconds or as a date (RFC 9110, 10.2.3); 0: it asks for nothing. */
export function retryAfterMs(header: string | undefined, now: number): number {
  if (header === undefined) return 0;
  const ms = /^\d+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - now;
  return ms > 0 ? Math.min(ms, retryAfterMsMax) : 0;
}
