// Parses the head of an HTTP/1.1 request (RFC 9112), strictly.
//
//   POST /v1/topics/t/records HTTP/1.1 CRLF  name: value CRLF ...      without the empty line behind it
//
// Promise: what two parsers could understand differently is refused: mixed line ends, folded lines, white space before the
// colon, two different lengths, a length beside chunks. That is what request smuggling is made of. A head whose lines all end
// in a bare LF (netcat, small devices) is accepted as the last of its connection, so nothing can hide behind it.

import { Buffer } from "node:buffer";
import { setMember } from "../../src/bytes/numeric-names.ts";
import type { HeaderTable } from "./message.ts";

export interface RequestHead {
  readonly method: string;
  readonly target: string;
  readonly headers: HeaderTable;
  /** Bytes of the body; -1: it comes in chunks. */
  readonly bodyBytes: number;
  /** The connection stays open behind the answer. */
  readonly keepAlive: boolean;
  readonly expectsContinue: boolean;
  /** It understands an answer in chunks: HTTP/1.0 does not. */
  readonly takesChunks: boolean;
}

/** What a request that is none is answered with. */
export interface HeadFault {
  readonly status: 400 | 408 | 417 | 431 | 501 | 505;
  readonly detail: string;
}

const requestLine = /^([!#$%&'*+.^_`|~\w-]+) ([!-~\x80-\xff]+) HTTP\/(\d)\.(\d)$/;
const token = /^[!#$%&'*+.^_`|~\w-]+$/;
/** Control characters but tab and the line ends, which are looked at where lines are cut. */
// oxlint-disable-next-line no-control-regex
const control = /[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]/;

const headEnds = { crlf: Buffer.from("\r\n\r\n"), lf: Buffer.from("\n\n") };

/** The bytes that end the head with which `input` begins: its first line decides. */
export function headEndOf(input: Buffer): Buffer {
  return input[input.indexOf(0x0a) - 1] === 0x0d ? headEnds.crlf : headEnds.lf;
}

/** For a head in which headEndOf() was not found: an empty line of another kind has come, so its sender waits. */
export function faultOfLineEnds(input: Buffer): HeadFault | null {
  return input.includes("\n\n") || input.includes("\n\r\n") ? mixedLineEnds : null;
}

export const onlyHttp11 = "This port speaks HTTP/1.1";
const mixedLineEnds = bad("Lines must end in CR LF, the empty one behind the head too");

/** `text`: one character a byte. Cost: about 150 ns a line. */
export function parseHead(text: string): RequestHead | HeadFault {
  if (control.test(text)) return bad("A head may hold no control characters");
  let end = text.indexOf("\r\n");
  if (end < 0 && text.includes("\n")) {
    const head = parseHead(text.replaceAll("\n", "\r\n"));
    return "status" in head ? head : { ...head, keepAlive: false };
  }
  const first = requestLine.exec(end < 0 ? text : text.slice(0, end));
  if (first === null && text.indexOf("\n") < end) return mixedLineEnds;
  if (first === null) return bad("The first line must be METHOD TARGET HTTP/1.1");
  const [, method, target, major, minor] = first;
  if (major !== "1") return { status: 505, detail: onlyHttp11 };
  const headers: Record<string, string> = {};
  while (end >= 0) {
    const start = end + 2;
    end = text.indexOf("\r\n", start);
    const fault = takeField(headers, end < 0 ? text.slice(start) : text.slice(start, end));
    if (fault !== null) return fault;
  }
  return understand({ method, target: originForm(percentEncoded(target)), headers, minor });
}

function bad(detail: string): HeadFault {
  return { status: 400, detail };
}

/** With two different values of these, a proxy and this server could each believe another one. */
const single = new Set([
  "host",
  "content-length",
  "transfer-encoding",
  "content-type",
  "authorization",
]);

function takeField(headers: Record<string, string>, line: string): HeadFault | null {
  const colon = line.indexOf(":");
  const name = line.slice(0, colon).toLowerCase();
  if (colon < 1 || !token.test(name)) return bad("A header line must be NAME: VALUE");
  const value = trimmed(line, colon + 1);
  if (value.includes("\r") || value.includes("\n")) return mixedLineEnds;
  const before = Object.hasOwn(headers, name) ? headers[name] : undefined;
  if (before === undefined) setMember(headers, name, value);
  else if (!single.has(name)) headers[name] = `${before}${name === "cookie" ? "; " : ", "}${value}`;
  // BusyBox's wget adds its default unless the caller has spelled the name in just its way.
  else if (name === "content-type" && value === "application/x-www-form-urlencoded") return null;
  // Devices repeat the same length or type (RFC 9110 section 8.6 allows it); a repeated coding would be applied twice.
  else if (before !== value || !name.startsWith("content-")) return bad(`${name} comes twice`);
  return null;
}

/** Without spaces and tabs around it. trim() would also drop line ends, and 0xA0, the last byte of "à" in UTF-8. */
function trimmed(line: string, from: number): string {
  let [start, end] = [from, line.length];
  while (line[start] === " " || line[start] === "\t") start += 1;
  while (end > start && (line[end - 1] === " " || line[end - 1] === "\t")) end -= 1;
  return line.slice(start, end);
}

/** curl sends the UTF-8 of `?key=münchen` unencoded. */
export function percentEncoded(target: string): string {
  return target.replaceAll(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
}

/** A proxy's form, http://host/path, as the path alone (RFC 9112 section 3.2.2). */
function originForm(target: string): string {
  if (target.startsWith("/") || target === "*") return target;
  const path = /^https?:\/\/[^/?#]*(.*)$/i.exec(target)?.[1] ?? target;
  return path.startsWith("/") ? path : `/${path}`;
}

function understand(read: {
  readonly method: string;
  readonly target: string;
  readonly headers: HeaderTable;
  readonly minor: string;
}): RequestHead | HeadFault {
  const { method, target, headers, minor } = read;
  const coding = headers["transfer-encoding"];
  const length = headers["content-length"];
  if (minor !== "0" && headers["host"] === undefined) return bad("Host is missing");
  if (coding !== undefined) {
    if (length !== undefined || minor === "0")
      return bad("Transfer-Encoding needs HTTP/1.1 and excludes Content-Length");
    if (coding.toLowerCase() !== "chunked")
      return { status: 501, detail: "Transfer-Encoding must be chunked" };
  }
  if (length !== undefined && !/^\d{1,15}$/.test(length))
    return bad("Content-Length must be a number");
  // An empty list expects nothing: "Expect:" switches the header off in curl, and other libraries send it as it is.
  const expect = headers["expect"]?.toLowerCase() || undefined;
  if (expect !== undefined && expect !== "100-continue")
    return { status: 417, detail: "Expect must be 100-continue" };
  return {
    method,
    target,
    headers,
    bodyBytes: coding === undefined ? Number(length ?? 0) : -1,
    keepAlive: keepsAlive(headers["connection"], minor),
    expectsContinue: expect !== undefined && minor !== "0",
    takesChunks: minor !== "0",
  };
}

function keepsAlive(connection: string | undefined, minor: string): boolean {
  if (connection === undefined) return minor !== "0";
  const wishes = connection
    .toLowerCase()
    .split(",")
    .map((wish) => wish.trim());
  return minor === "0" ? wishes.includes("keep-alive") : !wishes.includes("close");
}

/** So many fields are part of what any request takes; each further one takes about so many bytes, however short it is. */
const [usualFieldsMax, fieldCostBytes] = [48, 128];

/** What a parsed head of so many fields takes beside its text. */
export function bytesOfFields(count: number): number {
  return Math.max(0, count - usualFieldsMax) * fieldCostBytes;
}

/** A Kafka client begins with a length below 64 KiB and an API key below 256. */
export function isKafka(input: Uint8Array): boolean {
  return input[0] === 0 && input[1] === 0 && (input[4] ?? 0) === 0;
}
