// The routes of the peer port: hello, lanes, stripes, batches, join. One function from request to answer.
//
// Promise: nothing but a hello and the authority's certificate is answered to a stranger; no lane is opened without the proof that fits its session,
// nor twice in one session; of several processes of one node the newest is believed once the former is silent, and the former stay out.
// Refusals have stable codes. Left to others: sockets (peer-server.ts), what packets and join requests mean.

import { codes, type Refusal, refuse, refusalOf } from "../errors.ts";
import { misfitBetween } from "../levels.ts";
import { limits } from "../limits.ts";
import { LogQuota } from "../log-quota.ts";
import { encodeFault, encodeHead } from "./call-message.ts";
import { unpackFromStranger } from "../bytes/message-pack.ts";
import {
  decodeHello,
  decodeProof,
  dismissalOf,
  encodeHelloAnswer,
  encodeProof,
  encodeProven,
  type HelloAnswer,
  type HelloRequest,
  joinLabel,
  nonceBytes,
  seedOf,
  sessionBytes,
  transcriptOf,
} from "./handshake.ts";
import { InboundLane } from "./inbound-lane.ts";
import { LaneReceiver } from "./lane-receiver.ts";
import type { Asker, Shown } from "./peer-auth.ts";
import type { Self } from "./peer-connection.ts";
import type { PeerAnswer, PeerRequest } from "./peer-server.ts";
import { stripesOf } from "./stripes.ts";
import { type InPacket, type Lane, lanes, lanesByConnection } from "./transport.ts";

export const sessionHeader = "rivulet-session";
export const proofHeader = "rivulet-proof";

export interface StrangersCall {
  readonly from: number;
  /** The node that it expects at this address. */
  readonly to: number;
  readonly clusterId: string;
  readonly asker: Asker;
}

/** What the node says to those who call. */
export interface Admission {
  /** Why a node of the cluster may not connect, e.g. because it was removed; null: it may. */
  readonly admit: (nodeId: number) => Refusal | null;
  /** A node of another cluster takes this one for one of its own. True: it was a member, and is given up. */
  readonly onStranger: (call: StrangersCall) => boolean;
  /** A node that is not known here has the secret or a certificate, and calls itself a member. */
  readonly onUnknown: (from: number, certificate: string) => void;
  /** Answers one who may join, has a member's key, or only a certificate (see `unproven`). Plain data for msgpackr, both ways; a
   *  request has at most limits.helloBytesMax. */
  readonly onJoin: (request: unknown, asker: Asker) => Promise<unknown>;
}

/** Left out of the admission: every node may connect, and none may join. */
export interface PeerRoutesOptions
  extends
    Partial<Admission>,
    Pick<
      Self,
      "world" | "awakeMs" | "nodeId" | "clusterId" | "bootId" | "levels" | "auth" | "log"
    > {
  /** PEM, for a node that knows only its fingerprint; null: there is none to tell. */
  readonly authority: string | null;
  /** The control lane is acknowledged after so long: answering each heartbeat made half of an idle node's wakes. */
  readonly controlAckMs: number;
  /** See Timings. */
  readonly takeoverMs: number;
  readonly onPacket: (packet: InPacket) => void;
  /** A node's process proved who it is. */
  readonly onProcess: (nodeId: number, bootId: string) => void;
  /** A lane of a node began or ended. */
  readonly onLanes: (nodeId: number) => void;
}

/** What a hello began. */
interface Session {
  readonly hello: HelloRequest;
  readonly transcript: Uint8Array;
  readonly isLong: boolean;
  readonly createdAt: number;
  readonly opened: Map<Lane, { readonly inbound: InboundLane; readonly batches: boolean }>;
}

/** A session without lanes is forgotten after this. */
const sessionMs = 10_000;
/** A lane of which nothing is heard, not even a ping, is over. Five pings, and above the usual pauses of a peer. */
const silenceMsMax = 10_000;
/** Processes of one node whose end is remembered. */
const replacedMax = 16;
/** A stranger chooses the node id and the cluster's name in a refusal. */
const refusalLog = { linesMax: 20, detailCharsMax: 1_000 };

