// A leader's append on its way through another replica (relay-routes.ts).
//
//   order     leader --> source    head | packet kind | source | learner | entries | last term | sum |       varlongs
//                                  body   the head of the append without its entries
//   relayed   source --> learner   head | packet kind | leader's node | the head of the append |
//                                  body   the append's
//
// Promise: decode(encode(x)) equals x; what no peer of this version wrote is a returned refusal. Left to others: the append
// itself (message-codec.ts).

import type { Message } from "../../../raft/types.ts";
import { crc32c } from "../../bytes/crc32c.ts";
import { joinBytes } from "../../bytes/join.ts";
import { VarintReader } from "../../bytes/varint.ts";
import { packNumbers } from "../../journal/control-rows.ts";
import type { InPacket, OutPacket } from "../../transport/transport.ts";
import { nodeOf } from "../identity.ts";
import type { Payload } from "../payload.ts";
import { decodeMessage, encodeMessage } from "./message-codec.ts";
import type { DecodeContext, DecodedMessage } from "./message-codec.ts";
import { packetKinds } from "./packet-kinds.ts";
import { malformed, type PacketRefusal } from "./packet-refusal.ts";

export interface RelayOrder {
  readonly ok: true;
  readonly logId: string;
  /** Raft id of the replica that is to send. */
  readonly source: number;
  /** Without its entries. */
  readonly append: Message<Payload>;
  /** Index and term of its last entry; of the one before it where it has none. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** sumOf() the packet that the leader would have sent. */
  readonly sum: number;
}

const noBytes = new Uint8Array(0);

/** Holds nothing of the append. Cost: a checksum over its batches. */
export function encodeOrder(logId: string, source: number, append: Message<Payload>): OutPacket {
  const { to, entries, logTerm } = append;
  const whole = encodeMessage(logId, append);
  const numbers = [source, to, entries.length, entries.at(-1)?.term ?? logTerm, sumOf(whole)];
  whole.release?.();
  const head = joinBytes([Uint8Array.of(packetKinds.relayOrder), packNumbers(numbers)]);
  return { head, body: [encodeMessage(logId, { ...append, entries: [] }).head], flow: logId };
}

function decodeOrder(
  { from, head, body }: InPacket,
  { nodeId, slabs }: DecodeContext,
): RelayOrder | PacketRefusal {
  const reader = new VarintReader(head, 1);
  const numbers = Array.from({ length: 5 }, () => reader.varlong());
  const [source, to, count, lastTerm, sum] = numbers;
  const isWhole = !reader.failed && reader.at === head.length && Math.min(...numbers) >= 0;
  if (!isWhole || nodeOf(source) !== nodeId) return malformed("relay order");
  const inner = decodeMessage({ from, head: body, body: noBytes }, { nodeId: nodeOf(to), slabs });
  if (!inner.ok) return inner;
  const { logId, message: append } = inner;
  if (append.type !== "MsgApp") return malformed("relay order");
  return { ok: true, logId, source, append, lastIndex: append.index + count, lastTerm, sum };
}

/** `packet`: the append of that leader (a Raft id), whose release() passes to the result. */
export function encodeRelayed(leader: number, packet: OutPacket): OutPacket {
  const kind = Uint8Array.of(packetKinds.relayed);
  return { ...packet, head: joinBytes([kind, packNumbers([nodeOf(leader)]), packet.head]) };
}

/** The message as if its leader had sent it here. */
function decodeRelayed(
  { head, body }: InPacket,
  context: DecodeContext,
): DecodedMessage | PacketRefusal {
  const reader = new VarintReader(head, 1);
  const from = reader.varlong();
  if (reader.failed) return malformed("relayed append");
  return decodeMessage({ from, head: head.subarray(reader.at), body }, context);
}

/** CRC-32C of head and body. */
export function sumOf({ head, body }: OutPacket): number {
  return body.reduce((sum, piece) => crc32c(piece, sum), crc32c(head));
}

/** For a packet that holds a Raft message, by itself or on such a way. */
export function decoderOf({ head }: InPacket) {
  if (head[0] === packetKinds.relayOrder) return decodeOrder;
  return head[0] === packetKinds.relayed ? decodeRelayed : decodeMessage;
}
