// From a request's bytes to its answer's: finds the API and version, reads, lets the handler work, writes.
//
//   request   api key, version | correlation id | client id | (tags) | body        the length in front is gone already
//   answer    length | correlation id | (tags) | body
//
// Promise: what cannot be understood ends its connection alone, what nobody expected is logged with API, version and client
// and ends it too: a client that waits for an answer would wait for ever. The writes of a connection reach the broker in their
// order, however many turns each takes. Left to others: sockets, and the order of answers.

import { Buffer } from "node:buffer";
import { int16At, int32At, putInt32 } from "../bytes/big-endian.ts";
import type { Slice } from "../bytes/slab.ts";
import { partOf } from "../bytes/slab.ts";
import { refuse, type Refusal } from "../errors.ts";
import { graceMs, onBehalfOf } from "../leaving.ts";
import { isOffender } from "../world.ts";
import { limits } from "../limits.ts";
import { compilePausingDecoder, compilePausingEncoder } from "../schema/compiler.ts";
import type { Fields, Read, Write } from "../schema/field.ts";
import { TimeSlices } from "../time-slices.ts";
import { WireReader } from "../schema/wire-reader.ts";
import { WireWriter } from "../schema/wire-writer.ts";
import type { AnswerRoom } from "./answer-room.ts";
import { ConnectionEnd, isInLevel, type Api, type Call } from "./api.ts";
import { apis } from "./api-table.ts";
import { produce } from "./apis/00-produce.ts";
import { fetch } from "./apis/01-fetch.ts";
import { offsetCommit } from "./apis/08-offset-commit.ts";
import { apiVersions, unknownVersionAnswer } from "./apis/18-api-versions.ts";
import type { HostPort } from "./addresses.ts";
import type { Budget } from "./budget.ts";
import { Admission, LongRequests, type Queues } from "./long-requests.ts";
import type { Services } from "./services.ts";
import type { Session } from "./sasl/session.ts";
import { meter, mutedMs } from "./throttling.ts";
import { WaitingFetches } from "./waiting-fetches.ts";

/** What was asked, before its body is read. */
export interface RequestHead {
  readonly api: Api;
  readonly version: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  readonly reader: WireReader;
}

export interface Outgoing {
  /** In order; empty: the request has no answer. */
  readonly parts: readonly Uint8Array[];
  /** It is due so much later. */
  readonly delayMs?: number;
  /** They were sent, or nobody takes them. */
  release(): void;
}

/** One connection, as its requests see it. */
export interface Client {
  readonly session: Session;
  readonly address: string;
  readonly reachedAt: HostPort;
  readonly answerRoom: AnswerRoom;
  readonly budget: Budget;
  readonly signal: AbortSignal;
  /** So many bytes more were made of a request; below 0 they are given back. */
  keep(bytes: number): void;
  /** Both as in Call.connection; this one is the dispatcher's to set. */
  handedOver?: Promise<void>;
  isCutOff?: boolean;
}

/** Thrown for an API or version that is not here; there is no form in which Kafka could say so. */
export class UnknownRequest extends Error {
  override readonly name = "UnknownRequest";
}

/** Wide fetches of an address that crowds begin by the clock, 50,000 to 100,000 partitions a second. At full speed their garbage
 *  was two collections a second, and most of them are answered with nothing. */
const crowdingMs = 20;

/** Less than a connection takes. */
const uncountedBytesMax = 4_096;
/** One character beyond Latin-1 doubles a text. Twice that, for a group's requests wait on when their connections are cut off. */
const textWeight = 4;
/** As an object, and what its handler makes of it. */
const elementBytes = 192;

interface Decoded {
  readonly request: Read<Fields>;
  readonly reader: WireReader;
}

const byKey = new Map(apis.map((api) => [api.key, api]));
const decoderOf = oncePerVersion((api, form) => compilePausingDecoder(api.request, form));
const encoderOf = oncePerVersion((api, form) => compilePausingEncoder(api.response, form));

/** Throws WireFault and UnknownRequest. */
export function readHead(bytes: Uint8Array): RequestHead {
  const reader = new WireReader(bytes, {
    elementsMax: limits.kafkaRequestElementsMax,
    textBytesMax: limits.kafkaRequestTextBytesMax,
  });
  const key = reader.int16();
  const version = reader.int16();
  const correlationId = reader.int32();
  const api = byKey.get(key);
  if (api === undefined) throw new UnknownRequest(`No API has number ${key}`);
  const [first, last] = api.versions;
  const isKnown = first <= version && version <= last;
  if (!isKnown && api !== apiVersions)
    throw new UnknownRequest(`${api.name} has versions ${first} to ${last}, got ${version}`);
  const length = reader.int16();
  const clientId = length < 0 ? null : reader.string(length);
  if (isKnown && version >= api.flexible) reader.skipTags();
  return { api, version: isKnown ? version : -1, correlationId, clientId, reader };
}

/** Of a Produce request, by its first two fields. false: also when they cannot be read. */
export function isAcksZero(request: Uint8Array): boolean {
  try {
    const head = readHead(request);
    skipText(head);
    return head.reader.int16() === 0;
  } catch {
    return false;
  }
}

