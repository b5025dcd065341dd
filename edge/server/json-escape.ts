// UTF-8 as the inside of a JSON string, from bytes to bytes. Promise: the same as JSON.stringify() gives.
// And which texts are too dear to be escaped.

import { freeBytes } from "../../src/bytes/free.ts";
import { decodeUtf8Cheaply, encodeUtf8, type Utf8Text } from "../../src/bytes/unicode.ts";

/** All that the default max.message.bytes lets in without compression. */
const alwaysEscapedBytesMax = 1_048_576;
/** Of each name, among headers that have more than that. */
const nameCharsMax = 1_024;

/** What stands for each byte up to the backslash; those above it stand for themselves. */
const escapes = Array.from({ length: 0x5d }, (_, byte) =>
  encodeUtf8(JSON.stringify(String.fromCharCode(byte)).slice(1, -1)),
);
const lengths = Uint8Array.from({ length: 256 }, (_, byte) => escapes[byte]?.length ?? 1);
/** The last byte of each escape: `\n` and `\u001f` differ in nothing else but their length and one digit. */
const lasts = Uint8Array.from(escapes, (escape) => escape.at(-1)!);

/** Bytes that the text takes when it is escaped. */
export function escapedLength(text: Uint8Array): number {
  let length = 0;
  for (let i = 0; i < text.length; i++) length += lengths[text[i]];
  return length;
}

/** Fills `target`, which has exactly escapedLength(text) bytes. */
export function escapeInto(text: Uint8Array, target: Uint8Array): void {
  if (target.length === text.length) return target.set(text);
  for (let i = 0, at = 0; i < text.length; i++) {
    const byte = text[i];
    const length = lengths[byte];
    if (length === 1) target[at++] = byte;
    else {
      target[at] = 0x5c;
      if (length === 6) {
        target[at + 1] = 0x75;
        target[at + 2] = target[at + 3] = 0x30;
        target[at + 4] = 0x30 + (byte >> 4);
      }
      at += length;
      target[at - 1] = lasts[byte];
    }
  }
}

/** Over a MiB, and more than twice as long when escaped: 600 compressed bytes would be 100 MB of JSON. `among`: the length
 *  of all that counts together with it. `escaped`: its escapedLength(), if that is known. */
export function swells(text: Uint8Array, among = text.length, escaped?: number): boolean {
  return among > alwaysEscapedBytesMax && (escaped ?? escapedLength(text)) > 2 * text.length;
}

/** The `among` of each name and value: a thousand headers must not do what one may not. */
export function headersLength(headers: readonly (readonly [string, Utf8Text | null])[]): number {
  let length = 0;
  for (const header of headers) length += header[0].length + (header[1]?.length ?? 0);
  return length;
}

/** For where base64 cannot stand: U+FFFD or "?" for what is not UTF-8, and in a text that swells "?" for each \u00XX. A string
 *  is a header's name, and is cut instead. */
export function lenientText(text: Utf8Text, among = text.length): string {
  if (typeof text === "string")
    return among <= alwaysEscapedBytesMax ? text : text.slice(0, nameCharsMax).toWellFormed();
  if (!swells(text, among)) return decodeUtf8Cheaply(text, among);
  const plain = new Uint8Array(text);
  for (let i = 0; i < plain.length; i++) if (lengths[plain[i]] === 6) plain[i] = 0x3f;
  const shown = decodeUtf8Cheaply(plain, among);
  freeBytes(plain);
  return shown;
}
