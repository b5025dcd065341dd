// A function's signature as one line of text, and whether arguments fit it.
//
//   "text STRING, start INTEGER, length? INTEGER -> STRING"     ? may be left out, from the end
//   "first T, others... T -> T"                                 ... any number; a single letter is any one type
//   "value T, const k INTEGER -> ARRAY<T>"                      const: a literal
//   "items ARRAY<T>, keep (T) => BOOLEAN -> ARRAY<T>"           a lambda
//
// DECIMAL alone takes every precision, ANY every type, UNIT a word such as HOURS.

import { widensTo } from "../coerce.ts";
import { asDecimalType } from "../decimal.ts";
import { fail } from "../errors.ts";
import { simpleTypes } from "../resolve-type.ts";
import { arrayOf, decimal, isNumeric, mapOf, sameType, structOf, type SqlType } from "../types.ts";

export type Pattern =
  | { readonly is: "type"; readonly type: SqlType }
  | { readonly is: "variable"; readonly name: string }
  | { readonly is: "ANY" | "DECIMAL" | "UNIT" }
  | { readonly is: "ARRAY" | "MAP"; readonly parts: readonly Pattern[] }
  | { readonly is: "STRUCT"; readonly parts: readonly Pattern[]; readonly names: readonly string[] }
  | { readonly is: "lambda"; readonly parts: readonly Pattern[]; readonly result: Pattern };

export interface Parameter {
  readonly pattern: Pattern;
  readonly count: "one" | "optional" | "many";
  readonly isConstant: boolean;
}

export interface Signature {
  readonly text: string;
  readonly parameters: readonly Parameter[];
  readonly result: Pattern;
}

/** The types that a signature's letters stand for in one call. */
export type Bindings = Map<string, SqlType>;

/** Throws SqlError (invalid_type). */
export function parseSignature(text: string): Signature {
  const tokens = text.match(/->|=>|\.\.\.|`[^`]+`|\w+|\S/g) ?? [];
  let at = 0;
  const invalid = () =>
    fail("invalid_type", `Cannot read the signature "${text}" at "${tokens[at] ?? ""}"`);
  const takes = (token: string) => tokens[at] === token && ++at > 0;
  const word = () => (/^[\w`]/.test(tokens[at] ?? "") ? tokens[at++] : invalid());
  const list = <T>(item: () => T, end: string): T[] => {
    const items: T[] = [];
    while (!takes(end)) items.push(items.length === 0 || takes(",") ? item() : invalid());
    return items;
  };
  const pattern = (): Pattern => {
    if (takes("("))
      return {
        is: "lambda",
        parts: list(pattern, ")"),
        result: takes("=>") ? pattern() : invalid(),
      };
    const name = word().toUpperCase();
    if ((name === "ARRAY" || name === "MAP") && takes("<")) {
      const parts = list(pattern, ">");
      return parts.length === (name === "MAP" ? 2 : 1) ? { is: name, parts } : invalid();
    }
    if (name === "STRUCT" && takes("<")) {
      const fields = list(() => ({ name: fieldName(word()), part: pattern() }), ">");
      return {
        is: name,
        names: fields.map(({ name }) => name),
        parts: fields.map(({ part }) => part),
      };
    }
    if (name === "DECIMAL" && takes("(")) {
      const [precision, scale = 0] = list(() => Number.parseInt(word()), ")");
      return precision >= scale ? { is: "type", type: decimal(precision, scale) } : invalid();
    }
    if (name === "ANY" || name === "DECIMAL" || name === "UNIT") return { is: name };
    if (name.length === 1) return { is: "variable", name };
    return { is: "type", type: simpleTypes.get(name) ?? (at--, invalid()) };
  };
  const parameter = (): Parameter => {
    const isConstant = takes("const");
    word();
    const count = takes("?") ? "optional" : takes("...") ? "many" : "one";
    return { isConstant, count, pattern: pattern() };
  };
  const signature = { text, parameters: list(parameter, "->"), result: pattern() };
  return at === tokens.length ? signature : invalid();
}

const fieldName = (word: string): string =>
  word.startsWith("`") ? word.slice(1, -1) : word.toUpperCase();

/** The parameter of each of that many arguments; undefined where the signature takes more or fewer. */
export function parametersFor({ parameters }: Signature, count: number): Parameter[] | undefined {
  if (count < parameters.filter((parameter) => parameter.count === "one").length) return undefined;
  const many = parameters.findIndex((parameter) => parameter.count === "many");
  if (many < 0) return count > parameters.length ? undefined : parameters.slice(0, count);
  const repeated = Array.from({ length: count - parameters.length + 1 }, () => parameters[many]);
  return parameters.toSpliced(many, 1, ...repeated);
}

/** Whether a type fits as it is. Binds the letters that it meets first. */
export function fits(pattern: Pattern, type: SqlType, bindings: Bindings): boolean {
  switch (pattern.is) {
    case "ANY":
      return true;
    case "type":
      return sameType(pattern.type, type);
    case "variable":
      if (!bindings.has(pattern.name)) bindings.set(pattern.name, type);
      return sameType(bindings.get(pattern.name)!, type);
    case "ARRAY":
      return type.kind === "ARRAY" && fits(pattern.parts[0], type.item, bindings);
    case "MAP":
      return (
        type.kind === "MAP" &&
        fits(pattern.parts[0], type.key, bindings) &&
        fits(pattern.parts[1], type.value, bindings)
      );
    case "STRUCT":
      return (
        type.kind === "STRUCT" &&
        type.fields.length === pattern.names.length &&
        type.fields.every(
          (field, at) =>
            field.name === pattern.names[at] && fits(pattern.parts[at], field.type, bindings),
        )
      );
    default:
      return pattern.is === type.kind;
  }
}

/** The type that a value is widened to so that it fits; undefined where there is none. */
export function widenedFor(pattern: Pattern, type: SqlType): SqlType | undefined {
  if (pattern.is === "type")
    return widensTo(type, pattern.type.kind) && (isNumeric(type) || type.kind === "STRING")
      ? pattern.type
      : undefined;
  if (pattern.is === "DECIMAL") return widensTo(type, "DECIMAL") ? asDecimalType(type) : undefined;
  if (pattern.is !== "ARRAY" || type.kind !== "ARRAY") return undefined;
  const item = widenedFor(pattern.parts[0], type.item);
  return item && arrayOf(item);
}

/** The type that a pattern stands for; undefined where a letter is not bound. */
export function typeFor(pattern: Pattern, bindings: Bindings): SqlType | undefined {
  if (pattern.is === "type") return pattern.type;
  if (pattern.is === "variable") return bindings.get(pattern.name);
  if (!("parts" in pattern) || pattern.is === "lambda") return undefined;
  const parts = pattern.parts.map((part) => typeFor(part, bindings));
  if (!parts.every((part) => part !== undefined)) return undefined;
  if (pattern.is === "STRUCT")
    return structOf(pattern.names.map((name, at) => ({ name, type: parts[at] })));
  return pattern.is === "ARRAY" ? arrayOf(parts[0]) : mapOf(parts[0], parts[1]);
}
