// The number of distinct values in at most 16 KiB: their hashes while they are few, then a HyperLogLog (Flajolet and
// others, 2007) of 2^14 registers, whose standard error is 0.8%.

import { hash } from "node:crypto";
import type { SqlType } from "../types.ts";
import { fingerprint } from "../values.ts";
import type { Fold } from "./definition.ts";

/** Hashes of 52 bits, or the registers. */
type State = readonly number[] | Uint8Array;

const exactMax = 1_000;
const registerCount = 2 ** 14;
const rankMax = 52 - 14 + 1;

export function distinctCount(type: SqlType): Fold<State> {
  return {
    init: () => [],
    add(state, [value]) {
      if (value === null) return state;
      return withHash(
        state,
        Number.parseInt(hash("md5", fingerprint(value, type)).slice(0, 13), 16),
      );
    },
    merge(one, other) {
      if (!(other instanceof Uint8Array)) return other.reduce(withHash, one);
      if (!(one instanceof Uint8Array)) return one.reduce(withHash, other);
      return one.map((rank, at) => Math.max(rank, other[at]));
    },
    result: (state) => (state instanceof Uint8Array ? estimateOf(state) : state.length),
  };
}

function withHash(state: State, hashed: number): State {
  if (state instanceof Uint8Array) {
    const [at, rank] = registerOf(hashed);
    return state[at] >= rank ? state : state.with(at, rank);
  }
  if (state.includes(hashed)) return state;
  if (state.length < exactMax) return [...state, hashed];
  const registers = new Uint8Array(registerCount);
  for (const [at, rank] of [...state, hashed].map(registerOf))
    registers[at] = Math.max(registers[at], rank);
  return registers;
}

/** The low bits choose the register; the rank is 1 more than the leading zeros of the others. */
function registerOf(hashed: number): [at: number, rank: number] {
  const rest = Math.floor(hashed / registerCount);
  return [hashed % registerCount, rest === 0 ? rankMax : rankMax - rest.toString(2).length];
}

/** Most rows change no register, and so give the same state again. */
const estimates = new WeakMap<Uint8Array, number>();

function estimateOf(registers: Uint8Array): number {
  const known = estimates.get(registers);
  if (known !== undefined) return known;
  const counts = new Uint32Array(rankMax + 1);
  for (const rank of registers) counts[rank]++;
  // Ertl's estimator (2017), which has no bias where counting the empty registers hands over to the harmonic mean.
  let sum = 0;
  for (let rank = rankMax; rank > 0; rank--) sum = (sum + counts[rank]) / 2;
  let empty = counts[0] / registerCount;
  sum += counts[0];
  for (let weight = 1; empty > 1e-20 && empty < 1; weight *= 2)
    sum += registerCount * (empty *= empty) * weight;
  const estimate = Math.round(registerCount ** 2 / (2 * Math.LN2) / sum);
  estimates.set(registers, estimate);
  return estimate;
}
