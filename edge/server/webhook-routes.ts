// /v1/webhooks: URLs for senders that have no API key and sign instead. The routes; what they do is loaded at the first call.

import { mediaTypes } from "../contract/names.ts";
import { route, type Route } from "./route.ts";

const settings = () => import("./webhook-settings.ts");

const one = { path: "/v1/webhooks/{name}", resource: "cluster", query: {}, headers: {} } as const;

export const webhookRoutes: readonly Route[] = [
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
    headers: { "idempotency-key": { schema: { type: "string", description: "Ignored" } } },
    bodies: { "*/*": null },
    answers: {
      200: {
        description: "Committed, now or at an earlier delivery; or the echo of Slack's challenge",
        shape: "WriteAnswer",
        also: { [mediaTypes.text]: null },
      },
    },
    handle: async (call) => await (await import("./webhook-delivery.ts")).takeDelivery(call),
  }),
];
