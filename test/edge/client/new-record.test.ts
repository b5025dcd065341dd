import { expect, test } from "bun:test";
import { runInNewContext } from "node:vm";
import { connect, RivuletError, type NewRecord } from "../../../edge/client/client.ts";
import { recordText } from "../../../edge/client/new-record.ts";
import { startQuery } from "../../../edge/client/reading.ts";
import { scripted } from "./scripted-node.ts";

function refusalOf(work: () => unknown): string {
  try {
    work();
  } catch (thrown) {
    expect(thrown).toMatchObject({ name: "RivuletError", code: "invalid_record" });
    return (thrown as RivuletError).message.replace("Cannot write the record: ", "");
  }
  return "written";
}

class Sealed {
  readonly #secret = 1;
  read = undefined;
  get secret(): number {
    return this.#secret;
  }
}

const circle: { name: string; inner: Record<string, unknown> } = { name: "c", inner: {} };
circle.inner["back"] = circle;

const lost: readonly (readonly [found: string, value: unknown])[] = [
  ["value must be JSON, got undefined", undefined],
  ["value must be JSON, got a function", () => 1],
  ["value must be JSON, got Map", new Map([[1, 2]])],
  ["value.tags must be JSON, got Set", { tags: new Set(["a"]) }],
  ["value.pattern must be JSON, got RegExp", { pattern: /x/ }],
  ["value.error must be JSON, got TypeError", { error: new TypeError("x") }],
  ["value.error must be JSON, got Error", { error: Object.assign(new Error("x"), { code: "E" }) }],
  ["value must be JSON, got RangeError", runInNewContext("e = new RangeError(); e.code = 1; e")],
  ["value.items[1].row must be JSON, got Promise", { items: [0, { row: Promise.resolve(1) }] }],
  ["value must be JSON, got Blob", new Blob(["x"])],
  ["value must be JSON, got Request", new Request("http://one/")],
  ["value must be JSON, got Response", new Response("x")],
  ["value.bytes must be JSON, got Uint8Array", { bytes: Uint8Array.of(1) }],
  ["value must be JSON, got Float32Array", Float32Array.of(1.5)],
  ["value.id must be JSON, got 5n", { id: 5n }],
  ["value.rate must be JSON, got NaN", { rate: Number.NaN }],
  ["value[0] must be JSON, got -Infinity", [Number.NEGATIVE_INFINITY]],
  ["value[1] must be JSON, got undefined", [1, undefined]],
  ["value.at must be JSON, got an invalid Date", { at: new Date("never") }],
  ["value.mark must be JSON, got a symbol", { mark: Symbol("x") }],
  ["value.inner.back must be JSON, got an object that holds itself", circle],
];

test.each(lost)("%s", (found, value) => {
  expect(refusalOf(() => recordText({ value }))).toBe(found);
});

class Order {
  readonly total = 12;
}

const shared = { a: 1 };
/** As Fastify makes `request.query` and `request.params`. */
const bare = (): object => Object.create(Object.create(null) as object) as object;

const kept: readonly (readonly [text: string, value: unknown])[] = [
  ['{"at":"1970-01-01T00:00:00.000Z"}', { at: new Date(0) }],
  ['{"total":12}', new Order()],
  ["{}", Object.create(null)],
  ['{"query":{"a":"1"},"params":{}}', { query: Object.assign(bare(), { a: "1" }), params: bare() }],
  ["{}", { note: undefined }],
  ['[{"a":1},{"a":1}]', [shared, shared]],
  ['{"link":"http://one/"}', { link: new URL("http://one/") }],
  ["[5,null,true]", [Object(5), null, true]],
];

test.each(kept)("%s is written as JSON has it", (text, value) => {
  expect(recordText({ value })).toBe(`{"valueJson":${text}}`);
});

test("an object of a class that shows nothing is refused", () => {
  const hidden = new Sealed();
  delete (hidden as { read?: undefined }).read;
  expect(hidden.secret).toBe(1);
  expect(refusalOf(() => recordText({ value: hidden }))).toBe("value must be JSON, got Sealed");
});

