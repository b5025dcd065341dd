import { expect, test } from "bun:test";
import { assert } from "../src/assert.ts";
import { refusalOf, reportUnexpected } from "../src/errors.ts";

test.each([
  ["dropped", () => undefined],
  ["made a refusal", refusalOf],
])("a failed assertion is reported once, also if it is %s", async (_, take) => {
  const reported: unknown[] = [];
  reportUnexpected((thrown) => reported.push(thrown));
  using _reporting = { [Symbol.dispose]: () => reportUnexpected(null) };
  await Promise.try(() => assert(false, "planted")).catch(take);
  expect(reported.map(String)).toEqual(["Bug: planted"]);
});
