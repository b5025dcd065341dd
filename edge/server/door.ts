// The HTTP door: Hono's router over one broker. Created after the broker, closed before it.
//
//   request -> context (path, headers, id) -> gate (Host, Origin, sizes) -> Hono's router -> caller -> call (checked) -> handler
//           <- counted and logged        <- a problem where anything was refused or thrown
//
// Promise: every answer is one of the declared shapes or a problem; a thrown fault never leaves it as anything else.
// Left to others: sockets (serve.ts), what a request does (the route files), storage (the broker).

import { RegExpRouter } from "hono/router/reg-exp-router";
import { SmartRouter } from "hono/router/smart-router";
import { TrieRouter } from "hono/router/trie-router";
import type { Broker } from "../../src/broker/broker.ts";
import type { SlabPool } from "../../src/bytes/slab.ts";
import { Fault, refusalOf, refuse, type Refusal } from "../../src/errors.ts";
import { loadOnRequest } from "../../src/late-load.ts";
import { givenUp } from "../../src/leaving.ts";
import { limits } from "../../src/limits.ts";
import { withoutKeySecrets } from "../../src/security/api-keys.ts";
import { Security } from "../../src/security/security.ts";
import type { World } from "../../src/world.ts";
import { RecordCodecs } from "../../src/registry/record-codecs.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import type { Answering, HttpAnswer, HttpRequest } from "../http/message.ts";
import { Precedence } from "../http/precedence.ts";
import { costsMax } from "../../src/sockets/turn-costs.ts";
import { requestBytes, UnderWay } from "../../src/sockets/under-way.ts";
import { TimeSlices } from "../../src/time-slices.ts";
import { TurnBudget } from "../../src/turn-budget.ts";
import { accessRoutes } from "./access.ts";
import { appRoutes } from "./apps.ts";
import { auditIfChange } from "./audit-change.ts";
import { authenticate } from "./authenticate.ts";
import { blockRoute } from "./blocks.ts";
import { isEndedRead, runRoute } from "./leaving.ts";
import { openRoute, type RouteContext } from "./route-context.ts";
import { joiningRoutes } from "./joining.ts";
import { Deadlines } from "./deadlines.ts";
import { Encoders } from "./content-encoding.ts";
import { ResponseHeaders } from "./response-headers.ts";
import { clusterRoutes } from "./cluster.ts";
import { durableStreamsPath } from "./compat/durable-streams/path.ts";
import { s2Path } from "./compat/s2/path.ts";
import { connectPath } from "./connect/path.ts";
import { connectorRoutes } from "./connect/routes.ts";
import { answerConsole, isConsolePath } from "./console.ts";
import { fenceRoutes } from "./fences.ts";
import { redirectOf } from "./forwarding.ts";
import { answerOptions, refusedAtGate } from "./gate.ts";
import { GroupCommits } from "./group-commits.ts";
import { groupRoutes } from "./groups.ts";
import { groupConfigRoutes } from "./group-configs.ts";
import { LargeReads } from "./large-reads.ts";
import { leaseRoutes } from "./leases.ts";
import { subscriptionRoutes } from "./subscriptions.ts";
import { DoorMetrics } from "./metrics.ts";
import { histogramRoute } from "./histogram.ts";
import { issuerRoutes } from "./issuers.ts";
import { loginRoutes } from "./login.ts";
import { oidcLoginRoutes } from "./oidc-login.ts";
import { monitoringRoutes } from "./monitoring.ts";
import { nodeRoutes } from "./node-routes.ts";
import { problemResponse } from "./problem.ts";
import { producerRoutes } from "./producers.ts";
import { quotaRoutes } from "./quotas.ts";
import { readRoutes } from "./read.ts";
import { registryPath } from "./registry/path.ts";
import { withTopicIds, type Route, type RouteFinder } from "./route.ts";
import { openRouteBehind, wantsMore } from "./session.ts";
import { readConfirmed } from "./whole-topic.ts";
import type { DoorOptions, Services } from "./services.ts";
import { manyTopicsRoute } from "./many-topics/route.ts";
import { tailRoutes } from "./tail.ts";
import { LiveFeeds } from "./live-feed.ts";
import { LiveStats } from "./live-stats.ts";
import { ksqlPath } from "./ksql/path.ts";
import { sqlRoutes } from "./sql/routes.ts";
import { statsRoutes } from "./stats.ts";
import { Steps } from "./steps.ts";
import { largeBytesMin, Turns } from "./turns.ts";
import { TurnsByTarget } from "./turns-by-target.ts";
import { topicRoutes } from "./topics.ts";
import { beginSpan, endSpan } from "./traces.ts";
import { transactionRoutes } from "./transactions.ts";
import { crowded, tooMuchUnderWay } from "./body.ts";
import { takeHeavyTurn, weightOfRead } from "./heavy-requests.ts";
import {
  endHeavyTurn,
  endTurn,
  headBytesOf,
  openRequest,
  traceparentOf,
  type RequestContext,
} from "./request-context.ts";
import { handleThrottled } from "./throttling.ts";
import { refusedCondition, refusedBody } from "./unheeded.ts";
import { userRoutes } from "./users.ts";
import { viewRoutes } from "./views.ts";
import { webhookRoutes } from "./webhook-routes.ts";
import { writeWebhook } from "./webhook-write.ts";
import { writeRoutes } from "./write.ts";
import { mirrorRoutes } from "./mirrors.ts";
import { backupRoutes } from "./backups.ts";

