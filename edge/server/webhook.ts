// A webhook's request as one record, or one for each line or item: the body is the value, byte for byte, and the sender's headers are
// the record's.
//
//   POST /v1/topics/{topic}/webhook      GitHub, Stripe, CloudEvents (both modes), alert managers; log shippers with ?each=
//
// Why a route of its own: such senders let nobody choose their Content-Type, wrap their body or add a header.
// Promise: whoever checks a signature later finds the bytes and the headers that were signed; well-known credentials are
// not stored. Query parameters of the sender's own are kept in the record header `query`.

import { Buffer } from "node:buffer";
import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { clipped } from "../../src/clipped.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { RecordHeader } from "../../src/records/batch-builder.ts";
import { headerNames, ownHeaderPrefix } from "../contract/names.ts";
import { keyOf, type RawCall } from "./raw-record.ts";
import { Utf16Chunks } from "./charset.ts";
import { JsonItems } from "./json-items.ts";
import type { LinePlan } from "./ndjson-write.ts";
import type { RecordInput, RecordsInput } from "./record-json.ts";
import type { HeaderTable } from "../http/message.ts";
import type { RequestContext } from "./request-context.ts";

/** Of a caller whose signature has let it in (webhook-delivery.ts). */
export const webhookMechanism = "webhook_signature";

interface WebhookCall extends RawCall {
  readonly context: Pick<RequestContext, "headers" | "search">;
}

export function webhookRecord(call: WebhookCall, value: Uint8Array): RecordsInput {
  const frame = frameOf(call);
  return "ok" in frame ? frame : { ok: true, records: [{ ...frame, value }] };
}

/** What a log shipper gathers into one body are many records: its lines, or the items of its JSON list. */
export function webhookLines(
  call: WebhookCall,
  each: "line" | "item",
): Pick<LinePlan, "parse" | "converter"> | Refusal {
  if (isBinary(call)) return noText(each, clipped(call.mediaType));
  const frame = frameOf(each === "item" ? asOneItem(call) : call);
  if ("ok" in frame) return frame;
  const bytes = frame.headers.reduce(
    (sum, [name, value]) => sum + name.length + (value?.length ?? 0),
    frame.key?.length ?? 0,
  );
  if (bytes > repeatedBytesMax) {
    const detail = `With each=${each} every record repeats the key and headers: they may have ${repeatedBytesMax} bytes, got ${bytes}`;
    return refuse("header_fields_too_large", detail);
  }
  const utf8 = new Utf16Chunks(call.context.headers[headerNames.contentType]);
  let isBegun = false;
  return {
    converter: each === "item" ? new JsonItems(utf8) : utf8,
    parse(line) {
      if (!isBegun && isPacked(line)) return noText(each, "compressed bytes");
      isBegun = true;
      const value = valueOf(each === "item" && typeof line === "string" ? line.trim() : line);
      return { ok: true, record: { ...frame, value } };
    },
  };
}

/** Readers of CloudEvents tell one event from a list by the record's content-type. */
function asOneItem(call: WebhookCall): WebhookCall {
  const { headers, search } = call.context;
  const type = headers[headerNames.contentType]?.replace(/(?<=cloudevents)-batch/i, "");
  if (type === undefined) return call;
  const context = { headers: { ...headers, [headerNames.contentType]: type }, search };
  return { query: call.query, header: call.header, mediaType: call.mediaType, context };
}

/** Cut wherever a byte happens to be a line feed, such a body would be stored as pieces that nobody can read. */
function isBinary({ mediaType, context }: WebhookCall): boolean {
  if (/^multipart\/|msgpack|protobuf|cbor/.test(mediaType)) return true;
  return /(?:zip|zstd)$/.test(mediaType) && context.headers["content-encoding"] === undefined;
}

/** How gzip and zstd begin, whatever type the sender names. Neither is UTF-8. */
const packedStarts = [Buffer.from("1f8b08", "hex"), Buffer.from("28b52ffd", "hex")];

