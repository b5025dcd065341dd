// The messages of PostgreSQL's logical replication, protocol version 1, from their bytes.
// Source: PostgreSQL's manual, "Streaming Replication Protocol" and "Logical Replication Message Formats".
//
// A place in the log (LSN) is a number here, which is exact for the first 8 PiB of a server's log.

import type { Buffer } from "node:buffer";
import { unchanged, type Row } from "../capture/table-events.ts";

export interface Relation {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  /** The replica identity: default, nothing, full, index. */
  readonly identity: string;
  readonly columns: readonly RelationColumn[];
}

export interface RelationColumn {
  readonly name: string;
  readonly typeOid: number;
  /** Such as a length or a precision; -1: none. */
  readonly modifier: number;
  /** Part of the replica identity. */
  readonly identifies: boolean;
}

/** `lsn`: where it stands in the log; of a keepalive, how far the server has read. Times: µs since 1970. */
export type Message = { readonly lsn: number } & (
  | { readonly kind: "keepalive"; readonly wantsReply: boolean }
  | {
      readonly kind: "begin";
      readonly commitLsn: number;
      readonly timeUs: number;
      readonly xid: number;
    }
  | { readonly kind: "commit" }
  | { readonly kind: "origin"; readonly name: string; readonly originLsn: number }
  | { readonly kind: "relation"; readonly relation: Relation }
  | {
      readonly kind: "row";
      readonly op: "c" | "u" | "d" | "t";
      readonly oid: number;
      readonly before: Row | null;
      readonly after: Row | null;
    }
  | { readonly kind: "message"; readonly prefix: string; readonly content: Uint8Array }
  | { readonly kind: "type" }
);

/** PostgreSQL counts from the year 2000. */
const epochUs = 946_684_800_000_000;

export const lsnText = (lsn: number): string =>
  `${Math.floor(lsn / 2 ** 32).toString(16)}/${(lsn % 2 ** 32).toString(16)}`.toUpperCase();

/** Of "0/17A8FF0". */
export function lsnOf(text: string): number {
  const [high, low] = text.split("/");
  return Number.parseInt(high, 16) * 2 ** 32 + Number.parseInt(low, 16);
}

/** `bytes`: of one CopyData, borrowed. A truncate is one message for each table. Throws for what is no such message. */
export function parseMessage(bytes: Buffer): Message | Message[] {
  const reader = new Reader(bytes);
  const isKeepalive = reader.letter() === "k";
  const lsn = reader.int64();
  reader.skip(isKeepalive ? 8 : 16);
  if (isKeepalive) return { kind: "keepalive", lsn, wantsReply: reader.int8() === 1 };
  const tag = reader.letter();
  switch (tag) {
    case "I":
    case "U":
    case "D":
      return parseRow(reader, tag, lsn);
    case "B":
      return {
        kind: "begin",
        lsn,
        commitLsn: reader.int64(),
        timeUs: reader.int64() + epochUs,
        xid: reader.uint32(),
      };
    case "C":
      return { kind: "commit", lsn: reader.skip(9).int64() };
    case "O":
      return { kind: "origin", lsn, originLsn: reader.int64(), name: reader.name() };
    case "R":
      return { kind: "relation", lsn, relation: parseRelation(reader) };
    case "T": {
      const length = reader.uint32();
      reader.skip(1);
      const truncate = { kind: "row", op: "t", lsn, before: null, after: null } as const;
      return Array.from({ length }, () => ({ ...truncate, oid: reader.uint32() }));
    }
    case "M":
      return { kind: "message", lsn, prefix: reader.skip(9).name(), content: reader.bytes() };
    case "Y":
      return { kind: "type", lsn };
    default:
      throw new Error(`Cannot read PostgreSQL's log: its message "${tag}" is not known`);
  }
}

function parseRow(reader: Reader, tag: "I" | "U" | "D", lsn: number): Message {
  const oid = reader.uint32();
  const part = reader.letter();
  // "K" holds the replica identity alone, with null in place of every other column.
  const before = part === "N" ? null : reader.tuple(part === "K" ? undefined : null);
  if (tag === "D") return { kind: "row", lsn, op: "d", oid, before, after: null };
  if (before !== null) reader.skip(1);
  const after = reader.tuple(null);
  const whole =
    before === null
      ? after
      : after.map((cell, at) => (cell === unchanged ? (before[at] ?? cell) : cell));
  return { kind: "row", lsn, op: tag === "I" ? "c" : "u", oid, before, after: whole };
}

function parseRelation(reader: Reader): Relation {
  const head = {
    oid: reader.uint32(),
    schema: reader.name(),
    name: reader.name(),
    identity: reader.letter(),
  };
  const columns = Array.from({ length: reader.int16() }, () => ({
    identifies: reader.int8() === 1,
    name: reader.name(),
    typeOid: reader.uint32(),
    modifier: reader.uint32() | 0,
  }));
  return { ...head, columns };
}

class Reader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  skip(length: number): this {
    this.#at += length;
    return this;
  }

  int8(): number {
    return this.#bytes[this.#at++];
  }

  letter(): string {
    return String.fromCharCode(this.int8());
  }

  int16(): number {
    return this.#bytes.readUInt16BE((this.#at += 2) - 2);
  }

  uint32(): number {
    return this.#bytes.readUInt32BE((this.#at += 4) - 4);
  }

  int64(): number {
    return this.uint32() * 2 ** 32 + this.uint32();
  }

  /** Ends with a zero byte. */
  name(): string {
    const start = this.#at;
    this.#at = this.#bytes.indexOf(0, start) + 1;
    return this.#bytes.toString("utf8", start, this.#at - 1);
  }

  /** Owned. */
  bytes(): Uint8Array {
    const length = this.uint32();
    return new Uint8Array(this.#bytes.subarray(this.#at, (this.#at += length)));
  }

  /** `absent`: what the protocol's null stands for. */
  tuple(absent: null | undefined): Row {
    const cells: Row[number][] = [];
    for (let left = this.int16(); left > 0; left -= 1) {
      const kind = this.letter();
      if (kind === "t") {
        const length = this.uint32();
        cells.push(this.#bytes.toString("utf8", this.#at, (this.#at += length)));
      } else cells.push(kind === "u" ? unchanged : absent);
    }
    return cells;
  }
}