const wrong = (record: unknown): string => refusalOf(() => recordText(record as NewRecord));

test("what has no place in a record is refused, not left out", () => {
  expect(wrong({ value: "x", kay: "k" })).toContain('no member "kay"');
  expect(wrong("text")).toContain("it must be { value: ... }");
  expect(wrong({ value: "x", key: 5 })).toContain("key must be text or bytes, got number");
  expect(wrong({ value: "x", headers: { a: undefined } })).toContain('header "a" must be text');
  expect(wrong({ value: "x", timestamp: new Date("never") })).toContain("timestamp must be whole");
  expect(wrong({ value: "x", timestamp: null })).toContain("timestamp must be whole");
});

test("bytes and dates of another realm, as under Jest or from an iframe, are bytes and dates", () => {
  const made = "({ key: new ArrayBuffer(1), value: Uint8Array.of(1), timestamp: new Date(7) })";
  expect(recordText(runInNewContext(made) as NewRecord)).toBe(
    '{"valueBase64":"AQ==","keyBase64":"AA==","timestamp":7}',
  );
});

test("headers may be any pairs", () => {
  const text = '{"value":"x","headers":[["a","1"]]}';
  for (const headers of [{ a: "1" }, [["a", "1"]], new Headers({ a: "1" }), new Map([["a", "1"]])])
    expect(recordText({ value: "x", headers: headers as Headers })).toBe(text);
});

test("headers that are not pairs are refused, and null stands for none", () => {
  const lists = [["a:b"], ["id", "42"], [["a", "1", "2"]], [{ key: "a", value: "1" }], [null]];
  for (const headers of [...lists, "a:b", 5])
    expect(wrong({ value: "x", headers })).toContain("its headers must be");
  expect(recordText({ value: "x", headers: null as never })).toBe('{"value":"x"}');
  expect(wrong(null)).toContain("it must be { value: ... }");
});

test("a wrong option is refused under its own name, before anything is asked", async () => {
  const { client, asked } = scripted([]);
  const rows = [
    [{ expectedOffset: 1 }, "expectedOffset is of one partition"],
    [{ expectedOffset: -1, partition: 0 }, "expectedOffset must be"],
    [{ fence: "a" }, "fence is of one partition"],
    [{ fence: "a b", partition: 0 }, "fence must be"],
    [{ idempotencyKey: "" }, "idempotencyKey must be"],
    [{ acks: "0" as "1" }, "acks must be"],
  ] as const;
  for (const [options, words] of rows)
    expect(client.send("t", { value: 1 }, options)).rejects.toMatchObject({
      code: "invalid_option",
      message: expect.stringContaining(words),
    });
  const none = client.read("t", { partitions: [] });
  expect(none).rejects.toMatchObject({ code: "invalid_option" });
  expect(await client.send("t", [])).toEqual([]);
  expect(asked).toEqual([]);
});

test.each([1200, 1200n, new Date(1200)])("from: %p is not left out of the query", (from) => {
  expect(String(startQuery(from as never, {}))).toBe("from=1200");
});

test("a token that no header can hold fails at once, and is named", async () => {
  const told: unknown[] = [];
  const client = connect("http://127.0.0.1:9", { token: "s\nx", onRetry: (e) => told.push(e) });
  const thrown: unknown = await client.send("t", { value: 1 }).catch((error: unknown) => error);
  expect(thrown).toMatchObject({ code: "invalid_option" });
  expect(String(thrown)).toContain("token");
  expect(told).toEqual([]);
});

test.each(["partition", "schema"])("a %s that JSON would make null is refused", (name) => {
  for (const number of [Number.NaN, Infinity])
    expect(refusalOf(() => recordText({ value: "a", [name]: number }))).toBe(
      `its ${name} must be a whole number, got ${number}`,
    );
});
