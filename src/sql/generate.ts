// From an expression to its type and its JavaScript, in one walk. compile.ts tells the rules that a user sees.

import { systemWorld } from "../world.ts";
import { arithmeticType, operationOf } from "./arithmetic.ts";
import { castOf, parseDouble, unchanged, type Conversion } from "./cast.ts";
import { commonType, typeOfInteger, widened } from "./coerce.ts";
import type { Scope } from "./compile.ts";
import { exactOf, rounded, typeOfNumeral, widest } from "./decimal.ts";
import { fail } from "./errors.ts";
import { builtIn } from "./functions/catalogue.ts";
import type { Definition, Overload, Site } from "./functions/definition.ts";
import { chooseOverload, type Argument } from "./functions/overload.ts";
import { between, comparison, like, logical, membership } from "./predicates.ts";
import { printExpression, printSomeNames } from "./printer.ts";
import { derived, Program, type Code } from "./program.ts";
import { unitMs } from "./query-grammar.ts";
import { resolveType } from "./resolve-type.ts";
import type { Call, Expression, Literal } from "./syntax.ts";
import {
  arrayOf,
  BIGINT,
  BOOLEAN,
  DOUBLE,
  isNumeric,
  mapOf,
  sameType,
  STRING,
  structOf,
  typeText,
  type SqlType,
  type Value,
} from "./types.ts";
import {
  checkLength,
  distinctEntries,
  identityOf,
  long,
  type Entries,
  type List,
} from "./values.ts";

type Of<Kind> = Extract<Expression, { kind: Kind }>;

const codeLengthMax = 2_000_000;
const typePartsMax = 20_000;

/** A call whose signature is chosen. `args` are without the `const` ones. */
export interface Application<Made> {
  readonly made: Made;
  readonly args: readonly Code[];
  readonly result: SqlType;
  readonly takesNulls: boolean;
}

/** All methods throw SqlError. */
export class Generator {
  readonly program: Program;
  readonly #scope: Scope;
  /** The parameters of the lambdas around the node at hand. */
  #parameters: ReadonlyMap<string, Code> = new Map();
  /** Whether a null in arithmetic ends the whole call, as it does right in a lambda's body. */
  #nullEndsCall = false;
  /** A list asks for its members' types before it casts them: without this, nested lists would cost 2^depth. */
  #known = new Map<Expression, Code>();

  constructor(scope: Scope) {
    this.#scope = scope;
    this.program = new Program(scope.log);
  }

  code(node: Expression): Code {
    let code = this.#known.get(node);
    if (code === undefined)
      this.#known.set(node, (code = this.#reference(node) ?? this.#computed(node)));
    // Each use of an alias repeats its code, and STRUCT(a := x, b := x) doubles the type of x.
    if (
      code.text.length > codeLengthMax ||
      (code.type !== null && partsIn(code.type) > typePartsMax)
    )
      fail("limit_exceeded", "The expression is too large");
    return code;
  }

  /** Of something that must be true or false. */
  condition(node: Expression, place: string): Code {
    const code = this.code(node);
    if (code.type !== null && code.type.kind !== "BOOLEAN")
      fail(
        "type_mismatch",
        `${place} needs a BOOLEAN, but ${printExpression(node)} is ${typeText(code.type)}`,
      );
    return code;
  }

