// Text to syntax trees: cuts a script into statements, puts variables in, and bounds what a stranger can send.
//
// Every function here throws SqlError: `syntax` with line, column, what was wanted and what was found, or
// `limit_exceeded`. The rules themselves are in statement-grammar.ts and query-grammar.ts.

import { Cursor } from "./cursor.ts";
import { fail } from "./errors.ts";
import { failAt, textLengthMax, tokenize, type Token } from "./lexer.ts";
import { expression, orderings, type } from "./query-grammar.ts";
import { statement } from "./statement-grammar.ts";
import type { Expression, Ordering, Statement, TypeSyntax } from "./syntax.ts";

/** What `${name}` stands for: inside a string its text, elsewhere one name or one literal. */
export type Variables = Readonly<Record<string, string>>;

export interface ParsedStatement {
  readonly statement: Statement;
  /** As it was written, with its semicolon if it had one. */
  readonly text: string;
}

/** Of a tree. A chain `a OR b OR c` is as high as it is long, and all that walks a tree does so by recursion. */
const heightMax = 500;

/** The statements of a script, in order. DEFINE and UNDEFINE hold for those behind them. The last `;` may be left out. */
export function parseStatements(text: string, variables: Variables = {}): ParsedStatement[] {
  const substitution = new Substitution(variables);
  const parsed: ParsedStatement[] = [];
  let tokens: Token[] = [];
  for (const token of tokenize(text)) {
    tokens.push(token);
    if (token.kind !== "end" && token.raw !== ";") continue;
    if (tokens.length > 1) {
      const found = whole(
        tokens.flatMap((each) => substitution.apply(each)),
        statement,
      );
      if (found.kind === "define") substitution.values.set(found.name, found.value);
      if (found.kind === "undefine") substitution.values.delete(found.name);
      parsed.push({
        statement: found,
        text: text.slice(tokens[0].offset, token.offset + token.raw.length).trimEnd(),
      });
    }
    tokens = [];
  }
  return parsed;
}

/** The one statement of a text. */
export function parseStatement(text: string): Statement {
  const all = parseStatements(text);
  if (all.length !== 1) fail("syntax", `Wanted one statement, found ${all.length}`);
  return all[0].statement;
}

export const parseExpression = (text: string): Expression => whole(tokenize(text), expression);

export const parseType = (text: string): TypeSyntax => whole(tokenize(text), type);

/** What may stand behind ORDER BY: `total DESC, name`. */
export const parseOrderings = (text: string): Ordering[] => whole(tokenize(text), orderings);

function whole<T extends object>(tokens: readonly Token[], rule: (cursor: Cursor) => T): T {
  const cursor = new Cursor(tokens);
  const tree = rule(cursor);
  if (!cursor.atEnd) cursor.wanted("the end of the statement");
  checkHeight(tree);
  return tree;
}

/** Throws SqlError (limit_exceeded) for a tree that is too high to be walked by recursion. */
export function checkHeight(tree: object, height = 0): void {
  if (height > heightMax)
    fail(
      "limit_exceeded",
      `An expression may be ${heightMax} operators deep: write a long OR as IN (...)`,
    );
  for (const part of Object.values(tree) as unknown[])
    if (typeof part === "object" && part !== null) checkHeight(part, height + 1);
}

/** Works on tokens, so that a variable's value can never end a string or add a clause. */
class Substitution {
  readonly values: Map<string, string>;
  /** Characters put in so far: `DEFINE a = '${a}${a}'` doubles with each line. */
  #spent = 0;

  constructor(variables: Variables) {
    this.values = new Map(Object.entries(variables));
  }

  apply(token: Token): Token[] {
    if (token.kind === "string") {
      const text = token.text.replaceAll(
        /\$\{([\w@]+)\}/g,
        (all, name: string) => this.#valueOf(name) ?? all,
      );
      return [{ ...token, text }];
    }
    if (token.kind !== "variable") return [token];
    const value = this.#valueOf(token.text) ?? failAt(token, `${token.raw} is not defined`);
    const parts = tokenize(value).slice(0, -1);
    const [only, ...more] =
      parts[0]?.raw === "-" && /^[\d.]/.test(parts[1]?.raw ?? "") ? parts.slice(1) : parts;
    if (
      only === undefined ||
      more.length > 0 ||
      ["symbol", "variable", "parameter"].includes(only.kind)
    )
      failAt(token, `${token.raw} must be one name or one literal, found ${value.slice(0, 40)}`);
    return parts.map((part) => ({ ...part, line: token.line, column: token.column }));
  }

  #valueOf(name: string): string | undefined {
    const value = this.values.get(name);
    this.#spent += value?.length ?? 0;
    if (this.#spent > textLengthMax)
      fail("limit_exceeded", `Variables may add ${textLengthMax} characters to a script`);
    return value;
  }
}
