// What a leader's MsgSnap says beyond Raft's own numbers, with the last part of the state machine's state.
//
//   msgpackr [version, state's index, configuration's index, offset at the log start, its first readable offset,
//             transfer, number of the last part, its bytes]
//
// The state is that of a later index than the log start: the follower's machine takes it over and passes over
// the entries up to there, while its log, its commit index and its readers start at the log start.
// The same holds for the configuration: changes up to its index are history. The log start itself may lie inside an
// entry, which is why the entry's own offset is told too. Promise: open(encode(x)) equals x. Left to others: the parts
// before the last (state-sending.ts, state-store.ts).

import { pack } from "msgpackr/pack";

import type { Snapshot } from "../../raft/types.ts";
import { unpackOrNull } from "../bytes/message-pack.ts";
import type { LogStart, StatePart } from "../journal/journal.ts";
import { logIndex, offset, term, type LogIndex, type Offset } from "../quantities.ts";

/** Of a snapshot that follows a copy of the compacted log, and stands at its end, the version is another. */
const versions = { plain: 2, behindCopy: 3 } as const;
const numbersInIt = 7;

export interface SnapshotFacts {
  readonly stateIndex: LogIndex;
  readonly configurationIndex: number;
  /** Base offset of the entry at the log start, at most the first readable one. */
  readonly baseOffset: Offset;
  readonly logStartOffset: Offset;
  /** The entries up to the snapshot came ahead as a copy, whose head tells the log start. */
  readonly hasCopy?: boolean;
}

export interface LastPart {
  /** The sender's number for this sending of a state. */
  readonly transfer: number;
  readonly number: number;
  readonly bytes: Uint8Array;
}

/** A snapshot on its way into the journal. */
export interface InstalledSnapshot extends SnapshotFacts {
  /** Where the journal's log begins anew. */
  readonly reset: LogStart;
  readonly transfer: number;
  /** The last one. */
  readonly part: StatePart;
}

export function encodeSnapshotData(of: SnapshotFacts & LastPart): Uint8Array {
  const { stateIndex, configurationIndex, baseOffset, logStartOffset } = of;
  const facts = [stateIndex, configurationIndex, baseOffset, logStartOffset];
  const version = of.hasCopy === true ? versions.behindCopy : versions.plain;
  return pack([version, ...facts, of.transfer, of.number, of.bytes]);
}

/** Null: no leader of this version sends that. */
export function openSnapshot({ index, term: at, data }: Snapshot): InstalledSnapshot | null {
  const values = valuesIn(data);
  if (values === null) return null;
  const [, stateIndex, configurationIndex, baseOffset, logStartOffset, transfer, number] = values;
  if (stateIndex < index || logStartOffset < baseOffset) return null;
  return {
    stateIndex: logIndex(stateIndex),
    configurationIndex,
    baseOffset: offset(baseOffset),
    logStartOffset: offset(logStartOffset),
    reset: { index: logIndex(index + 1), prevTerm: term(at), offset: offset(baseOffset) },
    hasCopy: values[0] === versions.behindCopy,
    transfer,
    part: { index: logIndex(stateIndex), number, last: true, bytes: values[numbersInIt] },
  };
}

type Values = [number, number, number, number, number, number, number, Uint8Array];

function valuesIn(data: unknown): Values | null {
  const values = data instanceof Uint8Array ? unpackOrNull(data) : null;
  return isValues(values) ? values : null;
}

function isValues(values: unknown): values is Values {
  return (
    Array.isArray(values) &&
    values.length === numbersInIt + 1 &&
    (values[0] === versions.plain || values[0] === versions.behindCopy) &&
    values.slice(0, numbersInIt).every((value) => Number.isSafeInteger(value) && value >= 0) &&
    values[numbersInIt] instanceof Uint8Array
  );
}
