// The timers of a real process.

import { expect, spyOn, test } from "bun:test";
import { systemWorld } from "../../src/world.ts";

test("a delay that the runtime would take for 1 ms becomes the longest that it knows", () => {
  using set = spyOn(globalThis, "setTimeout");
  systemWorld.setTimer(2 ** 31, () => undefined).cancel();
  expect(set.mock.calls[0][1]).toBe(2 ** 31 - 1);
});
