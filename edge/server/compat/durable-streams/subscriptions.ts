// The operations below __ds: subscriptions, what their workers say, and the key of their webhooks (the protocol's 6 and 7).

import { isIP } from "node:net";
import { unbracketed } from "../../../../src/hosts.ts";
import type {
  CatalogTable,
  Subscription,
  SubscriptionConfig,
} from "../../../../src/durable-streams/catalog-table.ts";
import { streamLimits } from "../../../../src/durable-streams/limits.ts";
import {
  checkedNamed,
  checkedPath,
  parseOffset,
  topicOf,
} from "../../../../src/durable-streams/names.ts";
import { invalid, Rejection } from "../../../../src/durable-streams/rejection.ts";
import type { Report } from "../../../../src/durable-streams/subscriptions.ts";
import { linkJson, wakeJson, type Link } from "../../../../src/durable-streams/wakes.ts";
import { Fault, granted } from "../../../../src/errors.ts";
import { limits } from "../../../../src/limits.ts";
import { guardOf, urlFault } from "../../../../src/outbound.ts";
import { ownerFrom } from "../../../../src/security/owners.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { respond } from "../../response-headers.ts";
import { parseJsonBody, type RouteContext } from "../../route-context.ts";
import { isObject } from "../../../../src/parsed-json.ts";
import { bare, demand, rootUrlOf, type Call } from "./call.ts";

type Members = Readonly<Record<string, unknown>>;

const leaseMs = { least: 1_000, usual: 30_000, most: 600_000 };

export function checkedId(id: string): string {
  if (/^[\w.:@-]{1,200}$/.test(id)) return id;
  throw invalid('The id of a subscription has 1 to 200 letters, digits and ".:@_-"');
}

export async function keys({ http, durable }: Call): Promise<HttpAnswer> {
  await durable.catalog.table();
  const signer = durable.subscriptions.signer();
  if (signer !== null) http.setHeader("cache-control", "public, max-age=300");
  const body = JSON.stringify({ keys: signer === null ? [] : [signer.jwk] });
  return respond(http.context, { status: 200, type: "application/jwk-set+json" }, body);
}

export async function create(call: Call): Promise<HttpAnswer> {
  const { http, durable, id } = call;
  const config = configOf(
    await membersOf(http),
    await durable.catalog.table(),
    durable.allowPrivate,
  );
  for (const path of config.streams) demand(http, "read", path);
  if (config.delivery.type === "pull-wake") demand(http, "write", config.delivery.stream);
  const owner = ownerFrom(http.services.security, http.caller);
  const wish = { id, config, owner, rootUrl: rootUrlOf(http) };
  const isNew = await durable.subscriptions.create(wish);
  return http.json(isNew ? 201 : 200, shown(call, await durable.subscriptions.find(id)));
}

export async function describe(call: Call): Promise<HttpAnswer> {
  return call.http.json(200, shown(call, await call.durable.subscriptions.find(call.id)));
}

export async function remove({ http, durable, id }: Call): Promise<HttpAnswer> {
  await durable.subscriptions.delete(id);
  return bare(http, 204);
}

export async function addStreams({ http, durable, id }: Call): Promise<HttpAnswer> {
  const paths = pathsOf((await membersOf(http))["streams"], await durable.catalog.table());
  for (const path of paths) demand(http, "read", path);
  checkNoLoop((await durable.subscriptions.find(id)).config.delivery, paths);
  await durable.subscriptions.addStreams(id, paths);
  return bare(http, 204);
}

export async function removeStream({ http, durable, id, path: given }: Call): Promise<HttpAnswer> {
  const { named } = await durable.subscriptions.find(id);
  const path = named.includes(given) ? given : pathOf(given, durable.catalog.known());
  demand(http, "read", path);
  await durable.subscriptions.removeStream(id, path);
  return bare(http, 204);
}