export class PeerRoutes {
  readonly #options: PeerRoutesOptions;
  readonly #sessions = new Map<string, Session>();
  readonly #inbound = new Set<InboundLane>();
  /** The process that runs as a node, by node. */
  readonly #processes = new Map<number, string>();
  readonly #replaced = new Map<number, Set<string>>();
  /** Codes of refusals that were logged, by who called itself so. */
  readonly #told = new Map<number, Set<string>>();
  readonly #refusalQuota: LogQuota;
  #closed = false;

  constructor(options: PeerRoutesOptions) {
    this.#options = options;
    this.#refusalQuota = new LogQuota(options.world, refusalLog.linesMax);
  }

  /** Lanes of a node that are open here. */
  lanesFrom(nodeId: number): number {
    let count = 0;
    for (const lane of this.#inbound) if (lane.from === nodeId) count += 1;
    return count;
  }

  arriving(from: number, lane: Lane): readonly Uint8Array[] {
    return (
      this.#inbound.values().find((one) => one.from === from && one.lane === lane)?.arriving ?? []
    );
  }

  get lanes(): number {
    return this.#inbound.size;
  }

  /** Hellos that are kept, those with open lanes among them. */
  get sessions(): number {
    return this.#sessions.size;
  }

  /** Ends the lanes of a node. */
  endFrom(nodeId: number, why: Refusal | null): void {
    for (const lane of this.#inbound) if (lane.from === nodeId) lane.end(why);
  }

  /** To be called from time to time: ends silent lanes, forgets sessions that led to nothing. */
  tick(): void {
    for (const lane of this.#inbound)
      if (lane.silentMs > silenceMsMax && !this.#waitsBehindAnother(lane))
        lane.end(refuse("request_timed_out", `Nothing was heard for ${silenceMsMax} ms`));
    const now = this.#options.world.monotonic();
    for (const [id, session] of this.#sessions)
      if (now - session.createdAt > sessionMs && !isOpen(session)) this.#sessions.delete(id);
  }

  close(): void {
    this.#closed = true;
    for (const lane of this.#inbound) lane.end(null);
    this.#sessions.clear();
  }

  /** Never rejects but for a bug. */
  async answer(request: PeerRequest): Promise<PeerAnswer> {
    const { method, path } = request;
    if (this.#closed) return problem(refuse("shutting_down", "The node is stopping"));
    const { authority } = this.#options;
    if (method === "GET" && path === "/v1/ca.pem" && authority !== null)
      return octets(Buffer.from(authority));
    if (method !== "POST" || !path.startsWith("/peer/v1/"))
      return problem(refuse("not_found", `There is no ${method} ${path} on a peer port`));
    // On loopback no secret is needed, and one hello can stop the node. A browser names an origin with every POST, a node never.
    if (request.headers["origin"] !== undefined)
      return problem(refuse("origin_not_allowed", "A peer port takes no request of a web page"));
    const [route = "", name = "", ...more] = path.slice("/peer/v1/".length).split("/");
    const lane = lanes.find((lane) => lane === name);
    if (route === "hello" && name === "") return this.#hello(request);
    if (route === "join" && name === "") return this.#join(request);
    if (route === "stripes" && lane !== undefined) return this.#stripe(request, lane, more.join());
    if (route === "lanes" && lane !== undefined) return this.#lane(request, lane);
    if (route === "batches" && lane !== undefined) return this.#batch(request, lane);
    return problem(refuse("not_found", `There is no ${path} on a peer port`));
  }

  async #hello(request: PeerRequest): Promise<PeerAnswer> {
    const bytes = await bodyOf(request);
    const hello = bytes === null ? null : decodeHello(bytes);
    if (bytes === null || hello === null)
      return problem(refuse("invalid_request", "Cannot read hello: it is not of this version"));
    const refused = this.#strange(hello);
    if (refused !== null) {
      const isGivenUp =
        refused.code === "wrong_cluster"
          ? this.#tellStranger(hello, shownIn(request, { hello, transcript: bytes }, "hello"))
          : refused.members?.["removed"] === true;
      this.#logRefused(hello.from, refused);
      return problem(isGivenUp ? this.#dismissal(refused, bytes) : refused);
    }
    const { world, clusterId, nodeId, bootId, levels, auth } = this.#options;
    const answer: HelloAnswer = {
      levels,
      clusterId,
      nodeId,
      bootId,
      nonce: world.randomBytes(nonceBytes),
      session: world.randomBytes(sessionBytes),
      certificate: auth.certificate,
    };
    const said = encodeHelloAnswer(answer);
    const transcript = transcriptOf(bytes, said);
    const isLong = bytes.length > limits.shortHelloBytesMax;
    if (isLong) this.#makeRoomAmongLong();
    this.#makeRoom();
    this.#sessions.set(answer.session.toHex(), {
      hello,
      transcript,
      isLong,
      createdAt: world.monotonic(),
      opened: new Map(),
    });
    return octets(encodeProven(said, auth.prove("callee", transcript)));
  }

  /** The news can stop this node, so it comes with what the caller has proven. */
  #tellStranger({ from, to, clusterId }: HelloRequest, shown: Shown): boolean {
    const { auth, onStranger } = this.#options;
    return onStranger?.({ from, to, clusterId, asker: auth.askerOf(shown) }) === true;
  }

  #dismissal(refused: Refusal, hello: Uint8Array): Refusal {
    const dismissal = encodeProof(this.#options.auth.prove("callee", dismissalOf(hello)));
    return { ...refused, members: { ...refused.members, dismissal } };
  }

  /** Why this node has nothing to say to the caller, or null. */
  #strange({ levels, purpose, clusterId, from, to, bootId }: HelloRequest): Refusal | null {
    const own = this.#options;
    const who = `Cannot take hello of node ${from}`;
    if (purpose === "join")
      return own.onJoin === undefined ? refuse("not_found", "This node takes no one in") : null;
    if (clusterId !== own.clusterId)
      return refuse("wrong_cluster", `${who}: cluster must be ${own.clusterId}, got ${clusterId}`);
    if (to !== own.nodeId)
      return refuse("wrong_node", `${who}: it asks for node ${to}, and this is node ${own.nodeId}`);
    if (from === own.nodeId || from === 0)
      return refuse("wrong_node", `${who}: another node is wanted, and this is node ${own.nodeId}`);
    if (this.#replaced.get(from)?.has(bootId) === true)
      return refuse("replaced_process", `${who}: a newer process runs as that node`);
    const misfit = levels === null ? null : misfitBetween(own.levels, levels);
    if (misfit !== null) return refuse("unsupported_version", `${who}: ${misfit}`);
    return own.admit?.(from) ?? null;
  }

  async #join(request: PeerRequest): Promise<PeerAnswer> {
    const { onJoin, auth } = this.#options;
    const bytes = await bodyOf(request);
    const session = this.#sessionOf(request);
    if (bytes === null || onJoin === undefined || session?.hello.purpose !== "join")
      return problem(
        refuse("invalid_request", "Cannot join: a hello that says so is wanted first"),
      );
    // The proof covers the question: who changes it on its way does not get it answered.
    const shown = shownIn(request, session, `caller ${joinLabel(bytes)}`);
    const asker = auth.askerOf(shown);
    this.#sessions.delete(headerOf(request, sessionHeader));
    if (asker.unproven !== null && auth.members.ownerOf(asker.key) === null) {
      this.#logRefused(0, asker.unproven);
      // A machine that was replaced has only its certificate of --secure left, and must hear that.
      if (auth.check(shown) !== null) return problem(asker.unproven);
    } else request.trust();
    const asked = unpackFromStranger(bytes);
    if (!asked.ok) return problem(refuse("invalid_request", "Cannot join: MessagePack is wanted"));
    return onJoin(asked.value, asker).then(
      (answer) => octets(encodeHead(answer)),
      (thrown: unknown) => problem(refusalOf(thrown)),
    );
  }

  #lane(request: PeerRequest, lane: Lane): PeerAnswer {
    const opened = this.#open(request, lane, false);
    if ("code" in opened) return problem(opened);
    return { status: 200, body: (acks) => opened.stream(request.body, acks) };
  }

  #stripe(request: PeerRequest, lane: Lane, number: string): PeerAnswer {
    const name = stripesOf(lane).find((one) => one === `${lane}/${number}`);
    const session = this.#sessionOf(request);
    const inbound = session?.opened.get(lane)?.inbound;
    if (name === undefined || session === undefined || inbound === undefined)
      return problem(
        refuse("peer_authentication_failed", "Cannot open stripe: its lane is wanted first"),
      );
    const refused = this.#unproven(request, session, name);
    if (refused !== null) return problem(refused);
    return { status: 200, body: (answer) => inbound.stripe(name, request.body, answer) };
  }

  async #batch(request: PeerRequest, lane: Lane): Promise<PeerAnswer> {
    const opened = this.#going(request, lane) ?? this.#open(request, lane, true);
    if ("code" in opened) return problem(opened);
    const taken = await opened.batch(request);
    return typeof taken === "number" ? octets(encodeHead(taken)) : problem(taken);
  }

