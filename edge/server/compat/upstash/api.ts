// Upstash's Kafka REST API below /compat/upstash. Loaded at the first request for it.
//
// Every answer has a body of JSON, for its client parses each; an error is {result, error, status}.

import { Buffer } from "node:buffer";
import { codes, Fault } from "../../../../src/errors.ts";
import { RegistryError } from "../../../../src/registry/errors.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { answerCompat } from "../../compat-route.ts";
import type { RequestContext } from "../../request-context.ts";
import { respond } from "../../response-headers.ts";
import type { Services } from "../../services.ts";
import { tableOf, type Operation } from "../kafka-rest/operation.ts";
import { consumerOperations } from "./consumers.ts";
import { produceOperations } from "./produce.ts";
import { topicOperations } from "./topics.ts";

export const operations: readonly Operation[] = [
  ...produceOperations,
  ...topicOperations,
  ...consumerOperations,
];

const prefix = "/compat/upstash";
const table = tableOf({ id: "upstash", prefix }, operations);
const notFound = "Upstash's Kafka API has no such operation";

/** Rejects only for a bug. */
export async function answerUpstash(
  services: Services,
  context: RequestContext,
): Promise<HttpAnswer> {
  try {
    return await answerCompat(services, withQueryLogin(context), { table, notFound });
  } catch (thrown) {
    if (!(thrown instanceof Fault || thrown instanceof RegistryError)) throw thrown;
    const status = thrown instanceof Fault ? codes[thrown.code].http : 400;
    const error = { result: "Error", error: thrown.message, status };
    return respond(context, { status, type: "application/json" }, JSON.stringify(error));
  }
}

/** Senders of webhooks take a URL and no header. The context stays the same object: the door ends its turn. */
function withQueryLogin(context: RequestContext): RequestContext {
  if (!context.path.startsWith(`${prefix}/webhook`)) return context;
  const password = new URLSearchParams(context.search).get("pass");
  if (password === null) return context;
  const authorization = `Basic ${Buffer.from(`:${password}`).toString("base64")}`;
  return Object.assign(context, { headers: { authorization, ...context.headers } });
}
