// What a replica that joins later is told before its first entry: who takes part, and up to which change.
//
//   head   | packet kind | msgpackr: [log id, from, to, index, voters, outgoing, learners, next, leaves itself] |
//
// A log's first configuration stands in the command that created it and in no entry, so a replica that is sent the log
// from its beginning could not make sense of the changes in it. It is told the outcome of all changes up to `index`
// instead and passes over those when it meets them. Promise: decode(encode(w)) equals w; what is no welcome is null,
// and never throws. Left to others: whether it is believed (hosted-replica.ts).

import { pack } from "msgpackr/pack";

import type { ConfState } from "../../../raft/types.ts";
import { joinBytes } from "../../bytes/join.ts";
import { isCount, itemsOf, unpackFromPeer } from "../../bytes/message-pack.ts";
import { packetKinds } from "./packet-kinds.ts";

export interface InitialConfiguration {
  readonly from: number;
  readonly to: number;
  readonly index: number;
  readonly state: ConfState;
}

export interface DecodedConfiguration extends InitialConfiguration {
  readonly logId: string;
}

export function isInitialConfiguration(head: Uint8Array): boolean {
  return head[0] === packetKinds.welcome;
}

export function encodeInitialConfiguration(
  logId: string,
  { from, to, index, state }: InitialConfiguration,
): Uint8Array {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = state;
  const lists = [voters, votersOutgoing, learners, learnersNext];
  const packed = pack([logId, from, to, index, ...lists, autoLeave]);
  return joinBytes([Uint8Array.of(packetKinds.welcome), packed]);
}

export function decodeInitialConfiguration(head: Uint8Array): DecodedConfiguration | null {
  const values = itemsOf(unpackFromPeer(head.slice(1)));
  if (values.length !== 9 || typeof values[0] !== "string") return null;
  if (!values.slice(1, 4).every(isCount) || !values.slice(4, 8).every(isIds)) return null;
  const [logId, from, to, index] = values as [string, number, number, number];
  const [voters, votersOutgoing, learners, learnersNext] = values.slice(4, 8) as number[][];
  if (voters.length === 0) return null;
  const state = { voters, votersOutgoing, learners, learnersNext, autoLeave: values[8] === true };
  return { logId, from, to, index, state };
}

function isIds(value: unknown): boolean {
  return Array.isArray(value) && value.every((id) => isCount(id) && id > 0);
}
