// One call of S2's API: the names in it, the caller's rights on them, and its JSON.
//
// Rights on a stream are those on its topic, and rights on a basin those on the name that its topics begin with (src/s2/names.ts).
// Everything here throws an S2Error or a Fault.

import type { Action } from "../../../../src/authorize.ts";
import { parseAnyNames } from "../../../../src/bytes/numeric-names.ts";
import { decodeUtf8 } from "../../../../src/bytes/unicode.ts";
import { clipped } from "../../../../src/clipped.ts";
import { granted } from "../../../../src/errors.ts";
import type { StreamName } from "../../../../src/s2/catalog.ts";
import { s2Error } from "../../../../src/s2/errors.ts";
import { topicOf } from "../../../../src/s2/names.ts";
import type { S2 } from "../../../../src/s2/s2.ts";
import type { Schema } from "../../../contract/json-schema.ts";
import { parseInSteps, TooMuch, type ValuesWanted } from "../../json-values.ts";
import { takeObjectTurn } from "../../object-turn.ts";
import type { RouteContext } from "../../route-context.ts";
import { throttle } from "../../throttling.ts";
import { faultsOf } from "../../validate.ts";

export interface Call {
  readonly http: RouteContext;
  readonly s2: S2;
  readonly query: URLSearchParams;
  /** The basin or stream that the path names; "" where it names none. */
  readonly name: string;
}

/** Of a batch whose every byte is escaped. */
const batchBodyBytesMax = 7 * 1_048_576;
const otherBodyBytesMax = 16_384;

export function basinOf({ http }: Call): string {
  const basin = http.context.headers["s2-basin"];
  if (basin !== undefined) return basin;
  throw s2Error("bad_header", "The header s2-basin is missing: set the SDK's basin endpoint");
}

export function demand({ http }: Call, action: Action, topic: string): void {
  granted(http.forbiddenTopics(action, [topic]));
}

/** The stream that the call names, if the caller may do that to it. */
export function streamFor(call: Call, action: Action, name = call.name): StreamName {
  const basin = basinOf(call);
  demand(call, action, topicOf(basin, name));
  return { basin, name };
}

/** Before a topic is made or deleted. */
export async function payForMutation({ http }: Call): Promise<void> {
  granted(await throttle(http, "controller_mutation_rate"));
  http.charge("controller_mutation_rate", 1);
}

export async function bodyOf({ http }: Call): Promise<Uint8Array> {
  const bytes = granted(await http.body());
  const bodyBytesMax = http.route.action === "write" ? batchBodyBytesMax : otherBodyBytesMax;
  if (bytes.length > bodyBytesMax)
    throw s2Error("invalid", `A body has ${bodyBytesMax} bytes at most`);
  // The caller chose how long the body took.
  granted(http.lapsed());
  return bytes;
}

/** The body, which has the schema's shape; none, and null, count as {}. */
export async function jsonOf(call: Call, schema: Schema): Promise<object> {
  return shaped((await parsed(call, await bodyOf(call))) ?? {}, schema, "body");
}

/** The header's JSON, which has the schema's shape; none, and null, count as {}. */
export function headerJsonOf({ http }: Call, name: string, schema: Schema): object {
  let value: unknown;
  try {
    value = parseAnyNames(http.context.headers[name] ?? "null");
  } catch {
    throw s2Error("bad_header", `The header ${name} is not JSON`);
  }
  return shaped(value ?? {}, schema, name);
}

function shaped(value: object, schema: Schema, name: string): object {
  const [fault] = faultsOf(schema, value, name);
  if (fault === undefined) return value;
  throw s2Error("invalid", fault);
}

const wanted: ValuesWanted = {
  // Enough for a batch with all the records and headers that it may have.
  valuesMax: 100_000,
  // A record's body is not kept as text, so it needs no copy.
  own: (reader, name, kind) => (name === "body" && kind === "text" ? reader.string() : undefined),
};

async function parsed({ http }: Call, bytes: Uint8Array): Promise<unknown> {
  if (bytes.length === 0) return null;
  granted(await takeObjectTurn(http, bytes));
  try {
    return await parseInSteps(decodeUtf8(bytes) ?? "", wanted, () => http.step());
  } catch (thrown) {
    if (thrown instanceof TooMuch)
      throw s2Error("invalid", `The body is too large: ${thrown.message}`);
    throw s2Error("bad_json", "The body is not JSON");
  }
}

/** S2's have 64 bits; beyond 2^53 they are rounded, which no sequence number reaches. */
export function numberOf({ query }: Call, name: string): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  if (/^\d{1,20}$/.test(text)) return Number(text);
  throw s2Error("bad_query", `${name} must be a whole number, got ${clipped(text)}`);
}
