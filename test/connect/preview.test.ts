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

function* flood() {
  const records = Array.from({ length: 1_000 }, () => ({ topic: "t", value: 1 }));
  for (let batch = 0; batch < 200; batch += 1) yield { records };
  throw new Error("It reads without end");
}

test("a preview ends, and says why, when the transforms drop all of a source that never waits", async () => {
  const warnings: string[] = [];
  const context = { warn: (_: string, message: string) => warnings.push(message) };
  const pipeline = { transform: () => null };
  const instance = { module: { type: "source", read: flood }, context, pipeline, raw: {} };
  const world = { setTimer: () => ({ cancel() {} }) };
  expect(await preview(instance as never, { world } as never)).toEqual([]);
  expect(warnings).toEqual(["The transforms have dropped every record (100000)"]);
});

test("a preview refuses a source's topic that cannot be made", () => {
  const records = [{ topic: "a b", value: 1 }];
  const pipeline = { transform: (record: unknown) => record };
  const instance = { module: { type: "source", read: () => [{ records }] }, pipeline, raw: {} };
  const world = { setTimer: () => ({ cancel() {} }) };
  expect(preview(instance as never, { world } as never)).rejects.toThrow('got "a b"');
});