export interface DoorParts {
  readonly broker: Broker;
  readonly slabs: SlabPool;
  readonly world: World;
  readonly options?: Partial<DoorOptions>;
}

export interface Door {
  /** Answers one request. Never throws. */
  answer(request: HttpRequest): Answering;
  /** Ends waits and tails, refuses what comes after. Idempotent; the broker stays open. */
  close(): void;
  /** The routing table. */
  readonly routes: readonly Route[];
  /** Its Workers, which push shares. */
  readonly codecs: RecordCodecs;
  /** Of its small writes, also over the long work of its sockets. */
  readonly precedence: Precedence;
}

const defaults: DoorOptions = {
  hosts: [],
  corsOrigins: [],
  requestTimeoutMs: 30_000,
  log: null,
  logsAll: true,
};

/** The routing table: all that this door can do. */
export const routes: readonly Route[] = [
  ...nodeRoutes,
  ...monitoringRoutes,
  ...clusterRoutes,
  ...accessRoutes,
  ...joiningRoutes,
  ...producerRoutes,
  ...groupRoutes,
  ...groupConfigRoutes,
  ...leaseRoutes,
  ...subscriptionRoutes,
  ...transactionRoutes,
  ...statsRoutes,
  ...userRoutes,
  ...quotaRoutes,
  ...mirrorRoutes,
  ...backupRoutes,
  ...connectorRoutes,
  ...appRoutes,
  ...viewRoutes,
  ...sqlRoutes,
  ...issuerRoutes,
  ...loginRoutes,
  ...oidcLoginRoutes,
  blockRoute,
  manyTopicsRoute,
  ...withTopicIds([
    ...writeRoutes,
    writeWebhook,
    ...readRoutes,
    ...tailRoutes,
    ...topicRoutes,
    histogramRoute,
    ...fenceRoutes,
  ]),
  ...webhookRoutes,
];