  /** Chooses the signature and casts the arguments. */
  application<Made>(
    call: Call,
    definition: Definition & { overloads: readonly Overload<Made>[] },
  ): Application<Made> {
    const codes: Code[] = [];
    const shapes = call.args.map((node, at): Argument => {
      if (node.kind === "lambda") {
        const resultFor = (types: SqlType[]) => (codes[at] = this.#lambda(node, types)).type;
        return { is: "lambda", arity: node.parameters.length, resultFor };
      }
      codes[at] =
        node.kind === "unit" ? this.program.constant(unitMs[node.unit], BIGINT) : this.#part(node);
      if (node.kind === "unit") return { is: "unit" };
      return { is: "value", type: codes[at].type, isLiteral: codes[at].constant !== undefined };
    });
    const { overload, parameters, types, result } = chooseOverload<Made>(definition, shapes);
    const args = codes.map((code, at) => {
      const arg = types[at] ? this.cast(code, types[at]) : code;
      const overflows = code.constant && !arg.constant && arg.type?.kind === "DECIMAL";
      if (overflows && overload.compares) return this.cast(code, widest(code.type!, arg.type));
      if (overflows && !this.#scope.isStored)
        fail(
          "type_mismatch",
          `${printExpression(call.args[at])} does not fit the ${typeText(arg.type)} that ${definition.name} takes here: CAST the argument before it to a wider one`,
        );
      return this.program.guarded(arg);
    });
    const constants = args.flatMap(({ constant }, at) => {
      if (!parameters[at].isConstant) return [];
      if (constant !== undefined) return [constant.value];
      const found = printExpression(call.args[at]);
      return fail(
        "type_mismatch",
        `Parameter ${at + 1} passed to function ${definition.name} must be a literal constant, but was expression: '${found}'`,
      );
    });
    const { clock = systemWorld, properties = {} } = this.#scope;
    const site: Site = {
      types: types.map((type) => type ?? STRING),
      result,
      constants,
      clock,
      properties,
    };
    const takesNulls = overload.takesNulls ?? false;
    return {
      made: overload.make(site),
      args: args.filter((_arg, at) => !parameters[at].isConstant),
      result,
      takesNulls,
    };
  }

  /** The call of a scalar or table function. */
  invocation({ made, args, result, takesNulls }: Application<unknown>): Code {
    const operands =
      this.#parameters.size === 0 ? args : args.map((arg) => this.program.charged(arg, "length"));
    const apply = (...names: string[]) => `${this.program.bind(made)}(${names.join()})`;
    const text = takesNulls
      ? apply(...operands.map((arg) => arg.text))
      : this.program.unlessNull(operands, apply);
    return this.program.charged({ text, type: result, mayThrow: true }, "length");
  }

  definition(name: string): Definition {
    return (this.#scope.functions ?? builtIn).get(name);
  }

  #reference(node: Expression): Code | undefined {
    const parameter =
      node.kind === "column" && node.source === undefined && this.#parameters.get(node.name);
    if (parameter) return parameter;
    const slot = this.#scope.slotOf(node, [...this.#parameters.keys()]);
    if (slot === undefined) return undefined;
    if ("read" in slot)
      return { text: `${this.program.bind(slot.read)}()`, type: slot.type, mayThrow: true };
    return { text: `row[${Math.trunc(slot.index)}]`, type: slot.type, mayThrow: false };
  }

  #computed(node: Expression): Code {
    switch (node.kind) {
      case "call":
        return this.#call(node);
      case "sign":
        return this.#sign(node);
      case "arithmetic":
        return this.#arithmetic(node);
      case "comparison":
        return comparison(this, node.operator, [node.left, node.right]);
      case "between":
        return this.#sharing(node.operand, () => between(this, node));
      case "logical":
        return logical(
          this,
          node.operator,
          [node.left, node.right].map((side) => this.condition(side, node.operator)),
        );
      case "not":
        return this.#strict([this.condition(node.operand, "NOT")], BOOLEAN, (value) => `!${value}`);
      case "isNull": {
        const operand = this.code(node.operand);
        return derived(`(${operand.text} ${node.negated ? "!==" : "==="} null)`, BOOLEAN, [
          operand,
        ]);
      }
      case "in":
        return membership(this, node);
      case "like":
        return like(this, node);
      case "case":
        return this.#sharing(node.operand, () => this.#case(node));
      case "cast":
        return this.program.guarded(this.cast(this.#part(node.operand), resolveType(node.type)));
      case "array":
      case "map":
      case "struct":
        return this.program.charged(this.#collection(node), "within");
      case "subscript":
        return this.#subscript(node);
      case "field":
        return this.#field(node);
      case "column":
        return fail("unknown_column", `Column '${printExpression(node)}' cannot be resolved`);
      case "parameter":
        return fail("invalid_statement", `The parameter ${printExpression(node)} has no value`);
      case "unit":
      case "lambda":
        return fail(
          "invalid_statement",
          `${printExpression(node)} can only be the argument of a function`,
        );
      case "subquery":
      case "exists":
      case "inQuery":
        return fail(
          "unsupported",
          "A subquery in an expression works in pull queries alone; in others, join it",
        );
      default:
        return this.program.constant(...literalValue(node));
    }
  }

  /** An argument, a member or what is cast: an error in it makes it null, and the rest goes on. */
  #part(node: Expression): Code {
    const before = this.#nullEndsCall;
    this.#nullEndsCall = false;
    const code = this.program.guarded(this.code(node));
    this.#nullEndsCall = before;
    return code;
  }

  /** The operand is computed once, however often `make` uses it: it may be RANDOM(). */
  #sharing(operand: Expression | undefined, make: () => Code): Code {
    if (operand === undefined) return make();
    const [code, text] = [this.code(operand), this.program.variable()];
    this.#known.set(operand, { ...code, text });
    const made = make();
    this.#known.set(operand, code);
    return { ...made, text: `(${text} = ${code.text}, ${made.text})` };
  }

  #strict(operands: readonly Code[], type: SqlType, body: (...names: string[]) => string): Code {
    return derived(this.program.unlessNull(operands, body), type, operands);
  }

  /** Null if an operand is null, else what a function of ours makes of them. */
  applied(operands: readonly Code[], type: SqlType, compute: (...values: never[]) => Value): Code {
    return this.#strict(
      operands,
      type,
      (...names) => `${this.program.bind(compute)}(${names.join()})`,
    );
  }

