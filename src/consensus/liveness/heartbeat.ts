// A heartbeat: what one node tells another every 150 ms, whatever else happens, on the control lane.
//
//   head   | packet kind | flags | boot | sequence | echo's boot | echo's sequence | led: count, sum a, sum b | flush age | stall |
//   body   | time |                                  left out by a former version, which passes over it when it comes
//
// It stands for the heartbeats of all replicas that the sender leads and the receiver hosts (leader-table.ts: the sums),
// echoes the receiver's own last heartbeat, so that each side knows whether it is heard, and tells the time
// (agreed-clock.ts).
// Promise: under 80 bytes, however
// many replicas there are; what is read back equals what was written; anything else is refused. Left to others: what
// follows from it (failure-detector.ts).

import { VarintReader, writeVarlong } from "../../bytes/varint.ts";
import type { InPacket } from "../../transport/transport.ts";
import { packetKinds } from "../wire/packet-kinds.ts";
import { malformed, type PacketRefusal } from "../wire/packet-refusal.ts";

/** Sum over a set of leaderships; two equal ones stand for equal sets (64 bits of hash and the count). */
export interface LedSum {
  readonly count: number;
  /** Unsigned 32-bit. */
  readonly a: number;
  readonly b: number;
}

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
}

const healthyFlag = 1;
const beatBytesMax = 2 + 9 * 10;

/** Owned by the caller. */
export function encodeHeartbeat(heartbeat: Heartbeat): Pick<InPacket, "head" | "body"> {
  return { head: encodeHead(heartbeat), body: encodeTime(heartbeat.time) };
}

function encodeTime(time: number | null): Uint8Array {
  if (time === null) return new Uint8Array(0);
  const bytes = new Uint8Array(10);
  return bytes.slice(0, writeVarlong(bytes, 0, time));
}

function encodeHead(heartbeat: Heartbeat): Uint8Array {
  const bytes = new Uint8Array(beatBytesMax);
  bytes[0] = packetKinds.heartbeat;
  bytes[1] = heartbeat.healthy ? healthyFlag : 0;
  let end = 2;
  for (const value of [
    heartbeat.bootId,
    heartbeat.sequence,
    heartbeat.echoBootId,
    heartbeat.echoSequence,
    heartbeat.led.count,
    heartbeat.led.a,
    heartbeat.led.b,
    Math.round(heartbeat.oldestFlushMs),
    Math.round(heartbeat.appendStalledMs),
  ]) {
    end = writeVarlong(bytes, end, value);
  }
  return bytes.slice(0, end);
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
    time: timeIn(body),
  } as const;
  const { bootId, sequence, echoBootId, echoSequence, led, oldestFlushMs, appendStalledMs } =
    heartbeat;
  const least = Math.min(echoBootId, echoSequence, led.count, oldestFlushMs, appendStalledMs);
  const cut = reader.failed || reader.at !== head.length;
  if (cut || least < 0 || bootId < 1 || sequence < 1 || !isSum(led)) return malformed("heartbeat");
  return heartbeat;
}

/** A later version may tell more behind it. */
function timeIn(body: Uint8Array): number | null {
  const reader = new VarintReader(body, 0);
  const time = reader.varlong();
  return reader.failed || time <= 0 ? null : time;
}

function isSum({ a, b }: LedSum): boolean {
  return a >= 0 && b >= 0 && a <= 0xffff_ffff && b <= 0xffff_ffff;
}
