import { expect, test } from "bun:test";
import { join } from "node:path";

test("on Deno a request is sent once, also when its kept connection ends", async () => {
  const deno = "node_modules/deno/deno run -A --no-lock test/sockets/deno-resends.ts";
  await using child = Bun.spawn(deno.split(" "), {
    cwd: join(import.meta.dir, "../.."),
    timeout: 25_000,
  });
  expect(await new Response(child.stdout).text()).toBe("/kept /cut /kept /cut");
}, 30_000);