export async function claim({ http, durable, id }: Call): Promise<HttpAnswer> {
  const worker = textOf(await membersOf(http), "worker");
  if (!worker) throw invalid("worker must name who claims");
  // The token moves the cursors of all of them.
  const linked = durable.subscriptions.linksOf(await durable.subscriptions.find(id));
  if (!linked.every(({ path }) => http.may("read", { type: "topic", name: topicOf(path) })))
    throw new Fault(
      "topic_authorization_failed",
      `Who claims ${id} must be allowed to read its streams`,
    );
  const { subscription, links } = await durable.subscriptions.claim(id, worker);
  return http.json(200, {
    ...wakeJson(subscription, visible(http, links)),
    token: durable.subscriptions.signer()!.token(subscription),
    lease_ttl_ms: subscription.config.leaseMs,
  });
}

export async function acknowledge(call: Call): Promise<HttpAnswer> {
  const { http, durable, id } = call;
  const token = await tokenOf(call);
  const members = await membersOf(http);
  const { acks = [], done } = members;
  if (!Array.isArray(acks)) throw invalid("acks must be a list");
  const offsets = acks.map(
    (ack: Members | null) =>
      [pathOf(ack?.["stream"], durable.catalog.known()), parseOffset(ack?.["offset"])] as const,
  );
  const report = { token, ...wakeOf(members), acks: new Map(offsets), isDone: done === true };
  return http.json(200, { ok: true, next_wake: await durable.subscriptions.report(id, report) });
}

export async function release(call: Call): Promise<HttpAnswer> {
  const { http, durable, id } = call;
  const wake = { token: await tokenOf(call), ...wakeOf(await membersOf(http)) };
  await durable.subscriptions.report(id, { ...wake, acks: new Map(), isDone: true });
  return bare(http, 204);
}

function shown({ http, durable }: Call, subscription: Subscription) {
  const { id, config, wake, createdAt } = subscription;
  const { delivery } = config;
  // The rest of a URL may be a secret.
  const urlShown = (url: string): string =>
    http.may("read", { type: "group", name: id }) ? url : new URL(url).origin;
  const signing = {
    alg: "ed25519",
    kid: durable.subscriptions.signer()?.jwk.kid,
    jwks_url: `${rootUrlOf(http)}__ds/jwks.json`,
  };
  return {
    id,
    subscription_id: id,
    type: delivery.type,
    pattern: config.pattern,
    streams: visible(http, durable.subscriptions.linksOf(subscription)).map(linkJson),
    webhook: delivery.type === "webhook" ? { url: urlShown(delivery.url), signing } : null,
    wake_stream: delivery.type === "pull-wake" ? delivery.stream : null,
    lease_ttl_ms: config.leaseMs,
    created_at: new Date(createdAt).toISOString(),
    status: (wake?.failures ?? 0) > 0 ? "failed" : "active",
    description: config.description,
  };
}

/** The caller need not be the owner. */
const visible = <L extends Link>(http: RouteContext, links: readonly L[]): L[] =>
  links.filter(({ path }) => http.shows(topicOf(path)));

async function membersOf(http: RouteContext): Promise<Members> {
  const body = granted(await http.body());
  if (body.length > limits.adminBodyBytesMax)
    throw new Rejection("PAYLOAD_TOO_LARGE", `The body may have ${limits.adminBodyBytesMax} bytes`);
  granted(http.lapsed());
  const { value } = granted(parseJsonBody(body));
  if (isObject(value)) return value;
  throw invalid("The body must be a JSON object");
}

function configOf(
  members: Members,
  table: CatalogTable,
  allowPrivate: readonly string[],
): SubscriptionConfig {
  const pattern = textOf(members, "pattern") || null;
  if (pattern !== null && pattern.split("/").length > streamLimits.patternSegmentsMax)
    throw invalid(`pattern may have ${streamLimits.patternSegmentsMax} segments`);
  const streams = pathsOf(members["streams"] ?? [], table);
  if (pattern === null && streams.length === 0) throw invalid("pattern or streams must be given");
  const lease = members["lease_ttl_ms"] ?? leaseMs.usual;
  if (
    typeof lease !== "number" ||
    !Number.isInteger(lease) ||
    lease < leaseMs.least ||
    lease > leaseMs.most
  )
    throw invalid(`lease_ttl_ms must be ${leaseMs.least} to ${leaseMs.most}`);
  const delivery = deliveryOf(members, table, allowPrivate);
  checkNoLoop(delivery, streams);
  return {
    pattern,
    streams,
    delivery,
    leaseMs: lease,
    description: textOf(members, "description"),
  };
}

