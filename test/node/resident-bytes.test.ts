import { expect, spyOn, test } from "bun:test";
import process from "node:process";
import { residentBytes } from "../../src/resident-bytes.ts";

test("without a descriptor to spare, memory is as it was last", () => {
  const before = residentBytes();
  using _ = spyOn(process.memoryUsage, "rss").mockImplementation(() => {
    throw new Error("Failed to get memory usage");
  });
  expect(before).toBeGreaterThan(0);
  expect(residentBytes()).toBe(before);
});
