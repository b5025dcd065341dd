// Each check of the mixed workload passes a right history and names a wrong one.

import { expect, test } from "bun:test";
import {
  checkCopy,
  checkGroup,
  checkTable,
  checkTail,
  checkWrites,
  type Write,
} from "./mixed-checker.ts";

/** A record for each digit. */
const logOf = (digits: string) =>
  Array.from(digits, (n, offset) => ({ partition: 0, offset, value: `w ${n}` }));

test.each<[Write["outcome"], string, string, RegExp]>([
  ["acknowledged", "12", "12", /^$/],
  ["unknown", "1", "1", /^$/],
  ["unknown", "21", "21", /^$/],
  ["acknowledged", "1", "1", /0 times in a/],
  ["acknowledged", "21", "21", /out of order/],
  ["unknown", "122", "122", /2 times in a/],
  ["unknown", "12", "1", /1 times in a, 0 times in b/],
  ["refused", "12", "12", /was refused/],
  ["aborted", "12", "12", /was aborted/],
])("a second write that is %s, with logs %s and %s", (outcome, a, b, wanted) => {
  const first = { value: "w 1", topics: ["a", "b"], outcome: "acknowledged" } as const;
  const logs = new Map(Object.entries({ a: logOf(a), b: logOf(b) }));
  expect(checkWrites([first, { ...first, value: "w 2", outcome }], logs).join()).toMatch(wanted);
});

test.each([
  [0, 1, []],
  [0, 0, ["w 2 at 0/1 was told 0/0"]],
  [1, 1, ["w 2 at 0/1 was told 1/1"]],
])("a write at 0/1 that was told %d/%d", (partition, offset, wanted) => {
  const told = { partition, offset };
  const write = { value: "w 2", topics: ["a"], outcome: "acknowledged", told } as const;
  expect(checkWrites([write], new Map([["a", logOf("12")]]))).toEqual(wanted);
});

test.each(["123", "12", "13", "1223", "132", "1234"])("a reader of 123 that saw %s", (digits) => {
  const [seen, log] = [logOf(digits), logOf("123")];
  for (const violations of [
    checkTail(seen, log),
    checkCopy(seen, log),
    checkGroup([seen, seen], log),
  ])
    expect(violations.length === 0).toBe(digits === "123");
});

test("a table must not lose a value, bring a deleted key back or stay uncompacted", () => {
  const written = [
    ["a", "1"],
    ["b", "2"],
    ["a", null],
  ] as const;
  expect(checkTable(written, [written[1]])).toEqual([]);
  for (const log of [[], written.slice(0, 2), written])
    expect(checkTable(written, log)).toHaveLength(1);
});
