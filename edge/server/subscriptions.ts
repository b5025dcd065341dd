// /v1/subscriptions: records pushed to a URL.
//
// A subscription has no ACLs of its own. DESCRIBE on its group shows it; who may read its group and its topics may change it;
// to everybody else it is not there. Left to others: all that it does (src/push).

import { ownerOf } from "../../src/authorize.ts";
import { loadOnRequest } from "../../src/late-load.ts";
import { topicNameFault } from "../../src/legal-topic-name.ts";
import { Fault, faultOf, refuse, type Refusal } from "../../src/errors.ts";
import type { Guard, Push } from "../../src/push/push.ts";
import type { Settings, Subscription } from "../../src/push/subscription.ts";
import type { BodyTypes } from "../contract/schemas.ts";
import { subscriptionDefaults as defaults } from "../contract/subscription-schemas.ts";
import type { HttpAnswer } from "../http/message.ts";
import { forbiddenDeadLetters } from "./group-configs.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields, type Route } from "./route.ts";
import { nameListFields } from "./topics.ts";
import { nodePart } from "./services.ts";

const loadOutbound = loadOnRequest(() => import("../../src/outbound.ts"));

type Call = Pick<
  RouteContext,
  "services" | "caller" | "name" | "may" | "forbidden" | "forbiddenTopics"
>;

const path = "/v1/subscriptions/{name}";
const one = { resource: "group", of: "any", since: 3 } as const;
const change = { ...one, action: "read", auditsItself: true, mayUndo: true } as const;
const stored = { 200: { description: "As it is now", shape: "Subscription" } } as const;

/** Each is a question to its node, and one to its group. */
const statusesMax = 100;

const listFields = {
  ...nameListFields,
  status: {
    schema: {
      type: "boolean",
      default: false,
      description: `Also how each is doing; at most ${statusesMax} a page`,
    },
  },
} as const satisfies Fields;

const stateRoute = (verb: string, state: "active" | "paused", summary: string) =>
  route({
    ...change,
    id: `${verb}Subscription`,
    method: "POST",
    path: `${path}/${verb}`,
    summary,
    answers: stored,
    async handle(call) {
      const push = await pushOf(call);
      const subscription = await push.setState(call.name, state, guardOf(call));
      audit(call, verb);
      return call.json(200, jsonOf(call, push, subscription));
    },
  });

export const subscriptionRoutes: readonly Route[] = [
  route({
    ...one,
    id: "listSubscriptions",
    method: "GET",
    path: "/v1/subscriptions",
    summary: "List subscriptions by name",
    action: "describe",
    of: "each",
    query: listFields,
    answers: { 200: { description: "One page", shape: "SubscriptionList" } },
    handle: listSubscriptions,
  }),
  route({
    ...change,
    id: "putSubscription",
    method: "PUT",
    path,
    summary: "Push the records of topics to a URL, with the caller's rights",
    json: "NewSubscription",
    answers: { ...stored, 201: { description: "Made, with its secret", shape: "Subscription" } },
    handle: putSubscription,
  }),
  route({
    ...one,
    id: "describeSubscription",
    method: "GET",
    path,
    summary: "A subscription's settings, and how it is doing",
    action: "describe",
    answers: stored,
    async handle(call) {
      const push = await pushOf(call);
      return call.json(200, await withStatus(call, push, await shown(call, push)));
    },
  }),
  route({
    ...change,
    id: "deleteSubscription",
    method: "DELETE",
    path,
    summary: "End the deliveries; the group stays where it is",
    answers: { 200: { description: "Deleted", shape: "Deleted" } },
    async handle(call) {
      await (await pushOf(call)).delete(call.name, guardOf(call));
      audit(call, "delete");
      return call.json(200, { name: call.name, deleted: true });
    },
  }),
  stateRoute("pause", "paused", "Deliver nothing for now; requests under way are finished"),
  stateRoute("resume", "active", "Go on after a pause, or after a 410"),
  route({
    ...change,
    id: "testSubscription",
    method: "POST",
    path: `${path}/test`,
    summary: "Send a signed delivery without records",
    answers: { 200: { description: "What came of it, a failure too", shape: "Attempt" } },
    async handle(call) {
      const push = await pushOf(call);
      const subscription = await push.get(call.name);
      guardOf(call)(subscription);
      return call.json(200, await push.test(subscription));
    },
  }),
  route({
    ...change,
    id: "rotateSubscriptionSecret",
    method: "POST",
    path: `${path}/rotate`,
    summary: "Sign with a new secret, and for a while with both",
    optionalBody: true,
    bodies: { "application/json": "RotateSecret" },
    answers: { 200: { description: "The new secret", shape: "SubscriptionSecret" } },
    async handle(call) {
      const body = await call.optionalJsonBody("RotateSecret");
      if (!body.ok) return call.refuse(body);
      const secret = await (await pushOf(call)).rotate(call.name, body.value, guardOf(call));
      audit(call, "rotate");
      return call.json(200, { secret });
    },
  }),
  route({
    ...one,
    id: "listAttempts",
    method: "GET",
    path: `${path}/attempts`,
    summary: "The last requests to the target, and its answers",
    action: "read",
    answers: { 200: { description: "The newest first", shape: "AttemptList" } },
    async handle(call) {
      const push = await pushOf(call);
      const subscription = await push.get(call.name);
      // An answer may quote a record.
      guardOf(call)(subscription);
      return call.json(200, { items: (await push.report(subscription)).attempts, next: null });
    },
  }),
];