  cast(code: Code, type: SqlType): Code {
    return this.converted(code, { type, convert: castOf(code.type, type) });
  }

  converted(code: Code, { type, convert }: { type: SqlType; convert: Conversion }): Code {
    if (convert === unchanged) return { ...code, type };
    try {
      if (code.constant !== undefined)
        return this.program.constant(convert(code.constant.value), type);
    } catch {
      // It fails again for each row, and is logged there.
    }
    return this.program.charged(
      { text: `${this.program.bind(convert)}(${code.text})`, type, mayThrow: true },
      "length",
    );
  }

  #call(call: Call): Code {
    const definition = this.definition(call.name);
    if (definition.kind !== "scalar")
      fail(
        "invalid_statement",
        `The ${definition.kind} function ${definition.name} cannot be used here`,
      );
    if (call.distinct)
      fail("invalid_statement", `DISTINCT is for aggregates, and ${definition.name} is none`);
    return this.invocation(this.application(call, definition));
  }

  #lambda(node: Of<"lambda">, types: readonly SqlType[]): Code {
    const before = [this.#parameters, this.#nullEndsCall, this.#known] as const;
    const parameters = new Map(this.#parameters);
    const names = node.parameters.map((name, at) => {
      if (parameters.has(name))
        fail(
          "invalid_statement",
          `Reusing lambda arguments in nested lambda is not allowed: ${name}`,
        );
      const text = this.program.variable();
      parameters.set(name, { text, type: types[at], mayThrow: false });
      return text;
    });
    [this.#parameters, this.#nullEndsCall, this.#known] = [parameters, true, new Map()];
    const body = this.program.charged(this.code(node.body), "within");
    [this.#parameters, this.#nullEndsCall, this.#known] = before;
    return {
      text: `((${names.join()}) => ${body.text})`,
      type: body.type,
      mayThrow: false,
      isLambda: true,
    };
  }

  #sign({ operator, operand }: Of<"sign">): Code {
    const code = this.code(operand);
    if (code.type === null) return code;
    if (!isNumeric(code.type))
      fail("type_mismatch", `The sign ${operator} needs a number, got ${typeText(code.type)}`);
    if (operator === "+") return code;
    const times = operationOf("*", code.type);
    const negate = (value: Value) => times(value, -1);
    const value = code.constant?.value ?? null;
    return value === null
      ? this.applied([code], code.type, negate)
      : this.program.constant(negate(value), code.type);
  }

  #arithmetic({ operator, left, right }: Of<"arithmetic">): Code {
    const operands = [this.code(left), this.code(right)];
    const types = operands.map(({ type }) => type);
    const isText = operator === "+" && types.every((type) => type?.kind === "STRING");
    const type = isText ? STRING : arithmeticType(operator, types);
    const operation = this.program.bind(isText ? concatenate : operationOf(operator, type));
    const endsCall = this.#nullEndsCall && !isText;
    const text = this.program.unlessNull(
      operands,
      (...names) => `${operation}(${names.join()})`,
      endsCall ? `${this.program.bind(nullInLambda)}()` : "null",
    );
    const code = this.program.charged(derived(text, type, operands), "length");
    return {
      ...code,
      mayThrow: code.mayThrow || endsCall || type.kind === "DECIMAL" || "/%".includes(operator),
    };
  }

  #case({ operand, branches, otherwise = { kind: "null" } }: Of<"case">): Code {
    const conditions = branches.map(({ when }) =>
      operand === undefined ? this.condition(when, "WHEN") : comparison(this, "=", [operand, when]),
    );
    const results = this.#alike(
      [...branches.map(({ result }) => result), otherwise].map((node) => this.code(node)),
    );
    const types = results.flatMap(({ type }) => type ?? []);
    if (types.length === 0)
      fail("type_mismatch", "Invalid Case expression. All case branches have NULL type");
    const other = types.find((type) => !sameType(type, types[0]));
    if (other !== undefined)
      fail(
        "type_mismatch",
        `Invalid Case expression. All results must have one type, got ${typeText(types[0])} and ${typeText(other)}: CAST one of them`,
      );
    const choices = conditions.map(({ text }, at) => `${text} ? ${results[at].text} : `);
    return derived(`(${choices.join("")}${results.at(-1)!.text})`, types[0], [
      ...conditions,
      ...results,
    ]);
  }

  /** THEN total ELSE 0: literal numbers become the wider type of another result. */
  #alike(results: readonly Code[]): readonly Code[] {
    const typed = results.filter(({ type }) => type !== null);
    const computed = typed.filter(({ constant }) => constant === undefined);
    let type = (computed[0] ?? typed[0])?.type ?? undefined;
    if (
      !typed.every((code) => isNumeric(code.type!)) ||
      !computed.every((code) => sameType(code.type, type!))
    )
      return results;
    for (const code of typed) type &&= widened(code.type!, type);
    return type === undefined ? results : results.map((code) => this.cast(code, type));
  }

  /** The members in their common type. */
  list(members: readonly Expression[]): Code[] {
    const type = commonType(members, (member) => this.#part(member).type);
    return members.map((member) => {
      const code = this.#part(member);
      return type === null ? code : this.program.guarded(this.cast(code, type));
    });
  }

  #collection(node: Of<"array" | "map" | "struct">): Code {
    const typeOf = (codes: readonly Code[], what: string) => {
      if (codes.length === 0)
        fail("type_mismatch", `${node.kind.toUpperCase()} constructor cannot be empty`);
      return (
        codes[0].type ??
        fail(
          "type_mismatch",
          `Cannot construct ${what}: CAST a NULL to the type that it should have`,
        )
      );
    };
    if (node.kind === "array") {
      const items = this.list(node.items);
      return derived(
        listed(items),
        arrayOf(typeOf(items, "an array with all NULL elements")),
        items,
      );
    }
    if (node.kind === "struct") {
      const values = node.fields.map(({ value }) => this.#part(value));
      const fields = node.fields.map(({ name }, at) => ({
        name,
        type: typeOf([values[at]], `a struct with the NULL field ${name}`),
      }));
      return derived(listed(values), structOf(fields), values);
    }
    const keys = this.list(node.entries.map(({ key }) => key));
    const values = this.list(node.entries.map(({ value }) => value));
    const type = mapOf(
      typeOf(keys, "a map with all NULL keys"),
      typeOf(values, "a map with all NULL values"),
    );
    const distinct = this.program.bind((entries: Entries) => distinctEntries(entries, type.key));
    return derived(
      `${distinct}([${keys.map((key, at) => listed([key, values[at]])).join()}])`,
      type,
      [],
    );
  }

  #subscript(node: Of<"subscript">): Code {
    const [base, index] = [this.code(node.base), this.code(node.index)];
    const { type } = base;
    if (type?.kind === "ARRAY" && (index.type === null || isNumeric(index.type)))
      return this.applied([base, this.cast(index, BIGINT)], type.item, itemAt);
    if (type?.kind !== "MAP") {
      const hint = type?.kind === "STRUCT" ? ": write -> for a field" : "";
      fail(
        "type_mismatch",
        `Subscript expression (${printExpression(node)}) does not apply to ${typeText(type)} and ${typeText(index.type)}${hint}`,
      );
    }
    const keyType =
      index.type === null
        ? type.key
        : (widened(index.type, type.key) ?? widened(type.key, index.type));
    if (keyType === undefined)
      fail(
        "type_mismatch",
        `The keys of ${printExpression(node.base)} are ${typeText(type.key)}, not ${typeText(index.type)}`,
      );
    const [convert, identity] = [castOf(type.key, keyType), identityOf(keyType)];
    const valueAt = (entries: Entries, key: Value) => {
      const wanted = identity(key);
      return entries.find((entry) => identity(convert(entry[0])) === wanted)?.[1] ?? null;
    };
    return this.applied(
      [this.program.charged(base, "length"), this.cast(index, keyType)],
      type.value,
      valueAt,
    );
  }

  #field({ base, name }: Of<"field">): Code {
    const code = this.code(base);
    if (code.type?.kind !== "STRUCT")
      fail(
        "type_mismatch",
        `-> needs a STRUCT, but ${printExpression(base)} is ${typeText(code.type)}`,
      );
    const at = code.type.fields.findIndex((field) => field.name === name);
    if (at < 0) {
      const there = code.type.fields.map((field) => field.name);
      fail(
        "unknown_column",
        `Could not find field '${name}' in '${printExpression(base)}': there are ${printSomeNames(there)}`,
      );
    }
    return this.#strict([code], code.type.fields[at].type, (struct) => `${struct}[${at}]`);
  }
}

