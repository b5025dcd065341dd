// The words with which two nodes meet, before any packet.
//
//   caller                                        callee
//   POST /peer/v1/hello   HelloRequest  ------->  is this my cluster, am I that node, is that process not replaced?
//                         <-----------  HelloAnswer with its proof
//   POST /peer/v1/lanes/{lane}  proof   ------->  frames ...          (or /batches/{lane}, or /join)
//
// Both sides take the transcript: a hash of all that both said, fresh random bytes included. Proofs are over it, and
// the seed of each lane's checksums comes from it. Both tell which levels their programs can do (levels.ts), so nobody
// between them can make them take an older one.
//
// Programs of all versions must understand each other here: what is said is a list, to which a newer one may only
// append, and the transcript is of the bytes as they were said. Promise: decode(encode(x)) equals x; what cannot be
// read is null.

import { createHash } from "node:crypto";
import { pack } from "msgpackr/pack";
import { crc32c } from "../bytes/crc32c.ts";
import type { Level, LevelsTold } from "../levels.ts";
import { isCount, itemsOf, unpackFromStranger } from "../bytes/message-pack.ts";
import type { Proof } from "./peer-auth.ts";

export const nonceBytes = 16;
export const sessionBytes = 16;

export interface HelloRequest {
  /** null of a node that is no member yet (join). */
  readonly levels: LevelsTold | null;
  readonly purpose: "lanes" | "join";
  /** "" of a node that has none yet (join). */
  readonly clusterId: string;
  /** Node id of the caller; 0 of a node that has none yet (join). */
  readonly from: number;
  /** Whom the caller believes to be asking; 0: whoever it is (join). */
  readonly to: number;
  /** Which of the caller's processes this is. */
  readonly bootId: string;
  readonly nonce: Uint8Array;
  readonly certificate: string;
}

export interface HelloAnswer {
  readonly levels: LevelsTold;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly bootId: string;
  readonly nonce: Uint8Array;
  /** Names the lanes that follow. */
  readonly session: Uint8Array;
  readonly certificate: string;
}

export function encodeHello(hello: HelloRequest): Uint8Array {
  const { levels, purpose, clusterId, from, to, bootId, nonce, certificate } = hello;
  const told = levels === null ? null : packLevels(levels);
  return pack([told, purpose, clusterId, from, to, bootId, nonce, certificate]);
}

export function decodeHello(bytes: Uint8Array): HelloRequest | null {
  const [told, purpose, clusterId, from, to, bootId, nonce, certificate] = listIn(bytes);
  const levels = unpackLevels(told);
  if (purpose !== "join" && (purpose !== "lanes" || levels === null)) return null;
  if (!isName(clusterId) || !isCount(from) || !isCount(to) || !isName(bootId)) return null;
  if (!isBytes(nonce, nonceBytes) || typeof certificate !== "string") return null;
  return { levels, purpose, clusterId, from, to, bootId, nonce, certificate };
}

/** What the callee says; its proof of it comes with it (encodeProven()). */
export function encodeHelloAnswer(answer: HelloAnswer): Uint8Array {
  const { levels, clusterId, nodeId, bootId, nonce, session, certificate } = answer;
  return pack([packLevels(levels), clusterId, nodeId, bootId, nonce, session, certificate]);
}

export function encodeProven(said: Uint8Array, proof: Proof): Uint8Array {
  return pack([said, proof.mac, proof.signature, proof.node ?? null]);
}

export interface DecodedAnswer {
  readonly answer: HelloAnswer;
  /** The bytes of the answer alone, for the transcript. */
  readonly said: Uint8Array;
  readonly proof: Proof;
}

export function decodeHelloAnswer(bytes: Uint8Array): DecodedAnswer | null {
  const [said, mac, signature, node] = listIn(bytes);
  if (!isBytes(said) || !isBytes(mac) || !isBytes(signature)) return null;
  const [told, clusterId, nodeId, bootId, nonce, session, certificate] = listIn(said);
  const levels = unpackLevels(told);
  if (levels === null || !isName(clusterId) || !isCount(nodeId) || !isName(bootId)) return null;
  if (!isBytes(nonce, nonceBytes) || !isBytes(session, sessionBytes)) return null;
  if (typeof certificate !== "string") return null;
  return {
    answer: { levels, clusterId, nodeId, bootId, nonce, session, certificate },
    said,
    proof: isBytes(node) ? { mac, signature, node } : { mac, signature },
  };
}

/** What both sides said, request and answer as they were sent, as 32 bytes. */
export function transcriptOf(request: Uint8Array, answer: Uint8Array): Uint8Array {
  const hash = createHash("sha256");
  // Lengths first, so that no other two texts have the same hash.
  for (const bytes of [request, answer]) hash.update(`${bytes.length}\n`).update(bytes);
  return hash.digest();
}

/** What a callee signs to tell the caller of that hello that it was given up (dismissal.ts). No answer has these bytes. */
export const dismissalOf = (request: Uint8Array): Uint8Array =>
  transcriptOf(request, Buffer.from("dismissed"));

/** What the proof of a question to join is for. */
export const joinLabel = (question: Uint8Array): string =>
  `join ${createHash("sha256").update(question).digest("hex")}`;

const packLevels = ({ range, committed }: LevelsTold): readonly unknown[] =>
  committed === null ? range : [...range, committed.level, committed.version];

function unpackLevels(packed: unknown): LevelsTold | null {
  if (!Array.isArray(packed)) return null;
  const [oldest, newest, level, version] = packed as unknown[];
  if (!isCount(oldest) || !isCount(newest) || oldest > newest) return null;
  const committed: Level | null = isCount(level) && isName(version) ? { level, version } : null;
  return { range: [oldest, newest], committed };
}

/** Where the checksums of a lane begin: cluster, nodes, processes, session and lane in one number. */
export function seedOf(transcript: Uint8Array, lane: string): number {
  return crc32c(Buffer.from(lane), crc32c(transcript));
}

/** A proof as the value of one header. */
export function encodeProof({
  mac,
  signature,
  node = new Uint8Array(0),
  invitation = "",
}: Proof): string {
  const parts = [mac, signature, node].map((part) => Buffer.from(part).toString("base64"));
  return [...parts, invitation].join(",");
}

export function decodeProof(text: string): Proof {
  const parts = text.split(",", 4);
  const [mac, signature, node] = [0, 1, 2].map((at) => Buffer.from(parts[at] ?? "", "base64"));
  return { mac, signature, node, invitation: parts[3] ?? "" };
}

function listIn(bytes: Uint8Array): readonly unknown[] {
  // A copy, because what is read refers to the bytes and is kept.
  return itemsOf(unpackFromStranger(new Uint8Array(bytes)));
}

const isName = (value: unknown): value is string =>
  typeof value === "string" && value.length <= 255;
const isBytes = (value: unknown, length?: number): value is Uint8Array =>
  value instanceof Uint8Array && (length === undefined || value.length === length);