export function createDoor({ broker, slabs, world, options = {} }: DoorParts): Door {
  const closing = new AbortController();
  const precedence = new Precedence(world);
  const pageTurns = new Turns(limits.pagedBytesMax, { world, spareBytes: largeBytesMin });
  const services: Services = {
    broker,
    security: options.security ?? new Security({ world }),
    slabs,
    world,
    routes,
    options: { ...defaults, ...options },
    metrics: new DoorMetrics(),
    deadlines: new Deadlines(world),
    heads: new ResponseHeaders(broker, world),
    underWay: {
      users: new UnderWay(limits.underWayBytesMax),
      strangers: new UnderWay(limits.underWayBytesMax),
    },
    turns: new Turns(limits.workedBytesMax, { world, spareBytes: largeBytesMin }),
    heavyTurns: new TurnsByTarget(limits.workedBytesMax, world),
    pageTurns,
    largeReads: new LargeReads(world, pageTurns),
    pageBudget: new TurnBudget(precedence.defer, costsMax.steady),
    encoders: new Encoders(),
    codecs: new RecordCodecs(world),
    slices: new TimeSlices(world),
    listings: new Crowd(limits.workedBytesMax, { world }),
    steps: new Steps(world, precedence.defer),
    precedence,
    waiters: new Crowd(limits.waitersMax),
    groupCommits: new GroupCommits(world),
    feeds: new LiveFeeds(),
    liveStats: new LiveStats(),
    nextKeylessPartition: roundRobin(world),
    nextRequestId: requestIds(world),
    closing: closing.signal,
  };
  const routeOf = routerOf(routes);
  return {
    routes,
    codecs: services.codecs,
    precedence,
    answer: (request) => enter(services, routeOf, request),
    close() {
      if (closing.signal.aborted) return;
      closing.abort();
      services.feeds.close();
      services.codecs.close();
      services.deadlines.close();
    },
  };
}

/** Paths are matched as they were sent: "%2F" must not become a separator. */
function routerOf(table: readonly Route[]): RouteFinder {
  const router = new SmartRouter<Route>({ routers: [new RegExpRouter(), new TrieRouter()] });
  for (const route of table) {
    router.add(route.method, route.path.replaceAll(/\{(\w+)\}/g, ":$1"), route);
  }
  return (method, path) => router.match(method === "HEAD" ? "GET" : method, path)[0][0]?.[0];
}

function enter(services: Services, routeOf: RouteFinder, request: HttpRequest): Answering {
  const context = openRequest(services, request);
  return contained(services, context, () => passGate(services, routeOf, context));
}

/** For the steps before a route: a throw that reached the socket would end the node. */
function contained(services: Services, context: RequestContext, step: () => Answering): Answering {
  try {
    return step();
  } catch (thrown) {
    return finish(services, context, atGate, { thrown });
  }
}

function passGate(services: Services, routeOf: RouteFinder, context: RequestContext): Answering {
  const { request } = context;
  const refused = refusedAtGate(services, context, routeOf);
  if (refused !== null) return finish(services, context, atGate, { refused });
  if (request.body?.hasNoRoom === true)
    return finish(services, context, atGate, { refused: crowded });
  const route = isHealthCheck(context)
    ? routeOf("GET", "/readyz")
    : routeOf(request.method, context.path);
  const held = route?.isServedWhileHeld === true ? null : services.security.held;
  const away = services.broker.cluster.isRemoved() ? removed : held;
  if (away !== null && !isAboutNode(context, route))
    return finish(services, context, atGate, { refused: away });
  if (!isProbe(route) && !context.place.take(requestBytes + headBytesOf(context)))
    return finish(services, context, atGate, { refused: tooMuchUnderWay });
  const waiting = route !== undefined && needsNoSlice(route) ? null : services.slices.take(request);
  if (waiting === null) return begin(services, context, route);
  return waiting.then((mayBegin) =>
    mayBegin
      ? contained(services, context, () => begin(services, context, route))
      : finish(services, context, atGate, { refused: crowded }),
  );
}

const atGate: Started = { id: "gate", startedAt: 0 };

/** The work on records is counted, and a probe has none. */
function needsNoSlice(route: Route): boolean {
  if (route.resource === "topic") return route.action === "write" || route.action === "read";
  return isProbe(route);
}

