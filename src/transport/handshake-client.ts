// The caller's side of a hello: says who it is, and checks who answers.

import { Fault, refuse, type Refusal } from "../errors.ts";
import { misfitBetween } from "../levels.ts";
import type { World } from "../world.ts";
import { Dismissal } from "./dismissal.ts";
import {
  decodeHelloAnswer,
  decodeProof,
  dismissalOf,
  encodeHello,
  encodeProof,
  type HelloAnswer,
  type HelloRequest,
  nonceBytes,
  transcriptOf,
} from "./handshake.ts";
import type { PeerAuth } from "./peer-auth.ts";
import { proofHeader, sessionHeader } from "./peer-routes.ts";
import { answeredFault, type PeerClient, type WireTarget } from "./peer-client.ts";

export interface Handshake {
  readonly answer: HelloAnswer;
  readonly transcript: Uint8Array;
  /** What opens `label` (a lane's name, or "join ...") in this session. */
  headersFor(label: string): Readonly<Record<string, string>>;
}

export type HandshakeSide = Omit<HelloRequest, "nonce" | "certificate">;

/** Throws Fault: what the peer answered, wrong_cluster, wrong_node, peer_authentication_failed, node_unreachable. */
export async function shakeHands(
  wire: PeerClient,
  who: HandshakeSide,
  {
    world,
    auth,
    target,
  }: { readonly world: World; readonly auth: PeerAuth; readonly target: WireTarget },
): Promise<Handshake> {
  const nonce = world.randomBytes(nonceBytes);
  const hello: HelloRequest = { ...who, nonce, certificate: auth.certificate };
  const asked = encodeHello(hello);
  // A hello that is refused can still tell the callee that its folder is out of date, if it is signed.
  const signed = { [proofHeader]: encodeProof(auth.prove("hello", asked)) };
  const answered = await wire.ask("/peer/v1/hello", signed, asked);
  const read = answered.status === 200 ? decodeHelloAnswer(answered.body) : null;
  if (read === null) throw checked(answeredFault(target, answered), { auth, asked, to: who.to });
  const { answer, said, proof } = read;
  const transcript = transcriptOf(asked, said);
  const shown = { label: "callee", transcript, proof, certificate: answer.certificate };
  const refused =
    strange(who, answer) ??
    (who.purpose === "join" ? auth.check(shown) : auth.checkMember(who.to, shown)) ??
    misfitRefusal(who, answer);
  if (refused !== null) throw new Fault(refused.code, refused.detail, refused);
  const session = answer.session.toHex();
  return {
    answer,
    transcript,
    headersFor: (label) => ({
      [sessionHeader]: session,
      [proofHeader]: encodeProof(auth.prove(`caller ${label}`, transcript)),
    }),
  };
}

/** The refusal of a hello; a Dismissal if the member that was asked has signed one. */
function checked(
  fault: Fault,
  { auth, asked, to }: { readonly auth: PeerAuth; readonly asked: Uint8Array; readonly to: number },
): Fault {
  const { dismissal, ...members } = fault.members;
  if (typeof dismissal !== "string") return fault;
  const signed = { transcript: dismissalOf(asked), proof: decodeProof(dismissal) };
  const isProven = auth.checkMember(to, { label: "callee", ...signed, certificate: "" }) === null;
  return isProven ? new Dismissal(fault.code, fault.message, { members }) : fault;
}

/** Why the one who answers is not the one who was asked for, or null. */
function strange({ purpose, clusterId, to }: HandshakeSide, answer: HelloAnswer): Refusal | null {
  if (purpose === "join") return null;
  if (answer.clusterId !== clusterId)
    return refuse(
      "wrong_cluster",
      `Cannot talk to node ${to}: cluster must be ${clusterId}, got ${answer.clusterId}`,
    );
  if (answer.nodeId !== to)
    return refuse("wrong_node", `Cannot talk to node ${to}: node ${answer.nodeId} answers`);
  return null;
}

function misfitRefusal({ levels, to }: HandshakeSide, answer: HelloAnswer): Refusal | null {
  const why = levels === null ? null : misfitBetween(levels, answer.levels);
  return why === null ? null : refuse("unsupported_version", `Cannot talk to node ${to}: ${why}`);
}

/** A fault of whatever was thrown while connecting. */
export function faultIn(thrown: unknown): Fault {
  return thrown instanceof Fault
    ? thrown
    : new Fault("node_unreachable", "Cannot connect", { cause: thrown });
}
