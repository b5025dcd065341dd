// The timers of a real process.

import { expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { systemWorld } from "../../src/world.ts";

test("a delay that the runtime would take for 1 ms becomes the longest that it knows", () => {
  using set = spyOn(globalThis, "setTimeout");
  systemWorld.setTimer(2 ** 31, () => undefined).cancel();
  expect(set.mock.calls[0][1]).toBe(2 ** 31 - 1);
});

test("on Deno, sockets are served between slices of long work", async () => {
  const deno = "node_modules/deno/deno run -A --no-lock test/world/deno-turns.ts";
  await using child = Bun.spawn(deno.split(" "), {
    cwd: join(import.meta.dir, "../.."),
    timeout: 25_000,
  });
  const told = (await new Response(child.stdout).json()) as { slices: number; isInOrder: boolean };
  expect(told.slices).toBeLessThan(61);
  expect(told.isInOrder).toBe(true);
}, 30_000);
