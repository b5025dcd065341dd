import { expect, test } from "bun:test";
import { PageSize } from "../src/page-size.ts";

test("a page size grows with quick pages, falls with slow ones, and keeps its bounds", () => {
  const size = new PageSize({ min: 10, max: 500 });
  for (const [bytes, ms, wanted] of [
    [10, 0, 80],
    [80, 1_000, 160],
    [0, 1, 160],
    [160, 1, 500],
    [500, 4_000, 250],
    [0, 5_000, 10],
  ]) {
    size.fit({ bytes, ms });
    expect(size.bytes).toBe(wanted);
  }
});

test.each([
  ["grows where small pages take as long as large ones", () => 2_500, 500],
  ["stays small where the line is slow", (bytes: number) => 250 * bytes, 15],
])("a page size %s", (_, msOf, wanted) => {
  const size = new PageSize({ min: 10, max: 500 });
  for (let page = 0; page < 12; page++) size.fit({ bytes: size.bytes, ms: msOf(size.bytes) });
  expect(size.bytes).toBe(wanted);
});
