// /v1/webhooks: URLs for senders that have no API key and sign instead. The routes; what they do is loaded at the first call.
// And the other methods of a topic's webhook: PUT, PATCH, and the GET by which senders verify its URL.

import { loadOnRequest } from "../../src/late-load.ts";
import { mediaTypes } from "../contract/names.ts";
import { parseQuery } from "./query-and-headers.ts";
import { respond } from "./response-headers.ts";
import { route, type Route } from "./route.ts";
import { echoOf } from "./webhook-challenges.ts";
import { webhookQuery, writeWebhook } from "./webhook-write.ts";

const settings = loadOnRequest(() => import("./webhook-settings.ts"));
const delivery = loadOnRequest(() => import("./webhook-delivery.ts"));

const one = { path: "/v1/webhooks/{name}", resource: "cluster" } as const;

const ignored = { schema: { type: "string", description: "Ignored" } } as const;

const echoed = { schema: { type: "string", description: "Echoed" } } as const;

const asPost = { ...writeWebhook, summary: "The same as POST, for senders that use this method" };

export const webhookRoutes: readonly Route[] = [
  { ...asPost, id: "putWebhook", method: "PUT" },
  { ...asPost, id: "patchWebhook", method: "PATCH" },
  route({
    id: "verifyWebhook",
    method: "GET",
    path: "/v1/topics/{topic}/webhook",
    summary: "Tell a sender that the webhook's URL is right; nothing is written",
    action: "write",
    resource: "topic",
    byKey: true,
    byNameOnly: true,
    takesBasic: true,
    // Meta and WebSub's hubs; Dropbox. Each sends more beside it, Meta everything in two spellings.
    query: { ...webhookQuery, "hub.challenge": echoed, challenge: echoed },
    takesAnyQuery: true,
    answers: {
      200: {
        description: "The challenge, or nothing",
        shape: null,
        mediaType: mediaTypes.text,
        also: { [mediaTypes.json]: null },
      },
    },
    handle(call) {
      const echo = echoOf(call.context, null);
      if (echo !== null) return respond(call.context, { status: 200, type: echo.type }, echo.text);
      // A device that sends its data by GET must not be told 200.
      const own = parseQuery(call.context.search, { query: webhookQuery });
      if (!own.ok) return call.refuse(own);
      return respond(call.context, { status: 200, type: mediaTypes.text }, "");
    },
  }),
  route({
    ...one,
    id: "listWebhooks",
    method: "GET",
    path: "/v1/webhooks",
    summary: "List the signed webhooks, without their secrets",
    action: "describe",
    answers: { 200: { description: "By name", shape: "WebhookList" } },
    handle: async (call) => (await settings()).listWebhooks(call),
  }),
  route({
    ...one,
    id: "setWebhook",
    method: "PUT",
    summary: "Let a sender write to a topic by its signature",
    action: "alter",
    since: 3,
    bodies: { [mediaTypes.json]: "SetWebhook" },
    answers: {
      200: { description: "Replaced", shape: "Webhook" },
      201: { description: "Made", shape: "Webhook" },
    },
    handle: async (call) => await (await settings()).setWebhook(call),
  }),
  route({
    ...one,
    id: "deleteWebhook",
    method: "DELETE",
    summary: "Take a signed webhook's deliveries no more",
    action: "alter",
    answers: { 200: { description: "Removed", shape: "SecurityChanged" } },
    handle: async (call) => await (await settings()).deleteWebhook(call),
  }),
  route({
    ...one,
    id: "deliverWebhook",
    method: "POST",
    summary: "A sender's delivery: its signature is its credential, and its body one record",
    action: "write",
    resource: "public",
    auditsItself: true,
    takesAnyQuery: true,
    // Some senders set it; their event's own id is what counts.
    headers: { "idempotency-key": ignored },
    bodies: { "*/*": null },
    answers: {
      200: {
        description: "Committed, now or at an earlier delivery; or the echo of a challenge",
        shape: "WebhookAnswer",
        also: { [mediaTypes.text]: null },
      },
    },
    handle: async (call) => await (await delivery()).takeDelivery(call),
  }),
];
