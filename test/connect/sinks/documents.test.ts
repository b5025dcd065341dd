import { expect, test } from "bun:test";
import { unavailableValue } from "../../../src/connect/change-event.ts";
import { idOf, withoutUnavailable } from "../../../src/connect/connectors/search/documents.ts";
import { Versions } from "../../../src/connect/connectors/search/generations.ts";
import { DataError, structSchema, type Schema } from "../../../src/connect/data.ts";
import { partitionOf } from "./open-sink.ts";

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

test("after a change of the offsets, only records from there on win over all before", async () => {
  let stored: object | undefined;
  const send = (_path: string, { body = stored }) => {
    stored = body;
    return { status: stored ? 200 : 404, text: JSON.stringify({ _source: stored }) };
  };
  const open = async (rewinds: number, offset: number) => {
    const context = { name: "c", config: {}, rewinds, partitions: [partitionOf("t", { offset })] };
    const versions = new Versions(context as never, { send } as never);
    await versions.open();
    return (at: number) => BigInt(versions.of({ topic: "t", partition: 0, offset: at }));
  };
  const before = await open(0, 0);
  for (const after of [await open(1, 50), await open(1, 70)]) {
    expect(after(5)).toBe(before(5));
    expect(after(50)).toBeGreaterThan(before(100));
  }
});

test("a key that is nested too deep is the record's fault", () => {
  expect(() => idOf(JSON.parse("[".repeat(2_000) + "]".repeat(2_000)))).toThrow(DataError);
});
