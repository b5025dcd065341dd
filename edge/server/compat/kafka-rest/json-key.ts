// One spelling for a JSON key, which must have the same bytes whichever library wrote it: Python's escapes "é", PHP's also "/",
// Go's "&". Parsing and writing it again would round numbers and reorder members.

import { Buffer } from "node:buffer";

const [backslash, slash, letterU] = Array.from("\\/u", (char) => char.charCodeAt(0));
const ascii = Array.from({ length: 128 }, (_, unit) =>
  JSON.stringify(String.fromCharCode(unit)).slice(1, -1),
);
const hexValues = Uint8Array.from(ascii, (char) => Number.parseInt(char, 16));
/** A longer key stays as it was sent: one of 16 MB held the thread for 160 ms. */
const charsMax = 1_048_576;

/** Well-formed JSON, with its strings as JSON.stringify() writes them. A lone surrogate stays as it was sent.
 *  One pass: a call to JSON.parse() for each string took 100 ms a MiB. */
export function withFewestEscapes(json: string): string {
  if (json.length > charsMax || !json.includes("\\")) return json;
  const units = new Uint16Array(json.length);
  let length = 0;
  for (let at = 0; at < json.length;) {
    const unit = json.charCodeAt(at);
    if (unit !== backslash) {
      units[length++] = unit;
      at += 1;
    } else if (json.charCodeAt(at + 1) === letterU) {
      const escaped = escapedAt(json, at);
      at += 6;
      if (isHigh(escaped) && json.startsWith("\\u", at) && isLow(escapedAt(json, at))) {
        units[length++] = escaped;
        units[length++] = escapedAt(json, at);
        at += 6;
      } else if (isHigh(escaped) || isLow(escaped)) {
        for (let i = at - 6; i < at; i += 1) units[length++] = json.charCodeAt(i);
      } else if (escaped < ascii.length) {
        const text = ascii[escaped];
        for (let i = 0; i < text.length; i += 1) units[length++] = text.charCodeAt(i);
      } else units[length++] = escaped;
    } else {
      if (json.charCodeAt(at + 1) !== slash) units[length++] = backslash;
      units[length++] = json.charCodeAt(at + 1);
      at += 2;
    }
  }
  return Buffer.from(units.buffer, 0, 2 * length).toString("utf16le");
}

/** The code unit of the six-character escape at `at`. Allocates nothing. */
function escapedAt(json: string, at: number): number {
  let unit = 0;
  for (let i = at + 2; i < at + 6; i += 1) unit = unit * 16 + hexValues[json.charCodeAt(i)];
  return unit;
}

const isHigh = (unit: number) => (unit & 0xfc00) === 0xd800;
const isLow = (unit: number) => (unit & 0xfc00) === 0xdc00;