  #sessionOf(request: PeerRequest): Session | undefined {
    return this.#sessions.get(headerOf(request, sessionHeader));
  }

  /** The lane of earlier batches of the same session and proof. */
  #going(request: PeerRequest, lane: Lane): InboundLane | null {
    const session = this.#sessionOf(request);
    const opened = session?.opened.get(lane);
    if (session === undefined || opened?.batches !== true || opened.inbound.ended) return null;
    return this.#unproven(request, session, lane) === null ? opened.inbound : null;
  }

  #open(request: PeerRequest, lane: Lane, batches: boolean): InboundLane | Refusal {
    const session = this.#sessionOf(request);
    if (session?.hello.purpose !== "lanes")
      return refuse("peer_authentication_failed", "Cannot open lane: a hello is wanted first");
    const { hello } = session;
    const refused =
      this.#unproven(request, session, lane) ?? this.#strange(hello) ?? this.#occupied(hello);
    if (refused !== null) return refused;
    if (session.opened.has(lane))
      return refuse("peer_authentication_failed", `Cannot open lane ${lane} twice in one session`);
    this.#told.delete(hello.from);
    this.#believe(session);
    this.#endFormer(hello.from, lane);
    const inbound = this.#inboundLane(session, lane);
    session.opened.set(lane, { inbound, batches });
    this.#inbound.add(inbound);
    this.#options.onLanes(hello.from);
    return inbound;
  }

  /** On a slow line a ping stands behind all that another lane of its connection has under way. */
  #waitsBehindAnother({ from, lane }: InboundLane): boolean {
    const shared = lanesByConnection.find((some) => some.includes(lane))!;
    return [...this.#inbound].some(
      (other) =>
        other.from === from && shared.includes(other.lane) && other.silentMs <= silenceMsMax,
    );
  }

  /** Else an old machine that wakes up would shut its successor out for good, wherever it is not remembered. The lanes of a
   *  process that has ended are closed or hung up; those of a machine that is gone are silent. */
  #occupied({ from, bootId }: HelloRequest): Refusal | null {
    const isHeard = (lane: InboundLane): boolean =>
      lane.from === from && lane.sinceHeardMs < this.#options.takeoverMs && !lane.hasHungUp();
    if (this.#processes.get(from) === bootId || ![...this.#inbound].some(isHeard)) return null;
    const detail = `Cannot open lane: another process still runs as node ${from}`;
    const refused = refuse("precondition_failed", detail);
    this.#logRefused(from, refused);
    return refused;
  }

  /** A node has one lane of each kind here. What still comes by the former would be late, behind what the new one
   *  brings. */
  #endFormer(from: number, lane: Lane): void {
    for (const inbound of this.#inbound)
      if (inbound.from === from && inbound.lane === lane)
        inbound.end(refuse("invalid_request", `Node ${from} opened lane ${lane} anew`));
  }

  #inboundLane({ hello, transcript }: Session, lane: Lane): InboundLane {
    const { world, awakeMs, log, onPacket, onLanes } = this.#options;
    const { from } = hello;
    const receiver = new LaneReceiver({
      name: `${lane} of node ${from}`,
      seed: seedOf(transcript, lane),
      onPacket: (head, body) => onPacket({ from, lane, head, body }),
    });
    const inbound: InboundLane = new InboundLane({
      world,
      awakeMs,
      lane,
      from,
      receiver,
      ...(lane === "control" && { ackMs: this.#options.controlAckMs }),
      onEnd: (why) => {
        this.#inbound.delete(inbound);
        if (why !== null)
          log.write("warn", "A peer's lane was ended", {
            node: from,
            lane,
            code: why.code,
            detail: why.detail,
          });
        onLanes(from);
      },
    });
    return inbound;
  }

  /** The proof of a session's hello is checked before anything is done in its name. */
  #unproven(request: PeerRequest, session: Session, label: string): Refusal | null {
    const { auth, onUnknown } = this.#options;
    const { from, certificate } = session.hello;
    const refused = auth.checkMember(from, shownIn(request, session, `caller ${label}`));
    if (refused === null) request.trust();
    // Not logged: a node that has just joined often calls before the news of it arrives.
    else if (refused.members?.["key"] === "unknown") onUnknown?.(from, certificate);
    else this.#logRefused(from, refused);
    return refused;
  }

  /** Once until that node is let in: it tries again and again. */
  #logRefused(from: number, { code, detail }: Refusal): void {
    const codes = this.#told.get(from) ?? new Set();
    if (codes.has(code)) return;
    const counted = this.#refusalQuota.take();
    if (counted === null) return;
    if (this.#told.size >= limits.hellosWaitingMax) this.#told.clear();
    this.#told.set(from, codes.add(code));
    this.#options.log.write("warn", "A peer was refused", {
      node: from,
      code,
      detail: detail.slice(0, refusalLog.detailCharsMax),
      ...counted,
    });
  }

  /** A process that proved to be a node: the one before it is over. */
  #believe(session: Session): void {
    const { from, bootId } = session.hello;
    const former = this.#processes.get(from);
    if (former === bootId) return;
    this.#processes.set(from, bootId);
    this.#forgetOvertaken(session, former);
    if (former !== undefined) {
      const replaced = this.#replaced.get(from) ?? new Set();
      replaced.add(former);
      for (const oldest of replaced) if (replaced.size > replacedMax) replaced.delete(oldest);
      this.#replaced.set(from, replaced);
      this.endFrom(from, refuse("replaced_process", `A newer process runs as node ${from}`));
    }
    this.#options.onProcess(from, bootId);
  }

  /** Earlier hellos of processes of that node that never got to a lane. One that came late would pass for the newer process,
   *  and the living one would stay out for good. */
  #forgetOvertaken(newer: Session, former: string | undefined): void {
    const { from, bootId } = newer.hello;
    for (const [id, session] of this.#sessions) {
      if (session === newer) return;
      const { hello } = session;
      if (hello.from === from && hello.bootId !== bootId && hello.bootId !== former)
        this.#sessions.delete(id);
    }
  }

  /** Not one bound on all bytes: then a few long hellos would push out a member's. */
  #makeRoomAmongLong(): void {
    const waiting = [...this.#sessions].filter(([, one]) => one.isLong && !isOpen(one));
    if (waiting.length >= limits.longHellosWaitingMax) this.#sessions.delete(waiting[0][0]);
  }

  /** Room for one more session: the oldest that led to nothing goes. */
  #makeRoom(): void {
    if (this.#sessions.size < limits.hellosWaitingMax) return;
    for (const [id, session] of this.#sessions)
      if (!isOpen(session)) return void this.#sessions.delete(id);
  }
}

