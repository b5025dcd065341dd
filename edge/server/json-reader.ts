// A strict JSON reader over text (RFC 8259): a cursor with one method a token.
//
// Why not JSON.parse: it forgets a number's digits (1e400, 12345678901234567890, 1.0), where a value's text began and
// ended, and that a name came twice. Promise: no recursion, nesting bounded by `depthMax`; every character is looked at
// once; malformed text ends in one JsonFault that names line and column. Left to others: what the values mean.

import { setMember } from "../../src/bytes/numeric-names.ts";
import { ownText } from "../../src/bytes/unicode.ts";

/** The text is not JSON, or nests too deep. Thrown by the reader, caught where the reading began. */
export class JsonFault extends Error {
  override readonly name = "JsonFault";
  readonly column: number;
  /** What was wanted and found there. */
  readonly what: string;

  constructor({ line, column }: { readonly line: number; readonly column: number }, what: string) {
    super(`line ${line}, column ${column}: ${what}`);
    this.column = column;
    this.what = what;
  }
}

/** Levels of [] and {} that a body may have. */
export const depthMax = 256;

/** Of a body that becomes plain values, which is done in one go. No route has use for as many; 50,000 members took 150 ms. */
const [membersMax, itemsMax] = [1_000, 100_000];

/** A value goes on behind the reader's bound. */
export class TooLong extends Error {
  override readonly name = "TooLong";
}

const quote = 0x22;
const backslash = 0x5c;
const openBrace = 0x7b;
const closeBrace = 0x7d;
const openBracket = 0x5b;
const closeBracket = 0x5d;
// oxlint-disable-next-line no-control-regex
const unplain = /[\\\u0000-\u001f]/;
/** By character code: 1 for those that are one of these. */
const tableOf = (characters: string): Uint8Array =>
  Uint8Array.from({ length: 128 }, (_, unit) =>
    Number(characters.includes(String.fromCharCode(unit))),
  );
const shortEscapes = tableOf('"\\/bfnrt');
const hexDigits = tableOf("0123456789abcdefABCDEF");
const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

export type JsonKind = "text" | "object" | "list" | "number" | "null" | "boolean";

export class JsonReader {
  readonly text: string;
  at = 0;
  /** The last text() or name() held an escape: only then can it hold a lone surrogate. */
  escaped = false;
  /** A value that goes on behind this place is TooLong: whoever reads bounds what one may cost. */
  bound = Infinity;
  rawMax = Infinity;
  /** No escape and no control character in the whole text, so that its strings need not be looked through one by one. */
  readonly #plain: boolean;

  constructor(text: string) {
    this.text = text;
    this.#plain = !unplain.test(text);
  }

  /** Passes over the byte order mark with which files from Windows begin; it is no JSON (RFC 8259 section 8.1 lets a reader
   *  ignore it). */
  passMark(): void {
    if (this.at === 0 && this.text.charCodeAt(0) === 0xfeff) this.at = 1;
  }

  /** What comes next. */
  kind(): JsonKind {
    switch (this.#peek()) {
      case quote:
        return "text";
      case openBrace:
        return "object";
      case openBracket:
        return "list";
      case 0x6e:
        return "null";
      case 0x74:
      case 0x66:
        return "boolean";
      default:
        return "number";
    }
  }

  /** Steps into an object (or list); more() then says whether a member comes. */
  open(kind: "object" | "list"): void {
    this.#take(kind === "object" ? openBrace : openBracket, kind === "object" ? '"{"' : '"["');
  }

  /** True when another member follows, with its comma eaten; false with the end eaten. `first`: none was read yet. */
  more(kind: "object" | "list", first: boolean): boolean {
    const end = kind === "object" ? closeBrace : closeBracket;
    const next = this.#peek();
    if (next === end) {
      this.at++;
      return false;
    }
    if (first) return true;
    if (next !== 0x2c) this.fail(kind === "object" ? '"," or "}"' : '"," or "]"');
    this.at++;
    return true;
  }

  /** A member's name, its colon eaten. */
  name(): string {
    const name = this.string();
    this.#take(0x3a, '":"');
    return name;
  }

  string(): string {
    this.#take(quote, "a string");
    const start = this.at;
    this.escaped = false;
    const end = this.#endOfString();
    this.at = end + 1;
    if (!this.escaped) return this.text.slice(start, end);
    // The platform's parser unescapes what was checked here.
    return JSON.parse(this.text.slice(start - 1, end + 1)) as string;
  }

