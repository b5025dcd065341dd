// Parses what stands beside the body: query and request headers, by the route's own declaration.
//
// Promise: an unknown or repeated name, a wrong value or broken percent-encoding is refused with the nearest name,
// never passed over. Nothing is guessed: "1e3" is no integer, "" is no number.

import { clipped } from "../../src/clipped.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import type { Schema } from "../contract/json-schema.ts";
import { sessionSchema } from "../contract/session.ts";
import { consistencyPattern, headerNames, ownHeaderPrefix } from "../contract/names.ts";
import type { Field, Fields, Route } from "./route.ts";
import { faultsOf, unknownName } from "./validate.ts";
import type { HeaderTable } from "../http/message.ts";

type Value = string | number | boolean;
export type Values = Readonly<Record<string, Value | readonly Value[] | undefined>>;
type Outcome = { readonly ok: true; readonly values: Values } | Refusal;

const nothing: Outcome = { ok: true, values: {} };

/** Headers that every route takes. */
export const commonHeaders = {
  [headerNames.requestId]: { schema: { type: "string" } },
  [headerNames.consistency]: {
    schema: {
      type: "string",
      pattern: consistencyPattern.source,
      description:
        "How fresh a read must be. leader (the default): as the partition's leader has it. linearizable: as it has it after a majority has confirmed that it leads. local: as the node that was asked has it, which may lag behind. bounded=5s (or 2m, 1h): local if that is no older, else linearizable.",
    },
  },
  [headerNames.session]: {
    schema: {
      ...sessionSchema,
      description:
        "The Rivulet-Session of an earlier answer, of any node: this answer has seen at least what that one saw or wrote of the topic, whatever Rivulet-Consistency says. What the node lacks is waited for; session_ahead_of_log: it is gone. Of several topics: joined by commas.",
    },
  },
  [headerNames.forward]: {
    schema: {
      type: "boolean",
      description:
        "false: a request that is for one partition, which another node leads, is answered 307 with that node's URL before its body is read. A body that is streamed, and a request whose leader is not known, is forwarded all the same, as every request is without this header.",
    },
  },
} as const satisfies Fields;

export function parseQuery(
  search: string,
  { query: declared, takesAnyQuery }: Pick<Route, "query" | "takesAnyQuery">,
): Outcome {
  if (search === "") return missingOf(declared, {}) ?? nothing;
  const values: Record<string, Value | Value[]> = Object.create(null);
  for (const part of search.split("&")) {
    // jQuery and others add `_=TIME` to get past caches.
    if (part === "" || part.startsWith("_=")) continue;
    if (takesAnyQuery === true && fieldOf(declared, part.split("=", 1)[0]) === undefined) continue;
    const pair = decodePair(part);
    if (pair === null) return bad(`Query "${clipped(part)}" is not percent-encoded UTF-8`);
    const fault = keep(values, declared, pair);
    const isCallers = takesAnyQuery === true && fieldOf(declared, pair[0])?.sharesName === true;
    if (fault !== null && !isCallers) return bad(fault);
  }
  return missingOf(declared, values) ?? { ok: true, values };
}

/** The declared headers and the common ones; a Rivulet-* header that is neither is refused. */
export function parseHeaders(headers: HeaderTable, declared: Fields): Outcome {
  const values: Record<string, Value> = {};
  for (const name in headers) {
    const field = fieldOf(declared, name) ?? fieldOf(commonHeaders, name);
    if (field === undefined) {
      if (name.startsWith(ownHeaderPrefix)) return unknownHeader(name, declared);
      if (name !== headerNames.idempotencyKey) continue;
      return bad("Idempotency-Key is for writing records; this route does not take it");
    }
    if (name === headerNames.requestId) continue;
    const parsed = valueOf(field.schema, headers[name], name);
    if (typeof parsed === "object")
      return bad(
        name === headerNames.consistency
          ? `${name} must be one of local, bounded=5s (whole s, m or h), leader, linearizable; got "${clipped(headers[name])}"`
          : parsed.fault,
      );
    values[name] = parsed;
  }
  return { ok: true, values };
}

/** Names come from strangers: "constructor" is none of ours. */
function fieldOf(declared: Fields, name: string): Field | undefined {
  return Object.hasOwn(declared, name) ? declared[name] : undefined;
}

const partitionHeaders = new Set<string>([
  headerNames.fence,
  headerNames.expectedOffset,
  headerNames.producerId,
  headerNames.producerEpoch,
  headerNames.producerSequence,
]);

function unknownHeader(name: string, declared: Fields): Outcome {
  if (partitionHeaders.has(name))
    return bad(
      `${name} is for POST /v1/topics/{topic}/partitions/{partition}/records; this route does not take it`,
    );
  const known = [...Object.keys(declared), ...Object.keys(commonHeaders)];
  return bad(unknownName("header", name, known));
}

function bad(detail: string): Refusal {
  return refuse("invalid_request", detail);
}

const decode = (text: string): string => decodeURIComponent(text.replaceAll("+", " "));

function decodePair(part: string): readonly [string, string] | null {
  const at = part.indexOf("=");
  const name = at < 0 ? part : part.slice(0, at);
  const value = at < 0 ? "" : part.slice(at + 1);
  if (!part.includes("%") && !part.includes("+")) return [name, value];
  try {
    return [decode(name), decode(value)];
  } catch {
    return null;
  }
}

/** Puts one pair into the values; what is wrong with it, or null. */
function keep(
  values: Record<string, Value | Value[]>,
  declared: Fields,
  [name, text]: readonly [string, string],
): string | null {
  const field = fieldOf(declared, name);
  if (field === undefined) return unknownName("query parameter", name, Object.keys(declared));
  const parsed = valueOf(field.schema, text, name);
  if (typeof parsed === "object") return parsed.fault;
  const before = values[name];
  if (field.repeated === true) {
    if (before === undefined) values[name] = [parsed];
    else (before as Value[]).push(parsed);
    return null;
  }
  if (before !== undefined) return `Query parameter ${name} comes twice, only one is wanted`;
  values[name] = parsed;
  return null;
}

function valueOf(schema: Schema, text: string, name: string): Value | { readonly fault: string } {
  const value = convert(schema, text);
  const faults = faultsOf(schema, value, name);
  return faults.length === 0 ? value : { fault: faults[0] };
}

/** The text as the declared type; left as it is when it is not of it, so that the check names it. */
function convert(schema: Schema, text: string): Value {
  if (schema.type === "integer" && /^-?(?:0|[1-9]\d{0,15})$/.test(text)) return Number(text);
  // Python and .NET write True.
  if (schema.type === "boolean" && /^(?:true|false)$/i.test(text))
    return text.toLowerCase() === "true";
  return text;
}

function missingOf(declared: Fields, values: Values): Refusal | null {
  for (const name in declared) {
    if (declared[name].required === true && values[name] === undefined) {
      return bad(`query parameter ${name} is missing`);
    }
  }
  return null;
}
