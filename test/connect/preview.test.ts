import { expect, test } from "bun:test";
import { preview } from "../../src/connect/runtime/preview.ts";

test("a preview tells that it has waited for a source in vain", async () => {
  const warnings: string[] = [];
  const context = { warn: (_: string, message: string) => warnings.push(message) };
  const silent = { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) };
  const instance = { module: { type: "source", read: () => silent }, context, raw: {} };
  const world = { setTimer: (_ms: number, fire: () => void) => queueMicrotask(fire) };
  expect(await preview(instance as never, { world } as never)).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining("does not answer")]);
});

test("a preview refuses a source's topic that cannot be made", () => {
  const records = [{ topic: "a b", value: 1 }];
  const pipeline = { transform: (record: unknown) => record };
  const instance = { module: { type: "source", read: () => [{ records }] }, pipeline, raw: {} };
  const world = { setTimer: () => ({ cancel() {} }) };
  expect(preview(instance as never, { world } as never)).rejects.toThrow('got "a b"');
});
