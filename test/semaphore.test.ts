import { expect, test } from "bun:test";
import { Semaphore } from "../src/semaphore.ts";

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
