import { expect, test } from "bun:test";
import { hasCallerLeft, onBehalfOf } from "../../src/leaving.ts";

test("a caller's leaving concerns neither other requests nor work that outlives its own", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const working = onBehalfOf({ signal: AbortSignal.abort(), graceEnd: 5 }, async () => {
    await Promise.resolve();
    expect([4, 5].map(hasCallerLeft)).toEqual([false, true]);
    return { later: promise.then(() => hasCallerLeft(5)) };
  });
  expect(hasCallerLeft(5)).toBe(false);
  const { later } = await working;
  resolve();
  expect(await later).toBe(false);
});