/** Whether both are commits that say the same before their topics: client, group, member and generation. */
export function isSameCommitter(first: Uint8Array, next: Uint8Array): boolean {
  if (int16At(first, 0) !== offsetCommit.key || int32At(first, 0) !== int32At(next, 0))
    return false;
  try {
    const head = readHead(first);
    const { version, reader } = head;
    skipText(head);
    reader.int32();
    skipText(head);
    if (version >= 7) skipText(head);
    if (version <= 4) reader.int64();
    const behindId = [8, reader.at];
    return Buffer.compare(first.subarray(...behindId), next.subarray(...behindId)) === 0;
  } catch {
    return false;
  }
}

function skipText({ api, version, reader }: RequestHead): void {
  reader.take(Math.max(0, version >= api.flexible ? reader.uvarint() - 1 : reader.int16()));
}

export class Dispatcher {
  readonly #services: Services;
  readonly #queues: Queues;
  /** A slow disk holds up no other request. */
  readonly #fetchQueues: Queues;
  readonly #crowdingQueues: Queues;
  /** Their requests rest between two turns (budget.ts), and keep their room meanwhile: to look in every turn would spin. */
  readonly #offendersQueues: Queues;
  /** Surveys hold up no wide write, and no client that asks for leaders. */
  readonly #surveyQueues: Queues;
  readonly #slices: TimeSlices;
  readonly #waitingFetches: WaitingFetches;

  /** `defer` calls back in a later turn in which long requests may begin. */
  constructor(services: Services, defer: (work: () => void) => void) {
    this.#services = services;
    const { world } = services;
    const byClock = { defer: (work: () => void): void => void world.setTimer(crowdingMs, work) };
    const queuesOf = (turns = { defer }): Queues => ({
      long: new LongRequests(turns),
      longest: new LongRequests(turns),
      resumed: new LongRequests(turns),
    });
    this.#queues = queuesOf();
    this.#fetchQueues = queuesOf();
    this.#surveyQueues = queuesOf();
    this.#slices = new TimeSlices(world);
    this.#offendersQueues = queuesOf(byClock);
    this.#crowdingQueues = { ...this.#fetchQueues, long: new LongRequests(byClock) };
    this.#waitingFetches = new WaitingFetches(world);
  }

  /** How long the request has to wait for its client's quotas, ms. */
  mutedMs(request: Uint8Array, { caller, isRaw }: Session): number {
    const services = this.#services;
    if (services.security.quotas.isEmpty || isRaw) return 0;
    try {
      return mutedMs({ ...readHead(request), caller, services });
    } catch {
      // It is met again, and logged, when the request is answered.
      return 0;
    }
  }

