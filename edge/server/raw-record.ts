// One raw record: the body is the value, byte for byte; key, timestamp and headers stand beside it.

import { Buffer, isUtf8 } from "node:buffer";
import { decodeUtf8, encodeUtf8 } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import type { RecordHeader } from "../../src/records/batch-builder.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import type { RouteContext } from "./route-context.ts";
import { decodeBase64, parseHeaderList, type RecordsInput } from "./record-json.ts";
import { reachedAt, type RequestContext } from "./request-context.ts";

export interface RawCall extends Pick<RouteContext, "mediaType"> {
  readonly query: {
    readonly key: string | undefined;
    readonly keyBase64: string | undefined;
    readonly timestamp: number | undefined;
  };
  readonly header: { readonly [headerNames.recordHeaders]: string | undefined };
}

/** text/plain must be UTF-8; application/octet-stream, or no type at all, is anything. An empty body is an empty value, no
 *  tombstone. */
export function rawRecord(call: RawCall, value: Uint8Array): RecordsInput {
  const meant = call.mediaType === "" ? meantOtherwise(value) : null;
  if (meant !== null) return refuse("unsupported_media_type", meant);
  if (call.mediaType === mediaTypes.text && !isUtf8(value)) {
    const detail = `The body is not valid UTF-8; name its charset in Content-Type (up to 2 MiB), or send bytes as ${mediaTypes.bytes}`;
    return refuse("invalid_request", detail);
  }
  const key = keyOf(call);
  if (key !== null && "ok" in key) return key;
  const headers = headersOf(call);
  if ("ok" in headers) return headers;
  const timestamp = call.query.timestamp ?? -1;
  return {
    ok: true,
    records: [{ partition: -1, dated: timestamp >= 0, key, value, headers, timestamp }],
  };
}

/** Most tools that send no type mean the body as it is (Python's requests, Go's http.Post). Not so who wrote the JSON of a
 *  request and forgot to say it, nor who forgot the body. */
function meantOtherwise(value: Uint8Array): string | null {
  if (value.length === 0)
    return `There is no body; an empty value is written with Content-Type: ${mediaTypes.text}`;
  const start = Buffer.from(value.subarray(0, 200)).toString("latin1");
  if (!/^(?:\xef\xbb\xbf)?\s*\{\s*"(?:records|value|valueJson|valueBase64)"\s*:/.test(start))
    return null;
  return `This body looks like records in JSON, and has no Content-Type: send ${mediaTypes.json}, ${mediaTypes.lines} for one a line, or ${mediaTypes.text} to write it as it is`;
}

export function keyOf({ query }: RawCall): Uint8Array | Refusal | null {
  if (query.key !== undefined) return encodeUtf8(query.key);
  if (query.keyBase64 === undefined) return null;
  // A "+" that was not percent-encoded arrives as a space.
  const key = decodeBase64(query.keyBase64.replaceAll(" ", "+"));
  return (
    key ??
    refuse("invalid_request", "keyBase64 is not base64 (RFC 4648, standard alphabet, padded)")
  );
}

function headersOf({ header }: RawCall): readonly RecordHeader[] | Refusal {
  const encoded = header[headerNames.recordHeaders];
  if (encoded === undefined) return [];
  const text = decodeUtf8(Buffer.from(encoded, "base64url"));
  const headers = text === null ? "must be base64url of UTF-8" : parseHeaderList(text);
  if (typeof headers !== "string") return headers;
  return refuse("invalid_request", `Rivulet-Headers ${headers}`);
}

/** For a form, which `curl -d` sends by itself: the command that was meant. */
export function correctedCommand(context: RequestContext): string {
  const url = `${reachedAt(context)}${context.request.target}`;
  const quoted = `'${url.replaceAll("'", "%27")}'`;
  return `A form is no record: send Content-Type text/plain or application/json. Text: curl -H 'Content-Type: text/plain' --data-binary 'hello' ${quoted}   JSON: curl --json '{"records":[{"value":"hello"}]}' ${quoted}`;
}
