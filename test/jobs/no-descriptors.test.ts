import { expect, test } from "bun:test";
import { join } from "node:path";

test("the process of jobs begins no task without descriptors for its code", async () => {
  const line = [process.execPath, join(import.meta.dir, "no-descriptors-child.ts")];
  const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$@"', ...line]);
  expect(await new Response(run.stdout).json()).toEqual({
    run: 1,
    message: { type: "ended", trace: "Its process has no file descriptors left" },
  });
});
