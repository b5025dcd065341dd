import { expect, test } from "bun:test";
import { History } from "../../src/push/history.ts";
import type { Attempt } from "../../src/push/target.ts";

test("failures add up over records that are given up, and are not told for ever once none waits", () => {
  const history = new History();
  for (const time of [0, 400_000]) {
    history.add({ time } as Attempt);
    history.count({ acknowledged: [], givenUp: ["a"], again: [] }, time + 1);
    expect(history.failingMs(time + 200_000)).toBe(time + 1);
    expect(history.failingMs(time + 350_000)).toBeNull();
  }
});

test("a record that was given up yesterday does not make one failed request a day of failures", () => {
  const history = new History();
  history.add({ time: 0 } as Attempt);
  history.count({ acknowledged: [], givenUp: ["a"], again: [] }, 1);
  history.add({ time: 86_400_000 } as Attempt);
  history.count({ acknowledged: [], givenUp: [], again: ["b"] }, 86_400_001);
  expect(history.failingMs(86_401_000)).toBe(1_000);
});