const isProbe = (route: Route | undefined): boolean =>
  route?.path === "/livez" || route?.path === "/readyz";

/** What tells of the node itself, or of its removal. A browser shows no refusal after a preflight that failed. */
const isAboutNode = (
  { request, path, headers }: RequestContext,
  route: Route | undefined,
): boolean =>
  isProbe(route) ||
  isConsolePath(path) ||
  (path === "/" && (headers["accept"] ?? "").includes("text/html")) ||
  route?.id === "getMetrics" ||
  route?.id === "getDiagnostics" ||
  route?.id === "removeNode" ||
  request.method === "OPTIONS";

const removed = refuse("shutting_down", "This node was removed from its cluster: ask another one");

function begin(services: Services, context: RequestContext, route: Route | undefined): Answering {
  if (route !== undefined) return answerCaller(services, context, route);
  const api = otherApis.find(({ path }) => context.path.startsWith(path));
  if (api !== undefined) return answerOtherApi(services, context, api);
  if (!["GET", "HEAD"].includes(context.request.method) || !isConsolePath(context.path))
    return answerUnrouted(services, context);
  const started = { id: "console", startedAt: 0 };
  return answerConsole(context).then(
    (response) => finish(services, context, started, { response }),
    (thrown: unknown) => finish(services, context, started, { thrown }),
  );
}

/** HAProxy's `option httpchk` asks by OPTIONS, and for / unless it is given a path. A preflight has an Origin. */
function isHealthCheck({ request, path, headers }: RequestContext): boolean {
  return (
    request.method === "OPTIONS" && (path === "/" || path === "/readyz") && !("origin" in headers)
  );
}

type AnswerApi = (services: Services, context: RequestContext) => Promise<HttpAnswer>;

interface OtherApi {
  readonly id: string;
  readonly path: string;
  readonly load: () => Promise<AnswerApi>;
  loaded?: AnswerApi;
}

/** Other programs' APIs, each loaded at the first request for it. */
const otherApis: readonly OtherApi[] = [
  {
    id: "upstash",
    path: "/compat/upstash",
    load: async () => (await import("./compat/upstash/api.ts")).answerUpstash,
  },
  {
    id: "rest-proxy",
    path: "/compat/rest-proxy",
    load: async () => (await import("./compat/rest-proxy/api.ts")).answerRestProxy,
  },
  {
    id: "registry",
    path: registryPath,
    load: async () => (await import("./registry/api.ts")).answerRegistry,
  },
  {
    id: "durable-streams",
    path: durableStreamsPath,
    load: async () => (await import("./compat/durable-streams/api.ts")).answerDurableStreams,
  },
  {
    id: "connect",
    path: connectPath,
    load: async () => (await import("./connect/api.ts")).answerConnect,
  },
  { id: "s2", path: s2Path, load: async () => (await import("./compat/s2/api.ts")).answerS2 },
  { id: "ksql", path: ksqlPath, load: async () => (await import("./ksql/api.ts")).answerKsql },
];

async function answerOtherApi(
  services: Services,
  context: RequestContext,
  api: OtherApi,
): Promise<HttpAnswer> {
  beginSpan(services, context, `${api.path}/*`);
  const started = { id: api.id, startedAt: services.world.monotonic() };
  try {
    api.loaded ??= await loadOnRequest(api.load)();
    return finish(services, context, started, { response: await api.loaded(services, context) });
  } catch (thrown) {
    return finish(services, context, started, { thrown });
  }
}

interface Started {
  readonly id: string;
  /** world.monotonic() */
  readonly startedAt: number;
}

function answerCaller(services: Services, context: RequestContext, route: Route): Answering {
  beginSpan(services, context, route.path);
  if (services.security.mode === "off") return answerRouted(services, context, route);
  const answer = (refused: Refusal | null): Answering =>
    refused === null
      ? answerRouted(services, context, route)
      : finish(services, context, { id: route.id, startedAt: 0 }, { refused });
  const refused = authenticate(services, context, route);
  if (!(refused instanceof Promise)) return answer(refused);
  return refused.then(answer, (thrown: unknown) => finish(services, context, atGate, { thrown }));
}

