// The tokens of a .proto file, one at a time, in linear time. Every failure is an `InvalidSchema` with line and column.

import { Buffer } from "node:buffer";

import { InvalidSchema } from "../format.ts";
import { integerOf, unescapeBytes } from "./literals.ts";

/** protoc allows 31 levels of messages; the rest is for the values of options. */
const depthMax = 64;
/** Full names are built and looked up for every field, so their parts must be short. */
const nameLengthMax = 1024;

const blank = /\s+|\/\/[^\n]*/y;
const word = /[a-z_]\w*|0x[\da-f]+|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?\w*|[^]|$/iy;

export class Lexer {
  readonly #text: string;
  #start = 0;
  #token = "";
  #depth = 0;

  constructor(text: string) {
    this.#text = text;
    this.next();
  }

  /** The current token; "" at the end. A string has its quotes. */
  peek(): string {
    return this.#token;
  }

  /** Returns the current token and moves on. */
  next(): string {
    const taken = this.#token;
    this.#start += taken.length;
    this.#skipBlanks();
    word.lastIndex = this.#start;
    this.#token = word.exec(this.#text)![0];
    if (this.isString()) this.#token = this.#quoted();
    else this.#short(this.#token);
    return taken;
  }

  /** Takes the current token if it is one of these. */
  take(...tokens: string[]): string | undefined {
    return tokens.includes(this.#token) ? this.next() : undefined;
  }

  expect(token: string): void {
    if (!this.take(token)) this.expected(`"${token}"`);
  }

  identifier(): string {
    return /^[a-z_]/i.test(this.#token) ? this.next() : this.expected("a name");
  }

  /** Identifiers joined by dots. */
  dottedName(): string {
    let name = this.identifier();
    while (this.take(".")) name = this.#short(`${name}.${this.identifier()}`);
    return name;
  }

  typeName(): string {
    return (this.take(".") ?? "") + this.dottedName();
  }

  int32(): number {
    const value = integerOf((this.take("-") ?? "") + this.#token);
    if (value === undefined || value !== BigInt.asIntN(32, value))
      this.expected("a 32-bit integer");
    this.next();
    return Number(value);
  }

  isString(): boolean {
    return this.#token[0] === '"' || this.#token[0] === "'";
  }

  /** Adjacent literals are one string. */
  string(): Buffer {
    if (!this.isString()) this.expected("a string");
    const parts: Buffer[] = [];
    for (; this.isString(); this.next())
      parts.push(
        unescapeBytes(this.#token.slice(1, -1)) ?? this.fail("the string has an unknown escape"),
      );
    return Buffer.concat(parts);
  }

  /** One or more, with commas between them. */
  list<Item>(item: () => Item): Item[] {
    const items = [item()];
    while (this.take(",")) items.push(item());
    return items;
  }

  /** Calls `statement` for all that stands between two brackets. Empty statements are skipped. */
  block(statement: () => unknown, brackets = "{}"): void {
    this.expect(brackets[0]);
    this.#depth += 1;
    if (this.#depth > depthMax) this.fail(`more than ${depthMax} levels are nested`);
    while (!this.take(brackets[1])) {
      if (this.#token === "") this.expected(`"${brackets[1]}"`);
      if (!this.take(";")) statement();
    }
    this.#depth -= 1;
  }

  expected(what: string): never {
    const found = this.#token === "" ? "the end" : `"${this.#token.slice(0, 40)}"`;
    return this.fail(`expected ${what}, found ${found}`);
  }

  fail(why: string): never {
    const lines = this.#text.slice(0, this.#start).split("\n");
    throw new InvalidSchema(
      `Cannot parse Protobuf at line ${lines.length}, column ${lines.at(-1)!.length + 1}: ${why}`,
    );
  }

  #skipBlanks(): void {
    for (;;) {
      blank.lastIndex = this.#start;
      if (blank.test(this.#text)) this.#start = blank.lastIndex;
      else if (this.#text.startsWith("/*", this.#start)) {
        const end = this.#text.indexOf("*/", this.#start + 2);
        this.#start = end < 0 ? this.fail("the comment is not closed") : end + 2;
      } else return;
    }
  }

  #quoted(): string {
    const text = this.#text;
    for (
      let at = this.#start + 1;
      at < text.length && text[at] !== "\n";
      at += text[at] === "\\" ? 2 : 1
    )
      if (text[at] === this.#token) return text.slice(this.#start, at + 1);
    return this.fail("the string is not closed");
  }

  #short(name: string): string {
    return name.length > nameLengthMax
      ? this.fail(`a name or number has more than ${nameLengthMax} characters`)
      : name;
  }
}
