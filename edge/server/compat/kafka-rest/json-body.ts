// Bodies of JSON in which records' data stays text, so that no number loses a digit; and readers for their members, beside
// those of the registry (json-fields.ts), which are as lenient as the servers that these APIs come from.

import { decodeUtf8, encodeUtf8 } from "../../../../src/bytes/unicode.ts";
import { Fault, granted } from "../../../../src/errors.ts";
import { limits } from "../../../../src/limits.ts";
import { int32, listOf, members, text, type Reader } from "../../../../src/registry/json-fields.ts";
import { JsonFault, JsonReader } from "../../json-reader.ts";
import { endTurn } from "../../request-context.ts";
import type { RouteContext } from "../../route-context.ts";

/** Of what is not records' data: enough for limits.recordsPerRequestMax records with a few headers each. */
const valuesMax = 250_000;
const depthMax = 8;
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

  /** Without spaces: a key must find its partition however it was laid out. */
  get compact(): string {
    return /^[[{]/.test(this.text) ? withoutSpaces(this.text) : this.text;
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
  return bytes.length === 0 ? undefined : parseJson(bytes, raw);
}

/** Any other body. undefined: there is none. */
export async function smallBody(http: RouteContext): Promise<unknown> {
  const bytes = await bytesOf(http);
  // What follows may wait for long, and large writes must not wait with it.
  endTurn(http.context);
  if (bytes.length > limits.adminBodyBytesMax) {
    const detail = `This body may have ${limits.adminBodyBytesMax} bytes, got ${bytes.length}`;
    throw new Fault("body_too_large", detail);
  }
  http.context.request.body?.keep(bytes.length);
  return bytes.length === 0 ? undefined : parseJson(bytes, []);
}

async function bytesOf(http: RouteContext): Promise<Uint8Array> {
  // Clients name a Content-Type for every request, with a body or without.
  if (http.context.request.body === null) return new Uint8Array(0);
  const bytes = granted(await http.body());
  // The caller chose how long the body took.
  granted(http.lapsed() ?? {});
  return bytes;
}

/** Throws the Fault invalid_request. */
export function parseJson(bytes: Uint8Array, raw: readonly string[]): unknown {
  const json = decodeUtf8(bytes);
  if (json === null) throw new Fault("invalid_request", "The body is not valid UTF-8");
  const reader = new JsonReader(json);
  let values = 0;
  function read(depth: number, name: string): unknown {
    if (++values > valuesMax) reader.fail(`at most ${valuesMax} values`);
    const kind = reader.kind();
    if (kind !== "null" && raw.includes(name)) return new RawJson(reader.raw());
    if (kind !== "object" && kind !== "list") return reader.scalar(kind);
    if (depth === depthMax) reader.fail(`at most ${depthMax} levels`);
    reader.open(kind);
    const entries: [string, unknown][] = [];
    while (reader.more(kind, entries.length === 0)) {
      const member = kind === "object" ? reader.name() : "";
      entries.push([member, read(depth + 1, member)]);
    }
    return kind === "object" ? Object.fromEntries(entries) : entries.map(([, value]) => value);
  }
  try {
    reader.passMark();
    const value = read(0, "");
    reader.finish();
    return value;
  } catch (thrown) {
    if (!(thrown instanceof JsonFault)) throw thrown;
    throw new Fault("invalid_request", `The body is not JSON: ${thrown.message}`);
  }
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