/** One routed request, from declaration to answer. */
function answerRouted(services: Services, context: RequestContext, route: Route): Answering {
  const started = { id: route.id, startedAt: context.startedAt };
  const told = (outcome: Outcome): HttpAnswer => {
    const answer = finish(services, context, started, outcome);
    if (services.security.mode !== "off") auditIfChange({ services, context, route }, answer);
    return answer;
  };
  try {
    if (services.closing.aborted && route.resource !== "public") return told({ refused: stopping });
    const early = route.since === undefined ? null : refuseLevel(services, route, route.since);
    if (early !== null) return told({ refused: early });
    const call = openRoute(services, context, route);
    if (!wantsMore(services, context, call)) return handle(call, told);
    return openRouteBehind(services, context, { route, first: call }).then(
      (late) => handle(late, told),
      (thrown: unknown) => told({ thrown }),
    );
  } catch (thrown) {
    return told({ thrown });
  }
}

function refuseLevel({ broker }: Services, { method, path }: Route, since: number): Refusal | null {
  return broker.levels.refusal(`${method} ${path}`, since);
}

function handle(call: RouteContext | Refusal, told: (outcome: Outcome) => HttpAnswer): Answering {
  try {
    if ("ok" in call) return told({ refused: call });
    const answered =
      redirectOf(call) ??
      (call.confirmsMetadata ? readConfirmed(call, runHandler) : runHandler(call));
    if (!(answered instanceof Promise)) return told({ response: answered });
    return answered.then(
      (response) => told({ response }),
      (thrown: unknown) => told({ thrown }),
    );
  } catch (thrown) {
    return told({ thrown });
  }
}

/** Quotas first: who sleeps off a debt must not hold a turn. */
function runHandler(call: RouteContext): Answering {
  return call.services.security.quotas.isEmpty
    ? runIfMeant(call)
    : handleThrottled(call, runIfMeant);
}

function runIfMeant(call: RouteContext): Answering {
  const refused = refusedCondition(call);
  if (refused !== null) return call.refuse(refused);
  const { method, bodies } = call.route;
  const hasStrayBody =
    method !== "GET" && bodies === undefined && call.context.request.body !== null;
  if (!hasStrayBody) return runInTurn(call);
  return refusedBody(call).then((why) => (why === null ? runInTurn(call) : call.refuse(why)));
}

function runInTurn(call: RouteContext): Answering {
  const waiting = takeHeavyTurn(call, { bytes: weightOfRead(call) });
  if (waiting === null) return runRoute(call);
  return waiting.then((refused) => (refused === null ? runRoute(call) : call.refuse(refused)));
}

const stopping = refuse(
  "shutting_down",
  "The node is stopping; another attempt may reach it again",
  {
    retryAfterMs: 1_000,
  },
);

type Outcome =
  { readonly response: HttpAnswer } | { readonly refused: Refusal } | { readonly thrown: unknown };

function finish(
  services: Services,
  context: RequestContext,
  started: Started,
  given: Outcome,
): HttpAnswer {
  const isLeft = "thrown" in given && isEndedRead(context, given.thrown);
  const outcome = isLeft ? { refused: givenUp } : given;
  context.place.end();
  endTurn(context);
  endHeavyTurn(context);
  const response = answerOf(context, outcome);
  const { metrics, options, world } = services;
  const ms = started.startedAt === 0 ? 0 : world.monotonic() - started.startedAt;
  metrics.answered(started.id, response.status, ms);
  endSpan(services, context, response.status);
  if (options.log !== null && (options.logsAll || response.status >= 500))
    logAnswer(services, context, { outcome, status: response.status });
  return response;
}

