// What the host puts into a Raft entry, and the ways between the core's entry, the journal's entry and a proposal.
//
//   EntryDraft  --propose-->  Entry<Payload>  --flush-->  LogEntry  --replay-->  StateMachine.apply
//
// Promise: an entry's columns are the payload's, index and term are the core's; no byte of a batch is copied.
// Left to others: who holds the batch's slice (raft-driver.ts, then the journal).

import { pack } from "msgpackr/pack";

import type { ConfChange, Entry } from "../../raft/types.ts";
import { unpackOrNull } from "../bytes/message-pack.ts";
import { Fault } from "../errors.ts";
import { entryKinds, type LogEntry, type LogStart } from "../journal/journal.ts";
import { logIndex, offset, term, type Offset } from "../quantities.ts";
import { encodeChange } from "./membership-change.ts";
import type { EntryDraft, NewLogStart } from "./replica.ts";

/** A draft with its time. */
export interface Payload extends EntryDraft {
  readonly time: number;
}

/** Bytes that the core's limits count for a draft. */
export function draftBytes(draft: EntryDraft): number {
  return (draft.meta?.length ?? 0) + (draft.batch?.bytes.length ?? 0);
}

/** A new leader's first entry. It takes no offset. */
export function noopPayload(baseOffset: Offset, time: number): Payload {
  return { ...emptyDraft(entryKinds.noop, baseOffset, null), time };
}

/** A change of configuration; it takes no offset. */
export function changePayload(change: ConfChange, baseOffset: Offset, time: number): Payload {
  return { ...emptyDraft(entryKinds.config, baseOffset, encodeChange(change)), time };
}

/** A log-start entry; meta: [offset, index, term of index - 1], and since level 4 an eviction's `keptFrom` behind them. */
export function logStartDraft(start: NewLogStart, baseOffset: Offset): EntryDraft {
  const mark = start.keptFrom === undefined ? [] : [start.keptFrom];
  const meta = pack([start.offset, start.index, start.prevTerm, ...mark]);
  return emptyDraft(entryKinds.logStart, baseOffset, meta);
}

export function logStartOf(entry: LogEntry): LogStart {
  const values = logStartNumbers(entry);
  return { offset: offset(values[0]), index: logIndex(values[1]), prevTerm: term(values[2]) };
}

/** Of a log-start entry; null: it deletes. */
export const keptFromOf = (entry: LogEntry): number | null => logStartNumbers(entry).at(3) ?? null;

function logStartNumbers({ meta, index }: LogEntry): readonly number[] {
  const values = unpackOrNull(meta);
  if (Array.isArray(values) && [3, 4].includes(values.length) && values.every(Number.isSafeInteger))
    return values as number[];
  const detail = `Cannot apply log-start entry ${index}: its meta is not three or four numbers`;
  throw new Fault("storage_damaged", detail, { members: { index } });
}

/** The journal's form of the core's entry, which has its payload. */
export function toLogEntry(entry: Entry<Payload>): LogEntry {
  const { kind, baseOffset, offsetCount, time, maxTimestamp, meta, batch } = entry.data!;
  return {
    index: logIndex(entry.index),
    term: term(entry.term),
    kind,
    baseOffset,
    offsetCount,
    time,
    maxTimestamp,
    meta,
    batch,
  };
}

export function releaseBatches(entries: readonly Entry<Payload>[]): void {
  for (const { data } of entries) data?.batch?.release();
}

function emptyDraft(
  kind: EntryDraft["kind"],
  baseOffset: Offset,
  meta: Uint8Array | null,
): EntryDraft {
  return { kind, baseOffset, offsetCount: 0, maxTimestamp: -1, meta, batch: null };
}
