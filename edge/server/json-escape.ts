// UTF-8 as the inside of a JSON string, from bytes to bytes. Promise: the same as JSON.stringify() gives.

import { encodeUtf8 } from "../../src/bytes/unicode.ts";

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