  /** The digits as they stand. */
  number(): string {
    this.#peek();
    const start = this.at;
    this.#skipNumber();
    return this.text.slice(start, this.at);
  }

  literal(word: "null" | "true" | "false"): void {
    this.#peek();
    if (!this.text.startsWith(word, this.at)) this.fail("a value");
    this.at += word.length;
  }

  /** Passes over a value of any kind, of `rawMax` characters at most, and returns its text, without the white space
   *  around it. Cost: about 10 ns a character, where each is a value. */
  raw(): string {
    this.#peek();
    const start = this.at;
    const { bound } = this;
    this.bound = Math.min(bound, start + this.rawMax);
    this.#skip();
    this.bound = bound;
    return this.text.slice(start, this.at);
  }

  /** Nothing but white space may follow. */
  finish(): void {
    this.#peek();
    if (this.at < this.text.length) this.fail("the end of the body");
  }

  fail(wanted: string): never {
    const { text, at } = this;
    const start = at === 0 ? 0 : text.lastIndexOf("\n", at - 1) + 1;
    let line = 1;
    for (let i = 0; i < start; i++) if (text.charCodeAt(i) === 0x0a) line++;
    const column = at - start + 1;
    const found = text[at];
    const what = found === undefined ? "the end of the body" : JSON.stringify(found);
    throw new JsonFault({ line, column }, `wanted ${wanted}, found ${what}`);
  }

  /** The next character that is no white space, not eaten; 0 at the end. */
  #peek(): number {
    const unit = unitAt(this.text, this.at);
    return unit > 0x20 ? unit : this.#passSpace();
  }

  #passSpace(): number {
    for (;;) {
      const unit = unitAt(this.text, this.at);
      if (unit !== 0x20 && unit !== 0x0a && unit !== 0x0d && unit !== 0x09) return unit;
      if (++this.at > this.bound) throw new TooLong();
    }
  }

  #take(unit: number, wanted: string): void {
    if (this.#peek() !== unit) this.fail(wanted);
    this.at++;
  }

  /** Position of the closing quote; `at` is behind the opening one. Plain text is searched by the platform; only what
   *  holds an escape or a control character is walked. */
  #endOfString(): number {
    const { text, at } = this;
    const end = text.indexOf('"', at);
    if (end > this.bound) throw new TooLong();
    if (end >= 0 && (this.#plain || !unplain.test(text.slice(at, end)))) return end;
    return this.#walkString();
  }

  #walkString(): number {
    const { text } = this;
    const end = Math.min(text.length, this.bound);
    for (let i = this.at; i < end; i++) {
      const unit = text.charCodeAt(i);
      if (unit === quote) return i;
      if (unit === backslash) {
        this.escaped = true;
        i += this.#escape(i);
      } else if (unit < 0x20) {
        this.at = i;
        return this.fail("an escaped control character");
      }
    }
    if (end < text.length) throw new TooLong();
    this.at = text.length;
    return this.fail('the closing """');
  }

  /** Characters behind the backslash at `at` that belong to the escape. */
  #escape(at: number): number {
    const unit = unitAt(this.text, at + 1);
    if (shortEscapes[unit] === 1) return 1;
    let digits = 0;
    while (digits < 4 && hexDigits[unitAt(this.text, at + 2 + digits)] === 1) digits++;
    if (unit === 0x75 && digits === 4) return 5;
    this.at = at;
    return this.fail("a string whose escapes are JSON's");
  }

  /** A value of any kind, without recursion. */
  #skip(): void {
    /** The bracket that ends what is open, 0 for nothing; and those of what is around it. */
    let end = 0;
    const outer: number[] = [];
    for (;;) {
      if (end === closeBrace) {
        this.#skipString();
        this.#take(0x3a, '":"');
      }
      const unit = this.#peek();
      if (this.at > this.bound) throw new TooLong();
      if (unit === openBrace || unit === openBracket) {
        if (outer.push(end) > depthMax) this.fail(`at most ${depthMax} levels`);
        end = unit === openBrace ? closeBrace : closeBracket;
        this.at++;
        if (this.#peek() !== end) continue;
      } else this.#skipScalar(unit);
      for (;;) {
        if (end === 0) return;
        const next = this.#peek();
        if (next !== 0x2c && next !== end)
          this.fail(end === closeBrace ? '"," or "}"' : '"," or "]"');
        this.at++;
        if (next === 0x2c) break;
        end = outer.pop()!;
      }
    }
  }

  #skipScalar(first: number): void {
    if (first === quote) this.#skipString();
    else if (first === 0x6e) this.literal("null");
    else if (first === 0x74) this.literal("true");
    else if (first === 0x66) this.literal("false");
    else this.#skipNumber();
  }

  /** Most are short whole numbers, and lists of them are the dearest text there is. */
  #skipNumber(): void {
    const { text, at } = this;
    const first = unitAt(text, at);
    if (!(first >= 0x30 && first <= 0x39)) return this.#skipAnyNumber();
    let end = at + 1;
    let unit = unitAt(text, end);
    if (first !== 0x30) while (unit >= 0x30 && unit <= 0x39) unit = unitAt(text, ++end);
    // "." or the "e" of an exponent
    if (unit === 0x2e || (unit | 0x20) === 0x65) this.#skipAnyNumber();
    else this.at = end;
  }

  #skipAnyNumber(): void {
    number.lastIndex = this.at;
    if (!number.test(this.text)) this.fail("a value");
    this.at = number.lastIndex;
  }

  #skipString(): void {
    this.#take(quote, "a string");
    this.at = this.#endOfString() + 1;
  }

  /** A text, number, boolean or null as its value; numbers become doubles. A text keeps at most twice its length alive. */
  scalar(kind: "text" | "number" | "null" | "boolean"): string | number | boolean | null {
    if (kind === "text") {
      const text = this.string();
      return this.escaped || 2 * text.length > this.text.length ? text : ownText(text);
    }
    if (kind === "number") return Number(this.number());
    if (kind === "null") {
      this.literal("null");
      return null;
    }
    const truth = this.text.startsWith("true", this.at);
    this.literal(truth ? "true" : "false");
    return truth;
  }
}

