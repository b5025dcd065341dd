import { expect, test } from "bun:test";
import { startNodeProcess } from "./node-process.ts";

test.each([
  ["kill -9 $$", "ended with SIGKILL"],
  ["exit 0", "ended with 0"],
])("a node that ends without a word is not called slow: %s", async (script, told) => {
  const started = startNodeProcess({ data: "unused", command: ["sh", "-c", script] });
  expect(await started.catch(String)).toContain(told);
});
