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

/** Opens tasks on one cluster; each tells its version of an offset. */
function tasks() {
  let stored: object | undefined;
  const send = (_path: string, { body = stored }) => {
    stored = body;
    return { status: stored ? 200 : 404, text: JSON.stringify({ _source: stored }) };
  };
  return async (rewinds: number, place: Parameters<typeof partitionOf>[1] = {}) => {
    const context = { name: "c", config: {}, rewinds, partitions: [partitionOf("t", place)] };
    const versions = new Versions(context as never, { send } as never);
    await versions.open();
    return (offset: number, partition = place.partition ?? 0) =>
      BigInt(versions.of({ topic: "t", partition, offset }));
  };
}

test("after a change of the offsets, only records from there on win over all before", async () => {
  const open = tasks();
  const before = await open(0);
  for (const after of [await open(1, { offset: 50 }), await open(1, { offset: 70 })]) {
    expect(after(5)).toBe(before(5));
    expect(after(50)).toBeGreaterThan(before(100));
  }
});

test("a task that lacks a change of the offsets does not begin: all its updates would lose", async () => {
  const open = tasks();
  await open(0);
  const lost = await open(10);
  expect(await open(0).catch(String)).toContain("set or delete its offsets");
  expect((await open(20))(0)).toBeGreaterThan(lost(100));
});

test("a dead letter keeps its version while its partition's task has yet to resume", async () => {
  const open = tasks();
  const before = await open(0, { partition: 1, partitionCount: 2 });
  const other = await open(1, { partitionCount: 2 });
  expect(other(5, 1)).toBe(before(5));
  const grown = await open(1, { partition: 1, partitionCount: 4, offset: 50, end: 90 });
  expect(grown(50)).toBeGreaterThan(before(100));
});

test.each([0, 1])("a key's new partition wins in each reading from number %d on", async (first) => {
  const open = tasks();
  let highest = (await open(0))(0);
  for (let rewinds = first; rewinds < 3; rewinds++) {
    const old = await open(rewinds, { partitionCount: 2, offset: 10, end: 100 });
    const added = await open(rewinds, { partitionCount: 2, partition: 1 });
    expect(old(10)).toBeGreaterThan(highest);
    expect(added(0)).toBeGreaterThan(old(99));
    highest = added(1_000);
  }
});

test("a key that is nested too deep is the record's fault", () => {
  expect(() => idOf(JSON.parse("[".repeat(2_000) + "]".repeat(2_000)))).toThrow(DataError);
});
