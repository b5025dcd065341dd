// One call of a route: what was asked, checked by the route's declaration, and the ways to answer.

import { clipped } from "../../src/clipped.ts";
import type { HttpAnswer } from "../http/message.ts";
import {
  anonymous,
  theCluster,
  thePublic,
  type Action,
  type Caller,
  type Resource,
} from "../../src/authorize.ts";
import { unreachable } from "../../src/assert.ts";
import type {
  Isolation,
  ReadConsistency,
  SeenOffset,
  SeenOffsets,
} from "../../src/broker/broker.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { changesSomething } from "../../src/security/audit.ts";
import type { RateName } from "../../src/security/quota-table.ts";
import { covers } from "../../src/security/rights.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import { mergeSessions, sessionText, type Session } from "../contract/session.ts";
import { faultsOf } from "./validate.ts";
import type { Schema } from "../contract/json-schema.ts";
import { nodeIdSchema, partitionSchema, shapes, type BodyTypes } from "../contract/schemas.ts";
import { respond } from "./response-headers.ts";
import { crowded, meansNoBody, readBody } from "./body.ts";
import { asUtf8 } from "./charset.ts";
import { parseHeaders, parseQuery, type Values } from "./query-and-headers.ts";
import { JsonFault, longAsText, parseStrictJson, type NumberOf } from "./json-reader.ts";
import { KeyScope } from "./key-scope.ts";
import { takeObjectTurn, weightOfValue } from "./object-turn.ts";
import { problemResponse } from "./problem.ts";
import type { Fields, Parsed, Route } from "./route.ts";
import type { Services } from "./services.ts";
import { decodeUtf8, ownText } from "../../src/bytes/unicode.ts";
import { endTurn, type RequestContext } from "./request-context.ts";

/** Parameters of the path; "" and -1 where the route has none. */
interface PathValues {
  readonly topic: string;
  readonly topicId: string;
  readonly group: string;
  readonly partition: number;
  readonly node: number;
  readonly transactionalId: string;
  readonly name: string;
}

const noPath: PathValues = {
  topic: "",
  topicId: "",
  group: "",
  partition: -1,
  node: -1,
  transactionalId: "",
  name: "",
};

/** NDJSON has no registered media type, so tools use all of these. */
const namesOfLines = /^application\/(?:x-)?(?:ndjson|jsonl|json-?lines)$/;

const shapesWithLongs: readonly (keyof BodyTypes)[] = ["ConnectBody", "PreviewConnector"];

const unitsMs: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 };

export class RouteContext<Q extends Fields = Fields, H extends Fields = Fields> {
  readonly services: Services;
  readonly context: RequestContext;
  readonly route: Route;
  readonly query: Parsed<Q>;
  readonly header: Parsed<H>;
  readonly caller: Caller;
  /** The topic's name, also on routes by id. */
  readonly topic: string;
  /** "" on routes by name. */
  readonly topicId: string;
  readonly group: string;
  readonly partition: number;
  readonly node: number;
  readonly transactionalId: string;
  /** Of a key or a user. */
  readonly name: string;
  /** The keys that the caller is held to; null: all. */
  readonly keys: KeyScope | null;
  /** How fresh a read must be; undefined: as the leader has it. */
  consistency: ReadConsistency | undefined;
  /** Of `bounded`: how old a local answer may be, ms. session.ts makes a consistency of it. */
  readonly ageMsMax: number | undefined;
  /** Of forbiddenThroughout(). */
  #named: Resource | null = null;
  /** What forbidden() has allowed to a route that changes something. */
  #used: [Action, Resource][] | undefined;
  #keptBytes = 0;
  /** It is answered by readConfirmed(); session.ts decides. */
  confirmsMetadata = false;
  /** Its answer reads further pages while it is sent. */
  readsOn = false;
  /** What the caller has seen of the topic, by the session that it brought. */
  session: Session | null = null;

  constructor(
    services: Services,
    context: RequestContext,
    parts: { route: Route; path: PathValues; query: Values; header: Values },
  ) {
    this.services = services;
    this.context = context;
    this.route = parts.route;
    this.query = parts.query as Parsed<Q>;
    this.header = parts.header as Parsed<H>;
    this.caller = context.caller;
    this.topic = parts.path.topic;
    this.topicId = parts.path.topicId;
    this.group = parts.path.group;
    this.partition = parts.path.partition;
    this.node = parts.path.node;
    this.transactionalId = parts.path.transactionalId;
    this.name = parts.path.name;
    this.keys = KeyScope.of(this);
    const level = parts.header[headerNames.consistency] as string | undefined;
    if (level?.startsWith("bounded="))
      this.ageMsMax = parseInt(level.slice("bounded=".length), 10) * unitsMs[level.at(-1)!];
    else this.consistency = level as ReadConsistency | undefined;
  }

