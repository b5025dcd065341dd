// One JavaScript function in the making.
//
// Promise: its text holds only our own words and numbers. Names and literals of a statement are bound as values, so
// nothing that a user wrote is ever parsed as JavaScript.

import { messageOf } from "../errors.ts";
import { fail, SqlError } from "./errors.ts";
import type { Row, SqlType, Value } from "./types.ts";
import { sizeOf } from "./values.ts";

/** A JavaScript expression over `row`, with what is known of it. */
export interface Code {
  readonly text: string;
  /** null: a bare NULL. */
  readonly type: SqlType | null;
  readonly mayThrow: boolean;
  /** Where it is the same for every row. */
  readonly constant?: { readonly value: Value };
  /** `type` is then that of its results. */
  readonly isLambda?: true;
}

/** What one row may cost, in bytes that functions make or lambdas touch: a few tenths of a second. */
const effortMax = 64 * 1_048_576;
/** A row with a thousand bad items would fill the processing log. */
const reportsMax = 10;

/** They lie on the stack. */
const variablesMax = 20_000;

export class Program {
  readonly #bound: unknown[] = [];
  readonly #functions = new Map<unknown, string>();
  readonly #log: ((error: SqlError) => void) | undefined;
  readonly #row = { effort: 0, reports: 0 };
  #variables = 0;

  constructor(log: ((error: SqlError) => void) | undefined) {
    this.#log = log;
  }

  /** The name under which the function knows a value. */
  bind(value: unknown): string {
    if (typeof value !== "function") return `b${this.#bound.push(value) - 1}`;
    if (!this.#functions.has(value)) this.#functions.set(value, `b${this.#bound.push(value) - 1}`);
    return this.#functions.get(value)!;
  }

  /** A fresh variable. Throws SqlError (limit_exceeded). */
  variable(): string {
    if (this.#variables >= variablesMax) fail("limit_exceeded", "The expressions are too large");
    return `v${this.#variables++}`;
  }

  constant(value: Value, type: SqlType | null): Code {
    return { text: this.bind(value), type, mayThrow: false, constant: { value } };
  }

  /** `body` with the names of the operands' values, or `otherwise` as soon as one is null. */
  unlessNull(
    operands: readonly Code[],
    body: (...names: string[]) => string,
    otherwise = "null",
  ): string {
    const checks: string[] = [];
    const names = operands.map(({ text, constant }) => {
      if (constant !== undefined && constant.value !== null) return text;
      const name = this.variable();
      checks.push(`(${name} = ${text}) === null`);
      return name;
    });
    return checks.length === 0
      ? `(${body(...names)})`
      : `(${checks.join(" || ")} ? ${otherwise} : ${body(...names)})`;
  }

  /** The same, but an error is logged and gives null. */
  guarded(code: Code): Code {
    if (!code.mayThrow) return code;
    const text = `(() => { try { return ${code.text}; } catch (thrown) { return ${this.bind(this.#report)}(thrown); } })()`;
    return { text, type: code.type, mayThrow: false };
  }

  /** The same, but its value's length, or all that is `within` it, counts against the row's effort. */
  charged(code: Code, extent: "length" | "within"): Code {
    const isSized = ["STRING", "BYTES", "ARRAY", "MAP"].includes(code.type?.kind ?? "");
    if (extent === "length" && (!isSized || code.isLambda || code.constant)) return code;
    const charge = this.bind(extent === "length" ? this.#chargeLength : this.#chargeWithin);
    return { text: `${charge}(${code.text})`, type: code.type, mayThrow: true };
  }

  /** A function that gives the codes' values, as an array or the first alone. It runs a code once, and never throws. */
  finish(codes: readonly Code[], shape: "array" | "value"): (row: Row) => Value {
    const names = new Map(codes.map((code) => [code, this.variable()]));
    const results = codes.map((code) => names.get(code));
    const [report, state] = [this.bind(this.#report), this.bind(this.#row)];
    const steps = [...names].map(([{ text, mayThrow }, name]) =>
      mayThrow
        ? `try { ${name} = ${text}; } catch (thrown) { ${name} = ${report}(thrown); }`
        : `${name} = ${text};`,
    );
    const variables = Array.from({ length: this.#variables }, (_none, at) => `let v${at};`);
    const source = `"use strict";
      const [${this.#bound.map((_value, at) => `b${at}`).join()}] = bound;
      return (row) => {
        ${variables.join(" ")}
        ${state}.effort = ${state}.reports = 0;
        ${steps.join("\n")}
        return ${shape === "array" ? `[${results.join()}]` : results[0]};
      };`;
    // oxlint-disable-next-line typescript/no-implied-eval -- five times the speed of closures; see the promise above
    return new Function("bound", source)(this.#bound) as (row: Row) => Value;
  }

  readonly #report = (thrown: unknown): null => {
    if (this.#row.reports++ < reportsMax) this.#log?.(rowError(thrown));
    return null;
  };

  readonly #chargeLength = (value: string | Row | null): Value =>
    this.#charge(value, value === null ? 0 : value.length * (Array.isArray(value) ? 16 : 1));

  readonly #chargeWithin = (value: Value): Value => this.#charge(value, 32 + sizeOf(value));

  #charge(value: Value, effort: number): Value {
    if ((this.#row.effort += effort) > effortMax)
      fail("limit_exceeded", `The functions of one row may make or read ${effortMax} bytes`);
    return value;
  }
}

/** Whatever a function threw, as an entry of the processing log. */
export function rowError(thrown: unknown): SqlError {
  if (thrown instanceof SqlError) return thrown;
  return new SqlError("invalid_value", messageOf(thrown));
}

/** Code that throws only where a part of it does. */
export const derived = (text: string, type: SqlType, parts: readonly Code[]): Code => ({
  text,
  type,
  mayThrow: parts.some(({ mayThrow }) => mayThrow),
});