const isPacked = (line: string | Uint8Array): boolean =>
  typeof line !== "string" &&
  packedStarts.some((start) => start.equals(line.subarray(0, start.length)));

function noText(each: string, found: string): Refusal {
  const detail = `each=${each} is for text, got ${found}: send lines (Fluent Bit: format json_lines), name their compression in Content-Encoding, or leave out each`;
  return refuse("unsupported_media_type", detail);
}

/** One line in a Windows code page must not cost the lines behind it: shippers drop a body that was refused. */
function valueOf(line: string | Uint8Array): Uint8Array {
  if (typeof line === "string") return encodeUtf8(line.replaceAll(/^\uFEFF|\r$/g, ""));
  return new Uint8Array(line.at(-1) === 0x0d ? line.subarray(0, -1) : line);
}

const repeatedBytesMax = 4_096;

/** All of a record but its value. */
function frameOf(call: WebhookCall): Omit<RecordInput, "value"> | Refusal {
  const key = keyOf(call);
  if (key !== null && "ok" in key) return key;
  const headers = sendersHeaders(call.context.headers);
  const parameters = call.context.search.split("&").filter((part) => !ownParameter.test(part));
  const isSenders = parameters.length > (call.query.timestamp === undefined ? 0 : 1);
  const kept = isSenders ? parameters.filter((part) => !holdsCredential(part)) : [];
  if (kept.length > 0) headers.push(["query", encodeUtf8(kept.join("&"))]);
  if (headers.length > limits.headersPerRecordMax) {
    const detail = `A record may have ${limits.headersPerRecordMax} headers, got ${headers.length}`;
    return refuse("header_fields_too_large", detail);
  }
  // Beside a sender's parameters `timestamp` is the sender's too, often in seconds: retention would delete the record.
  const timestamp = isSenders ? -1 : (call.query.timestamp ?? -1);
  return { partition: -1, dated: timestamp >= 0, key, headers, timestamp };
}

/** Empty, or this route's own. */
const ownParameter = /^$|^(?:acks|each|key|keyBase64|ticket)=/i;

/** How the names end by which senders, and proxies that log users in, pass credentials. A signature is none: it is checked later.
 *  Nor is any `ce-` header, which is a part of a CloudEvent. */
const credentialEndings = [
  "authorization|cookie|secret|password|jwt-assertion|^token",
  "(?:access|api|auth|gitlab|id|refresh|sas|secret|security|webhook)[-_]?token",
  "(?:access|api|auth|functions|sas|secret|subscription)[-_]?key",
];
const credential = new RegExp(`^(?!ce-)(?:.*[-_.])?(?:${credentialEndings.join("|")})$`, "i");

const holdsCredential = (parameter: string): boolean =>
  new URLSearchParams(parameter).keys().some((name) => credential.test(name));

/** Proxies repeat the URL under names of their own, such as X-Original-URL. `pass` is the login of Upstash's webhook. */
function repeatsCredential(name: string, value: string): boolean {
  const at = value.indexOf("?");
  if (at < 0 || name.startsWith("ce-")) return false;
  const names = new URLSearchParams(value.slice(at)).keys();
  return names.some((one) => one === "pass" || one === "ticket" || credential.test(one));
}

/** Of the connection, the way here, or this node. */
const notStored = new Set<string>([
  "accept",
  "accept-encoding",
  "accept-language",
  "connection",
  "content-encoding",
  "content-length",
  "expect",
  "host",
  "keep-alive",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
  headerNames.idempotencyKey,
]);

function sendersHeaders(headers: HeaderTable): RecordHeader[] {
  return (
    Object.entries(headers)
      .filter(([name]) => !notStored.has(name) && !name.startsWith(ownHeaderPrefix))
      .filter(([name, value]) => !credential.test(name) && !repeatsCredential(name, value))
      // A header's text has a character for each byte that was sent: UTF-8 stays what it was.
      .map(([name, value]) => [name, Buffer.from(value, "latin1")])
  );
}
