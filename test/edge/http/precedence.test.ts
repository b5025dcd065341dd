import { expect, test } from "bun:test";
import { Precedence } from "../../../edge/http/precedence.ts";
import { systemWorld } from "../../../src/world.ts";

/** Long work that has a piece to do in each millisecond, for a second, beside writes that begin and end as `isWriting` says.
 *  The milliseconds in which it was held. */
function heldBeside(isWriting: (ms: number) => boolean): readonly number[] {
  let [now, isUnderWay, isDone] = [0, false, false];
  const due = new Map<() => void, number>();
  const precedence = new Precedence({
    ...systemWorld,
    monotonic: () => now,
    defer: (work) => void due.set(() => work(), now),
    setTimer: (ms, work) => (due.set(work, now + ms), { cancel: () => void due.delete(work) }),
  });
  const held: number[] = [];
  precedence.defer(() => (isDone = true));
  for (; now < 1_000; now += 1) {
    if (isWriting(now) !== isUnderWay) precedence[isUnderWay ? "end" : "begin"]();
    isUnderWay = isWriting(now);
    for (const [work, at] of due) if (at <= now && due.delete(work)) work();
    if (isDone) precedence.defer(() => (isDone = true));
    else held.push(now);
    isDone = false;
  }
  return held;
}

test("long work waits while a small write is under way, and no longer", () => {
  expect(heldBeside((ms) => ms >= 10 && ms < 14)).toEqual([10, 11, 12, 13]);
});

test("writes that follow each other at once leave it two thirds of the time", () => {
  expect(heldBeside((ms) => ms % 10 > 0).length).toBeWithin(250, 350);
});

test("a write that does not end holds it up only at first", () => {
  expect(Math.max(...heldBeside(() => true))).toBeLessThan(125);
});
