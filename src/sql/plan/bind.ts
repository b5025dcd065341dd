// Puts into a statement what it only names: the values of its parameters, and the types that CREATE TYPE made.
//
// Promise: a parameter becomes a literal in the tree and is never read as text, so it can do no more than a literal there.

import type { Catalogue } from "../catalogue.ts";
import { fail } from "../errors.ts";
import { textLengthMax } from "../lexer.ts";
import { checkHeight, parseType } from "../parser.ts";
import { printExpression } from "../printer.ts";
import type { Expression, TypeSyntax } from "../syntax.ts";
import { typeText } from "../types.ts";

/** A list for `?` and `$1`, an object for `:name`. JSON values and bigints; an object is a STRUCT. */
export type Parameters = readonly unknown[] | Readonly<Record<string, unknown>>;

interface Bindings {
  readonly parameters: Parameters;
  readonly types: Catalogue["types"];
  /** Of all that is put in: one name may be used many times, and a type may be made of two of the one before it. */
  readonly charsMax?: number;
}

/** Throws SqlError: invalid_statement for a parameter without a value, limit_exceeded. */
export function bind<T extends object>(
  tree: T,
  { parameters, types, charsMax = 4 * textLengthMax }: Bindings,
): T {
  let room = charsMax;
  const spend = (text: string): string =>
    (room -= text.length) >= 0
      ? text
      : fail(
          "limit_exceeded",
          `With its parameters and types, the statement is too long: they may add ${charsMax} characters`,
        );
  const visit = (part: unknown): unknown => {
    if (typeof part !== "object" || part === null) return part;
    if (Array.isArray(part)) return part.map(visit);
    const node = part as Expression | TypeSyntax;
    if (node.kind === "parameter") {
      const literal = literalOf(valueOf(node, parameters), 0);
      spend(printExpression(literal));
      return literal;
    }
    if (node.kind === "named" && types.has(node.name))
      return parseType(spend(typeText(types.get(node.name)!)));
    const copy: Record<string, unknown> = { ...part };
    for (const name in copy) if (name !== "properties") copy[name] = visit(copy[name]);
    return copy;
  };
  const bound = visit(tree) as T;
  checkHeight(bound);
  return bound;
}

function valueOf(
  node: Extract<Expression, { kind: "parameter" }>,
  parameters: Parameters,
): unknown {
  const { name } = node;
  const fits = Array.isArray(parameters) === (typeof name === "number");
  const place = typeof name === "number" ? name - 1 : name;
  if (fits && Object.hasOwn(parameters, place))
    return (parameters as Record<string, unknown>)[place];
  return fail("invalid_statement", `The parameter ${printExpression(node)} was given no value`);
}

const depthMax = 32;

function literalOf(value: unknown, depth: number): Expression {
  if (depth > depthMax) fail("limit_exceeded", `A parameter may be nested ${depthMax} deep`);
  if (value === null || value === undefined) return { kind: "null" };
  if (typeof value === "boolean") return { kind: "boolean", value };
  if (typeof value === "string") return { kind: "string", value };
  if (typeof value === "number" || typeof value === "bigint") return numberOf(value);
  if (Array.isArray(value))
    return { kind: "array", items: value.map((item) => literalOf(item, depth + 1)) };
  const fields = Object.entries(value).map(([name, field]) => ({
    name: name.toUpperCase(),
    value: literalOf(field, depth + 1),
  }));
  return { kind: "struct", fields };
}

function numberOf(value: number | bigint): Expression {
  const text = String(value);
  if (!Number.isFinite(Number(value)))
    fail("invalid_statement", `A parameter cannot be ${text.slice(0, 40)}`);
  if (text.includes("e")) return { kind: "double", text };
  if (text.includes(".")) return { kind: "decimal", text };
  return BigInt.asIntN(64, BigInt(text)) === BigInt(text)
    ? { kind: "integer", text }
    : { kind: "decimal", text: `${text}.` };
}
