import { expect, test } from "bun:test";
import { Offenders } from "../../src/node/offenders.ts";

/** Whether the first of so many addresses offends, when each loses a caller at each of these seconds. */
function offends(addresses: number, seconds: readonly number[], holders = 1): boolean {
  const offenders = new Offenders();
  for (const second of seconds)
    for (let i = addresses; i > 0; i -= 1)
      offenders.note(`a${i}`, { callers: 1, holders }, second * 1_000);
  return offenders.has("a1", seconds.at(-1)! * 1_000);
}

test("in a crowd from many addresses, it is an offence to lose a second caller within a minute", () => {
  expect(offends(20, [0, 59])).toBe(true);
  expect([offends(20, [0]), offends(20, [0, 61]), offends(19, [0, 1, 2])]).toEqual([
    false,
    false,
    false,
  ]);
});

test("addresses that lose their callers at different times are no crowd", () => {
  const offenders = new Offenders();
  for (let i = 0; i < 50; i += 1) offenders.note(`a${i}`, { callers: 2, holders: 2 }, i * 1_000);
  expect(offenders.has("a49", 49_000)).toBe(false);
});

test("a fleet that only loses places is no crowd", () => {
  expect(offends(200, [0, 1, 2], 0)).toBe(false);
});

test("a lost place beside lost bytes is no second loss", () => {
  const offenders = new Offenders();
  for (let i = 0; i < 50; i += 1) offenders.note(`a${i}`, { callers: 2, holders: 1 }, 0);
  expect(offenders.has("a49", 0)).toBe(false);
});

test.each([
  [61, true],
  [121, false],
])("three callers renew an offence that has just ended: at %d s, %p", (second, isOffender) => {
  const offenders = new Offenders();
  offenders.note("a", { callers: 20, holders: 20 }, 0);
  offenders.note("a", { callers: 3, holders: 3 }, second * 1_000);
  expect(offenders.has("a", second * 1_000)).toBe(isOffender);
});
