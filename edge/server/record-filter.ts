// Filters of reads and tails: which records a caller wants, by key, header and content, decided where the records lie.
//
//   key=order-1        the key is this text             keyPrefix=order-    the key begins with it
//   header=type        a header of that name            header=type:paid    a header of that name with that value
//   where=total>100    the language of where.ts
//
// Promise: all that are given must hold; a record without a key has no key that is equal to anything; nothing is
// encoded for a record that is not wanted. Left to others: positions, which go on over records that are passed
// (record-reader.ts).

import { murmur2 } from "../../src/bytes/murmur2.ts";
import { cutUtf8, decodeUtf8, encodeUtf8 } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import type { RecordView } from "../../src/records/record-iterator.ts";
import { parseWhere, type WhereRecord } from "../contract/where.ts";
import type { KeyScope } from "./key-scope.ts";
import type { Fields, Parsed } from "./route.ts";

export const filterFields = {
  key: { schema: { type: "string", description: "Only records with this key (text)" } },
  keyPrefix: {
    schema: { type: "string", description: "Only records whose key begins with this text" },
  },
  header: {
    schema: {
      type: "string",
      minLength: 1,
      description:
        "Only records with a header of this name, or name:value (text); given again, all must hold",
    },
    repeated: true,
  },
  where: {
    schema: {
      type: "string",
      description:
        'Only records for which all terms hold: text, "two words", field:value, a.b>=100, key:prefix*, header.name:value, -term',
    },
  },
} as const satisfies Fields;

/** Each is looked for among all headers of each record. */
const headersMax = 16;
/** `where` sees so much of a key, of a value, and of all headers: a record may unpack to 64 MiB, and a term is matched in one go. */
const searchedBytesMax = 1_048_576;

export interface WantedKey {
  readonly bytes: Uint8Array;
  readonly isPrefix: boolean;
}

export interface RecordFilter {
  /** Of a token: no record with another key is wanted. */
  readonly keys?: readonly WantedKey[];
  /** What it asks for, the same for the same wishes. */
  readonly text: string;
  /** Told in cursors: positions that were reached over passed records are for this filter alone. */
  readonly sum: number | undefined;
  /** How many times it may read a record, at least 1: who scans takes that much less at a time. */
  readonly passes: number;
  /** Whether the record that the cursor stands on is wanted. */
  matches(cursor: RecordView, partition: number): boolean;
  /** matches() in parts of one pass each, all of which must hold. */
  checks(cursor: RecordView, partition: number): readonly (() => boolean)[];
}

/** What the query asks for, among the keys that the caller may read. null: every record is wanted. */
export function filterOf({
  query,
  keys,
}: {
  readonly query: Parsed<typeof filterFields>;
  readonly keys: KeyScope | null;
}): RecordFilter | Refusal | null {
  const own = filterOfQuery(query);
  return keys === null || (own !== null && "ok" in own) ? own : keys.narrow(own);
}

function filterOfQuery(query: Parsed<typeof filterFields>): RecordFilter | Refusal | null {
  const { key, keyPrefix, header = [] } = query;
  const where = query.where?.trim() ? parseWhere(query.where) : null;
  if (where?.ok === false) return refuse("invalid_request", where.detail);
  if ((key ?? keyPrefix ?? where) === null && header.length === 0) return null;
  if (key !== undefined && keyPrefix !== undefined) {
    return refuse("invalid_request", "Only one of key and keyPrefix is wanted");
  }
  const headers = [...new Set(header)].sort();
  if (headers.length > headersMax)
    return refuse("invalid_request", `At most ${headersMax} headers can be asked for at once`);
  const nameless = headers.find((text) => text.startsWith(":"));
  if (nameless !== undefined) {
    return refuse("invalid_request", `header must be name or name:value, got "${nameless}"`);
  }
  const text =
    JSON.stringify([key ?? null, keyPrefix ?? null, headers]) + (where === null ? "" : query.where);
  const wantedKey = key ?? keyPrefix;
  const wantedHeaders = headers.map(wantedHeader);
  const keyBytes = wantedKey === undefined ? null : encodeUtf8(wantedKey);
  const exact = key !== undefined;
  const bytesMatch = (cursor: RecordView): boolean =>
    (keyBytes === null || keyMatches(cursor, keyBytes, exact)) &&
    (wantedHeaders.length === 0 || headersMatch(cursor, wantedHeaders));
  return {
    text,
    sum: murmur2(encodeUtf8(text)),
    passes: where?.terms.length ?? 1,
    matches: (cursor, partition) =>
      bytesMatch(cursor) && (where === null || where.matches(new DecodedRecord(cursor, partition))),
    checks: (cursor, partition) => {
      const record = new DecodedRecord(cursor, partition);
      return [() => bytesMatch(cursor), ...(where?.terms ?? []).map((term) => () => term(record))];
    },
  };
}

/** The record that a cursor stands on. Each part is decoded when a term first asks for it. */
class DecodedRecord implements WhereRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly #cursor: RecordView;
  #key: string | null | undefined;
  #value: string | null | undefined;
  #headers: WhereRecord["headers"] | undefined;

  constructor(cursor: RecordView, partition: number) {
    this.#cursor = cursor;
    this.partition = partition;
    this.offset = cursor.offset;
    this.timestamp = cursor.timestamp;
  }

  get key(): string | null {
    if (this.#key === undefined) this.#key = this.#text("key");
    return this.#key;
  }

  get value(): string | null {
    if (this.#value === undefined) this.#value = this.#text("value");
    return this.#value;
  }

  get headers(): WhereRecord["headers"] {
    let bytes = 0;
    return (this.#headers ??= this.#cursor
      .headers()
      .filter(
        ([name, value]) => (bytes += 2 + name.length + (value?.length ?? 0)) <= searchedBytesMax,
      )
      .map(([name, value]) => [name, textOf(value)]));
  }

  #text(part: "key" | "value"): string | null {
    return (
      this.#cursor.decoded?.[part]?.json?.slice(0, searchedBytesMax) ?? textOf(this.#cursor[part])
    );
  }
}

const textOf = (bytes: Uint8Array | null): string | null =>
  bytes && decodeUtf8(cutUtf8(bytes, searchedBytesMax));

interface WantedHeader {
  readonly name: string;
  /** null: any value, no value included. */
  readonly value: Uint8Array | null;
}

function wantedHeader(text: string): WantedHeader {
  const colon = text.indexOf(":");
  if (colon < 0) return { name: text, value: null };
  return { name: text.slice(0, colon), value: encodeUtf8(text.slice(colon + 1)) };
}

/** Lengths are looked at first: most records that are not wanted cost no view. */
function keyMatches(cursor: RecordView, wanted: Uint8Array, exact: boolean): boolean {
  const { keyLength } = cursor;
  if (exact ? keyLength !== wanted.length : keyLength < wanted.length) return false;
  return beginsWith(cursor.key!, wanted);
}

function headersMatch(cursor: RecordView, wanted: readonly WantedHeader[]): boolean {
  if (cursor.headerCount === 0) return false;
  const headers = cursor.headers();
  return wanted.every(({ name, value }) =>
    headers.some(
      ([foundName, found]) =>
        foundName === name &&
        (value === null ||
          (found !== null && found.length === value.length && beginsWith(found, value))),
    ),
  );
}

export function beginsWith(bytes: Uint8Array, start: Uint8Array): boolean {
  for (let i = 0; i < start.length; i++) if (bytes[i] !== start[i]) return false;
  return true;
}
