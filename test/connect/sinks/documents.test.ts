import { expect, test } from "bun:test";
import { unavailableValue } from "../../../src/connect/change-event.ts";
import { idOf, withoutUnavailable } from "../../../src/connect/connectors/search/documents.ts";
import { structSchema, type Schema } from "../../../src/connect/data.ts";

const text: Schema = { type: "string" };
const event = (after: object) => ({
  topic: "t",
  value: { op: "u", source: {}, after },
  valueSchema: structSchema(undefined, [
    ["op", text],
    [
      "after",
      structSchema(
        undefined,
        Object.keys(after).map((name) => [name, text]),
      ),
    ],
  ]),
});

test("no placeholder replaces a large value in a change event that was not unwrapped", () => {
  const partial = event({ a: "new", b: unavailableValue });
  expect(() => withoutUnavailable(partial, "insert")).toThrow("lacks b");
  expect(withoutUnavailable(partial, "upsert")).toEqual(event({ a: "new" }));
});

test("records whose keys hold nothing do not become one document", () => {
  for (const key of [{ id: null }, { a: null, b: null }])
    expect(() => idOf(key)).toThrow("all null");
  expect(idOf({ a: 0, b: null })).toBe('{"a":0,"b":null}');
});
