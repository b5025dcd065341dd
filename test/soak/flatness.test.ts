import { expect, test } from "bun:test";
import { flatness } from "./flatness.ts";

test.each<[string, boolean, (minute: number) => number]>([
  ["warms up", true, (minute) => Math.min(300, 100 + 15 * minute)],
  ["rises and falls", true, (minute) => 200 + 30 * (minute % 5)],
  ["leaks 2 MB a minute", false, (minute) => 200 + 2 * minute],
  ["was not measured", false, () => NaN],
])("memory that %s is flat: %p", (_, isFlat, at) => {
  const series = Array.from({ length: 60 }, (__, minute) => at(minute));
  expect(flatness("RSS MB", series)).toMatchObject({ isFlat });
});
