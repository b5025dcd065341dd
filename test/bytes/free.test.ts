import { expect, test } from "bun:test";
import { freeBytes } from "../../src/bytes/free.ts";

test.each([
  ["frees a large buffer", new Uint8Array(100_000), 0],
  ["leaves a small one", new Uint8Array(100), 100],
  ["leaves a part of a buffer", new Uint8Array(100_000).subarray(1), 99_999],
  ["leaves shared memory", new Uint8Array(new SharedArrayBuffer(100_000)), 100_000],
])("freeBytes() %s, also when called twice", (_, bytes, length) => {
  freeBytes(bytes);
  freeBytes(bytes);
  expect(bytes.length).toBe(length);
});
