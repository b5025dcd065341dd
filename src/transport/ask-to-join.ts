// The question of a node that is no member yet: may I be one?

import { Fault } from "../errors.ts";
import type { World } from "../world.ts";
import { encodeHead } from "./call-message.ts";
import { unpackFromStranger } from "../bytes/message-pack.ts";
import { faultIn, shakeHands } from "./handshake-client.ts";
import { joinLabel } from "./handshake.ts";
import { Http1Wire } from "./http1-wire.ts";
import { Http2Wire } from "./http2-wire.ts";
import { PeerAuth, type PeerAuthOptions } from "./peer-auth.ts";
import { answeredFault, type PeerClient, type WireTarget } from "./peer-client.ts";

/** The answer may take so many times as long as the handshake. For a node that has lost its disk the member first replaces each
 *  of its replicas, and a question that is repeated begins that anew. */
const answerTimes = 12;

export interface JoinQuestion extends PeerAuthOptions {
  readonly world: World;
  /** A peer port of any member. */
  readonly address: { readonly host: string; readonly port: number };
  /** Plain data for msgpackr. */
  readonly request: unknown;
  /** Of the handshake; default 10,000. */
  readonly timeoutMs?: number;
}

/** A member that begins anew is told its sole replicas: 11 values and up to 360 bytes for each. */
const answerMax = { bytes: 16 * 2 ** 20, values: 1_000_000 } as const;

/** What the member's onJoin() answered. Throws Fault: what it threw, peer_authentication_failed, node_unreachable,
 *  request_timed_out (member `isSilent`: not even the handshake was answered). The question is safe to repeat as far as its request is. */
export async function askToJoin(question: JoinQuestion): Promise<unknown> {
  const { world, address, tls = null } = question;
  const target: WireTarget = { ...address, tls };
  const wire = new Http2Wire(target, world);
  try {
    return await ask(wire, target, question);
  } catch (thrown) {
    const fault = faultIn(thrown);
    if (fault.code !== "node_unreachable" || !wire.reached) throw fault;
  } finally {
    wire.close();
  }
  const other = new Http1Wire(target, world);
  try {
    return await ask(other, target, question);
  } finally {
    other.close();
  }
}

async function ask(
  wire: PeerClient,
  target: WireTarget,
  { world, request, timeoutMs = 10_000, ...credentials }: JoinQuestion,
): Promise<unknown> {
  const auth = new PeerAuth(credentials, () => world.now());
  const nobody = { levels: null, clusterId: "", from: 0, to: 0, bootId: "" } as const;
  const who = { purpose: "join", ...nobody } as const;
  let missedMs: number | undefined;
  const closeAfter = (ms: number) =>
    world.setTimer(ms, () => {
      missedMs = ms;
      wire.close();
    });
  let timer = closeAfter(timeoutMs);
  let isSilent = true;
  try {
    const handshake = await shakeHands(wire, who, { world, auth, target });
    isSilent = false;
    timer.cancel();
    timer = closeAfter(answerTimes * timeoutMs);
    const body = encodeHead(request);
    const headers = handshake.headersFor(joinLabel(body));
    const answer = await wire.ask("/peer/v1/join", headers, body, answerMax.bytes);
    const read = unpackFromStranger(answer.body, answerMax.values);
    if (answer.status !== 200 || !read.ok) throw answeredFault(target, answer);
    return read.value;
  } catch (thrown) {
    if (missedMs === undefined) throw thrown;
    const detail = `Asked to join in vain: an answer is wanted within ${missedMs} ms`;
    const facts = { cause: thrown, sideEffects: "unknown", members: { isSilent } } as const;
    throw new Fault("request_timed_out", detail, facts);
  } finally {
    timer.cancel();
  }
}
