import { expect, test } from "bun:test";
import { DutyCycle } from "../../src/sockets/duty-cycle.ts";
import { systemWorld } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

/** The rests behind pieces of work of so many ms, when each timer is late by `lateMs`. */
function restsAfter(pieces: readonly number[], lateMs = 0): readonly number[] {
  let now = 0;
  const due: (() => void)[] = [];
  const rests: number[] = [];
  const cycle = new DutyCycle({
    ...systemWorld,
    monotonic: () => now,
    defer: (fn) => void due.push(fn),
    setTimer(ms, fn) {
      rests.push(ms);
      due.push(() => ((now += ms + lateMs), fn()));
      return { cancel() {} };
    },
  });
  for (const ms of pieces) cycle.defer(() => void (now += ms));
  for (const fn of due) fn();
  return rests;
}

test("work is followed by a rest of twenty times its length; short ones are put together, and none is endless", () => {
  expect(restsAfter([1, 0.0625, 0.0625, 100, 1])).toEqual([20, 2.5, 400, 20]);
});

test("a rest that was held up lengthens the next one", () => {
  expect([restsAfter([1, 1], 5), restsAfter([1, 1], 10)]).toEqual([
    [20, 20],
    [20, 220],
  ]);
});

test("work waits while the collector catches up", () => {
  let [shortage, isDone] = [5, false];
  const world = Object.assign(new VirtualWorld(), { memoryShortage: () => shortage });
  new DutyCycle(world).defer(() => void (isDone = true));
  world.advance(300);
  expect(isDone).toBe(false);
  shortage = 4;
  world.advance(10);
  expect(isDone).toBe(true);
});
