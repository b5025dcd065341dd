// What a partition's entries carry in their meta column, packed by msgpackr.
//
//   data      [keyHash, bodyHash, delta, recordCount, maxTimestamp, partitionCount] * n, flat; null without keyed appends
//             with markers: { receipts: the same, serials: [of the transaction that each marker ends] }
//             from level 4 on, with batches of transactions: also { batchSerials: [delta, serial of its transaction] * n, flat }
//   command   ["fence", token | null], ["knownCount", count], ["seal", epoch, sealed] or ["tier", change]
//             from level 4 on: also ["settle", "commit" | "abort", [producerId, firstOffset, markerOffset] * n, flat]
//
// Offsets are relative to the entry's base offset, so that a meta can be packed before the entry has one.
// Promise: decode(encode(x)) equals x; a command that this program does not know halts the replica instead of being
// skipped, for a state that skips is a state that differs. Left to others: what follows from it (partition-state.ts).

import { pack } from "msgpackr/pack";

import { unpackOrNull } from "../bytes/message-pack.ts";
import { Fault } from "../errors.ts";
import type { LogEntry } from "../journal/journal.ts";
import { abortedColumns, abortedOf, type Settlement } from "./aborted-transactions.ts";
import { hashBytes, type KeyReceipt } from "./idempotency.ts";
import { isManifestChange, type ManifestChange } from "./tier-manifest.ts";
import type { Seal } from "./seal.ts";

const valuesPerReceipt = 6;

export type PartitionCommand =
  | ({ readonly kind: "settle" } & Settlement)
  | { readonly kind: "seal"; readonly seal: Seal }
  | { readonly kind: "tier"; readonly change: ManifestChange }
  | { readonly kind: "fence"; readonly token: string | null }
  | { readonly kind: "knownCount"; readonly count: number };

export interface DataMeta {
  readonly receipts: readonly KeyReceipt[];
  /** One for each marker of the entry, in order (transaction-rules.ts). */
  readonly serials: readonly number[];
  /** By base offset, those of the transactions that batches belong to. Left out: none is named. */
  readonly batchSerials?: ReadonlyMap<number, number> | undefined;
}

const noMeta: DataMeta = { receipts: [], serials: [] };

/** The meta of a data entry; null when nothing in it is keyed, or has a serial. */
export function encodeDataMeta(meta: DataMeta, entryBaseOffset: number): Uint8Array | null {
  const { serials, batchSerials: named } = meta;
  if (meta.receipts.length === 0 && serials.length === 0 && named === undefined) return null;
  const receipts = meta.receipts.flatMap((r) => [
    r.keyHash,
    r.bodyHash,
    r.baseOffset - entryBaseOffset,
    r.recordCount,
    r.maxTimestamp,
    r.partitionCount,
  ]);
  if (named === undefined) return pack(serials.length === 0 ? receipts : { receipts, serials });
  const batchSerials = [...named].flatMap(([at, serial]) => [at - entryBaseOffset, serial]);
  return pack({ receipts, serials, batchSerials });
}

export function decodeDataMeta(entry: LogEntry): DataMeta {
  if (entry.meta === null) return noMeta;
  const meta = unpackOrNull(entry.meta);
  const fields: { [name in keyof DataMeta]?: unknown } = Array.isArray(meta)
    ? { receipts: meta, serials: [] }
    : (meta ?? {});
  const { receipts: values, serials, batchSerials: named } = fields;
  if (!Array.isArray(values) || values.length % valuesPerReceipt !== 0) throw malformed(entry);
  if (!isNumbers(serials)) throw malformed(entry);
  const receipts: KeyReceipt[] = [];
  for (let at = 0; at < values.length; at += valuesPerReceipt) {
    receipts.push(receiptOf(entry, values.slice(at, at + valuesPerReceipt)));
  }
  if (named === undefined) return { receipts, serials };
  if (!isNumbers(named) || named.length % 2 !== 0) throw malformed(entry);
  const batchSerials = new Map<number, number>();
  for (let at = 0; at < named.length; at += 2)
    batchSerials.set(entry.baseOffset + named[at], named[at + 1]);
  return { receipts, serials, batchSerials };
}

export function encodeCommand(command: PartitionCommand): Uint8Array {
  if (command.kind === "seal") return pack([command.kind, command.seal.epoch, command.seal.sealed]);
  if (command.kind === "settle")
    return pack([command.kind, command.type, abortedColumns(command.doubts)]);
  if (command.kind === "tier") return pack([command.kind, command.change]);
  return pack([command.kind, command.kind === "fence" ? command.token : command.count]);
}

export function decodeCommand(entry: LogEntry): PartitionCommand {
  const values = unpackOrNull(entry.meta);
  const [kind, value, more]: readonly unknown[] = Array.isArray(values) ? values : [];
  if (kind === "fence" && (value === null || typeof value === "string"))
    return { kind, token: value };
  if (kind === "knownCount" && typeof value === "number") return { kind, count: value };
  if (kind === "seal" && typeof value === "number" && typeof more === "boolean")
    return { kind, seal: { epoch: value, sealed: more } };
  if (kind === "settle" && (value === "commit" || value === "abort") && isNumbers(more))
    return { kind, type: value, doubts: abortedOf(more) };
  if (kind === "tier" && isManifestChange(value)) return { kind, change: value };
  throw malformed(entry);
}

function receiptOf(entry: LogEntry, values: readonly unknown[]): KeyReceipt {
  const [keyHash, bodyHash, ...numbers] = values;
  if (!isHash(keyHash) || !isHash(bodyHash)) throw malformed(entry);
  if (!numbers.every((n) => typeof n === "number")) throw malformed(entry);
  const [delta, recordCount, maxTimestamp, partitionCount] = numbers;
  return {
    keyHash,
    bodyHash,
    baseOffset: entry.baseOffset + delta,
    recordCount,
    maxTimestamp,
    partitionCount,
  };
}

function isNumbers(value: unknown): value is number[] {
  return Array.isArray(value) && value.every((n) => typeof n === "number");
}

function isHash(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array && value.length === hashBytes;
}

function malformed(entry: LogEntry): Fault {
  const detail = `Cannot apply entry ${entry.index} of kind ${entry.kind}: its meta is not what this version writes`;
  return new Fault("storage_damaged", detail, { members: { index: entry.index } });
}
