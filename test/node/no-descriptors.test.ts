import { expect, test } from "bun:test";
import { join } from "node:path";

test("without descriptors the search for peers goes on, and parts and threads wait until they can start or are closed", async () => {
  const child = join(import.meta.dir, "no-descriptors-child.ts");
  const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$1"', process.execPath, child]);
  expect(await run.exited).toBe(0);
  expect(await new Response(run.stdout).json()).toEqual({
    discovered: [],
    thread: "answered",
    token: "authentication_failed",
    loaded: expect.arrayContaining(["S2"]),
  });
});
