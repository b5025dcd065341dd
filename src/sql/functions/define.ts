// Functions in TypeScript, for a plugin file:
//
//   export const vat = defineFunction({
//     name: "VAT", args: ["net DOUBLE"], returns: "DOUBLE", call: (net: number) => net * 1.2,
//   });
//
// Values are as types.ts has them, but a STRUCT is an object and a MAP is a Map. A result is checked against its type, and
// a Date is taken for a TIMESTAMP. A function must give the same for the same arguments: after a crash rows come again.

import { messageOf } from "../../errors.ts";
import { isJsonObject } from "../../registry/exact-json.ts";
import { synchronous } from "../../synchronous.ts";
import { exactOf, rounded } from "../decimal.ts";
import { fail } from "../errors.ts";
import { arrayOf, typeText, type SqlType, type Value } from "../types.ts";
import { checkItems, distinctEntries, long, type Entries, type List } from "../values.ts";
import {
  aggregate,
  scalar,
  tableFunction,
  type Definition,
  type Fold,
  type Site,
} from "./definition.ts";
import { parametersFor, parseSignature } from "./signature.ts";

interface Head {
  /** Letters, digits and _; case does not count. */
  readonly name: string;
  readonly description?: string;
  /** Each a type, or a name and a type: "STRING", "rate? DOUBLE", "others... T". signature.ts has the whole form. */
  readonly args: readonly string[];
  /** Of a table function: the type of each row. */
  readonly returns: string;
}

/** A state must survive msgpack, and is never changed in place. */
export interface UserAggregate<State> {
  init(): State;
  add(state: State, ...args: never[]): State;
  /** Without it, the function cannot aggregate a table. */
  remove?(state: State, ...args: never[]): State;
  merge(one: State, other: State): State;
  result(state: State): unknown;
}

/** All get nulls too. What `call` or `rows` throws goes to the processing log; what an aggregate throws fails the record. */
export type UserFunction<State = unknown> = Head &
  (
    | { readonly call: (...args: never[]) => unknown }
    | { readonly rows: (...args: never[]) => Iterable<unknown> }
    /** It gets the values of the `const` arguments. */
    | { readonly aggregate: (...constants: never[]) => UserAggregate<State> }
  );

/** Several definitions of one name and kind are the signatures of one function. Throws SqlError (invalid_type). */
export function defineFunction<State>(
  ...variants: [UserFunction<State>, ...UserFunction<State>[]]
): Definition {
  const definitions = variants.map(definitionOf);
  const [first] = definitions;
  if (definitions.some(({ name, kind }) => name !== first.name || kind !== first.kind))
    fail("invalid_type", `All variants of ${first.name} must have its name and be of its kind`);
  return {
    ...first,
    overloads: definitions.flatMap(({ overloads }): unknown[] => [...overloads]),
  } as Definition;
}

/** The functions among the exports of a module. */
export function functionsIn(module: object): Definition[] {
  return [...new Set(Object.values(module).flat().filter(isDefinition) as Definition[])];
}

function isDefinition(value: unknown) {
  return isJsonObject(value) && Array.isArray(value.overloads);
}

function definitionOf<State>(user: UserFunction<State>): Definition {
  const { description = "" } = user;
  const name = user.name.toUpperCase();
  if (!/^[A-Z_]\w*$/.test(name)) fail("invalid_type", `A function cannot be named '${user.name}'`);
  const args = user.args.map((arg, at) =>
    /^\w+(?:\?|\.\.\.)? /.test(arg) ? arg : `arg${at + 1} ${arg}`,
  );
  const signature = `${args.join(", ")} -> ${user.returns}`.trim();
  if ("aggregate" in user)
    return aggregate(name, description, {
      [signature]: {
        make(site) {
          try {
            return foldOf(user.aggregate(...(site.constants as never[])), { site, signature });
          } catch (thrown) {
            return fail("invalid_value", `Cannot make the aggregate ${name}: ${messageOf(thrown)}`);
          }
        },
      },
    });
  const make = ({ types, result }: Site) => {
    const given = (values: List) => values.map((value, at) => toUser(value, types[at]) as never);
    if ("call" in user)
      return (...values: Value[]) => fromUser(user.call(...given(values)), result);
    const rows = (values: List) =>
      Array.from(synchronous(user.rows(...given(values))), (row, at) => (checkItems(at + 1), row));
    return (...values: Value[]) => fromUser(rows(values), arrayOf(result));
  };
  return ("call" in user ? scalar : tableFunction)(name, description, {
    [signature]: { takesNulls: true, make },
  });
}

