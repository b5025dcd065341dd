// What the requests of ksqlDB's API have in common: their bodies, and the form of an error.

import { codes, Fault, granted, type Refusal } from "../../../src/errors.ts";
import { limits } from "../../../src/limits.ts";
import { isJsonObject } from "../../../src/registry/exact-json.ts";
import type { SqlRequest } from "../../contract/sql-lines.ts";
import type { HttpAnswer } from "../../http/message.ts";
import { longAsText } from "../json-reader.ts";
import { endTurn, type RequestContext } from "../request-context.ts";
import { respond } from "../response-headers.ts";
import { parseJsonBody, type RouteContext } from "../route-context.ts";

export interface KsqlError {
  readonly "@type": string;
  /** The HTTP status, and two more digits. */
  readonly error_code: number;
  readonly message: string;
}

const errorCodes: Partial<Record<Refusal["code"], number>> = {
  invalid_sql: 40001,
  topic_authorization_failed: 40301,
};

export function errorOf({ code, detail }: Refusal): KsqlError {
  return {
    "@type": "generic_error",
    error_code: errorCodes[code] ?? codes[code].http * 100,
    message: detail,
  };
}

export function answerError(context: RequestContext, error: KsqlError): HttpAnswer {
  const status = Math.floor(error.error_code / 100);
  return answerJson(context, status, error);
}

export const answerJson = (context: RequestContext, status: number, value: unknown): HttpAnswer =>
  respond(context, { status, type: "application/json" }, JSON.stringify(value));

/** Whatever its media type: ksqlDB's manual sends it as curl does, as a form. Throws Fault. */
export async function bodyOf(call: RouteContext): Promise<Record<string, unknown>> {
  const bytes = granted(await call.body());
  endTurn(call.context);
  if (bytes.length > limits.adminBodyBytesMax)
    throw new Fault(
      "body_too_large",
      `A body of this route may have ${limits.adminBodyBytesMax} bytes`,
    );
  call.keep(bytes.length);
  granted(call.lapsed());
  const value = bytes.length === 0 ? {} : granted(parseJsonBody(bytes, longAsText)).value;
  if (isJsonObject(value)) return value;
  throw new Fault("invalid_request", "The body must be a JSON object");
}

/** /ksql and /query name the members in one way, /query-stream in another, and clients mix them. */
export async function requestOf(call: RouteContext): Promise<SqlRequest> {
  const body = await bodyOf(call);
  const sql = body.ksql ?? body.sql;
  if (typeof sql !== "string")
    throw new Fault("invalid_request", 'The body needs a text in "ksql" or "sql"');
  const properties = { ...textsOf(body.streamsProperties), ...textsOf(body.properties) };
  return { sql, properties, variables: textsOf(body.sessionVariables) };
}

function textsOf(object: unknown): Record<string, string> {
  const entries = isJsonObject(object) ? Object.entries(object) : [];
  return Object.fromEntries(
    entries.map(([name, value]) => [
      name,
      typeof value === "string" ? value : JSON.stringify(value),
    ]),
  );
}
