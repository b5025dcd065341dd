// A place among the tokens of one statement, and the small steps that every rule of the grammar is made of.

import { failAt, type Token } from "./lexer.ts";

/** Words that are a name only in quotes. Fewer than ksqlDB's: a column may be called SIZE or TOPIC. */
export const reservedWords: ReadonlySet<string> = new Set(
  `ALL AND AS BETWEEN BY CASE CAST CREATE DISTINCT DROP ELSE END EXISTS FALSE FROM FULL GROUP HAVING IN INNER
   INSERT INTO IS JOIN LEFT LIKE LIMIT NOT NULL ON OR OUTER RIGHT SELECT THEN TRUE VALUES WHEN WHERE WINDOW WITH
   WITHIN`.split(/\s+/),
);

/** Brackets, calls and subqueries inside each other: each costs a dozen frames of the stack. */
const nestingMax = 100;

/** The grammar's own phrases: each expression asks for some forty. */
const phrases = new Map<string, readonly string[]>();

function wordsOf(phrase: string): readonly string[] {
  if (!phrases.has(phrase)) phrases.set(phrase, phrase.toUpperCase().split(" "));
  return phrases.get(phrase)!;
}

export class Cursor {
  readonly #tokens: readonly Token[];
  #index = 0;
  #nesting = 0;
  #questionMarks = 0;
  #listOpenings: ReadonlySet<Token | undefined> | undefined;

  /** The last token is `;` or the end of the text, and is never passed. */
  constructor(tokens: readonly Token[]) {
    this.#tokens = tokens;
  }

  peek(ahead = 0): Token {
    return this.#tokens[Math.min(this.#index + ahead, this.#tokens.length - 1)];
  }

  next(): Token {
    const token = this.peek();
    this.#index++;
    return token;
  }

  get atEnd(): boolean {
    return this.#index >= this.#tokens.length - 1;
  }

  /** Whether these keywords or symbols, in any case and with spaces between them, come next. */
  sees(phrase: string, ahead = 0): boolean {
    // Most phrases differ in their first character. Bit 5 is a letter's case.
    if ((phrase.charCodeAt(0) | 0x20) !== (this.peek(ahead).text.charCodeAt(0) | 0x20))
      return false;
    return wordsOf(phrase).every((text, i) => {
      const token = this.peek(ahead + i);
      return token.text === text && (token.kind === "word" || token.kind === "symbol");
    });
  }

  /** Whether a bracket comes next that has a comma directly in it: `(a, b)`, not `(a + b) * c`. */
  seesList(): boolean {
    return this.sees("(") && (this.#listOpenings ??= listOpenings(this.#tokens)).has(this.peek());
  }

  /** Passes the phrase if it comes next. */
  take(phrase: string): boolean {
    if (!this.sees(phrase)) return false;
    this.#index += wordsOf(phrase).length;
    return true;
  }

  /** Passes the first of the phrases that comes next. */
  takeOneOf<T extends string>(phrases: readonly T[]): T | undefined {
    return phrases.find((phrase) => this.take(phrase));
  }

  expect(phrase: string): void {
    for (const text of phrase.split(" ")) if (!this.take(text)) this.wanted(text);
  }

  expectOneOf<T extends string>(phrases: readonly T[]): T {
    const named = phrases.map((phrase) => phrase.toUpperCase());
    return (
      this.takeOneOf(phrases) ?? this.wanted(`${named.slice(0, -1).join(", ")} or ${named.at(-1)}`)
    );
  }

  seesName(ahead = 0): boolean {
    const { kind, text } = this.peek(ahead);
    return kind === "quoted" ? text !== "" : kind === "word" && !reservedWords.has(text);
  }

  name(wanted = "a name"): string {
    if (this.seesName()) return this.next().text;
    const { kind, raw } = this.peek();
    if (kind !== "word") this.wanted(wanted);
    return this.refuse(
      `wanted ${wanted}, found ${raw}, which is a reserved word: as a name it needs \`quotes\``,
    );
  }

  string(): string {
    return this.peek().kind === "string" ? this.next().text : this.wanted("a 'string'");
  }

  /** A whole number that is not negative. */
  count(): number {
    const { kind, text } = this.peek();
    if (kind !== "integer" || !Number.isSafeInteger(Number(text))) this.wanted("a whole number");
    return Number(this.next().text);
  }

  /** One or more, with commas between them. */
  list<T>(item: () => T): T[] {
    const items = [item()];
    while (this.take(",")) items.push(item());
    return items;
  }

  /** None or more, and the closing bracket. */
  listUntil<T>(close: string, item: () => T): T[] {
    const items = this.sees(close) ? [] : this.list(item);
    if (!this.take(close)) this.wanted(`a comma or ${close}`);
    return items;
  }

  /** `(`, one or more, `)`. */
  bracketed<T>(item: () => T): T[] {
    this.expect("(");
    const items = this.list(item);
    if (!this.take(")")) this.wanted("a comma or )");
    return items;
  }

  /** Every rule that can come back to itself passes through here. */
  nested<T>(rule: () => T): T {
    if (++this.#nesting > nestingMax) this.refuse(`this is nested more than ${nestingMax} deep`);
    const result = rule();
    this.#nesting--;
    return result;
  }

  /** The number of the `?` that was just passed, from 1. */
  numberQuestionMark(): number {
    return ++this.#questionMarks;
  }

  wanted(what: string): never {
    const { kind, raw } = this.peek();
    return this.refuse(`wanted ${what}, found ${kind === "end" ? "the end" : raw.slice(0, 40)}`);
  }

  refuse(message: string): never {
    return failAt(this.peek(), message);
  }
}

/** In one pass: by looking ahead, each level of subqueries would pass all tokens within it. */
function listOpenings(tokens: readonly Token[]): Set<Token | undefined> {
  const open: Token[] = [];
  const found = new Set<Token | undefined>();
  for (const token of tokens) {
    if (token.raw === "(" || token.raw === "[") open.push(token);
    else if (token.raw === ")" || token.raw === "]") open.pop();
    else if (token.raw === ",") found.add(open.at(-1));
  }
  return found;
}
