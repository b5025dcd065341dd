// The calls that are no function of one row: aggregates, and table functions. Both refuse with an SqlError when they are
// compiled. A table function that fails gives no rows and goes to the processing log. An aggregate that fails, as a DECIMAL
// sum that overflows, throws an SqlError: to pass over the row would make every later result wrong.

import type { Scope } from "./compile.ts";
import { fail } from "./errors.ts";
import type { Computation, Fold } from "./functions/definition.ts";
import { Generator } from "./generate.ts";
import { rowError } from "./program.ts";
import type { Call } from "./syntax.ts";
import { arrayOf, type Row, type SqlType, type Value } from "./types.ts";
import type { List } from "./values.ts";

/** A state is a value that survives msgpack, and is never changed in place. */
export interface Aggregate {
  readonly type: SqlType;
  /** After widening. The form of a state may depend on them. */
  readonly argumentTypes: readonly (SqlType | null)[];
  readonly init: () => Value;
  readonly add: (state: Value, row: Row) => Value;
  /** Absent where a row cannot be taken back: such a call cannot aggregate a table. */
  readonly remove?: (state: Value, row: Row) => Value;
  readonly merge: (one: Value, other: Value) => Value;
  readonly result: (state: Value) => Value;
}

/** COUNT(DISTINCT x) is COUNT_DISTINCT(x); no other call takes DISTINCT. */
export function compileAggregate(call: Call, scope: Scope): Aggregate {
  const generator = new Generator(scope);
  const isCount = call.name.toUpperCase() === "COUNT";
  if (call.distinct && !isCount)
    fail("unsupported", `${call.name}(DISTINCT ...) works in pull queries alone`);
  const definition = generator.definition(call.distinct ? "COUNT_DISTINCT" : call.name);
  if (definition.kind !== "aggregate")
    fail("invalid_statement", `${definition.name} is no aggregate function`);
  const { made: fold, args, result: type } = generator.application<Fold>(call, definition);
  const argsOf = generator.program.finish(args, "array") as (row: Row) => List;
  const start = failing(() => fold.init());
  return {
    type,
    argumentTypes: args.map((arg) => arg.type),
    init: () => start(null),
    add: failing((state, row: Row) => fold.add(state, argsOf(row))),
    ...(fold.remove && { remove: failing((state, row: Row) => fold.remove!(state, argsOf(row))) }),
    merge: failing((one, other: Value) => fold.merge(one, other)),
    result: failing((state) => fold.result(state)),
  };
}

function failing<Other = void>(step: (state: Value, other: Other) => Value) {
  return (state: Value, other: Other): Value => {
    try {
      return step(state, other);
    } catch (thrown) {
      throw rowError(thrown);
    }
  };
}

export interface TableFunction {
  /** Of each item. */
  readonly type: SqlType;
  /** An item for each row that it makes. */
  readonly evaluate: (row: Row) => List;
}

export function compileTableFunction(call: Call, scope: Scope): TableFunction {
  const generator = new Generator(scope);
  const definition = generator.definition(call.name);
  if (definition.kind !== "table")
    fail("invalid_statement", `${definition.name} is no table function`);
  if (call.distinct && !scope.isStored)
    fail("invalid_statement", `DISTINCT is for aggregates, and ${definition.name} is none`);
  const application = generator.application<Computation>(call, definition);
  const code = generator.invocation({ ...application, result: arrayOf(application.result) });
  const evaluate = generator.program.finish([code], "value");
  return { type: application.result, evaluate: (row) => (evaluate(row) ?? []) as List };
}
