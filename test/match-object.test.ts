import { expect, test } from "bun:test";

const one = { a: 1 };

test.each<[string, object, object]>([
  ["a pattern that stands twice", [{ a: 1 }, { a: 2 }], [one, one]],
  ["a value that stands twice", [one, one], [{ a: 1 }, { a: 2 }]],
  ["another map", { x: new Map([[1, 2]]) }, { x: new Map([[1, 3]]) }],
  ["another date", { x: new Date(1) }, { x: new Date(2) }],
  ["more bytes", { x: Uint8Array.of(1, 2) }, { x: Uint8Array.of(1) }],
  ["a longer list", [1, 2], [1]],
  ["a missing member", {}, { a: undefined }],
])("toMatchObject fails for %s", (_, got, wanted) => {
  expect(() => expect(got).toMatchObject(wanted)).toThrow();
  expect(got).not.toMatchObject(wanted);
});

test("toMatchObject takes a part, matchers and an error's members", () => {
  expect([{ a: { b: 1, c: 2 }, d: 3 }]).toMatchObject([{ a: { b: expect.any(Number) } }]);
  expect(new Error("no")).toMatchObject({ message: "no" });
});
