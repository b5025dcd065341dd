// POST /v1/topics/{topic}/webhook: a write whose sender chooses nothing but the URL.
//
// Left to others: the record (webhook.ts), challenges (webhook-challenges.ts), the write itself (write.ts, ndjson-write.ts).

import type { Refusal } from "../../src/errors.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import type { HttpAnswer } from "../http/message.ts";
import { writeLines } from "./ndjson-write.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields } from "./route.ts";
import { traceField } from "./traces.ts";
import { acknowledge } from "./webhook-acknowledgements.ts";
import { announcesChallenge, echoOf } from "./webhook-challenges.ts";
import { webhookLines, webhookRecord } from "./webhook.ts";
import {
  answers,
  notOfLines,
  planOf,
  refusedOptions,
  writeHeaders,
  writeQuery,
  writeWhole,
  type WriteCall,
} from "./write.ts";

const { receipts: _ofLines, ...ofOne } = writeQuery;

export const webhookQuery = {
  ...ofOne,
  timestamp: { ...ofOne.timestamp, sharesName: true },
  each: {
    schema: {
      type: "string",
      enum: ["body", "line", "item"],
      default: "body",
      description:
        "What a record is: the body, each of its lines, or each item of its JSON list, as log shippers gather them. These are answered when all are written",
    },
  },
} as const satisfies Fields;

export const writeWebhook = route({
  id: "writeWebhook",
  method: "POST",
  path: "/v1/topics/{topic}/webhook",
  summary: "Write any body as one record, or each of its lines or items, with the sender's headers",
  action: "write",
  resource: "topic",
  byKey: true,
  query: webhookQuery,
  takesAnyQuery: true,
  takesBasic: true,
  headers: {
    [headerNames.idempotencyKey]: writeHeaders[headerNames.idempotencyKey],
    [headerNames.trace]: traceField,
  },
  redirects: true,
  bodies: { "*/*": null },
  answers: {
    ...answers,
    200: {
      ...answers[200],
      shape: "WebhookAnswer",
      also: { ...answers[200].also, [mediaTypes.text]: null, "text/xml": null },
    },
  },
  handle: (call) => handleWebhook(call as unknown as WriteCall, call.query.each ?? "body"),
});

/** A webhook's sender chooses neither the form of its body nor its Content-Type: whatever comes is one record. */
async function handleWebhook(call: WriteCall, each: "body" | "line" | "item"): Promise<HttpAnswer> {
  const refused = refusedOptions(call) ?? (each === "body" ? null : notOfLines(call));
  if (refused !== null) return call.refuse(refused);
  if (each === "body" || announcesChallenge(call.context.headers))
    return await writeWebhookBody(call, await call.body());
  const lines = webhookLines(call, each);
  if ("ok" in lines) return call.refuse(lines);
  const plan = { ...planOf(call), ...lines, receipts: "summary", atEnd: true } as const;
  return acknowledge(call, await writeLines(call, plan));
}

/** As one record; a challenge is echoed. `routed` is of the route writeWebhook. */
export async function writeWebhookBody(
  routed: RouteContext,
  body: Uint8Array | Refusal,
): Promise<HttpAnswer> {
  const call = routed as WriteCall;
  const echo = body instanceof Uint8Array ? echoOf(call.context, body) : null;
  if (echo === null || echo.mayBeEvent) {
    const written = await writeWhole(call, webhookRecord, body);
    if (echo === null || written.status !== 200) return acknowledge(call, written);
  }
  Object.assign(call.context.ownHeaders, echo.headers);
  return respond(call.context, { status: 200, type: echo.type }, echo.text);
}
