// A webhook's request as one record, or one a line: the body is the value, byte for byte, and the sender's headers are
// the record's.
//
//   POST /v1/topics/{topic}/webhook      GitHub, Stripe, CloudEvents (both modes), alert managers; log shippers with ?each=line
//
// Why a route of its own: such senders let nobody choose their Content-Type, wrap their body or add a header.
// Promise: whoever checks a signature later finds the bytes and the headers that were signed; well-known credentials are
// not stored. Query parameters of the sender's own are kept in the record header `query`.

import { Buffer } from "node:buffer";
import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { RecordHeader } from "../../src/records/batch-builder.ts";
import { headerNames, ownHeaderPrefix } from "../contract/names.ts";
import { keyOf, type RawCall } from "./raw-record.ts";
import type { ParseLine } from "./ndjson-records.ts";
import type { RecordInput, RecordsInput } from "./record-json.ts";
import { parseJsonBody } from "./route-context.ts";
import { clipped } from "./validate.ts";
import type { HeaderTable } from "../http/message.ts";
import type { RequestContext } from "./request-context.ts";

/** Of a caller whose signature has let it in (webhook-delivery.ts). */
export const webhookMechanism = "webhook_signature";

interface WebhookCall extends RawCall {
  readonly context: Pick<RequestContext, "headers" | "search">;
}

/** Slack and Microsoft Graph send events only to a URL that has echoed a challenge. Returns it; null for an event. */
export function challengeOf({ context }: WebhookCall, body: Uint8Array): string | null {
  if (body.length === 0) return new URLSearchParams(context.search).get("validationToken");
  if (body.length > challengeBytesMax || !Buffer.from(body).includes("url_verification"))
    return null;
  const parsed = parseJsonBody(body);
  const { type, challenge } = Object(parsed.ok ? parsed.value : null) as Record<string, unknown>;
  return type === "url_verification" && typeof challenge === "string" ? challenge : null;
}

const challengeBytesMax = 1_024;

export function webhookRecord(call: WebhookCall, value: Uint8Array): RecordsInput {
  const frame = frameOf(call);
  return "ok" in frame ? frame : { ok: true, records: [{ ...frame, value }] };
}

/** `each=line`: what a log shipper gathers into one body are many records. */
export function webhookLine(call: WebhookCall): ParseLine | Refusal {
  if (isBinary(call)) {
    const detail = `each=line is for text, got ${clipped(call.mediaType)}: send lines (Fluent Bit: format json_lines), name their compression in Content-Encoding, or leave out each=line`;
    return refuse("unsupported_media_type", detail);
  }
  const frame = frameOf(call);
  if ("ok" in frame) return frame;
  const bytes = frame.headers.reduce(
    (sum, [name, value]) => sum + name.length + (value?.length ?? 0),
    frame.key?.length ?? 0,
  );
  if (bytes > repeatedBytesMax) {
    const detail = `With each=line every record repeats the key and headers: they may have ${repeatedBytesMax} bytes, got ${bytes}`;
    return refuse("header_fields_too_large", detail);
  }
  return (line) => ({ ok: true, record: { ...frame, value: valueOf(line) } });
}

/** Cut wherever a byte happens to be a line feed, such a body would be stored as pieces that nobody can read. */
function isBinary({ mediaType, context }: WebhookCall): boolean {
  if (/^multipart\/|msgpack|protobuf|cbor/.test(mediaType)) return true;
  return /(?:zip|zstd)$/.test(mediaType) && context.headers["content-encoding"] === undefined;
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
  const parameters = call.context.search
    .split("&")
    .filter((part) => !notStoredParameter.test(part));
  const isSenders = parameters.length > (call.query.timestamp === undefined ? 0 : 1);
  if (isSenders) headers.push(["query", encodeUtf8(parameters.join("&"))]);
  if (headers.length > limits.headersPerRecordMax) {
    const detail = `A record may have ${limits.headersPerRecordMax} headers, got ${headers.length}`;
    return refuse("header_fields_too_large", detail);
  }
  // Beside a sender's parameters `timestamp` is the sender's too, often in seconds: retention would delete the record.
  const timestamp = isSenders ? -1 : (call.query.timestamp ?? -1);
  return { partition: -1, dated: timestamp >= 0, key, headers, timestamp };
}

/** Empty, this route's own, or a credential. */
const notStoredParameter =
  /^$|^(?:acks|each|key|keyBase64|ticket|token|access_token|api_?key|secret|password)=/i;

/** Of the connection, the way here, or this node; and what must not lie in a log. */
const notStored = new Set<string>([
  "accept",
  "accept-encoding",
  "accept-language",
  "authorization",
  "connection",
  "content-encoding",
  "content-length",
  "cookie",
  "expect",
  "host",
  "keep-alive",
  "proxy-authorization",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
  "x-api-key",
  "x-auth-token",
  "x-gitlab-token",
  "x-telegram-bot-api-secret-token",
  headerNames.idempotencyKey,
]);

function sendersHeaders(headers: HeaderTable): RecordHeader[] {
  return (
    Object.entries(headers)
      .filter(([name]) => !notStored.has(name) && !name.startsWith(ownHeaderPrefix))
      // A header's text has a character for each byte that was sent: UTF-8 stays what it was.
      .map(([name, value]) => [name, Buffer.from(value, "latin1")])
  );
}
