// Functions that choose among their arguments.

import type { Value } from "../types.ts";
import { identityOf } from "../values.ts";
import { scalar, withNulls } from "./definition.ts";

export const nulls = [
  scalar("AS_VALUE", "The argument itself: in a SELECT, it copies a key column into the value.", {
    "column T -> T": (value: Value) => value,
  }),
  scalar("COALESCE", "The first argument that is not null.", {
    "first T, others... T -> T": withNulls(
      (...values: Value[]) => values.find((value) => value !== null) ?? null,
    ),
  }),
  scalar("IFNULL", "The value, or the other where it is null.", {
    "value T, other T -> T": withNulls((value: Value, other: Value) => value ?? other),
  }),
  scalar("NULLIF", "The value, or null where it equals the other.", {
    "value T, other T -> T": {
      compares: true,
      takesNulls: true,
      make({ result }) {
        const identity = identityOf(result);
        return (value: Value, other: Value) => (identity(value) === identity(other) ? null : value);
      },
    },
  }),
];
