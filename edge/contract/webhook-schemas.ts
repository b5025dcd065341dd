// JSON shapes of signed webhooks that come in: rows of components/schemas (schemas.ts).

import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

const webhookSchemes = ["github", "stripe", "slack", "standard"] as const;
export type WebhookScheme = (typeof webhookSchemes)[number];

export const usualToleranceMs = 300_000;

const text: Schema = { type: "string" };
const scheme: Schema = {
  type: "string",
  enum: webhookSchemes,
  description: "How the sender signs; standard: Standard Webhooks, also as Svix sends them",
};
const toleranceMs: Schema = {
  type: "integer",
  minimum: 1_000,
  maximum: 3_600_000,
  default: usualToleranceMs,
  description: "How far the signed time may be from the node's clock; GitHub signs none",
};
const webhook = answer({
  name: text,
  path: { ...text, description: "What the sender is told to call" },
  topic: text,
  scheme,
  toleranceMs,
  principal: { ...text, description: "Who set it: deliveries are written with that one's rights" },
  secretCount: { type: "integer" },
  sealed: { type: "boolean", description: "The secrets are stored encrypted under seal.key" },
});

export const webhookShapes = {
  SetWebhook: request(
    {
      topic: text,
      scheme,
      secrets: {
        ...listOf({ type: "string", minLength: 1, maxLength: 256 }),
        minItems: 1,
        maxItems: 3,
        description: "As the sender shows them; more than one while it changes. Never shown again",
      },
      toleranceMs,
    },
    ["topic", "scheme", "secrets"],
  ),
  Webhook: webhook,
  WebhookAnswer: {
    description:
      "As of any write; the echo of a challenge (monday.com, Event Grid, Smartsheet); or what Firehose wants",
    anyOf: [
      ref("WriteAnswer"),
      answer({ challenge: text }),
      answer({ validationResponse: text }),
      answer({ smartsheetHookResponse: text }),
      answer({ requestId: text, timestamp: { type: "integer" } }),
    ],
  },
  WebhookList: answer({ items: listOf(webhook) }),
} as const satisfies Record<string, Schema>;

export interface WebhookBodies {
  readonly SetWebhook: {
    readonly topic: string;
    readonly scheme: WebhookScheme;
    readonly secrets: readonly string[];
    readonly toleranceMs?: number;
  };
}
