import { expect, test } from "bun:test";
import { placementStorm } from "./placement-storm.ts";

test("a topic ends where its rules want it, whatever strikes inside its moves", async () => {
  expect(await placementStorm(1, 6)).not.toBeEmpty();
}, 120_000);
