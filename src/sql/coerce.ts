// What becomes another type without a CAST: the values of INSERT, and the members of a list (ARRAY[..], MAP(..), IN),
// which take one common type. Nothing is rounded. Literals bend further than columns: in [1, '2'] the text is a number.

import { numericKinds } from "./arithmetic.ts";
import { booleanIn, conversionOf, simpleCast, type Conversion, type SimpleRule } from "./cast.ts";
import { exactOf, fitted, isNumeral, typeOfNumeral, widest } from "./decimal.ts";
import { fail } from "./errors.ts";
import type { Expression } from "./syntax.ts";
import {
  arrayOf,
  BIGINT,
  INTEGER,
  isNumeric,
  isTemporal,
  mapOf,
  structOf,
  typeText,
  type SqlType,
  type StructType,
} from "./types.ts";
import { quoted, type Long } from "./values.ts";

/** Whether a value of a simple type is taken where the other is wanted: a wider number, or text for a time or bytes. */
export function widensTo(from: SqlType, kind: SqlType["kind"]): boolean {
  if (from.kind === kind) return true;
  if (isNumeric(from)) return numericKinds.indexOf(from.kind) < numericKinds.indexOf(kind);
  return from.kind === "STRING" && ["BYTES", "DATE", "TIME", "TIMESTAMP"].includes(kind);
}

const exactRule: SimpleRule = (from, to) => {
  if (!widensTo(from, to.kind)) return undefined;
  if (to.kind !== "DECIMAL") return simpleCast(from, to);
  return (value: Long | string) => fitted(exactOf(String(value)), to);
};

/** undefined where no value of the one type is taken for the other. */
export const coercionOf = (from: SqlType | null, to: SqlType): Conversion | undefined =>
  conversionOf(from, to, exactRule);

/** The type of an integer literal; a DECIMAL where it has more than 64 bits. */
export function typeOfInteger(text: string): SqlType {
  const value = BigInt(text);
  if (BigInt.asIntN(32, value) === value) return INTEGER;
  return BigInt.asIntN(64, value) === value ? BIGINT : typeOfNumeral(text);
}

type TypeOf = (node: Expression) => SqlType | null;

/** The type that all members take, left to right; null if all are NULL. Throws SqlError (type_mismatch). */
export function commonType(
  members: readonly Expression[],
  typeOf: TypeOf,
  start: SqlType | null = null,
): SqlType | null {
  return members.reduce((common, member) => withMember(common, member, typeOf), start);
}

function withMember(common: SqlType | null, member: Expression, typeOf: TypeOf): SqlType | null {
  const type = typeOf(member);
  if (common === null || type === null) return common ?? type;
  const merged = (members: readonly Expression[], start: SqlType) =>
    commonType(members, typeOf, start)!;
  if (member.kind === "array" && common.kind === "ARRAY")
    return arrayOf(merged(member.items, common.item));
  if (member.kind === "map" && common.kind === "MAP") {
    const keys = member.entries.map(({ key }) => key);
    const values = member.entries.map(({ value }) => value);
    return mapOf(merged(keys, common.key), merged(values, common.value));
  }
  if (member.kind === "struct" && type.kind === "STRUCT" && common.kind === "STRUCT")
    return unionOf([type, common], (at, other) => merged([member.fields[at].value], other))!;
  if (member.kind === "string" && (isNumeric(common) || common.kind === "BOOLEAN"))
    return withText(common, member.value);
  const isLiteral = ["boolean", "integer", "decimal", "double"].includes(member.kind);
  if (isLiteral && common.kind === "STRING") return common;
  return (
    widened(type, common) ??
    widened(common, type) ??
    fail(
      "type_mismatch",
      `operator does not exist: ${typeText(common)} = ${typeText(type)}. You might need to add explicit type casts.`,
    )
  );
}

function withText(common: SqlType, value: string): SqlType {
  const text = value.trim();
  if (common.kind === "BOOLEAN" ? booleanIn(text) === undefined : !isNumeral(text))
    fail("type_mismatch", `invalid input syntax for type ${common.kind}: ${quoted(value)}`);
  if (common.kind === "BOOLEAN" || common.kind === "DOUBLE") return common;
  const type = /^[-+]?\d+$/.test(text) ? typeOfInteger(text) : typeOfNumeral(text);
  return (widened(type, common) ?? widened(common, type))!;
}

/** `to`, or what it must grow to for the values of `from`; undefined where they are not taken. */
export function widened(from: SqlType, to: SqlType): SqlType | undefined {
  if (isNested(from)) return partwise([from, to], widened);
  if (!widensTo(from, to.kind)) return undefined;
  return to.kind === "DECIMAL" ? widest(from, to) : to;
}

const isNested = ({ kind }: SqlType): boolean => ["ARRAY", "MAP", "STRUCT"].includes(kind);

/** Of two arrays, maps or structs: the one whose parts `merge` makes of theirs. */
function partwise([from, to]: readonly SqlType[], merge: typeof widened): SqlType | undefined {
  if (from.kind === "ARRAY" && to.kind === "ARRAY") {
    const item = merge(from.item, to.item);
    return item && arrayOf(item);
  }
  if (from.kind === "MAP" && to.kind === "MAP") {
    const [key, value] = [merge(from.key, to.key), merge(from.value, to.value)];
    return key && value && mapOf(key, value);
  }
  if (from.kind === "STRUCT" && to.kind === "STRUCT")
    return unionOf([from, to], (at, other) => merge(from.fields[at].type, other));
  return undefined;
}

/** The fields of both. `merge` is asked for those that both have, with the place in the first. */
function unionOf(
  [first, second]: readonly StructType[],
  merge: (at: number, other: SqlType) => SqlType | undefined,
): SqlType | undefined {
  const types = new Map(second.fields.map(({ name, type }) => [name, type]));
  const fields = [];
  for (const [at, { name, type }] of first.fields.entries()) {
    const merged = types.has(name) ? merge(at, types.get(name)!) : type;
    if (merged === undefined) return undefined;
    fields.push({ name, type: merged });
    types.delete(name);
  }
  return structOf([...fields, ...[...types].map(([name, type]) => ({ name, type }))]);
}

/** The type in which two values are compared; undefined where they cannot be. */
export function comparedType(left: SqlType, right: SqlType): SqlType | undefined {
  if (isNested(left)) return partwise([left, right], comparedType);
  if (left.kind === right.kind || (isNumeric(left) && isNumeric(right)))
    return widened(left, right) ?? widened(right, left);
  if (left.kind === "STRING" && isTemporal(right)) return right;
  if (right.kind === "STRING" && isTemporal(left)) return left;
  const days = [left, right].filter(({ kind }) => kind === "DATE" || kind === "TIMESTAMP");
  return days.length === 2 ? { kind: "TIMESTAMP" } : undefined;
}