async function listSubscriptions(call: RouteContext<typeof listFields>): Promise<HttpAnswer> {
  const { prefix = "", contains = "", after = "", limit = 100, status = false } = call.query;
  const push = await pushOf(call);
  const found = (await push.list())
    .filter(({ name }) => name > after && name.startsWith(prefix))
    .filter(({ name }) => name.toLowerCase().includes(contains.toLowerCase()))
    .filter((subscription) => maySee(call, subscription));
  const page = found.slice(0, status ? Math.min(limit, statusesMax) : limit);
  const items = status
    ? await Promise.all(page.map((subscription) => withStatus(call, push, subscription)))
    : page.map((subscription) => jsonOf(call, push, subscription));
  return call.json(200, { items, next: found.length > page.length ? page.at(-1)?.name : null });
}

async function putSubscription(
  call: RouteContext,
  { url, secret: given, from, ...asked }: BodyTypes["NewSubscription"],
): Promise<HttpAnswer> {
  const settings = settingsOf(asked);
  const { group, topics, deadLetterTopic } = settings;
  const { urlFault } = await loadOutbound();
  const fault = urlFault(url);
  const refusal =
    invalid(fault === null ? settingsFault(call.name, settings) : `url ${fault}`) ??
    forbiddenToRead(call, settings) ??
    forbiddenDeadLetters(call, deadLetterTopic);
  if (refusal !== null) return call.refuse(refusal);
  const push = await pushOf(call);
  const wanted = { name: call.name, url, settings, from, secret: given, caller: call.caller };
  const { subscription, secret } = await push.put(wanted, (before) => {
    if (!maySee(call, before))
      throw new Fault("duplicate_resource", `Somebody else has the subscription ${call.name}`);
    guardOf(call)(before);
  });
  audit(call, "put", { group, topics, target: subscription.origin });
  const json = jsonOf(call, push, subscription);
  return secret === null ? call.json(200, json) : call.json(201, { ...json, secret });
}

function settingsOf(
  asked: Omit<BodyTypes["NewSubscription"], "url" | "secret" | "from">,
): Settings {
  const { concurrency, ordered, timeoutMs } = defaults;
  const { deadLetterTopic = null, retry = {} } = asked;
  const attempts = deadLetterTopic === null ? null : defaults.attempts;
  const { minMs = Math.min(defaults.retry.minMs, retry.maxMs ?? Infinity) } = retry;
  return {
    concurrency,
    ordered,
    timeoutMs,
    deadLetterTopic,
    ...asked,
    topics: [...new Set(asked.topics)],
    batch: { ...defaults.batch, ...asked.batch },
    retry: { attempts, minMs, maxMs: Math.max(minMs, defaults.retry.maxMs), ...retry },
  };
}

