// The members of a row's JSON, as texts.
//
// Why: JSON.parse() builds all that is nested, on the node's thread, and 70 KB of a compressed record can be five million objects.
// Promise: one pass, and no memory but for the member at hand. Left to others: whether the texts are JSON.

import { quotedEnd } from "../bytes/quoted.ts";

const [quote, comma, colon] = [0x22, 0x2c, 0x3a];

/** A record has room for three million. */
const membersMax = 50_000;

/** The first `membersMax`. Throws SyntaxError for a damaged name. */
export function* membersOf(json: string): Generator<[name: string, text: string]> {
  let at = json.indexOf("{");
  for (let count = 0; count < membersMax; count++) {
    const colonAt = partEnd(json, at + 1);
    if (json.charCodeAt(colonAt) !== colon) return;
    const name = stringOf(json.slice(at + 1, colonAt).trim());
    at = partEnd(json, colonAt + 1);
    yield [name, json.slice(colonAt + 1, at).trim()];
  }
}

/** Of a name or a value. */
function partEnd(json: string, start: number): number {
  for (let at = start, depth = 0; at < json.length; at++) {
    const code = json.charCodeAt(at);
    if (code === quote) at = quotedEnd(json, at) - 1;
    else if (opens(code)) depth++;
    else if (closes(code) ? --depth < 0 : depth === 0 && (code === comma || code === colon))
      return at;
  }
  return json.length;
}

/** Of a JSON string with its quotes. Throws SyntaxError. */
export function stringOf(text: string): string {
  if (!text.startsWith('"')) throw new SyntaxError("A JSON string must begin with a quote");
  return JSON.parse(text) as string;
}

const opens = (code: number): boolean => code === 0x5b || code === 0x7b;
const closes = (code: number): boolean => code === 0x5d || code === 0x7d;
