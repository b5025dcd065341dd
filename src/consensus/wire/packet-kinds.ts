// The first byte of every packet's head: what the packet is, and in which layout; and the first level that has it.
//
// A changed layout takes a new row: its encoder asks the host's levels which one to write. Promise: what came later
// than the cluster's level does not leave this node, for others may not know it (levels.ts).

import { assert } from "../../assert.ts";
import type { Levels } from "../../levels.ts";
import type { Transport } from "../../transport/transport.ts";

export const packetRows = {
  /** message-codec.ts: a Raft message of one log. */
  message: { byte: 1, since: 2 },
  /** heartbeat.ts: the node lives, and what it leads, in a few bytes. */
  heartbeat: { byte: 2, since: 2 },
  /** leader-lists.ts: "this is what I believe that you lead", as sums. */
  question: { byte: 3, since: 2 },
  /** leader-lists.ts: what the sender leads, where the sums differ. */
  page: { byte: 4, since: 2 },
  /** initial-configuration.ts: who takes part in a log, for a replica that joins. */
  welcome: { byte: 5, since: 2 },
  /** state-packets.ts: a part of a state machine's state, for a follower whose entries are gone ... */
  statePart: { byte: 6, since: 2 },
  /** ... and its word for the next one. */
  stateWanted: { byte: 7, since: 2 },
  /** reach.ts: how much the sender's disk has, and had once. */
  reach: { byte: 8, since: 2 },
  /** state-packets.ts: the head or a page of a copy of a compacted log, and the word for the next one. */
  copyPart: { byte: 9, since: 2 },
  copyWanted: { byte: 10, since: 2 },
  /** state-packets.ts: blocks in place of damaged ones, and the question for them. */
  rangePart: { byte: 11, since: 2 },
  rangeWanted: { byte: 12, since: 2 },
  /** relay-packets.ts: a leader's order to send an append in its stead, and that append. */
  relayOrder: { byte: 13, since: 4 },
  relayed: { byte: 14, since: 4 },
  /** reach.ts: a reach, and the generations of both disks. */
  reachWithGenerations: { byte: 15, since: 4 },
  /** blocked-links.ts: a large packet that says nothing, and the same in return. */
  probe: { byte: 16, since: 4 },
  probeEcho: { byte: 17, since: 4 },
  /** leader-lists.ts: a question without sums: "tell me all that you lead". */
  briefQuestion: { byte: 18, since: 4 },
} as const;

type Rows = typeof packetRows;

export const packetKinds = Object.fromEntries(
  Object.entries(packetRows).map(([name, { byte }]) => [name, byte]),
) as { readonly [Name in keyof Rows]: Rows[Name]["byte"] };

/** [name, first level] by byte. */
const kinds = new Map<number, readonly [string, number]>(
  Object.entries(packetRows).map(([name, { byte, since }]) => [byte, [`packet.${name}`, since]]),
);

/** What the host needs of a transport. */
export type PacketWay = Pick<Transport, "send" | "links">;

/** The way for packets of the cluster's level: a later one counts as one that found no room. */
export function inLevel(transport: PacketWay, levels: Levels): PacketWay {
  return {
    links: () => transport.links(),
    send(to, lane, packet) {
      const kind = kinds.get(packet.head[0]);
      assert(kind !== undefined, () => `Packet kind ${packet.head[0]} has no row`);
      if (levels.writes(...kind)) return transport.send(to, lane, packet);
      packet.release?.();
      return false;
    },
  };
}