  /** Its route changes more than records: done late, or by a right that has ended, it does harm. */
  get isChange(): boolean {
    return this.route.mayUndo === true || changesSomething(this.route.action);
  }

  /** null: the caller may. Audited. `told`: as for denial(). */
  forbidden(action: Action, resource: Resource, told?: string): Refusal | null {
    if (!this.services.security.authorize(this.caller, action, resource))
      return this.denial(action, resource, told);
    if (this.isChange) (this.#used ??= []).push([action, resource]);
    return null;
  }

  /** forbidden() of the route's action, for a handler that finds the resource in the path by itself. lapsed() asks again. */
  forbiddenThroughout(resource: Resource): Refusal | null {
    this.#named = resource;
    return this.forbidden(this.route.action, resource);
  }

  /** The refusal for the first of the topics on which the caller may not. */
  forbiddenTopics(action: Action, names: Iterable<string>): Refusal | null {
    for (const name of names) {
      const forbidden = this.forbidden(action, { type: "topic", name });
      if (forbidden !== null) return forbidden;
    }
    return null;
  }

  /** For filtering lists: not audited. */
  may(action: Action, resource: Resource): boolean {
    return this.services.security.allows(this.caller, action, resource);
  }

  /** Which topics a list may show. */
  get shows(): (topic: string) => boolean {
    return (name) => this.may("describe", { type: "topic", name });
  }

  /** Why a call that was let in must not go on: its credential has ended, its route's right, or one that a change has used. null: it may. */
  lapsed(): Refusal | null {
    const { security } = this.services;
    if (security.held !== null && this.route.isServedWhileHeld === true)
      return security.mode === "off" ? null : security.unavailable(this.caller);
    if (security.mode === "off") return security.held;
    const { action, resource: type, of } = this.route;
    const ended = security.ended(this.caller);
    if (type === "public") return null;
    const resource =
      type === "named_in_body" || of !== undefined ? this.#named : resourceOf(type, this);
    if (ended !== null) return ended;
    if (resource !== null && !this.may(action, resource)) return this.forbidden(action, resource);
    const lost = this.#used?.find((right) => !this.may(...right));
    return lost === undefined ? null : this.forbidden(...lost);
  }

  /** The topic of the path's id was deleted while the body came: its name may be another topic's by now. */
  lostTopic(): Refusal | null {
    const { topicId, services, context } = this;
    if (topicId === "" || services.broker.topics.withId(topicId) !== null) return null;
    return unknownId(services, context);
  }

  /** After a wait: why the call must not go on, be it its right or its topic. null: it may. */
  recheck(): Refusal | null {
    return this.lapsed() ?? this.lostTopic();
  }

  /** Calls `end` when the call has lapsed(), or `also` refuses; not after the answer was called. */
  watch(end: (why: Refusal) => void, also?: () => Refusal | null): () => void {
    return this.services.security.watch(this.caller, () => this.lapsed() ?? also?.() ?? null, end);
  }

  /** The answer to a caller who may not: 401 where a credential could help, else 403. `told`: words for a resource whose name is hidden. */
  denial(
    action: Action,
    resource: { readonly type: Resource["type"]; readonly name?: string },
    told?: string,
  ): Refusal {
    const {
      caller,
      services: { security },
    } = this;
    const unavailable = security.unavailable(caller);
    if (unavailable !== null) return unavailable;
    const name = resource.name === undefined ? "" : ` ${resource.name}`;
    const detail = `${caller.principal} may not ${action} ${told ?? resource.type + name}`;
    if (security.enforces(action, resource) && caller.principal === anonymous.principal)
      return refuse("authentication_failed", `${detail}. Send Authorization: Bearer KEY`);
    const isTokenAtFault =
      caller.narrowed !== null &&
      name !== "" &&
      !covers(caller.narrowed, action, resource as Resource);
    const why = isTokenAtFault ? ": the token's rights do not cover it" : "";
    return refuse(authorizationCodes[resource.type], detail + why);
  }

  /** The same call, about a group that its body names. */
  inGroup(group: string): RouteContext {
    const parts = { route: this.route, path: { ...noPath, group }, query: {}, header: {} };
    return new RouteContext(this.services, this.context, parts);
  }

  /** The same call as if its route's path named this topic or group. Asks for no right; lapsed() then asks for that one. */
  about(type: "topic" | "group", name: string): RouteContext {
    const { of: _, ...rest } = this.route;
    const [route, path] = [
      { ...rest, resource: type },
      { ...noPath, [type]: name },
    ];
    return new RouteContext(this.services, this.context, { route, path, query: {}, header: {} });
  }

  /** Of a read; undefined: committed. */
  get isolation(): Isolation | undefined {
    return (this.query as { readonly isolation?: Isolation }).isolation;
  }

  /** Of the session: goes with `consistency` into every read of the topic. */
  get seen(): SeenOffsets | undefined {
    return this.session?.offsets ?? undefined;
  }

  /** Says how far this answer has seen the topic, or written to it, beside what the caller had seen before. null: not
   *  known yet, so that a later answer needs all that is committed. */
  setSessionHeader(topicId: string, seen: readonly SeenOffset[] | null): void {
    if (seen?.length === 0) return;
    const offsets = new Map<number, number>();
    for (const { partition, offset } of seen ?? []) offsets.set(partition, offset);
    const session = mergeSessions(this.session, { topicId, offsets: seen && offsets });
    this.setHeader(headerNames.session, sessionText(session));
  }

  /** Says which node led the one partition that this answer is about, and in which term. */
  setTermHeader(partition: number, term: number): void {
    this.setHeader(headerNames.term, String(term));
    const leader = this.services.broker.cluster.leaderIdOf(this.topic, partition);
    if (leader !== null) this.setHeader(headerNames.leader, String(leader));
  }

  /** Answers a JSON value. */
  json(status: number, value: unknown): HttpAnswer {
    return this.text(status, `${JSON.stringify(value)}\n`);
  }

  /** Answers a text that is JSON already. */
  text(status: number, text: string): HttpAnswer {
    return respond(this.context, { status, type: mediaTypes.json }, text);
  }

  refuse(refusal: Refusal): HttpAnswer {
    return problemResponse(refusal, this.context);
  }

  setHeader(name: string, value: string): void {
    this.context.ownHeaders[name] = value;
  }

  /** The body's media type, without parameters and in lower case; "" when there is none. Of two that were joined, the first. */
  get mediaType(): string {
    const type = this.context.headers[headerNames.contentType] ?? "";
    if (type === mediaTypes.json) return type;
    const end = type.search(/[;,]/);
    const name = (end < 0 ? type : type.slice(0, end)).trim().toLowerCase();
    return namesOfLines.test(name) ? mediaTypes.lines : name;
  }

  /** To the caller's quota; returns the ms for which it is in debt. */
  charge(rate: RateName, amount: number): number {
    if (rate === "producer_byte_rate") this.context.paidBytes += amount;
    return this.services.security.quotas.charge(this.caller, rate, amount);
  }

  /** For records of so many bytes, as far as the body has not paid for them: the request's head and a schema's defaults add some. */
  chargeStored(bytes: number): void {
    this.charge("producer_byte_rate", Math.max(0, bytes - this.context.paidBytes));
    this.context.paidBytes -= bytes;
  }

  /** Long work goes on when others have had their turn (steps.ts). A GET may throw the Fault overloaded once its caller has left;
   *  other requests may have changed something by now, and go on. */
  step(): Promise<void> {
    const { request, stepKind: kind } = this.context;
    const { steps } = this.services;
    if (request.method !== "GET") return steps.next(request.address, { kind });
    return steps.nextUnlessLeft(request.address, { kind, signal: request.signal });
  }

  /** As items.map(), in steps where it takes long. */
  map<Item, Made>(
    items: Iterable<Item>,
    make: (item: Item, index: number) => Made,
  ): Promise<Made[]> {
    return this.services.steps.map(() => this.step(), items, make);
  }

  /** The body within the limits of size and time. */
  body(bytesMax?: number): Uint8Array | Refusal | Promise<Uint8Array | Refusal> {
    const body = readBody(this.services, this.context, bytesMax);
    if (this.services.security.quotas.isEmpty || this.route.action !== "write") return body;
    return Promise.resolve(body).then((bytes) => {
      if (bytes instanceof Uint8Array) this.charge("producer_byte_rate", bytes.length);
      return bytes;
    });
  }

  /** So many bytes more count as held for the caller until the answer is over, who may be cut off for them. Together no more
   *  than a body may have: one request must leave room for others. */
  keep(bytes: number): void {
    this.#keptBytes = Math.min(this.#keptBytes + bytes, limits.requestBodyBytesMax);
    this.context.request.body?.keep(this.#keptBytes);
  }

  /** A small JSON body of the shape, or what is wrong with it. `read`: what body() has returned already. */
  async jsonBody<S extends keyof BodyTypes>(
    shape: S,
    read?: Uint8Array,
  ): Promise<{ readonly ok: true; readonly value: BodyTypes[S] } | Refusal> {
    // Without a type it can be nothing else here.
    if (this.mediaType !== mediaTypes.json && this.mediaType !== "")
      return wrongMediaType(this.mediaType, this.route);
    const bytes = read ?? (await this.body());
    if (!(bytes instanceof Uint8Array)) return bytes;
    if (bytes.length > limits.adminBodyBytesMax) {
      const detail = `A body of this route may have ${limits.adminBodyBytesMax} bytes, got ${bytes.length}`;
      return refuse("body_too_large", detail);
    }
    // A large one is kept as objects over a step.
    const refused = this.context.turn === null ? null : await takeObjectTurn(this, bytes);
    if (refused !== null) return refused;
    // A crowd may send its heads first, and then all bodies at once. A large one has a turn already.
    const { turn, request } = this.context;
    const waiting = turn === null ? this.services.slices.take(request) : null;
    if (waiting !== null) request.body?.keep(bytes.length);
    if (waiting !== null && !(await waiting)) return crowded;
    const utf8 = asUtf8(bytes, this.context.headers[headerNames.contentType]);
    const parsed = parseJsonBody(utf8, shapesWithLongs.includes(shape) ? longAsText : Number);
    if (this.context.turn !== null) await this.step();
    // A poll may wait for half a minute. It must not keep large writes waiting, and what it holds meanwhile is counted.
    endTurn(this.context);
    this.keep(bytes.length);
    if (!parsed.ok) return parsed;
    this.context.place.add(weightOfValue(parsed.value));
    // The caller chose how long the body took.
    const lapsed = this.recheck();
    if (lapsed !== null) return lapsed;
    const faults = faultsOf(shapes[shape], parsed.value, "body");
    if (faults.length === 0) return { ok: true, value: parsed.value as BodyTypes[S] };
    const errors = faults.map((detail) => ({ code: "invalid_request", detail }));
    return refuse("invalid_request", faults[0], { members: { errors } });
  }

  /** No body is an empty object, also under the type that a library puts on all its requests. */
  async optionalJsonBody<S extends "ClearFence" | "EnsureTopic" | "RotateSecret">(
    shape: S,
  ): Promise<{ readonly ok: true; readonly value: BodyTypes[S] } | Refusal> {
    const { headers, request } = this.context;
    const none = { ok: true, value: {} } as const;
    if (request.body === null || headers["content-length"] === "0") return none;
    // Only the bytes tell: a proxy may send no body in chunks, and a web Request has one without a header.
    const bytes = await this.body();
    if ("ok" in bytes) return bytes;
    const isNone = request.method === "DELETE" ? meansNoBody(bytes) : bytes.length === 0;
    return isNone ? (this.recheck() ?? none) : await this.jsonBody(shape, bytes);
  }
}

/** The call of a route, or the refusal of what was asked. */
export function openRoute(
  services: Services,
  context: RequestContext,
  route: Route,
): RouteContext | Refusal {
  const path = parsePath(services, context, route);
  if ("ok" in path) return path;
  const call = openCall(services, context, { route, path });
  if (!("ok" in call) || !route.path.includes("{topicId}")) return call;
  // The refusal would tell that the id is in use, and the topic's name.
  const topic = { type: "topic", name: path.topic } as const;
  if (services.security.allows(context.caller, "describe", topic)) return call;
  return unknownId(services, context);
}

function unknownId({ security }: Services, { caller, path }: RequestContext): Refusal {
  const detail = `No topic has the id ${clipped(path.split("/")[3])}`;
  return security.ended(caller) ?? refuse("unknown_topic_id", detail);
}

function openCall(
  services: Services,
  context: RequestContext,
  { route, path }: { readonly route: Route; readonly path: PathValues },
): RouteContext | Refusal {
  const query = parseQuery(context.search, route);
  if (!query.ok) return query;
  const header = parseHeaders(context.headers, route.headers);
  if (!header.ok) return header;
  const call = new RouteContext(services, context, {
    route,
    path,
    query: query.values,
    header: header.values,
  });
  if (route.resource === "named_in_body" || route.of !== undefined)
    return forbiddenAny(call) ?? call;
  return (
    call.forbidden(route.action, resourceOf(route.resource, call)) ??
    call.keys?.refusedRequest(call) ??
    call
  );
}

/** Of a route whose path names no resource. A stranger without any such right is asked to log in, before a body is read
 *  and instead of being shown an empty list. */
function forbiddenAny(call: RouteContext): Refusal | null {
  const {
    route,
    caller,
    services: { security },
  } = call;
  const isStranger = security.mode !== "off" && caller.principal === anonymous.principal;
  if (route.of !== "any" && !isStranger) return security.ended(caller);
  const type = route.resource === "group" ? "group" : "topic";
  return security.authorizeAny(caller, route.action, type)
    ? null
    : call.denial(route.action, { type });
}

const authorizationCodes = {
  topic: "topic_authorization_failed",
  group: "group_authorization_failed",
  transactional_id: "transactional_id_authorization_failed",
  cluster: "cluster_authorization_failed",
  user: "cluster_authorization_failed",
  delegation_token: "cluster_authorization_failed",
  public: "cluster_authorization_failed",
} as const;

function resourceOf(
  type: Exclude<Route["resource"], "named_in_body">,
  { topic, group, transactionalId, route }: PathValues & { readonly route: Route },
): Resource {
  switch (type) {
    case "topic":
      return { type: "topic", name: topic, byKey: route.byKey };
    case "group":
      return { type: "group", name: group };
    case "transactional_id":
      return { type, name: transactionalId };
    case "cluster":
      return theCluster;
    case "public":
      return thePublic;
    default:
      return unreachable(type);
  }
}

/** Every parameter stands in one place: /v1/topics/{topic}/partitions/{partition}/..., /v1/cluster/nodes/{node} */
export function parsePath(
  services: Services,
  context: RequestContext,
  route: Route,
): PathValues | Refusal {
  if (!route.path.includes("{")) return noPath;
  const segments = context.path.split("/");
  if (route.path.includes("{node}")) {
    const node = wholeNumber(segments[4], nodeIdSchema, "node in the path");
    return typeof node === "number" ? { ...noPath, node } : node;
  }
  const isFence = route.resource === "transactional_id";
  const segment = segments[isFence ? 4 : 3];
  const name = decodeSegment(segment);
  if (name === null) return badPath(`"${clipped(segment)}" is not percent-encoded UTF-8`);
  if (isFence) return { ...noPath, transactionalId: ownText(name) };
  if (route.path.includes("{name}")) return { ...noPath, name };
  if (route.path.includes("{group}")) return { ...noPath, group: ownText(name) };
  let [topic, topicId] = [name, ""];
  if (route.path.startsWith("/v1/topic-ids/")) {
    const view = services.broker.topics.withId(name.toLowerCase());
    if (view === null) return unknownId(services, context);
    [topic, topicId] = [view.name, view.topicId];
  }
  if (!route.path.includes("{partition}")) return { ...noPath, topic, topicId };
  const partition = wholeNumber(segments[5], partitionSchema, "partition in the path");
  return typeof partition === "number" ? { ...noPath, topic, topicId, partition } : partition;
}

function wholeNumber(text: string, schema: Schema, name: string): number | Refusal {
  const value = /^(?:0|[1-9]\d{0,9})$/.test(text) ? Number(text) : text;
  const faults = faultsOf(schema, value, name);
  return faults.length > 0 || typeof value === "string" ? badPath(faults.join("; ")) : value;
}

function badPath(detail: string): Refusal {
  return refuse("invalid_request", detail);
}

function decodeSegment(segment: string): string | null {
  if (!segment.includes("%")) return segment;
  try {
    return decodeURIComponent(segment);
  } catch {
    return null;
  }
}

export function parseJsonBody(
  bytes: Uint8Array,
  numberOf?: NumberOf,
): { readonly ok: true; readonly value: unknown } | Refusal {
  const text = decodeUtf8(bytes);
  if (text === null) return refuse("invalid_request", "The body is not valid UTF-8");
  try {
    return { ok: true, value: parseStrictJson(text, numberOf) };
  } catch (thrown) {
    if (!(thrown instanceof JsonFault)) throw thrown;
    return refuse("invalid_request", `The body is not the JSON that is wanted: ${thrown.message}`);
  }
}

export function wrongMediaType(found: string, route: Route): Refusal {
  const wanted = Object.keys(route.bodies ?? {}).join(", ");
  const what = found === "" ? "none" : clipped(found);
  return refuse("unsupported_media_type", `Content-Type must be one of ${wanted}; got ${what}`);
}
