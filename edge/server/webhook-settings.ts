// Signed webhooks as the cluster keeps them: a table of its metadata, which every node has in memory.
//
// Promise: no answer shows a secret, and with seal.key none is stored in the clear. Handlers throw a Fault for a refusal.

import { catchUpWith } from "../../src/broker/late-metadata.ts";
import { clipped } from "../../src/clipped.ts";
import { table } from "../../src/cluster/security-state.ts";
import { Fault, granted } from "../../src/errors.ts";
import { isSealed, seal } from "../../src/sealed-secrets.ts";
import { adminUser, isSuperUser } from "../../src/security/principals.ts";
import { usualToleranceMs, type WebhookBodies } from "../contract/webhook-schemas.ts";
import type { HttpAnswer } from "../http/message.ts";
import { unknownTopic } from "./positions.ts";
import type { RouteContext } from "./route-context.ts";
import { keyOf, slipIn } from "./webhook-schemes.ts";

export type Webhook = Required<WebhookBodies["SetWebhook"]> & { readonly principal: string };

const webhooks = table<Webhook>("webhooks");

export function listWebhooks(call: RouteContext): HttpAnswer {
  const rows = call.services.security.rows(webhooks);
  return call.json(200, {
    items: [...rows.keys()].sort().map((name) => shown(name, rows.get(name)!)),
  });
}

export async function setWebhook(call: RouteContext): Promise<HttpAnswer> {
  const { name, caller, services } = call;
  const { security, broker, options } = services;
  const asked = granted(await call.jsonBody("SetWebhook")).value;
  const { topic, scheme, toleranceMs = usualToleranceMs } = asked;
  if (!/^\w[\w.-]{0,99}$/.test(name))
    throw new Fault(
      "invalid_request",
      "A webhook's name has 1 to 100 of a-z, A-Z, 0-9, _, . and -",
    );
  for (const slip of asked.secrets.map((secret) => slipIn(scheme, secret)))
    if (slip !== null) throw new Fault("invalid_request", `A secret ${slip}`);
  // A sealed text would be opened, and another's secret could be put to use so.
  if (asked.secrets.some((secret) => isSealed(secret) || keyOf(scheme, secret) === null))
    throw new Fault("invalid_request", `A secret is not as ${scheme} webhooks have them`);
  granted(call.forbiddenTopics("write", [topic]));
  granted(await catchUpWith(broker, [{ topic }]));
  if (broker.topics.named(topic) === null) granted(unknownTopic(call, topic));
  const secrets = asked.secrets.map((secret) => seal(secret, options.secrets ?? null));
  const principal = isSuperUser(caller.principal) ? adminUser : caller.principal;
  const webhook = { topic, scheme, secrets, toleranceMs, principal };
  const isNew = !security.rows(webhooks).has(name);
  granted(await security.change([webhooks.put(name, webhook)]));
  return call.json(isNew ? 201 : 200, shown(name, webhook));
}

export async function deleteWebhook(call: RouteContext): Promise<HttpAnswer> {
  granted(await call.services.security.catchUp());
  webhookOf(call);
  const { unheard } = granted(await call.services.security.change([webhooks.remove(call.name)]));
  return call.json(200, { unheard });
}

/** The one that the path names. The same object until it is set anew. */
export function webhookOf({ services, name }: RouteContext): Webhook {
  const webhook = services.security.rows(webhooks).get(name);
  if (webhook !== undefined) return webhook;
  throw new Fault("resource_not_found", `There is no webhook ${clipped(name)}`);
}

function shown(name: string, { secrets, ...webhook }: Webhook) {
  const path = `/v1/webhooks/${name}`;
  return { name, path, ...webhook, secretCount: secrets.length, sealed: secrets.every(isSealed) };
}
