// S2's records, and how they lie in a topic: the offset is the sequence number, the body the value, and there is no key.
//
// The stored timestamp is the time of arrival, by which S2's retention goes; a client's may be any number that rises, such as 1, 2, 3.
// What else must be known stands in headers of our own, which S2's readers do not see:
//
//   rivulet-s2-timestamp    S2's timestamp, where it is not the stored one
//   rivulet-s2-fence        of a batch's last record: the fencing token from there on, if the record before told one or the batch sets it
//   rivulet-s2-closed       the stream is being deleted for being empty

import { Buffer } from "node:buffer";
import { decodeUtf8 } from "../bytes/unicode.ts";
import { limits } from "../limits.ts";
import type { RecordHeader } from "../records/batch-builder.ts";
import type { RecordCursor } from "../records/record-iterator.ts";
import { s2Error } from "./errors.ts";

const ownPrefix = "rivulet-s2-";
export const ownHeaders = {
  timestamp: `${ownPrefix}timestamp`,
  fence: `${ownPrefix}fence`,
  closed: `${ownPrefix}closed`,
} as const;

/** Of one append, and of one answer to a read; bytes as metered. */
export const batchLimits = { recordsMax: 1_000, bytesMax: 1_048_576 } as const;
export const headersMax = limits.headersPerRecordMax - Object.keys(ownHeaders).length;
/** S2 has no such bound. A megabyte of empty headers takes a second, and 200 MB. */
const batchHeadersMax = 20_000;
const tokenBytesMax = 36;

export type Header = readonly [name: string, value: Uint8Array];

export interface Content {
  readonly headers: readonly Header[];
  readonly body: Uint8Array;
}

export interface Position {
  readonly seq_num: number;
  readonly timestamp: number;
}

export type SequencedRecord = Content & Position;

export interface AppendInput {
  readonly records: readonly (Content & { readonly timestamp?: number | undefined })[];
  readonly matchSeqNum?: number | undefined;
  readonly fencingToken?: string | undefined;
  /** Nothing may be appended behind it. */
  readonly closes?: true;
}

export interface AppendAck {
  readonly start: Position;
  /** Behind the last record, with its timestamp. */
  readonly end: Position;
  readonly tail: Position;
}

export type Command =
  | { readonly kind: "fence"; readonly token: string }
  | { readonly kind: "trim"; readonly before: number };

/** The size by which S2 bounds batches and reads. */
export function meteredBytes({ headers, body }: Content): number {
  let bytes = 8 + body.length;
  for (const [name, value] of headers) bytes += 2 + Buffer.byteLength(name) + value.length;
  return bytes;
}

/** A fence or a trim: written late, it could undo a later one, or take later records. */
export const hasCommand = ({ records }: AppendInput): boolean =>
  records.some((record) => commandOf(record) !== null);

/** A record whose only header has no name is a command; null: it is none. Throws `invalid`. */
export function commandOf({ headers, body }: Content): Command | null {
  if (headers.every(([name]) => name !== "")) return null;
  const kind = headers.length === 1 ? decodeUtf8(headers[0][1]) : null;
  const token = body.length <= tokenBytesMax ? decodeUtf8(body) : null;
  if (kind === "fence" && token !== null) return { kind, token };
  if (kind === "trim" && body.length === 8)
    return { kind, before: Number(Buffer.from(body).readBigUInt64BE()) };
  const wanted = `fence with a token of up to ${tokenBytesMax} bytes, or trim with 8 bytes`;
  throw s2Error("invalid", `A header without a name makes a command, and stands alone: ${wanted}`);
}

/** Throws `invalid` for more than a batch may have. */
export function checkHeaderCount(count: number): void {
  if (count > batchHeadersMax)
    throw s2Error("invalid", `A batch has ${batchHeadersMax} headers at most`);
}

/** The input, if it is within S2's limits. Throws `invalid`. */
export function checked(input: AppendInput): AppendInput {
  const { records, fencingToken = "" } = input;
  const { recordsMax, bytesMax } = batchLimits;
  const bytes = records.reduce((sum, record) => sum + meteredBytes(record), 0);
  if (records.length === 0 || records.length > recordsMax || bytes > bytesMax) {
    const wanted = `1 to ${recordsMax} records of ${bytesMax} metered bytes at most`;
    throw s2Error("invalid", `A batch has ${wanted}, got ${records.length} of ${bytes}`);
  }
  checkHeaderCount(records.reduce((sum, { headers }) => sum + headers.length, 0));
  if (Buffer.byteLength(fencingToken) > tokenBytesMax)
    throw s2Error("invalid", `A fencing token has ${tokenBytesMax} bytes at most`);
  for (const record of records) {
    const { headers, timestamp = 0 } = record;
    if (!Number.isSafeInteger(timestamp)) throw s2Error("invalid", "A timestamp is below 2^53");
    if (headers.length > headersMax || headers.some(([name]) => name.startsWith(ownPrefix)))
      throw s2Error(
        "invalid",
        `A record has up to ${headersMax} headers, none named ${ownPrefix}*`,
      );
    commandOf(record);
  }
  return input;
}

/** The record that the cursor stands on, also one that came through another door. Owned. */
export function sequencedOf(cursor: RecordCursor): SequencedRecord {
  const headers = cursor.headers();
  const told = Number(ownValue(headers, "timestamp"));
  return {
    seq_num: cursor.offset,
    timestamp: Number.isSafeInteger(told) && told >= 0 ? told : Math.max(0, cursor.timestamp),
    headers: headers
      .filter(([name]) => !name.startsWith(ownPrefix))
      .map(([name, value]) => [name, Buffer.from(value ?? [])]),
    body: Buffer.from(cursor.value ?? []),
  };
}

/** None of ours is longer than a token. One that is came through another door, and must not be copied into the catalog. */
export function ownValue(
  headers: readonly RecordHeader[],
  which: keyof typeof ownHeaders,
): string | undefined {
  const value = headers.find(([name]) => name === ownHeaders[which])?.[1];
  return value && value.length <= tokenBytesMax ? (decodeUtf8(value) ?? undefined) : undefined;
}
