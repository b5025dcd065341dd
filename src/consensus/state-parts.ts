// The state of a state machine as parts, on the disk and between nodes.
//
//   part 0   | length u8 | msgpackr [version, log start offset, index, prevTerm] | the machine's first part, if it fits |
//   part 1   the machine's next part ...
//
// The log start is in it because the journal moves its own only after the state is durable: a crash between the two
// must not bring back what was deleted. Promise: a part is made when it is asked for, one ahead; openFirst() reads what
// partsToStore() wrote. Left to others: what the machine's bytes mean.

import { pack } from "msgpackr/pack";
import { unpack } from "msgpackr/unpack";

import { joinBytes } from "../bytes/join.ts";
import { Fault } from "../errors.ts";
import type { LogStart, StatePart } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { logIndex, offset, term } from "../quantities.ts";
import type { StateSink } from "./replica.ts";

const version = 2;
const { statePartBytesMax } = limits;

export type NumberedPart = Omit<StatePart, "index">;

/** Parts of a state that is one piece of bytes; views. */
export function* partsOf(bytes: Uint8Array): Generator<Uint8Array, void, undefined> {
  for (let at = 0; at === 0 || at < bytes.length; at += statePartBytesMax)
    yield bytes.subarray(at, at + statePartBytesMax);
}

/** Takes parts for a machine that reads its state as one piece of bytes. */
export function whole(restore: (bytes: Uint8Array) => void): StateSink {
  const parts: Uint8Array[] = [];
  return {
    take: (part) => void parts.push(part),
    end: () => restore(parts.length === 1 ? parts[0] : joinBytes(parts)),
  };
}

/** A machine's frozen state with the host's own few bytes ahead. */
export function* partsToStore(
  logStart: LogStart,
  machine: Iterable<Uint8Array>,
): Generator<NumberedPart, void, undefined> {
  const parts = machine[Symbol.iterator]();
  let next = parts.next();
  let bytes = headOf(logStart);
  if (next.done !== true && bytes.length + next.value.length <= statePartBytesMax) {
    bytes = joinBytes([bytes, next.value]);
    next = parts.next();
  }
  for (let number = 0; ; number += 1) {
    yield { number, last: next.done === true, bytes };
    if (next.done === true) return;
    // A view would take the whole state along to the Worker that writes it.
    bytes = new Uint8Array(next.value);
    next = parts.next();
  }
}

/** Reads part 0; `rest` is a view of the machine's bytes in it. Throws storage_damaged for a version that is unknown. */
export function openFirst(bytes: Uint8Array): {
  readonly logStart: LogStart;
  readonly rest: Uint8Array;
} {
  const end = 1 + (bytes[0] ?? 0);
  const values = unpack(bytes.subarray(1, end)) as readonly number[];
  if (values[0] !== version) {
    const detail = `Cannot restore a state: version must be ${version}, got ${values[0]}`;
    throw new Fault("storage_damaged", detail);
  }
  const [, at, index, prevTerm] = values;
  const logStart = { offset: offset(at), index: logIndex(index), prevTerm: term(prevTerm) };
  return { logStart, rest: bytes.subarray(end) };
}

function headOf({ offset: at, index, prevTerm }: LogStart): Uint8Array {
  const packed = pack([version, at, index, prevTerm]);
  return joinBytes([Uint8Array.of(packed.length), packed]);
}
