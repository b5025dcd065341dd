// Between bodies and records: a stream of JSON has a record for each message, any other has one for each append.

import { Buffer } from "node:buffer";
import { joinBytes } from "../../../../src/bytes/join.ts";
import {
  decodeUtf8,
  decodeUtf8Lenient,
  encodeUtf8,
  encodeUtf8Into,
} from "../../../../src/bytes/unicode.ts";
import { streamLimits } from "../../../../src/durable-streams/limits.ts";
import { isJsonType, mediaTypeOf } from "../../../../src/durable-streams/names.ts";
import { invalid, Rejection } from "../../../../src/durable-streams/rejection.ts";
import { granted } from "../../../../src/errors.ts";
import { takeTurn } from "../../body.ts";
import { isJson, JsonFault, JsonReader } from "../../json-reader.ts";
import { endTurn } from "../../request-context.ts";
import type { RouteContext } from "../../route-context.ts";

const messagesPerStep = 8_192;
/** What a message weighs beside its text until it is written: a view and a record. */
const messageBytes = 256;

/** None for an empty body, and for an empty list. Messages keep their text, so no number loses a digit. Many are read in steps,
 *  and the request then has a turn for what they weigh. */
export async function valuesOf(
  http: RouteContext,
  body: Uint8Array,
  contentType: string,
): Promise<Uint8Array[]> {
  const { appendBytesMax } = streamLimits;
  if (body.length > appendBytesMax) throw tooLarge(`${appendBytesMax} bytes, got ${body.length}`);
  if (body.length === 0) return [];
  if (!isJsonType(contentType)) return [body];
  const { bytes, ends } = await messagesOf(http, body);
  if (ends.length > messagesPerStep) {
    const size = { bytes: body.length + ends.length * messageBytes, heldBytes: 2 * body.length };
    endTurn(http.context);
    granted((await takeTurn(http.services, http.context, size)) ?? {});
  }
  const values: Uint8Array[] = [];
  for (let start = 0; values.length < ends.length; start = ends[values.length - 1])
    if (values.push(bytes.subarray(start, ends[values.length])) % messagesPerStep === 0)
      await http.step();
  if (values.length > messagesPerStep) await http.step();
  return values;
}

/** Their texts one behind another, and where each ends. */
async function messagesOf(http: RouteContext, body: Uint8Array) {
  const text = decodeUtf8(body);
  if (text === null) throw invalid("The body is not valid UTF-8");
  const reader = new JsonReader(text);
  const bytes = new Uint8Array(body.length);
  const ends: number[] = [];
  const take = (): number => ends.push(encodeUtf8Into(reader.raw(), bytes, ends.at(-1) ?? 0));
  try {
    if (reader.kind() === "list") {
      reader.open("list");
      while (reader.more("list", ends.length === 0)) {
        if (take() > streamLimits.appendMessagesMax)
          throw tooLarge(`${streamLimits.appendMessagesMax} messages`);
        if (ends.length % messagesPerStep === 0) await http.step();
      }
    } else take();
    reader.finish();
  } catch (thrown) {
    throw thrown instanceof JsonFault ? invalid(`The body is not JSON: ${thrown.message}`) : thrown;
  }
  return { bytes, ends };
}

const tooLarge = (most: string) => new Rejection("PAYLOAD_TOO_LARGE", `An append may have ${most}`);

export function bodyOf(values: readonly Uint8Array[], contentType: string): string | Uint8Array {
  return isJsonType(contentType) ? listOf(values) : joinBytes(values);
}

/** bodyOf() for the values of many pages, in owned pieces. */
export async function* piecesOf(
  pages: AsyncIterable<readonly Uint8Array[]>,
  contentType: string,
): AsyncGenerator<Uint8Array, void> {
  if (!isJsonType(contentType)) {
    for await (const values of pages) yield joinBytes(values);
    return;
  }
  yield encodeUtf8("[");
  let separator = "";
  for await (const values of pages) {
    if (values.length === 0) continue;
    yield encodeUtf8(separator + itemsOf(values));
    separator = ",";
  }
  yield encodeUtf8("]");
}

const listOf = (values: readonly Uint8Array[]): string => `[${itemsOf(values)}]`;

/** What another door wrote that is not JSON becomes a string: one such record must not stop every reader for good. */
function itemsOf(values: readonly Uint8Array[]): string {
  const texts = values.map(decodeUtf8Lenient);
  return texts.map((text) => (isJson(text) ? text : JSON.stringify(text))).join(",");
}

/** Server-sent events can carry only text. */
export const needsBase64 = (contentType: string): boolean =>
  !isJsonType(contentType) && !mediaTypeOf(contentType).startsWith("text/");

/** For one connection: the text of each page's event. */
export function eventTexts(contentType: string): (values: readonly Uint8Array[]) => string {
  if (isJsonType(contentType)) return listOf;
  if (needsBase64(contentType)) return (values) => Buffer.concat(values).toString("base64");
  // An append may end in the middle of a character.
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  return (values) => decoder.decode(joinBytes(values), { stream: true });
}
