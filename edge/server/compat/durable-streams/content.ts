// Between bodies and records: a stream of JSON has a record for each message, any other has one for each append.

import { Buffer } from "node:buffer";
import { joinBytes } from "../../../../src/bytes/join.ts";
import {
  decodeUtf8,
  decodeUtf8Cheaply,
  encodeUtf8,
  encodeUtf8Into,
} from "../../../../src/bytes/unicode.ts";
import { streamLimits } from "../../../../src/durable-streams/limits.ts";
import { isJsonType, mediaTypeOf } from "../../../../src/durable-streams/names.ts";
import { invalid, Rejection } from "../../../../src/durable-streams/rejection.ts";
import { granted } from "../../../../src/errors.ts";
import { lenientText } from "../../json-escape.ts";
import { isJson, JsonFault, JsonReader } from "../../json-reader.ts";
import { takeObjectTurn, weighObjects } from "../../object-turn.ts";
import type { RouteContext } from "../../route-context.ts";

const { messagesPerStep } = streamLimits;
/** Of an answer, made between two looks at the clock. */
const pieceChars = 8_192;

/** None for an empty body, and for an empty list. Messages keep their text, so no number loses a digit. Many are read in steps,
 *  and the request has a turn for what they weigh. */
export async function valuesOf(
  http: RouteContext,
  body: Uint8Array,
  contentType: string,
): Promise<Uint8Array[]> {
  const { appendBytesMax } = streamLimits;
  if (body.length > appendBytesMax) throw tooLarge(`${appendBytesMax} bytes, got ${body.length}`);
  if (body.length === 0) return [];
  if (!isJsonType(contentType)) return [body];
  granted(await takeObjectTurn(http, body));
  const { bytes, ends } = await messagesOf(http, body);
  // A view and a record each.
  weighObjects(http, { bytes: body.length, objects: 2 * ends.length });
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

/** A page as it is sent, in owned pieces. */
export type Render = (values: readonly Uint8Array[]) => Iterable<Uint8Array>;

/** For one answer: the bytes of each of its pages. Those of JSON are a list once they stand between "[" and "]". */
export function bodyRender(contentType: string): Render {
  if (!isJsonType(contentType)) return (values) => [joinBytes(values)];
  const items = itemTexts();
  return (values) => Iterator.from(items(values)).map(encodeUtf8);
}

/** Messages with commas between them, also between those of two calls, a few in each text. What another door wrote that is
 *  not JSON becomes a string: one such record must not stop every reader for good. */
function itemTexts() {
  let separator = "";
  return function* (values: readonly Uint8Array[]): Generator<string> {
    let items = "";
    for (const value of values) {
      const text = decodeUtf8Cheaply(value);
      items += separator + (isJson(text) ? text : JSON.stringify(lenientText(value)));
      separator = ",";
      if (items.length < pieceChars) continue;
      yield items;
      items = "";
    }
    if (items !== "") yield items;
  };
}

/** Server-sent events can carry only text. */
export const needsBase64 = (contentType: string): boolean =>
  !isJsonType(contentType) && !mediaTypeOf(contentType).startsWith("text/");

/** For one connection: the event `data` of each page that has values. */
export function eventRender(contentType: string): Render {
  // An append may end in the middle of a character, or of a CRLF.
  let isBehindCr = false;
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  function* textsOf(values: readonly Uint8Array[]): Generator<string> {
    if (isJsonType(contentType)) {
      yield "[";
      yield* itemTexts()(values);
      yield "]";
    } else if (needsBase64(contentType)) yield Buffer.concat(values).toString("base64");
    else {
      const all = decoder.decode(joinBytes(values), { stream: true });
      const text = isBehindCr && all.startsWith("\n") ? all.slice(1) : all;
      isBehindCr = all.endsWith("\r");
      yield text.startsWith(" ") ? ` ${text}` : text;
    }
  }
  return function* (values) {
    if (values.length === 0) return;
    yield encodeUtf8("event: data\ndata:");
    for (const text of textsOf(values))
      for (const lines of dataLines(text)) yield encodeUtf8(lines);
    yield encodeUtf8("\n\n");
  };
}

/** Every kind of line end in the data begins a new field, so none can end the event. Readers drop one leading space. */
function* dataLines(text: string): Generator<string> {
  for (let [start, end] = [0, 0]; start < text.length; start = end) {
    end = start + pieceChars;
    // Not within a character, a line end, or before the space that follows one.
    if (text.codePointAt(end - 1)! > 0xffff || text.startsWith("\r\n", end - 1)) end += 1;
    if (text[end] === " ") end += 1;
    yield text.slice(start, end).replaceAll(/(?:\r\n|\r|\n)( ?)/g, "\ndata:$1$1");
  }
}
