import { expect, test } from "bun:test";
import { join } from "node:path";

test("a port on Deno accepts again after an accept found no descriptor", async () => {
  const deno = "node_modules/deno/deno run -A --no-lock test/sockets/deno-accepts.ts";
  await using child = Bun.spawn(["sh", "-c", `ulimit -n 128; exec ${deno}`], {
    cwd: join(import.meta.dir, "../.."),
    timeout: 25_000,
  });
  expect([await new Response(child.stdout).text(), await child.exited]).toEqual(["freed", 0]);
}, 30_000);
