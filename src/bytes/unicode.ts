// Text at the border: what is well-formed Unicode, and UTF-8 in and out of borrowed memory.
//
// Promise: invalid bytes and lone surrogates can be told before they are replaced, and a byte order mark stays, so that
// what was written is what is read. Views over a SharedArrayBuffer are taken as they are. Left to others: the encoders
// replace a lone surrogate by U+FFFD as the platform does; a door asks text.isWellFormed() first.

import { Buffer, isUtf8 } from "node:buffer";
import { assert } from "../assert.ts";
import { freeBytes } from "./free.ts";

/** A string, or its UTF-8. */
export type Utf8Text = string | Uint8Array;

// `ignoreBOM: true` keeps the mark in the text (the name says the opposite of what one expects).
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const encoder = new TextEncoder();

/** The text of the bytes, a byte order mark kept, or null when they are not valid UTF-8. The check comes first because a
 *  fatal decoder throws: 0.8 us on Bun and 10 us on Deno for each binary value, where this takes 0.02 to 0.1 us. */
export function decodeUtf8(bytes: Uint8Array): string | null {
  return isUtf8(bytes) ? decoder.decode(bytes) : null;
}

/** The text of the bytes with U+FFFD for what is not valid UTF-8: for names that a person reads. */
export function decodeUtf8Lenient(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** The same, but over a MiB each invalid byte is "?": U+FFFD takes 50 ns on Bun, and three bytes. `among`: the length of all
 *  that counts together with them. */
export function decodeUtf8Cheaply(bytes: Uint8Array, among = bytes.length): string {
  if (among <= 1_048_576 || isUtf8(bytes)) return decoder.decode(bytes);
  const valid = new Uint8Array(bytes);
  for (let at = 0; at < valid.length;) {
    const length = characterLength(valid, at);
    if (length === 0) valid[at++] = 0x3f;
    else at += length;
  }
  const text = decoder.decode(valid);
  freeBytes(valid);
  return text;
}

/** Bytes of the character that begins there; 0: none does. */
function characterLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at];
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  const length = Math.clz32(~first << 24);
  if (at + length > bytes.length) return 0;
  for (let i = 1; i < length; i++) if ((bytes[at + i] & 0xc0) !== 0x80) return 0;
  const second = bytes[at + 1];
  const isOverlong = (first === 0xe0 && second < 0xa0) || (first === 0xf0 && second < 0x90);
  const isNoScalar = (first === 0xed && second > 0x9f) || (first === 0xf4 && second > 0x8f);
  return isOverlong || isNoScalar ? 0 : length;
}

/** The kind of UTF-16 whose byte order mark begins the bytes, or null. */
export function utf16Of(bytes: Uint8Array): "utf-16le" | "utf-16be" | null {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return "utf-16le";
  return bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : null;
}

/** The text of a file that a person has written, without its byte order mark: UTF-8, or the UTF-16 of Windows PowerShell's `>`. */
export function decodeFile(bytes: Uint8Array, options: { readonly fatal?: boolean } = {}): string {
  return new TextDecoder(utf16Of(bytes) ?? "utf-8", options).decode(bytes);
}

/** A view of at most the first bytesMax that does not end inside a character. */
export function cutUtf8(bytes: Uint8Array, bytesMax: number): Uint8Array {
  if (bytes.length <= bytesMax) return bytes;
  let end = bytesMax;
  while (end > Math.max(0, bytesMax - 3) && (bytes[end] & 0xc0) === 0x80) end -= 1;
  return bytes.subarray(0, end);
}

/** An equal text, for keeping: a slice keeps all that it was cut from alive, as a name does its request. About 0.4 us. */
export function ownText(text: string): string {
  return JSON.parse(JSON.stringify(text)) as string;
}

/** Bytes that the text takes in UTF-8. A lone surrogate counts three, as its replacement does. */
export function utf8Length(text: Utf8Text): number {
  return Buffer.byteLength(text, "utf8");
}

/** A fresh array, owned by the caller. */
export function encodeUtf8(text: string): Uint8Array<ArrayBuffer> {
  return encoder.encode(text);
}

/** Bytes stay the same array. */
export function bytesOf(text: Utf8Text): Uint8Array {
  return typeof text === "string" ? encoder.encode(text) : text;
}

/** The texts one behind another, as a fresh array: what is large is not put together as a text first. Those that
 *  are bytes are used up. */
export function encodeUtf8All(texts: readonly Utf8Text[]): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(texts.reduce((sum, text) => sum + utf8Length(text), 0));
  let at = 0;
  for (const text of texts) {
    if (typeof text === "string") at = encodeUtf8Into(text, bytes, at);
    else {
      bytes.set(text, at);
      at += text.length;
      freeBytes(text);
    }
  }
  return bytes;
}

/** Writes the text at bytes[at...] and returns the position behind it. The caller has made room: utf8Length(text). */
export function encodeUtf8Into(text: string, bytes: Uint8Array, at: number): number {
  const ascii = asciiInto(text, bytes, at);
  if (ascii === text.length) return at + ascii;
  const { read, written } = encoder.encodeInto(text, bytes.subarray(at));
  assert(
    read === text.length,
    () => `Cannot write ${text.length} UTF-16 units as UTF-8: room for ${read} of them`,
  );
  return at + written;
}

/** Short ASCII (header names) is written in place: no view and no result object. Returns the characters written. */
function asciiInto(text: string, bytes: Uint8Array, at: number): number {
  const length = text.length;
  if (length > 64 || length > bytes.length - at) return -1;
  for (let i = 0; i < length; i++) {
    const unit = text.charCodeAt(i);
    if (unit >= 0x80) return -1;
    bytes[at + i] = unit;
  }
  return length;
}
