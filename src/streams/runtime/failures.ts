// What becomes of a record that cannot be processed, and how it is found when only its whole epoch fails.
//
// An encoder behind a net change throws at the epoch's end, and the log refuses a commit as a whole. Then the epoch is run
// again in halves, until one record is left. That costs a restart of the task for each halving. Its records
// then go before all that has come since (inputs.ts): a busy input would else use up the halves, and the search never end.

import { RivuletError } from "../../../edge/client/client.ts";
import type { InputRecord, OutputRecord } from "../../dataflow/ports.ts";
import { messageOf } from "../../errors.ts";
import { letterHeaders } from "../../records/letter-headers.ts";
import { epochRecordsMax, placeOf, recordFault, type Gathered, type Reached } from "./epochs.ts";

const refusals = new Set([
  "message_too_large",
  "invalid_record",
  "invalid_timestamp",
  "schema_violation",
]);

/** The log has refused a commit for the sake of a record. A door says "invalid_request", and of each record what is wrong. */
export function isRefusal(error: unknown): error is RivuletError {
  if (!(error instanceof RivuletError) || error.sideEffects !== "none") return false;
  return [error, ...(error.problem?.errors ?? [])].some(({ code }) => refusals.has(code));
}

/** The record as it came, with Kafka Streams' headers (KIP-1034). */
export function deadLetter(
  topic: string,
  record: InputRecord,
  { error, now }: { error: unknown; now: number },
): OutputRecord {
  const told = {
    exception: error instanceof Error ? error.name : typeof error,
    message: messageOf(error).slice(0, 2_000),
    stacktrace: error instanceof Error ? (error.stack ?? "").slice(0, 4_000) : "",
    topic: record.topic,
    partition: String(record.partition),
    offset: String(record.offset),
  };
  const own = Object.entries(told).map(
    ([name, text]) => [`__streams.errors.${name}`, text.toWellFormed()] as const,
  );
  return {
    topic,
    timestamp: now,
    key: record.key,
    value: record.value,
    headers: letterHeaders(record.headers, own),
  };
}

export class Search {
  /** How many records an epoch may have. */
  countMax = epochRecordsMax;
  /** Of the last epoch that failed. */
  failedAt: Reached | undefined;
  /** Among so many of the next records is the one. */
  #suspects = 0;
  #found: { readonly place: string; readonly error: unknown } | null = null;

  readonly knownFailure = (record: InputRecord): unknown =>
    this.#found !== null && this.#found.place === placeOf(record) ? this.#found.error : undefined;

  /** The epoch is to be run again. Throws Fault `record_failed` when no record is at fault. */
  failed({ count, last }: Gathered, reached: Reached, error: unknown): void {
    if (last === undefined || (count === 1 && this.knownFailure(last) !== undefined))
      throw recordFault(undefined, error);
    if (count === 1) this.#found = { place: placeOf(last), error };
    [this.#suspects, this.countMax, this.failedAt] = [count, Math.ceil(count / 2), reached];
  }

  committed(count: number): void {
    this.#suspects -= count;
    if (this.#suspects <= 0) [this.#found, this.countMax] = [null, epochRecordsMax];
  }
}
