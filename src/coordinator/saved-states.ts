// A coordinator's states as bytes: the records that make them again, state by state, in parts of any number.
//
//   | length u32 | record | record | ... |  one state      record   | key length u32 | key | value length i32 | value |
//
// Promise: what savedStates() gives is frozen when it is called and made when it is asked for; sinkOfStates() takes it cut
// anywhere, and holds one state's records at a time. A tombstone has length -1.

import { int32At, putInt32 } from "../bytes/big-endian.ts";
import { joinBytes } from "../bytes/join.ts";
import { partsOf } from "../consensus/state-parts.ts";
import type { StateSink } from "../consensus/replica.ts";
import { limits } from "../limits.ts";
import type { LogRecord } from "./machine.ts";

/** A part is made in one turn of the event loop: a mebibyte of offsets took 100 ms. */
const partBytes = limits.statePartBytesMax / 8;

/** `states`: the records of each. */
export function* savedStates(
  states: Iterable<readonly LogRecord[]>,
): Generator<Uint8Array, void, undefined> {
  let waiting: Uint8Array[] = [];
  let bytes = 0;
  for (const records of states) {
    const state = bytesOf(records);
    if (bytes > 0 && bytes + state.length > partBytes) {
      yield joined(waiting);
      waiting = [];
      bytes = 0;
    }
    if (state.length > limits.statePartBytesMax) yield* partsOf(state);
    else {
      waiting.push(state);
      bytes += state.length;
    }
  }
  if (bytes > 0) yield joined(waiting);
}

/** `take` hears of one state's records after the other. */
export function sinkOfStates(
  take: (records: readonly LogRecord[]) => void,
  end: () => void,
): StateSink {
  /** What has come of the next state. */
  let pieces: Uint8Array[] = [];
  let held = 0;
  let wanted = 4;
  return {
    take(part) {
      pieces.push(part);
      held += part.length;
      if (held < wanted) return;
      const bytes = joined(pieces);
      let at = 0;
      for (wanted = 4; at + wanted <= held; wanted = 4) {
        wanted += int32At(bytes, at);
        if (at + wanted > held) break;
        take(recordsIn(bytes.subarray(at + 4, at + wanted)));
        at += wanted;
      }
      pieces = [bytes.subarray(at)];
      held -= at;
    },
    end,
  };
}

function bytesOf(records: readonly LogRecord[]): Uint8Array {
  let length = 4;
  for (const { key, value } of records) length += 8 + key.length + (value?.length ?? 0);
  const bytes = new Uint8Array(length);
  putInt32(bytes, 0, length - 4);
  let at = 4;
  for (const { key, value } of records) {
    putInt32(bytes, at, key.length);
    bytes.set(key, at + 4);
    at += 4 + key.length;
    putInt32(bytes, at, value?.length ?? -1);
    if (value !== null) bytes.set(value, at + 4);
    at += 4 + (value?.length ?? 0);
  }
  return bytes;
}

function recordsIn(bytes: Uint8Array): readonly LogRecord[] {
  const records: LogRecord[] = [];
  // Copies: what is kept of a small state must not hold a large part.
  const take = (at: number): Uint8Array => bytes.slice(at + 4, at + 4 + int32At(bytes, at));
  for (let at = 0; at < bytes.length;) {
    const key = take(at);
    at += 4 + key.length;
    const value = int32At(bytes, at) < 0 ? null : take(at);
    at += 4 + (value?.length ?? 0);
    records.push({ key, value });
  }
  return records;
}

const joined = (pieces: readonly Uint8Array[]): Uint8Array =>
  pieces.length === 1 ? pieces[0] : joinBytes(pieces);