function foldOf<State>(
  user: UserAggregate<State>,
  { site, signature }: { site: Site; signature: string },
): Fold<State> {
  const parameters = parametersFor(parseSignature(signature), site.types.length)!;
  const types = site.types.filter((_type, at) => !parameters[at].isConstant);
  const given = (values: List) => values.map((value, at) => toUser(value, types[at]) as never);
  return {
    init: () => synchronous(user.init()),
    add: (state, values) => synchronous(user.add(state, ...given(values))),
    ...(user.remove && {
      remove: (state, values) => synchronous(user.remove!(state, ...given(values))),
    }),
    merge: (one, other) => synchronous(user.merge(one, other)),
    result: (state) => fromUser(user.result(state), site.result),
  };
}

/** A copy: rows share their values. */
function toUser(value: Value, type: SqlType): unknown {
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (!Array.isArray(value)) return value;
  if (type.kind === "ARRAY") return (value as List).map((item) => toUser(item, type.item));
  if (type.kind === "MAP")
    return new Map(
      (value as Entries).map(([key, item]) => [toUser(key, type.key), toUser(item, type.value)]),
    );
  const fields = type.kind === "STRUCT" ? type.fields : [];
  return Object.fromEntries(
    fields.map((field, at) => [field.name, toUser((value as List)[at], field.type)]),
  );
}

function fromUser(value: unknown, type: SqlType): Value {
  if (value === null || value === undefined) return null;
  return (
    checked(synchronous(value), type) ??
    fail(
      "invalid_value",
      `A function must return ${typeText(type)}, got a value of type ${typeof value}`,
    )
  );
}

function checked(value: unknown, type: SqlType): Value | undefined {
  const isNumber = typeof value === "number" || typeof value === "bigint";
  switch (type.kind) {
    case "BOOLEAN":
    case "STRING":
      return typeof value === type.kind.toLowerCase() ? (value as string | boolean) : undefined;
    case "DOUBLE":
      return isNumber ? Number(value) : undefined;
    case "DECIMAL":
      return isNumber || typeof value === "string"
        ? rounded(exactOf(String(value)), type)
        : undefined;
    case "BYTES":
      return value instanceof Uint8Array ? new Uint8Array(value) : undefined;
    case "ARRAY":
      return Array.isArray(value)
        ? Array.from(value, (item) => fromUser(item, type.item))
        : undefined;
    case "MAP": {
      if (!isJsonObject(value)) return undefined;
      const entries =
        value instanceof Map ? [...(value as Map<unknown, unknown>)] : Object.entries(value);
      return distinctEntries(
        entries.map(([key, item]) => [fromUser(key, type.key), fromUser(item, type.value)]),
        type.key,
      );
    }
    case "STRUCT": {
      if (!isJsonObject(value)) return undefined;
      const names = new Set(type.fields.map(({ name }) => name));
      const members = new Map(
        Object.entries(value).map(([name, item]) => [
          names.has(name) ? name : name.toUpperCase(),
          item,
        ]),
      );
      return type.fields.map((field) => fromUser(members.get(field.name), field.type));
    }
    default: {
      const count = value instanceof Date && type.kind === "TIMESTAMP" ? value.getTime() : value;
      if (typeof count !== "bigint" && !Number.isInteger(count)) return undefined;
      const whole = BigInt(count as number);
      const bits = type.kind === "BIGINT" ? 64 : type.kind === "TIMESTAMP" ? 53 : 32;
      return BigInt.asIntN(bits, whole) === whole ? long(whole) : undefined;
    }
  }
}
