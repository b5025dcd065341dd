import { expect, spyOn, test } from "bun:test";
import { within } from "../../src/world.ts";
import { VirtualWorld } from "./virtual-world.ts";

test("within() leaves nothing with a promise that it awaits again and again", async () => {
  const world = new VirtualWorld();
  const { promise, resolve } = Promise.withResolvers<number>();
  const listens = spyOn(promise, "then");
  const wait = () => within(world, 10, promise);
  for (let i = 0; i < 3; i++) expect(await world.until(wait())).toBeUndefined();
  expect(listens).toHaveBeenCalledTimes(1);
  const both = Promise.all([wait(), wait()]);
  resolve(7);
  expect([await both, await wait()]).toEqual([[7, 7], 7]);
  expect(await within(world, 10, Promise.reject(new Error("no"))).catch(String)).toBe("Error: no");
  expect(world.timers).toBe(0);
});
