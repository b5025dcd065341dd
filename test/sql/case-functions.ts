// The functions that ksqlDB's cases call but ksqlDB does not ship, as a plugin would define them. What each does is
// read from the cases' expectations.

import { builtIn } from "../../src/sql/functions/catalogue.ts";
import { defineFunction, type UserAggregate } from "../../src/sql/functions/define.ts";
import { scalar } from "../../src/sql/functions/definition.ts";

type Summand = number | string | null;

const total = (values: readonly Summand[]): number =>
  values.reduce<number>(
    (sum, value) => sum + (typeof value === "string" ? value.length : (value ?? 0)),
    0,
  );

/** Adds up numbers and the lengths of strings, from the sum of its constants. */
const summing = (...constants: Summand[]): UserAggregate<number> => ({
  init: () => total(constants),
  add: (sum, ...values: Summand[]) => sum + total(values),
  remove: (sum, ...values: Summand[]) => sum - total(values),
  merge: (one, other) => one + other,
  result: (sum) => sum,
});

const sumOf = (name: string, args: string) =>
  defineFunction({ name, args: args.split(", "), returns: "BIGINT", aggregate: summing });

const constants = "const start INTEGER, const more... STRING";

type Pair = { A: number; B: number };
const pairSum = (one: Pair, other: Pair): Pair => ({ A: one.A + other.A, B: one.B + other.B });

const naming = (args: string[], name: string) => ({
  name: "TEST_UDF",
  args,
  returns: "STRING",
  call: () => name,
});

export const caseFunctions = builtIn.with(
  sumOf("VAR_ARG", "BIGINT, more... STRING"),
  sumOf("MID_VAR_ARG", "BIGINT, more... STRING, const one INTEGER, const other INTEGER"),
  multiArg("MULTI_ARG", ["BIGINT", "STRING"]),
  multiArg("FOUR_ARG", ["BIGINT", "STRING", "STRING", "STRING"]),
  multiArg("FIVE_ARG", ["BIGINT", "STRING", "STRING", "STRING", "INTEGER"]),
  defineFunction<unknown[]>({
    name: "GENERIC_VAR_ARG",
    args: ["A", "B", "more... C"],
    returns: "ARRAY<A>",
    aggregate: () => ({
      init: () => [],
      add: (kept, ...values: unknown[]) => (values.includes(null) ? kept : [...kept, values[0]]),
      merge: (one, other) => [...one, ...other],
      result: (kept) => kept,
    }),
  }),
  defineFunction<number | Pair>(
    ...(["INTEGER", "BIGINT", "DOUBLE"].map((type) => ({
      name: "TEST_UDAF",
      args: [type],
      returns: type === "DOUBLE" ? type : "BIGINT",
      aggregate: summing,
    })) as [never]),
    {
      name: "TEST_UDAF",
      args: ["STRUCT<A INTEGER, B INTEGER>"],
      returns: "STRUCT<A INTEGER, B INTEGER>",
      aggregate: (): UserAggregate<Pair> => ({
        init: () => ({ A: 0, B: 0 }),
        add: pairSum,
        merge: pairSum,
        result: (sum) => sum,
      }),
    },
  ),
  defineFunction(
    naming(["BIGINT", "STRING"], "doStuffLongString"),
    naming(["BIGINT", "BIGINT", "STRING"], "doStuffLongLongString"),
    { name: "TEST_UDF", args: [], returns: "STRUCT<A STRING>", call: () => ({ A: "foo" }) },
    naming(["numbers... BIGINT"], "doStuffLongVarargs"),
    {
      name: "TEST_UDF",
      args: ["STRUCT<A STRING>"],
      returns: "STRING",
      call: ({ A }: { A: string }) => A,
    },
  ),
  defineFunction({
    name: "TOSTRUCT",
    args: ["STRING"],
    returns: "STRUCT<A STRING>",
    call: (A: string) => ({ A }),
  }),
  scalar("BAD_UDF", "Throws for a number; gives null for every other string.", {
    "number INTEGER -> STRING": () => {
      throw new Error("It always throws");
    },
    "text STRING -> STRING": {
      make() {
        let calls = 0;
        return (text: string) => (calls++ % 2 === 0 ? null : text);
      },
    },
  }),
);

function multiArg(name: string, columns: readonly string[]) {
  return sumOf(name, `${columns.join(", ")}, ${constants}`);
}
