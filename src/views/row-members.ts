// The members of a row's JSON, as texts.
//
// Why: JSON.parse() builds all that is nested, on the node's thread, and 70 KB of a compressed record can be five million objects.
// Promise: one pass, and no memory but for the member at hand. Left to others: whether the texts are JSON.

const [quote, backslash, comma, colon] = [0x22, 0x5c, 0x2c, 0x3a];

/** Throws SyntaxError for a damaged name. */
export function* membersOf(json: string): Generator<[name: string, text: string]> {
  let [depth, nameAt, colonAt] = [0, 0, 0];
  for (let at = 0; at < json.length; at++) {
    const code = json.charCodeAt(at);
    if (code === quote) at = stringEnd(json, at);
    else if (opens(code) && ++depth === 1) nameAt = at + 1;
    else if (code === colon && depth === 1) colonAt = at;
    else if (closes(code) ? --depth === 0 : code === comma && depth === 1) {
      if (colonAt > nameAt)
        yield [stringOf(json.slice(nameAt, colonAt).trim()), json.slice(colonAt + 1, at).trim()];
      nameAt = at + 1;
    }
  }
}

/** Of a JSON string with its quotes. Throws SyntaxError. */
export function stringOf(text: string): string {
  if (!text.startsWith('"')) throw new SyntaxError("A JSON string must begin with a quote");
  return JSON.parse(text) as string;
}

function stringEnd(json: string, start: number): number {
  let at = start + 1;
  while (at < json.length && json.charCodeAt(at) !== quote)
    at += json.charCodeAt(at) === backslash ? 2 : 1;
  return at;
}

const opens = (code: number): boolean => code === 0x5b || code === 0x7b;
const closes = (code: number): boolean => code === 0x5d || code === 0x7d;
