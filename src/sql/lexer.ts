// Text to tokens, in one pass. Comments and white space are dropped; what a word means is left to the parser.

import { fail, type Position } from "./errors.ts";

export interface Token extends Position {
  readonly kind:
    | "word"
    | "quoted"
    | "string"
    | "integer"
    | "decimal"
    | "double"
    | "parameter"
    | "variable"
    | "symbol"
    | "end";
  /** A word in upper case; a string, quoted name or variable without its marks; else as written. */
  readonly text: string;
  /** As written. */
  readonly raw: string;
  /** Where `raw` begins in the text, in UTF-16 units. */
  readonly offset: number;
}

/** Of one text, which may hold many statements. */
export const textLengthMax = 1 << 20;
const nameLengthMax = 1_000;

/** The first that matches wins. A name may begin with a digit (`1ST`), so a number ends where no name goes on. */
const patterns: readonly (readonly [Token["kind"] | "space", RegExp])[] = [
  ["space", /\s+|--[^\r\n]*/y],
  ["double", /(?:\d+(?:\.\d*)?|\.\d+)e[+-]?\d+(?![\w@])/iy],
  ["decimal", /\d+\.\d*|\.\d+/y],
  ["integer", /\d+(?![\w@])/y],
  ["word", /\w[\w@]*/y],
  ["variable", /\$\{[a-z_][\w@]*\}/iy],
  ["parameter", /\?|\$\d+|:[a-z_]\w*/iy],
  ["symbol", /<>|!=|<=|>=|:=|->|=>|\|\||[-+*/%=<>(),.;[\]]/y],
];

/** All tokens of a text, and an `end`. Throws SqlError (syntax, limit_exceeded). Linear in the text's length. */
export function tokenize(text: string): Token[] {
  if (text.length > textLengthMax)
    fail("limit_exceeded", `SQL text may have ${textLengthMax} characters, found ${text.length}`);
  if (!text.isWellFormed()) fail("syntax", "The text has half of a surrogate pair");
  const tokens: Token[] = [];
  let line = 1;
  let lineStart = 0;
  for (let offset = 0; ;) {
    const at = { line, column: offset - lineStart + 1 };
    const [kind, raw] = scan(text, offset, at);
    if ((kind === "word" || kind === "quoted") && raw.length > nameLengthMax)
      failAt(at, `a name may have ${nameLengthMax} characters`);
    if (kind !== "space")
      tokens.push({ kind, text: meaningOf(kind, raw), raw, offset, line, column: at.column });
    if (kind === "end") return tokens;
    for (let i = raw.indexOf("\n"); i >= 0; i = raw.indexOf("\n", i + 1)) {
      line++;
      lineStart = offset + i + 1;
    }
    offset += raw.length;
  }
}

/** Throws the syntax error whose message begins with its place. */
export function failAt({ line, column }: Position, message: string): never {
  return fail("syntax", `Line ${line}, column ${column}: ${message}`, { line, column });
}

function scan(text: string, offset: number, at: Position): [Token["kind"] | "space", string] {
  const first = text[offset];
  if (first === undefined) return ["end", ""];
  if (first === "'" || first === '"' || first === "`") {
    let close = text.indexOf(first, offset + 1);
    while (close >= 0 && text[close + 1] === first) close = text.indexOf(first, close + 2);
    if (close < 0) failAt(at, `this ${first} is never closed`);
    return [first === "'" ? "string" : "quoted", text.slice(offset, close + 1)];
  }
  if (text.startsWith("/*", offset)) {
    const close = text.indexOf("*/", offset + 2);
    if (close < 0) failAt(at, "this comment is never closed");
    return ["space", text.slice(offset, close + 2)];
  }
  for (const [kind, pattern] of patterns) {
    pattern.lastIndex = offset;
    if (pattern.test(text)) return [kind, text.slice(offset, pattern.lastIndex)];
  }
  return failAt(
    at,
    `${JSON.stringify(first)} has no meaning here; a name with it needs \`quotes\``,
  );
}

function meaningOf(kind: Token["kind"], raw: string): string {
  if (kind === "word") return raw.toUpperCase();
  if (kind === "variable") return raw.slice(2, -1);
  if (kind !== "string" && kind !== "quoted") return raw;
  return raw.slice(1, -1).replaceAll(raw[0] + raw[0], raw[0]);
}
