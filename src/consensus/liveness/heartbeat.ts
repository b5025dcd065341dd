// A heartbeat: what one node tells another every 150 ms, whatever else happens, on the control lane.
//
//   head   | packet kind | flags | boot | sequence | echo's boot | echo's sequence | led: count, sum a, sum b | flush age | stall |
//   body   | time | held, us | count | node, trip in us | ... | state | count | node with room | ... |
//          may end early; what follows is passed over
//   state  0: nothing told; 1: full; 2 + n: not full, and reaches n peers. Older builds read all but 1 as 0.
//
// It stands for the heartbeats of all replicas that the sender leads and the receiver hosts (leader-table.ts: the sums),
// echoes the receiver's own last heartbeat, so that each side knows whether it is heard, and tells the time
// (agreed-clock.ts).
// Promise: under 80 bytes and a few a peer,
// however many replicas there are; what is read back equals what was written; anything else is refused. Left to others: what
// follows from it (failure-detector.ts).

import { joinBytes } from "../../bytes/join.ts";
import { VarintReader } from "../../bytes/varint.ts";
import { packNumbers } from "../../journal/control-rows.ts";
import type { InPacket } from "../../transport/transport.ts";
import { packetKinds } from "../wire/packet-kinds.ts";
import { malformed, type PacketRefusal } from "../wire/packet-refusal.ts";
import type { Trip } from "./round-trips.ts";

/** Sum over a set of leaderships; two equal ones stand for equal sets (64 bits of hash and the count). */
export interface LedSum {
  readonly count: number;
  /** Unsigned 32-bit. */
  readonly a: number;
  readonly b: number;
}

/** From a random number in [0, 1). */
export const bootIdFrom = (random: number): number => 1 + Math.floor(random * 2 ** 48);

export interface Heartbeat {
  /** Random number of the sender's process: another one is another start. */
  readonly bootId: number;
  /** Counts the sender's heartbeats, from 1. */
  readonly sequence: number;
  /** The last heartbeat of the receiver that the sender heard: 0, 0 before the first. */
  readonly echoBootId: number;
  readonly echoSequence: number;
  /** Replicas that the sender leads and the receiver hosts. */
  readonly led: LedSum;
  /** The sender can lead: its disk takes writes, and its appends reach a majority. */
  readonly healthy: boolean;
  /** Age of the sender's oldest flush, ms. */
  readonly oldestFlushMs: number;
  /** How long the sender's oldest append to the receiver waits, ms. */
  readonly appendStalledMs: number;
  /** The sender's wall clock, ms; null: it does not tell. */
  readonly time: number | null;
  /** How long ago the sender heard the heartbeat that it echoes, ms; only with `time`. */
  readonly heldMs?: number;
  /** The sender's round trips; told now and then, and only with `heldMs`. */
  readonly trips?: readonly Trip[];
  /** The sender's disk takes no records; only with `heldMs`. */
  readonly isFull?: boolean;
  /** How many peers the sender hears and is heard by; only with `heldMs`, and not told by a full node. */
  readonly reachedCount?: number;
  /** The other nodes that the sender counts on to take records; told to a full node, and only with `heldMs`. */
  readonly withRoom?: readonly number[];
}

const healthyFlag = 1;
const states = { untold: 0, full: 1, reachesNone: 2 } as const;

/** Owned by the caller. */
export function encodeHeartbeat(heartbeat: Heartbeat): Pick<InPacket, "head" | "body"> {
  return { head: encodeHead(heartbeat), body: encodeBody(heartbeat) };
}

function encodeBody(heartbeat: Heartbeat): Uint8Array {
  const { time, heldMs, trips = [], withRoom } = heartbeat;
  if (time === null) return new Uint8Array(0);
  const told = trips.flatMap(([nodeId, ms]) => [nodeId, ms * 1_000]);
  const state = stateOf(heartbeat);
  if (withRoom !== undefined) told.push(state, withRoom.length, ...withRoom);
  else if (state !== states.untold) told.push(state);
  const values = heldMs === undefined ? [time] : [time, heldMs * 1_000, trips.length, ...told];
  return packNumbers(values.map(Math.round));
}

function stateOf({ isFull, reachedCount }: Heartbeat): number {
  if (isFull === true) return states.full;
  return reachedCount === undefined ? states.untold : states.reachesNone + reachedCount;
}

function encodeHead(heartbeat: Heartbeat): Uint8Array {
  const flags = heartbeat.healthy ? healthyFlag : 0;
  const numbers = packNumbers([
    heartbeat.bootId,
    heartbeat.sequence,
    heartbeat.echoBootId,
    heartbeat.echoSequence,
    heartbeat.led.count,
    heartbeat.led.a,
    heartbeat.led.b,
    Math.round(heartbeat.oldestFlushMs),
    Math.round(heartbeat.appendStalledMs),
  ]);
  return joinBytes([Uint8Array.of(packetKinds.heartbeat, flags), numbers]);
}

export function decodeHeartbeat({
  head,
  body,
}: Pick<InPacket, "head" | "body">): ({ readonly ok: true } & Heartbeat) | PacketRefusal {
  if (head.length < 2 || head[0] !== packetKinds.heartbeat || head[1] > healthyFlag) {
    return malformed("heartbeat");
  }
  const reader = new VarintReader(head, 2);
  const heartbeat = {
    ok: true,
    bootId: reader.varlong(),
    sequence: reader.varlong(),
    echoBootId: reader.varlong(),
    echoSequence: reader.varlong(),
    led: { count: reader.varlong(), a: reader.varlong(), b: reader.varlong() },
    healthy: head[1] === healthyFlag,
    oldestFlushMs: reader.varlong(),
    appendStalledMs: reader.varlong(),
    ...decodeBody(body),
  } as const;
  const { bootId, sequence, echoBootId, echoSequence, led, oldestFlushMs, appendStalledMs } =
    heartbeat;
  const least = Math.min(echoBootId, echoSequence, led.count, oldestFlushMs, appendStalledMs);
  const cut = reader.failed || reader.at !== head.length;
  if (cut || least < 0 || bootId < 1 || sequence < 1 || !isSum(led)) return malformed("heartbeat");
  return heartbeat;
}

/** A later version may tell more behind it. */
function decodeBody(
  body: Uint8Array,
): Pick<Heartbeat, "time" | "heldMs" | "trips" | "isFull" | "reachedCount" | "withRoom"> {
  const reader = new VarintReader(body, 0);
  const time = reader.varlong();
  if (time <= 0) return { time: null };
  const heldMs = reader.varlong() / 1_000;
  const trips: Trip[] = [];
  for (let left = reader.varlong(); left > 0 && !reader.failed; left -= 1)
    trips.push([reader.varlong(), Math.max(0, reader.varlong() / 1_000)]);
  if (reader.failed || heldMs < 0) return { time };
  const state = reader.at < body.length ? reader.varlong() : states.untold;
  const told = {
    time,
    heldMs,
    trips,
    ...(state === states.full && { isFull: true }),
    ...(state >= states.reachesNone && { reachedCount: state - states.reachesNone }),
  };
  if (reader.at >= body.length) return told;
  const withRoom: number[] = [];
  for (let left = reader.varlong(); left > 0 && !reader.failed; left -= 1)
    withRoom.push(reader.varlong());
  return reader.failed ? told : { ...told, withRoom };
}

function isSum({ a, b }: LedSum): boolean {
  return a >= 0 && b >= 0 && a <= 0xffff_ffff && b <= 0xffff_ffff;
}