  /** `frame` holds the request's bytes; the caller releases it when the promise settles. Throws what the handler throws,
   *  and WireFault. `wasHeldBack`: as in Session.admit(). */
  async answer(
    head: RequestHead,
    frame: Slice,
    client: Client,
    wasHeldBack = false,
  ): Promise<Outgoing> {
    const { api, version, clientId } = head;
    const { address, signal, budget, session, handedOver: ahead } = client;
    session.admit(api, wasHeldBack);
    const { security, broker } = this.#services;
    const early = api.since === undefined ? null : broker.levels.refusal(api.name, api.since);
    if (early !== null) throw new ConnectionEnd(early.detail);
    const { caller } = session;
    if (version < 0) return await this.#tellVersions(head, budget);
    const { promise, resolve: handedOver } = Promise.withResolvers<void>();
    client.handedOver = promise;
    const releases: (() => void)[] = [];
    const release = (): void => {
      for (const one of releases.splice(0)) one();
    };
    const writeBytes = api === produce ? frame.bytes.length : null;
    const queues = this.#queuesOf(api, address);
    const admission = new Admission({ address, budget, signal, writeBytes }, queues);
    let delayMs = 0;
    const call: Call = {
      services: this.#services,
      apis,
      api,
      session,
      caller,
      version,
      clientId,
      address,
      reachedAt: client.reachedAt,
      answerRoom: client.answerRoom,
      connection: client,
      waitingFetches: this.#waitingFetches,
      signal,
      budget,
      widen: (elements) => admission.widen(elements),
      reading: (reads) => admission.reading(reads),
      resume: () => admission.resume(),
      delayAnswer: (ms) => void (delayMs = ms),
      handedOver,
      may: (action, resource) => security.authorize(caller, action, resource),
      allows: (action, resource) => security.allows(caller, action, resource),
      sliceOf: (view) => partOf(frame, view),
      onSent: (one) => void releases.push(one),
    };
    const charge = meter(call, frame.bytes.length);
    try {
      await ahead;
      await budget.spend(1);
      const read = readAtOnce(head, admission) ?? (await readLater(frame, admission, budget));
      using _ = keepDecoded(client, read.reader);
      if (api !== produce && api !== fetch) await admission.begin(this.#slices);
      const answer = await handle(read.request, call);
      session.admitAnswer(api);
      const throttleTimeMs = charge?.() ?? 0;
      if (answer === null) return { parts: [], release };
      const told = throttleTimeMs === 0 ? answer : { ...answer, throttleTimeMs };
      return { parts: await budget.run(written(head, told)), delayMs, release };
    } catch (thrown) {
      release();
      throw thrown;
    } finally {
      admission.leave();
      handedOver();
    }
  }

  /** To ApiVersions in a version that is not spoken. */
  async #tellVersions({ api, correlationId }: RequestHead, budget: Budget): Promise<Outgoing> {
    const answered = apis.filter((one) => isInLevel(one, this.#services));
    const oldest = { api, version: 0, correlationId };
    const parts = await budget.run(written(oldest, unknownVersionAnswer(answered)));
    return { parts, release: () => undefined };
  }

  #queuesOf(api: Api, address: string): Queues {
    if (isOffender(this.#services.world, address)) return this.#offendersQueues;
    if (api !== fetch) return api.isSurvey === true ? this.#surveyQueues : this.#queues;
    return this.#waitingFetches.isCrowding(address) ? this.#crowdingQueues : this.#fetchQueues;
  }
}

/** A change is given up when its client has left, or has lost its right (leaving.ts). */
function handle(request: Decoded["request"], call: Call) {
  const { api, signal, services } = call;
  if (api.mayUndo === undefined) return api.handle(request, call);
  const graceEnd = services.world.monotonic() + (api.mayUndo === "change" ? graceMs : 0);
  const { noting, lapsed } = services.security.mode === "off" ? { noting: call } : noteRights(call);
  return onBehalfOf({ signal, graceEnd, lapsed }, () => api.handle(request, noting));
}

/** `lapsed`: why something that `noting` has allowed would not be allowed now. */
function noteRights(call: Call) {
  const used: Parameters<Call["may"]>[] = [];
  const noted =
    (ask: "may" | "allows"): Call["may"] =>
    (...right) => {
      const isAllowed = call[ask](...right);
      if (isAllowed) used.push(right);
      return isAllowed;
    };
  const lapsed = (): Refusal | null => {
    const lost = used.find((right) => !call.allows(...right));
    if (lost === undefined) return call.services.security.ended(call.caller);
    const [action, { type }] = lost;
    const code = type === "topic" ? "topic_authorization_failed" : "cluster_authorization_failed";
    return refuse(code, `${call.caller.principal} may no longer ${action} this ${type}`);
  };
  return { noting: { ...call, may: noted("may"), allows: noted("allows") }, lapsed };
}

/** null: it has to wait or takes several turns. What was read is not kept meanwhile: it is larger than the bytes. */
function readAtOnce(head: RequestHead, admission: Admission): Decoded | null {
  const { done, value } = decoderOf(head.api, head.version)(head.reader).next();
  const elements = Math.max(
    head.reader.elements,
    head.api.isSurvey === true ? limits.listPageMax : 0,
  );
  const turn = admission.widen(done === true ? elements : Infinity);
  return done === true && turn === undefined ? { request: value, reader: head.reader } : null;
}

async function readLater(frame: Slice, admission: Admission, budget: Budget) {
  await admission.turn;
  const { api, version, reader } = readHead(frame.bytes);
  return { request: await budget.run(decoderOf(api, version)(reader)), reader };
}

/** 4,900 requests of 32 KB that waited, for records or for a coordinator, took up to 730 MB. */
function keepDecoded(client: Client, { copied, elements }: WireReader): Disposable | null {
  const bytes = copied * textWeight + elements * elementBytes;
  if (bytes <= uncountedBytesMax) return null;
  client.keep(bytes);
  return { [Symbol.dispose]: () => client.keep(-bytes) };
}

/** A round of a login after SaslHandshake 0, which has no way to tell an error: throws ConnectionEnd. */
export async function answerRaw(message: Uint8Array, session: Session): Promise<Outgoing> {
  const round = await session.authenticate(message);
  if (!round.ok) throw new ConnectionEnd(round.detail);
  const frame = new Uint8Array(4 + round.reply.length);
  putInt32(frame, 0, round.reply.length);
  frame.set(round.reply, 4);
  return { parts: [frame], release: () => undefined };
}

function* written(
  { api, version, correlationId }: Pick<RequestHead, "api" | "version" | "correlationId">,
  answer: Write<Fields>,
): Generator<void, readonly Uint8Array[]> {
  const writer = new WireWriter();
  writer.int32(0);
  writer.int32(correlationId);
  // The head of this one answer never has tags: the client does not know yet which versions are spoken here.
  if (version >= api.flexible && api !== apiVersions) writer.int8(0);
  yield* encoderOf(api, version)(writer, answer);
  const length = writer.length - 4;
  const parts = writer.take();
  putInt32(parts[0], 0, length);
  return parts;
}

function oncePerVersion<T>(make: (api: Api, form: { version: number; isFlexible: boolean }) => T) {
  const made = new Map<number, T>();
  return (api: Api, version: number): T => {
    const key = (api.key << 16) | version;
    if (!made.has(key)) made.set(key, make(api, { version, isFlexible: version >= api.flexible }));
    return made.get(key)!;
  };
}