function shownIn(
  request: PeerRequest,
  { hello: { certificate }, transcript }: Pick<Session, "hello" | "transcript">,
  label: string,
): Shown {
  return { label, transcript, proof: decodeProof(headerOf(request, proofHeader)), certificate };
}

function isOpen({ opened }: Session): boolean {
  for (const { inbound } of opened.values()) if (!inbound.ended) return true;
  return false;
}

function headerOf({ headers }: PeerRequest, name: string): string {
  const value = headers[name];
  return typeof value === "string" ? value : "";
}

/** A short body, or null when it is longer than a hello may be, or breaks off. */
function bodyOf({ body }: PeerRequest): Promise<Uint8Array | null> {
  return new Promise((resolve) => {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    body.on("data", (part: Uint8Array) => {
      bytes += part.length;
      // One-byte chunks cost far more than their bytes.
      if (parts.length >= helloPartsMax) body.destroy();
      else if (bytes > limits.helloBytesMax) resolve(null);
      else parts.push(Buffer.from(part));
    });
    body.on("end", () => resolve(Buffer.concat(parts)));
    body.on("close", () => resolve(null));
  });
}

const helloPartsMax = 256;

const octets = (body: Uint8Array): PeerAnswer => ({ status: 200, body });

const problem = (refusal: Refusal): PeerAnswer => ({
  status: codes[refusal.code].http,
  body: encodeFault(refusal),
});
