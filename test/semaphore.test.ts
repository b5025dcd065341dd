import { expect, test } from "bun:test";
import { Semaphore } from "../src/semaphore.ts";
import { nextTurn, systemWorld } from "../src/world.ts";

test("tasks beyond the bound begin in order, when others have ended or failed", async () => {
  const semaphore = new Semaphore(2);
  const tasks = Array.from({ length: 4 }, () => Promise.withResolvers<string>());
  const begun: number[] = [];
  const outcomes = tasks.map(({ promise }, i) => semaphore.run(() => (begun.push(i), promise)));
  expect(begun).toEqual([0, 1]);
  tasks[1].reject(new Error("no disk"));
  await outcomes[1].catch(() => undefined);
  expect(begun).toEqual([0, 1, 2]);
  tasks[2].resolve("third");
  expect(await outcomes[2]).toBe("third");
  expect(begun).toEqual([0, 1, 2, 3]);
});

test("a task that keeps its place after its end does not keep its outcome", async () => {
  const semaphore = new Semaphore(50);
  const rest = Promise.withResolvers<void>();
  const outcomes: WeakRef<object>[] = [];
  for (let i = 0; i < 50; i += 1) {
    const ended = semaphore.runUntil(
      async () => ({}),
      () => rest.promise,
    );
    outcomes.push(new WeakRef(await ended));
  }
  await nextTurn(systemWorld);
  Bun.gc(true);
  // The collector takes what is left on the stack for references.
  expect(outcomes.filter((outcome) => outcome.deref() !== undefined).length).toBeLessThan(10);
  rest.resolve();
});