function settingsFault(name: string, { topics, retry, deadLetterTopic }: Settings): string | null {
  const nameFault = topicNameFault(name);
  if (nameFault !== null) return `Cannot name a subscription so: ${nameFault}`;
  if (topics.length === 0) return "topics must name at least one";
  if (retry.minMs > retry.maxMs) return "retry.minMs must not be above retry.maxMs";
  if (deadLetterTopic === null) return null;
  if (topics.includes(deadLetterTopic) || deadLetterTopic.startsWith("__"))
    return "deadLetterTopic must be neither one of its topics nor an internal one";
  const topicFault = topicNameFault(deadLetterTopic);
  return topicFault === null ? null : `deadLetterTopic is no topic's name: ${topicFault}`;
}

const invalid = (detail: string | null): Refusal | null =>
  detail === null ? null : refuse("invalid_request", detail);

function forbiddenToRead(call: Call, { group, topics }: Settings): Refusal | null {
  return (
    call.forbidden("read", { type: "group", name: group }) ?? call.forbiddenTopics("read", topics)
  );
}

function guardOf(call: Call): Guard {
  return (subscription) => {
    if (!maySee(call, subscription)) throw notFound(call);
    const forbidden = forbiddenToRead(call, subscription.settings);
    if (forbidden === null) return;
    if (forbidden.code !== "topic_authorization_failed") throw faultOf(forbidden);
    // The caller has not named that topic, and perhaps may not see it.
    const detail = `${call.caller.principal} may not read all topics of the subscription ${call.name}`;
    throw new Fault(forbidden.code, detail);
  };
}

async function shown(call: Call, push: Push): Promise<Subscription> {
  const subscription = await push.get(call.name);
  if (maySee(call, subscription)) return subscription;
  throw notFound(call);
}

const maySee = (call: Call, { settings }: Subscription): boolean =>
  call.may("describe", { type: "group", name: settings.group });

const mayChange = (call: Call, { settings: { group, topics } }: Subscription): boolean =>
  call.may("read", { type: "group", name: group }) &&
  topics.every((name) => call.may("read", { type: "topic", name }));

const notFound = ({ name }: Call): Fault =>
  new Fault("subscription_not_found", `There is no subscription ${name}`);

function jsonOf(call: Call, push: Push, subscription: Subscription) {
  const { name, state, owner, origin, settings } = subscription;
  const url = mayChange(call, subscription) ? push.urlOf(subscription) : origin;
  const topics = settings.topics.filter((name) => call.may("describe", { type: "topic", name }));
  return { name, state, owner: owner.principal, url, ...settings, topics };
}

async function withStatus(call: Call, push: Push, subscription: Subscription) {
  const [{ attempts, ...report }, lag] = await Promise.all([
    push.report(subscription),
    lagOf(call, subscription.settings),
  ]);
  const last = attempts.at(0) ?? null;
  // Not null, which means success.
  const isHidden = typeof last?.error === "string" && !mayChange(call, subscription);
  const lastAttempt = isHidden ? { ...last, error: "(hidden)" } : last;
  const json = jsonOf(call, push, subscription);
  const knowsTopics =
    ownerOf(subscription.owner) === ownerOf(call.caller) ||
    json.topics.length === subscription.settings.topics.length;
  const problem = knowsTopics ? report.problem : report.problem && "(hidden)";
  return { ...json, status: { ...report, problem, lag, lastAttempt } };
}

async function lagOf({ services }: Call, { group, topics }: Settings): Promise<number | null> {
  const progress = await (await services.broker.shares()).progress(group);
  if (!progress.ok) return null;
  const lags = progress.partitions.flatMap(({ topic, lag }) => (topics.includes(topic) ? lag : []));
  return lags.includes(-1) ? null : lags.reduce((sum, lag) => sum + lag, 0);
}

function audit({ services, caller, name }: RouteContext, verb: string, more: object = {}): void {
  services.security.audit.changed(caller, `subscription.${verb}`, { name, ...more });
}

const pushOf = ({ services }: Call) => nodePart(services, "push")();
