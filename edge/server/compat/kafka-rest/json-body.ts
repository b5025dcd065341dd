// Bodies of JSON in which records' data stays text, so that no number loses a digit; and readers for their members, beside
// those of the registry (json-fields.ts), which are as lenient as the servers that these APIs come from.

import { freeBytes } from "../../../../src/bytes/free.ts";
import { decodeUtf8, encodeUtf8 } from "../../../../src/bytes/unicode.ts";
import { Fault, granted } from "../../../../src/errors.ts";
import { limits } from "../../../../src/limits.ts";
import { int32, listOf, members, text, type Reader } from "../../../../src/registry/json-fields.ts";
import { JsonFault, TooLong } from "../../json-reader.ts";
import { TooMuch, valuesAtOnce, valuesInSteps, type ValuesWanted } from "../../json-values.ts";
import { takeObjectTurn, weighObjects } from "../../object-turn.ts";
import { endHeavyTurn, endTurn } from "../../request-context.ts";
import type { RouteContext } from "../../route-context.ts";
import { ownStepBytesMin } from "../../steps.ts";
import { withFewestEscapes } from "./json-key.ts";

/** Of what is not records' data: enough for limits.recordsPerRequestMax records with a few headers each. */
const valuesMax = 250_000;
/** Of one record: a header has three. */
const recordValuesMax = 5 * limits.headersPerRecordMax;
/** Partitions or topics that one request names. */
export const placesMax = 1_000;

/** A member's value as it was sent. Never JSON's null. */
export class RawJson {
  readonly text: string;

  constructor(json: string) {
    this.text = json;
  }

  /** null: it is no string. */
  get string(): string | null {
    return this.text.startsWith('"') ? (JSON.parse(this.text) as string) : null;
  }

  /** Without spaces. */
  get compact(): string {
    return /^[[{]/.test(this.text) ? withoutSpaces(this.text) : this.text;
  }

  /** Compact, and with only the escapes that JSON requires. */
  get asKey(): string {
    return withFewestEscapes(this.compact);
  }
}

const [quote, backslash, space] = Array.from('"\\ ', (char) => char.charCodeAt(0));

/** Of well-formed JSON. No regular expression: a string with a million escapes took it seconds, and then it gave up. */
function withoutSpaces(json: string): string {
  const bytes = encodeUtf8(json);
  let length = 0;
  let isText = false;
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes[at];
    if (!isText && byte <= space) continue;
    bytes[length++] = byte;
    if (byte === backslash) bytes[length++] = bytes[++at];
    else if (byte === quote) isText = !isText;
  }
  return length === bytes.length ? json : decodeUtf8(bytes.subarray(0, length))!;
}

/** A body with records; members with one of the names come as RawJson. undefined: there is none. */
export async function recordsBody(http: RouteContext, raw: readonly string[]): Promise<unknown> {
  const bytes = await bytesOf(http);
  if (bytes.length === 0) return undefined;
  const { length } = bytes;
  granted(await takeObjectTurn(http, bytes, limits.partitionsPerTopicMax));
  const wanted = wantedWith(raw);
  const body = await parseLong(http, bytes, wanted);
  weighObjects(http, { bytes: length, objects: wanted.values });
  return body;
}

/** Any other body. undefined: there is none. */
export async function smallBody(http: RouteContext): Promise<unknown> {
  const bytes = await bytesOf(http);
  const { length } = bytes;
  if (length > limits.adminBodyBytesMax) {
    const detail = `This body may have ${limits.adminBodyBytesMax} bytes, got ${length}`;
    throw new Fault("body_too_large", detail);
  }
  if (length === 0) return undefined;
  granted(await takeObjectTurn(http, bytes));
  const body = await parseLong(http, bytes, wantedWith([]));
  // What follows may wait for long, and large writes must not wait with it.
  endTurn(http.context);
  endHeavyTurn(http.context);
  http.context.request.body?.keep(length);
  return body;
}

async function bytesOf(http: RouteContext): Promise<Uint8Array> {
  // Clients name a Content-Type for every request, with a body or without.
  if (http.context.request.body === null) return new Uint8Array(0);
  const bytes = granted(await http.body());
  // The caller chose how long the body took.
  granted(http.lapsed());
  return bytes;
}

/** One record, in one go. Throws the Fault invalid_request, or message_too_large. */
export function parseJson(bytes: Uint8Array, raw: readonly string[]): unknown {
  try {
    return valuesAtOnce(textOf(bytes), { ...wantedWith(raw), valuesMax: recordValuesMax });
  } catch (thrown) {
    throw faultOf(thrown);
  }
}

/** A whole body, in steps. The bytes are used up. */
async function parseLong(http: RouteContext, bytes: Uint8Array, wanted: ValuesWanted) {
  const json = textOf(bytes);
  freeBytes(bytes);
  if (json.length > ownStepBytesMin) await http.step();
  return await valuesInSteps(json, wanted, () => http.step()).catch((thrown: unknown) => {
    throw faultOf(thrown);
  });
}

function textOf(bytes: Uint8Array): string {
  const json = decodeUtf8(bytes);
  if (json === null) throw new Fault("invalid_request", "The body is not valid UTF-8");
  return json;
}

/** It counts the values that it was shown. */
const wantedWith = (raw: readonly string[]): ValuesWanted & { values: number } => ({
  valuesMax,
  values: 0,
  own(reader, name, kind) {
    this.values += 1;
    if (kind === "null" || !raw.includes(name)) return undefined;
    reader.rawMax = kind === "text" ? Infinity : limits.jsonValueCharsMax;
    return new RawJson(reader.raw());
  },
});

function faultOf(thrown: unknown): unknown {
  if (thrown instanceof JsonFault)
    return new Fault("invalid_request", `The body is not JSON: ${thrown.message}`);
  if (thrown instanceof TooMuch)
    return new Fault("invalid_request", `The body is too large: ${thrown.message}`);
  if (!(thrown instanceof TooLong)) return thrown;
  const detail = `A key or value that is no string may have ${limits.jsonValueCharsMax} characters`;
  return new Fault("message_too_large", detail);
}

export const rawJson: Reader<RawJson> = (value) => value as RawJson;

/** An offset, a time or a length: 0 to 2^53, also as text. */
export const natural: Reader<number> = (value, at) => {
  const number = typeof value === "string" && /^\d+$/.test(value) ? Number(value) : value;
  if (typeof number === "number" && Number.isSafeInteger(number) && number >= 0) return number;
  throw new Fault("invalid_request", `${at} must be a whole number that is not negative`);
};

export interface Place {
  readonly topic: string;
  readonly partition: number;
}

export const place: Reader<Place> = (value, at) => {
  const { topic, partition } = members(value, at);
  return { topic: text(topic, "topic"), partition: int32(partition, "partition") };
};

export const placedOffset: Reader<Place & { readonly offset: number }> = (value, at) => {
  return { ...place(value, at), offset: natural(members(value, at)["offset"], "offset") };
};

export function listUpTo<T>(itemsMax: number, item: Reader<T>): Reader<readonly T[]> {
  return (value, at) => {
    if (!Array.isArray(value) || value.length <= itemsMax) return listOf(item)(value, at);
    throw new Fault("invalid_request", `${at} may have ${itemsMax} items, got ${value.length}`);
  };
}
