// Which of a function's signatures a call means: the first that its arguments fit as they are, else the first that they
// fit when numbers are widened and texts read as times.

import { widened } from "../coerce.ts";
import { fail } from "../errors.ts";
import { isNumeric, sameType, STRING, typeText, type SqlType } from "../types.ts";
import { signaturesOf } from "./catalogue.ts";
import type { Definition, Overload } from "./definition.ts";
import {
  fits,
  parametersFor,
  typeFor,
  widenedFor,
  type Bindings,
  type Parameter,
} from "./signature.ts";

export type Argument =
  | { readonly is: "value"; readonly type: SqlType | null; readonly isLiteral: boolean }
  | { readonly is: "unit" }
  /** `resultFor` is asked once, with the types of the lambda's parameters. */
  | { readonly is: "lambda"; readonly arity: number; resultFor(types: SqlType[]): SqlType | null };

export interface Choice<Made> {
  readonly overload: Overload<Made>;
  readonly parameters: readonly Parameter[];
  /** What each value must be cast to; null for a lambda, a unit, and a NULL that nothing gives a type. */
  readonly types: readonly (SqlType | null)[];
  readonly result: SqlType;
}

type Candidate<Made> = Omit<Choice<Made>, "result"> & { readonly bindings: Bindings };

/** Throws SqlError (type_mismatch). */
export function chooseOverload<Made>(
  definition: Definition & { readonly overloads: readonly Overload<Made>[] },
  args: readonly Argument[],
): Choice<Made> {
  const refuse = (why: string): never =>
    fail(
      "type_mismatch",
      `Function '${definition.name}' ${why} (${args.map(argumentText).join(", ")}). It takes: ${signaturesOf(definition).join("; ")}`,
    );
  const candidates = (fit: Fit) =>
    (definition.overloads as readonly Overload<Made>[]).flatMap(
      (overload) => candidateOf(overload, args, fit) ?? [],
    );
  const exact = candidates("exact");
  if (
    exact.length > 1 &&
    args.length > 0 &&
    args.every((arg) => arg.is === "value" && arg.type === null)
  )
    refuse("cannot be resolved without a CAST due to ambiguous method parameters");
  const chosen = exact[0] ?? candidates("widened")[0] ?? refuse("does not accept parameters");
  const { overload, parameters, bindings } = chosen;
  for (const [at, arg] of args.entries()) {
    const { pattern } = parameters[at];
    if (arg.is !== "lambda" || pattern.is !== "lambda") continue;
    const result = arg.resultFor(
      pattern.parts.map(
        (part) => typeFor(part, bindings) ?? refuse("cannot tell the types of its lambda from"),
      ),
    );
    if (result !== null && !fits(pattern.result, result, bindings))
      refuse(`does not accept a lambda that gives ${typeText(result)} with parameters`);
  }
  const types = chosen.types.map(
    (type, at) => type ?? typeFor(parameters[at].pattern, bindings) ?? null,
  );
  const result =
    (types.some((type) => type !== null)
      ? overload.returns?.(types.map((type) => type ?? STRING))
      : undefined) ??
    typeFor(overload.signature.result, bindings) ??
    refuse("cannot tell its result's type without a CAST from");
  return { overload, parameters, types, result };
}

type Fit = "exact" | "widened";

function candidateOf<Made>(
  overload: Overload<Made>,
  args: readonly Argument[],
  fit: Fit,
): Candidate<Made> | undefined {
  const parameters = parametersFor(overload.signature, args.length);
  if (parameters === undefined) return undefined;
  const bindings: Bindings = new Map();
  const types: (SqlType | null)[] = [];
  for (const [at, arg] of args.entries()) {
    const type = fitted(arg, { parameter: parameters[at], bindings, fit });
    if (type === undefined) return undefined;
    types.push(type);
  }
  return { overload, parameters, types, bindings };
}

/** undefined: it does not fit. */
function fitted(
  arg: Argument,
  { parameter: { pattern }, bindings, fit }: { parameter: Parameter; bindings: Bindings; fit: Fit },
): SqlType | null | undefined {
  if (arg.is === "unit") return pattern.is === "UNIT" ? null : undefined;
  if (arg.is === "lambda")
    return pattern.is === "lambda" && pattern.parts.length === arg.arity ? null : undefined;
  if (arg.type === null) return null;
  if (fits(pattern, arg.type, bindings)) return arg.type;
  if (fit === "exact") return undefined;
  if (pattern.is !== "variable") return widenedFor(pattern, arg.type);
  // IFNULL(total, 0): a literal number becomes the wider type that an earlier argument has.
  const bound = bindings.get(pattern.name)!;
  const isNumber = arg.isLiteral && isNumeric(arg.type) && isNumeric(bound);
  const isTaken =
    isNumber &&
    (bound.kind === "DECIMAL"
      ? arg.type.kind !== "DOUBLE"
      : sameType(widened(arg.type, bound) ?? null, bound));
  const isRounded =
    arg.type.kind === "DECIMAL" && bound.kind === "DECIMAL" && arg.type.scale > bound.scale;
  return isTaken && !isRounded ? bound : undefined;
}

function argumentText(arg: Argument): string {
  if (arg.is === "value") return typeText(arg.type);
  return arg.is === "unit" ? "UNIT" : `a lambda of ${arg.arity}`;
}
