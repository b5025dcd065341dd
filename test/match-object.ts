// Preloaded by `bun test`: a toMatchObject() that can fail. Bun's passes over an object that it meets a second time, on either
// side, and takes any two maps, sets or dates for equal.

import { expect } from "bun:test";

const missing = Symbol("missing");

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null;

/** Not bytes, nor a matcher, map, set or date: those are compared whole. */
const isPattern = (value: unknown): value is Record<string, unknown> =>
  isObject(value) &&
  !ArrayBuffer.isView(value) &&
  (Object.getPrototypeOf(value) === Object.prototype || Object.keys(value).length > 0);

/** As much of `got` as `wanted` speaks of. */
function partOf(got: unknown, wanted: unknown): unknown {
  if (got === wanted || !isObject(got)) return got;
  if (Array.isArray(wanted))
    return Array.isArray(got) ? got.map((one, at) => partOf(one, wanted[at])) : got;
  if (!isPattern(wanted)) return got;
  return Object.fromEntries(
    Object.keys(wanted).map((key) => [key, key in got ? partOf(got[key], wanted[key]) : missing]),
  );
}

expect.extend({
  toMatchObject(got: unknown, wanted: unknown) {
    try {
      expect(partOf(got, wanted)).toEqual(wanted);
      return { pass: true, message: () => `It matches: ${Bun.inspect(got)}` };
    } catch (difference) {
      return { pass: false, message: () => `${String(difference)}\nOf: ${Bun.inspect(got)}` };
    }
  },
});
