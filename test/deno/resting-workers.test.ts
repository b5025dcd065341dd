import { expect, test } from "bun:test";
import { join } from "node:path";

test("on Deno, where an ended Worker keeps descriptors, those that rest are not ended", async () => {
  const deno = "node_modules/deno/deno run -A --no-lock test/deno/resting-workers.ts";
  await using child = Bun.spawn(deno.split(" "), {
    cwd: join(import.meta.dir, "../.."),
    timeout: 25_000,
  });
  expect(await new Response(child.stdout).json()).toEqual({ started: 2 });
}, 30_000);
