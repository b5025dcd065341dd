// A group's configs under Kafka's names: how long its leases last, how often a record is tried, where dead letters go.

import { deadLetterConfig, makesCopies, readsOnly } from "../../src/broker/shares.ts";
import { doubted, refuse, type Refusal } from "../../src/errors.ts";
import type { HttpAnswer } from "../http/message.ts";
import { askGroup, changeGroup } from "./group-requests.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";
import { configChanges } from "./topics.ts";

const configs = {
  path: "/v1/groups/{group}/configs",
  resource: "group",
  answers: { 200: { description: "All that a group has", shape: "GroupConfigs" } },
} as const;

export const groupConfigRoutes: readonly Route[] = [
  route({
    ...configs,
    id: "listGroupConfigs",
    method: "GET",
    summary: "A group's configs, also before it is made",
    action: "describe_configs",
    handle: listConfigs,
  }),
  route({
    ...configs,
    id: "alterGroupConfigs",
    method: "PATCH",
    summary: "Set a group's configs; null resets one",
    action: "alter_configs",
    json: "AlterConfigs",
    async handle(call, body) {
      const changes = Object.entries(configChanges(body)).map(([name, value]) => ({ name, value }));
      const topic = String(body[deadLetterConfig] ?? "");
      const forbidden =
        forbiddenDeadLetters(call, topic) ??
        (changes.some(makesCopies) ? await forbiddenCopies(call) : null);
      if (forbidden !== null) return call.refuse(forbidden);
      const asked = { groupId: call.group, changes, validateOnly: false };
      const outcome = await changeGroup(call, { kind: "alterConfigs", ...asked });
      return outcome.ok ? await listConfigs(call, doubted) : call.refuse(outcome);
    },
  }),
];

/** The node writes dead letters with its own rights, and makes their topic: who names it needs both. */
export function forbiddenDeadLetters(
  call: RouteContext,
  topic: string | null | undefined,
): Refusal | null {
  if (!topic) return null;
  const resource = { type: "topic", name: topic } as const;
  const isNew = call.services.broker.topics.named(topic) === null;
  return call.forbidden("write", resource) ?? (isNew ? call.forbidden("create", resource) : null);
}

async function forbiddenCopies(call: RouteContext): Promise<Refusal | null> {
  const mayRead = (name: string): boolean => call.may("read", { type: "topic", name });
  const mayReadAll = await readsOnly(await call.services.broker.shares(), call.group, mayRead);
  if (mayReadAll !== false) return mayReadAll === true ? null : mayReadAll;
  const detail = `Who has records copied into dead letters must be allowed to read all that ${call.group} reads`;
  return refuse("topic_authorization_failed", detail);
}

async function listConfigs(call: RouteContext, told = (why: Refusal) => why): Promise<HttpAnswer> {
  const answer = await askGroup(call, { kind: "describeConfigs", groupId: call.group });
  if (!answer.ok) return call.refuse(told(answer));
  const items = answer.configs.map(({ name, value, isOwn }) => {
    return { name, value, source: isOwn ? "group" : "default" };
  });
  return call.json(200, { items, next: null });
}
