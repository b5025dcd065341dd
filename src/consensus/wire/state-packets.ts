// The parts of a copy and of a state that go ahead of a MsgSnap, and the follower's word for the next one (state-sending.ts).
//
//   head   | packet kind | from | to | transfer | index | number | log id |      varlongs
//   body   of a part: its bytes; of the answer: none
//
// Promise: decode(encode(x)) equals x; what no peer of this version wrote is a returned refusal. Left to others: order.

import { VarintReader, writeVarlong } from "../../bytes/varint.ts";
import { limits } from "../../limits.ts";
import type { InPacket, OutPacket } from "../../transport/transport.ts";
import { nodeOf } from "../identity.ts";
import { logIdCharsMax, readLogId, writeLogId } from "./log-id.ts";
import { packetKinds } from "./packet-kinds.ts";
import { malformed, refusePacket, type PacketRefusal } from "./packet-refusal.ts";

/** The two packet kinds of each thing that travels in parts. */
const kinds = {
  state: { part: packetKinds.statePart, wanted: packetKinds.stateWanted },
  copy: { part: packetKinds.copyPart, wanted: packetKinds.copyWanted },
  /** mending.ts: `number` entries from `index` on are wanted. */
  range: { part: packetKinds.rangePart, wanted: packetKinds.rangeWanted },
} as const;
type Subject = keyof typeof kinds;

const subjects = new Map<number, Subject>(
  (Object.keys(kinds) as Subject[]).flatMap((of) =>
    Object.values(kinds[of]).map((byte) => [byte, of] as const),
  ),
);

export interface StateMark {
  readonly of: Subject;
  readonly logId: string;
  /** Raft ids. */
  readonly from: number;
  readonly to: number;
  /** The sender's number for this sending of a state. */
  readonly transfer: number;
  /** Applied index of the state; of a copy, the entry that is wanted next. */
  readonly index: number;
  /** Of a part, or of the one that is wanted next. */
  readonly number: number;
}

const headBytesMax = 1 + 5 * 10 + 1 + logIdCharsMax;

/** `part`: its bytes, borrowed until the packet has left; null: the answer to one. */
export function encodeStatePacket(mark: StateMark, part: Uint8Array | null): OutPacket {
  const head = new Uint8Array(headBytesMax);
  head[0] = kinds[mark.of][part === null ? "wanted" : "part"];
  let end = 1;
  for (const value of [mark.from, mark.to, mark.transfer, mark.index, mark.number])
    end = writeVarlong(head, end, value);
  end = writeLogId(head, end, mark.logId);
  return { head: head.slice(0, end), body: part === null ? [] : [part], flow: mark.logId };
}

export function isStatePacket({ head }: Pick<InPacket, "head">): boolean {
  return subjects.has(head[0]);
}

/** The part in a packet with this mark; null: it asks for one. */
export function partIn({ head, body }: InPacket, { of }: StateMark): Uint8Array | null {
  return head[0] === kinds[of].part ? body : null;
}

export function decodeStatePacket(
  { from, head, body }: Pick<InPacket, "from" | "head" | "body">,
  nodeId: number,
): (StateMark & { readonly ok: true }) | PacketRefusal {
  const reader = new VarintReader(head, Math.min(1, head.length));
  const [sender, to, transfer] = [reader.varlong(), reader.varlong(), reader.varlong()];
  const [index, number] = [reader.varlong(), reader.varlong()];
  const logId = reader.failed ? null : readLogId(reader);
  const negative = Math.min(sender, to, transfer, index, number) < 0;
  if (logId === null || reader.at !== head.length || negative) return malformed("state part");
  if (nodeOf(sender) !== from) return refusePacket("sender", `a replica of node ${from}`);
  if (nodeOf(to) !== nodeId) return refusePacket("receiver", `a replica of node ${nodeId}`);
  const of = subjects.get(head[0]);
  if (of === undefined || (of === "state" && body.length > limits.statePartBytesMax))
    return malformed("state part");
  return { ok: true, of, logId, from: sender, to, transfer, index, number };
}
