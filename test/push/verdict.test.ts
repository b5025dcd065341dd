import { expect, test } from "bun:test";
import { backOffMs, retryAfterMs, verdictOf } from "../../src/push/verdict.ts";

const record = (partition: number, offset: number) => ({
  topic: "t",
  partition,
  offset,
  failures: 0,
});
const records = [record(0, 0), record(0, 1), record(0, 2), record(1, 3)];
const first = JSON.stringify({ ack: [record(0, 0)] });

test.each([
  // status, body, order: acknowledged | given up | again
  [204, "", "none", "0123||"],
  [500, first, "none", "|0123|"],
  [302, "", "none", "|0123|"],
  [null, "", "partition", "|0123|"],
  [207, first, "none", "0|123|"],
  [207, first, "partition", "0|13|2"],
  [207, '{"ack":[null]}', "partition", "|0123|"],
  [207, "<html>", "none", "|0123|"],
] as const)(
  "on the last attempt %p with %p, ordered %p, means %p",
  (status, text, ordered, wanted) => {
    const retry = { attempts: 1, minMs: 1, maxMs: 1 };
    const { acknowledged, givenUp, again } = verdictOf(
      records,
      { status, text },
      { ordered, retry },
    );
    const offsets = [acknowledged, givenUp, again].map((list) =>
      list.map(({ offset }) => offset).join(""),
    );
    expect(offsets.join("|")).toBe(wanted);
  },
);

test("back-off doubles, and stays between its bounds", () => {
  const retry = { attempts: null, minMs: 1_000, maxMs: 10_000 };
  const waits = (random: number) => [1, 2, 3, 4, 5_000].map((n) => backOffMs(retry, n, random));
  expect(waits(0)).toEqual([1_000, 2_000, 4_000, 5_000, 5_000]);
  expect(waits(1)).toEqual([2_000, 4_000, 8_000, 10_000, 10_000]);
});

test.each([
  ["7", 7_000],
  ["Thu, 01 Jan 1970 00:01:00 GMT", 59_000],
  ["Thu, 01 Jan 1970 00:00:00 GMT", 0],
  ["99999999999", 3_600_000],
  ["soon", 0],
])("Retry-After: %s is %d ms", (header, ms) => {
  expect(retryAfterMs(header, 1_000)).toBe(ms);
});