function deliveryOf(
  members: Members,
  table: CatalogTable,
  allowPrivate: readonly string[],
): SubscriptionConfig["delivery"] {
  const { type, webhook, wake_stream: stream } = members;
  if (type === "pull-wake" && stream !== undefined) return { type, stream: pathOf(stream, table) };
  const url = (webhook as Members | null | undefined)?.["url"];
  if (type !== "webhook" || typeof url !== "string")
    throw invalid('type must be "webhook" with webhook.url, or "pull-wake" with wake_stream');
  const fault = webhookFault(url, allowPrivate);
  if (fault === null) return { type, url };
  throw new Rejection("WEBHOOK_URL_REJECTED", `webhook.url ${fault}`);
}

/** What can be told without asking for a name's address; that is checked at each delivery. Pure. */
export function webhookFault(text: string, allowPrivate: readonly string[]): string | null {
  const fault = text.length > limits.nodeUrlCharsMax ? "is too long" : urlFault(text);
  if (fault !== null) return fault;
  const { protocol, hostname } = new URL(text);
  const name = unbracketed(hostname);
  const address = name === "localhost" ? "127.0.0.1" : isIP(name) === 0 ? null : name;
  const isPublic = address === null || guardOf([])({ name, address });
  const isAllowed =
    allowPrivate.includes(name) || (!isPublic && guardOf(allowPrivate)({ name, address }));
  if (isAllowed || (isPublic && protocol === "https:")) return null;
  return `must be public and begin with https://, unless the nodes run with --allow-private ${name}`;
}

function checkNoLoop(delivery: SubscriptionConfig["delivery"], paths: readonly string[]): void {
  if (delivery.type === "pull-wake" && paths.includes(delivery.stream))
    throw invalid("A subscription cannot follow its own wake_stream");
}

/** Before the body: nothing is read or unpacked for a stranger. */
async function tokenOf({ http: { context }, durable, id }: Call): Promise<string> {
  const token = /^bearer +(.+)$/i.exec(context.request.headers["authorization"] ?? "")?.[1] ?? "";
  durable.subscriptions.signedFor(await durable.catalog.table(), { id, token });
  return token;
}

function wakeOf(members: Members): Pick<Report, "wakeId" | "generation"> {
  const { wake_id: wakeId, generation } = members;
  if (typeof wakeId === "string" && typeof generation === "number") return { wakeId, generation };
  throw invalid("wake_id and generation must be those of the wake");
}

function pathsOf(list: unknown, table: CatalogTable): readonly string[] {
  const { namedStreamsMax } = streamLimits;
  if (!Array.isArray(list) || list.length > namedStreamsMax)
    throw invalid(`streams must be a list of at most ${namedStreamsMax} paths`);
  return checkedNamed([...new Set(list.map((one) => pathOf(one, table)))].sort());
}

/** The protocol's own server drops slashes around it, so its users write "/chat/lobby". A stream may have them in its path, too. */
function pathOf(given: unknown, { streams }: CatalogTable): string {
  const path = checkedPath(given);
  return streams.has(path) ? path : checkedPath(/[^/](?:.*[^/])?/s.exec(path)?.[0]);
}

function textOf(members: Members, name: string): string | null {
  const text = members[name] ?? null;
  const { textCharsMax } = streamLimits;
  if (text === null || (typeof text === "string" && text.length <= textCharsMax)) return text;
  throw invalid(`${name} must be a text of at most ${textCharsMax} characters`);
}
