// The packet by which nodes remember each other's disks (disk-memory.ts).
//
//   head | packet kind | flags | boot | durable | recalled boot | recalled | generation | recalled generation |
//                                                                            \____ since level 4; before: 0 ___/
//
// Promise: what is read back equals what was written; anything else is refused.

import { joinBytes } from "../../bytes/join.ts";
import { VarintReader } from "../../bytes/varint.ts";
import { packNumbers } from "../../journal/control-rows.ts";
import type { Levels } from "../../levels.ts";
import { packetKinds, packetRows } from "../wire/packet-kinds.ts";
import { malformed, type PacketRefusal } from "../wire/packet-refusal.ts";

export interface Reach {
  /** Random number of the sender's process. */
  readonly bootId: number;
  /** How much the sender's journal has made durable (Journal.reach). */
  readonly durable: number;
  /** Of the sender's disk. */
  readonly generation: number;
  /** The receiver has not told yet what it remembers of the sender. */
  readonly asks: boolean;
  /** Nothing is missing of what the sender told before: what it tells now is all that counts. */
  readonly whole: boolean;
  /** What the sender remembers of the receiver's starts before this one, as of its boot id; all 0: it was not asked. */
  readonly recalledBootId: number;
  readonly recalled: number;
  readonly recalledGeneration: number;
}

const flagBits = { asks: 1, whole: 2 } as const;

export const isReach = (head: Uint8Array): boolean =>
  head[0] === packetKinds.reach || head[0] === packetKinds.reachWithGenerations;

export const writesGenerations = (levels: Levels): boolean =>
  levels.writes("packet.reachWithGenerations", packetRows.reachWithGenerations.since);

/** Owned by the caller. */
export function encodeReach(reach: Reach, levels: Levels): Uint8Array {
  const generations = writesGenerations(levels) ? [reach.generation, reach.recalledGeneration] : [];
  const values = [reach.bootId, reach.durable, reach.recalledBootId, reach.recalled];
  const kind = generations.length > 0 ? packetKinds.reachWithGenerations : packetKinds.reach;
  const flags = (reach.asks ? flagBits.asks : 0) | (reach.whole ? flagBits.whole : 0);
  return joinBytes([Uint8Array.of(kind, flags), packNumbers([...values, ...generations])]);
}

export function decodeReach(head: Uint8Array): ({ readonly ok: true } & Reach) | PacketRefusal {
  if (head.length < 2 || !isReach(head) || head[1] > 3) return malformed("reach");
  const reader = new VarintReader(head, 2);
  const [bootId, durable] = [reader.varlong(), reader.varlong()];
  const [recalledBootId, recalled] = [reader.varlong(), reader.varlong()];
  const [generation, recalledGeneration] =
    head[0] === packetKinds.reach ? [0, 0] : [reader.varlong(), reader.varlong()];
  const counts = { durable, generation, recalledBootId, recalled, recalledGeneration };
  const least = Math.min(bootId - 1, ...Object.values(counts));
  if (reader.failed || reader.at !== head.length || least < 0) return malformed("reach");
  const flags = { asks: (head[1] & flagBits.asks) > 0, whole: (head[1] & flagBits.whole) > 0 };
  return { ok: true, bootId, ...counts, ...flags };
}