function answerOf(context: RequestContext, outcome: Outcome): HttpAnswer {
  if ("response" in outcome) return outcome.response;
  if ("refused" in outcome) return problemResponse(outcome.refused, context);
  return problemResponse(refusalOf(outcome.thrown), context);
}

function logAnswer(
  { options }: Services,
  context: RequestContext,
  { outcome, status }: { outcome: Outcome; status: number },
): void {
  const cause = "thrown" in outcome ? outcome.thrown : undefined;
  const unexpected = cause !== undefined && !(cause instanceof Fault);
  options.log?.({
    level: unexpected ? "error" : status >= 500 ? "warn" : "debug",
    message: unexpected ? "A request met an unexpected error" : "Request answered",
    requestId: context.requestId,
    traceparent: traceparentOf(context),
    method: context.request.method,
    // Somebody may give a whole API key where its id belongs, and Upstash takes a record in the path.
    path: withoutKeySecrets(context.path).replace(/(upstash\/produce\/[^/]*\/).+/, "$1(hidden)"),
    status,
    ...(cause === undefined ? {} : { cause }),
  });
}

/** OPTIONS, a method that the path does not have, or no such path. */
function answerUnrouted(services: Services, context: RequestContext): HttpAnswer {
  const started = { id: "unrouted", startedAt: 0 };
  const methods = routes
    .filter((route) => matches(route, context.path))
    .map(({ method }) => method);
  if (methods.length === 0) {
    const detail = `No route has the path ${JSON.stringify(context.path.slice(0, 200))}; ${meant(context) ?? "GET /v1/openapi.json lists all"}`;
    return finish(services, context, started, { refused: refuse("not_found", detail) });
  }
  const allowed = [...methods, ...(methods.includes("GET") ? ["HEAD"] : []), "OPTIONS"];
  if (context.request.method === "OPTIONS") {
    return finish(services, context, started, { response: answerOptions(context, allowed) });
  }
  context.ownHeaders["allow"] = allowed.join(", ");
  const hint = meant(context);
  const detail = `${context.path.slice(0, 200)} takes ${allowed.join(", ")}, got ${context.request.method}`;
  return finish(services, context, started, {
    refused: refuse("method_not_allowed", hint === null ? detail : `${detail}; ${hint}`),
  });
}

/** The route beside a path that is nearly right: a slash too many, /v1 or /records left out. */
function meant({ path, request: { method } }: RequestContext): string | null {
  if (path.length > 300) return null;
  const bare = path.replaceAll(/\/(?=\/|$)/g, "");
  // Else a topic named "records" would be offered for a PUT, or for a DELETE.
  const longer = method === "GET" || method === "POST" ? `${bare}/records` : bare;
  const near = [bare, longer, `/v1${bare}`, `/v1${longer}`].find((candidate) =>
    routes.some((route) => route.method === method && matches(route, candidate)),
  );
  return near === undefined ? null : `did you mean ${method} ${near}?`;
}

function matches(route: Route, path: string): boolean {
  const wanted = route.path.split("/");
  const found = path.split("/");
  if (wanted.length !== found.length) return false;
  return wanted.every((segment, i) =>
    segment.startsWith("{") ? found[i] !== "" : segment === found[i],
  );
}

/** Keyless records of one request go to one partition, those of the next request to the next one. Each topic counts
 *  by itself: two that are written in turn would each get every second number. */
function roundRobin(world: World): Services["nextKeylessPartition"] {
  let first = Math.floor(world.random() * 0x7fffffff);
  const counts = new WeakMap<object, number>();
  return (view) => {
    const count = counts.get(view) ?? first++;
    counts.set(view, count + 1);
    return count % view.partitions;
  };
}

function requestIds(world: World): () => string {
  const prefix = world.randomBytes(6).toHex();
  let next = 0;
  return () => `${prefix}-${(next++).toString(36)}`;
}