/** 0 behind the end. One charCodeAt() out of bounds makes JavaScriptCore compile that place as a call from then on. */
function unitAt(text: string, at: number): number {
  return at < text.length ? text.charCodeAt(at) : 0;
}

/** A whole small body as plain values, or JsonFault: no name twice, at most `depthMax` levels. Objects have no prototype
 *  that a member could reach. */
export function parseStrictJson(text: string, numberOf: NumberOf = Number): unknown {
  const reader = new JsonReader(text);
  reader.passMark();
  const value = readValue(reader, 0, numberOf);
  reader.finish();
  return value;
}

export type NumberOf = (text: string) => unknown;

/** For the APIs of Java programs, whose longs a double would round. */
export const longAsText: NumberOf = (text) =>
  Number.isSafeInteger(Number(text)) || /[.e]/i.test(text) ? Number(text) : ownText(text);

/** True when the text is one JSON value and nothing else. No value is built. */
export function isJson(text: string): boolean {
  // A fault costs microseconds, and a page has thousands of records.
  if (!/^\s*[-\d"[{tfn]/.test(text)) return false;
  try {
    const reader = new JsonReader(text);
    reader.raw();
    reader.finish();
    return true;
  } catch (thrown) {
    if (thrown instanceof JsonFault) return false;
    throw thrown;
  }
}

/** Recursion is bounded by depthMax. */
function readValue(reader: JsonReader, depth: number, numberOf: NumberOf): unknown {
  const kind = reader.kind();
  if (kind === "number") return numberOf(reader.number());
  if (kind !== "object" && kind !== "list") return reader.scalar(kind);
  if (depth >= depthMax) reader.fail(`at most ${depthMax} levels`);
  reader.open(kind);
  return kind === "object"
    ? readObject(reader, depth, numberOf)
    : readList(reader, depth, numberOf);
}

function readObject(reader: JsonReader, depth: number, numberOf: NumberOf): unknown {
  const object = Object.create(null) as Record<string, unknown>;
  for (let count = 0; reader.more("object", count === 0); count++) {
    if (count === membersMax) reader.fail(`at most ${membersMax} members`);
    const name = reader.name();
    if (Object.hasOwn(object, name)) reader.fail(`"${name.slice(0, 80)}" once`);
    setMember(object, name, readValue(reader, depth + 1, numberOf));
  }
  return object;
}

function readList(reader: JsonReader, depth: number, numberOf: NumberOf): unknown {
  const list: unknown[] = [];
  for (let first = true; reader.more("list", first); first = false) {
    if (list.length === itemsMax) reader.fail(`at most ${itemsMax} items`);
    list.push(readValue(reader, depth + 1, numberOf));
  }
  return list;
}
