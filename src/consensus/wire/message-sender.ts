// Where the messages of this node's replicas leave: which lane each takes, and what becomes of one that cannot leave.
//
//   control  elections, heartbeats, reads, transfers, answers to appends     never behind anything large
//   append   appends
//   bulk     snapshots, and appends to a follower that is being caught up, so that they do not hold up live ones
//
// Promise: messages of one replica to one follower keep their order within a lane; what did not leave is told at once
// (false), so that the leader probes instead of waiting. Left to others: lanes themselves (transport).

import type { Message } from "../../../raft/types.ts";
import { lengthOf } from "../../bytes/join.ts";
import type { Lane, OutPacket } from "../../transport/transport.ts";
import type { CatchUp } from "../catch-up.ts";
import { nodeOf } from "../identity.ts";
import { encodeMessage } from "./message-codec.ts";
import type { PacketWay } from "./packet-kinds.ts";
import type { Payload } from "../payload.ts";
import { encodeInitialConfiguration, type InitialConfiguration } from "./initial-configuration.ts";

export class MessageSender {
  readonly #transport: PacketWay | null;
  readonly #catchUp: CatchUp;
  readonly counters = { sent: 0, dropped: 0 };

  constructor(transport: PacketWay | null, catchUp: CatchUp) {
    this.#transport = transport;
    this.#catchUp = catchUp;
  }

  /** False: it did not leave. `catchingUp`: an append goes by the bulk lane. */
  send(logId: string, message: Message<Payload>, catchingUp: boolean): boolean {
    const packet = encodeMessage(logId, message);
    const node = nodeOf(message.to);
    const lane = laneOf(message, catchingUp);
    return this.#send(node, lane, lane === "bulk" ? this.#counted(node, packet) : packet);
  }

  /** Goes ahead of the first entry, in the same lane. */
  sendInitialConfiguration(
    logId: string,
    welcome: InitialConfiguration,
    catchingUp: boolean,
  ): boolean {
    const packet = { head: encodeInitialConfiguration(logId, welcome), body: [], flow: logId };
    return this.#send(nodeOf(welcome.to), catchingUp ? "bulk" : "append", packet);
  }

  /** A snapshot with the last part of its state: `onGone` is called once, when its bytes have left or never will,
   *  perhaps within this call. */
  sendSnapshot(logId: string, message: Message<Payload>, onGone: () => void): boolean {
    const packet = { ...encodeMessage(logId, message), release: onGone };
    return this.#send(nodeOf(message.to), "bulk", packet);
  }

  /** A part of a state, to the replica of this Raft id; it goes ahead of the snapshot. */
  sendState(to: number, packet: OutPacket): boolean {
    return this.#send(nodeOf(to), "bulk", packet);
  }

  /** A far leader's append (relays.ts). */
  sendRelayed(to: number, packet: OutPacket): boolean {
    return this.#send(nodeOf(to), "bulk", this.#counted(nodeOf(to), packet));
  }

  /** The word for the next part, or an order to relay. */
  sendAnswer(to: number, packet: OutPacket): boolean {
    return this.#send(nodeOf(to), "append", packet);
  }

  #counted(node: number, packet: OutPacket): OutPacket {
    const bytes = lengthOf(packet.body);
    const left = this.#catchUp.sending(node, bytes);
    return {
      ...packet,
      release() {
        packet.release?.();
        left();
      },
    };
  }

  #send(node: number, lane: Lane, packet: OutPacket): boolean {
    const left = this.#transport?.send(node, lane, packet) ?? false;
    if (this.#transport === null) packet.release?.();
    if (left) this.counters.sent += 1;
    else this.counters.dropped += 1;
    return left;
  }
}

/** An answer behind this node's own appends would wait until a slow line has carried them all, and its leader would commit nothing
 *  meanwhile. All answers take the same lane: accusation.ts counts on their order. */
function laneOf({ type }: Message<Payload>, catchingUp: boolean): Lane {
  if (type !== "MsgApp") return "control";
  return catchingUp ? "bulk" : "append";
}
