// The bytes of a call's packets.
//
//   packet head   msgpack [kind, id, verb, length of the call's head, time?]
//   packet body   the call's head (msgpack) | raw bytes          a fault: msgpack [code, detail, sideEffects, members]
//
// Promise: decode(encode(x)) equals x; what cannot be read is null, or a fault that says so, never a throw.

import { pack } from "msgpackr/pack";

import { codes, Fault, type Refusal } from "../errors.ts";
import { isCount, itemsOf, unpackFromPeer, unpackFromStranger } from "../bytes/message-pack.ts";
import { isObject } from "../parsed-json.ts";

const callKinds = ["question", "answer", "fault", "cancel", "lost"] as const;

export interface CallMessage {
  readonly kind: (typeof callKinds)[number];
  /** The question's, given by its asker; 0 of "lost". */
  readonly id: number;
  /** Of a question; else "". */
  readonly verb: string;
  /** Bytes of the call's head at the front of the packet's body. */
  readonly headLength: number;
  /** By the callee's monotonic clock, whole ms (expiring-calls.ts). Of a question: its deadline; of an answer or fault: now. */
  readonly time?: number | undefined;
}

export function encodeCallMessage({ kind, id, verb, headLength, time }: CallMessage): Uint8Array {
  const items = [callKinds.indexOf(kind), id, verb, headLength];
  return pack(time === undefined ? items : [...items, time]);
}

export function decodeCallMessage(bytes: Uint8Array): CallMessage | null {
  const [number, id, verb, headLength, time] = itemsOf(unpackFromPeer(bytes));
  const kind = callKinds[number as number] as CallMessage["kind"] | undefined;
  if (kind === undefined || !isCount(id) || !isCount(headLength) || typeof verb !== "string")
    return null;
  return isCount(time) ? { kind, id, verb, headLength, time } : { kind, id, verb, headLength };
}

export function encodeHead(head: unknown): Uint8Array {
  return pack(head);
}

export function encodeFault({ code, detail, sideEffects, members = {} }: Refusal): Uint8Array {
  return pack([code, detail, sideEffects, members]);
}

/** A fault that says so when the bytes are none. */
export function decodeFault(bytes: Uint8Array): Fault {
  const detail = "The other node's fault cannot be read";
  return readFault(bytes) ?? new Fault("unknown_server_error", detail, { sideEffects: "unknown" });
}

/** Null when the bytes are no fault. Whoever listens at a peer's address can answer a hello with one. */
export function readFault(bytes: Uint8Array): Fault | null {
  const [code, detail, sideEffects, members] = itemsOf(unpackFromStranger(bytes));
  if (typeof code !== "string" || !Object.hasOwn(codes, code) || typeof detail !== "string")
    return null;
  return new Fault(code as keyof typeof codes, detail, {
    sideEffects: sideEffects === "none" ? "none" : "unknown",
    members: isObject(members) ? members : {},
  });
}