const listed = (codes: readonly Code[]) => `[${codes.map(({ text }) => text).join()}]`;

const partCounts = new WeakMap<SqlType, number>();

function partsIn(type: SqlType): number {
  if (type.kind === "ARRAY") return 1 + partsIn(type.item);
  if (type.kind !== "MAP" && type.kind !== "STRUCT") return 1;
  if (!partCounts.has(type)) {
    const parts =
      type.kind === "MAP" ? [type.key, type.value] : type.fields.map((field) => field.type);
    partCounts.set(
      type,
      parts.reduce((sum, part) => sum + partsIn(part), 1),
    );
  }
  return partCounts.get(type)!;
}

function literalValue(node: Literal): [Value, SqlType | null] {
  if (node.kind === "null") return [null, null];
  if (node.kind === "boolean") return [node.value, BOOLEAN];
  if (node.kind === "string") return [node.value, STRING];
  if (node.kind === "double") return [parseDouble(node.text), DOUBLE];
  const type = node.kind === "integer" ? typeOfInteger(node.text) : typeOfNumeral(node.text);
  return [
    type.kind === "DECIMAL" ? rounded(exactOf(node.text), type) : long(BigInt(node.text)),
    type,
  ];
}

function concatenate(left: string, right: string): string {
  checkLength(left.length + right.length);
  return left + right;
}

function nullInLambda(): never {
  fail("invalid_value", "A lambda met a null in arithmetic; IFNULL(x, 0) gives it a value");
}

/** From 1, or from the end with -1. */
function itemAt(items: List, place: number | bigint): Value {
  return items[Number(place) + (place < 0 ? items.length : -1)] ?? null;
}
