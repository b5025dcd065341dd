// The words in which a value's faults are told.

import { expect, test } from "bun:test";
import type { Schema } from "../../edge/contract/json-schema.ts";
import { faultsOf } from "../../edge/server/validate.ts";

test.each<[string, Schema, unknown]>([
  ["x must be 1 to 5, got 0", { type: "integer", minimum: 1, maximum: 5 }, 0],
  ["x must be 1 or more, got 0", { type: "integer", minimum: 1 }, 0],
  ["x must be 5 or less, got 6", { type: "integer", maximum: 5 }, 6],
  ["x must have 1 or more characters, got 0", { type: "string", minLength: 1 }, ""],
])("only the bounds that there are are named: %s", (words, schema, value) => {
  expect(faultsOf(schema, value, "x")).toEqual([words]);
});
