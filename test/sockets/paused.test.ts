import { expect, test } from "bun:test";
import { join } from "node:path";

const commands = {
  Bun: [process.execPath],
  Deno: ["node_modules/deno/deno", "run", "-A", "--no-lock"],
};

for (const [runtime, command] of Object.entries(commands))
  test.each(["tcp", "tls"])(
    `a paused socket of %s on ${runtime} gathers no single bytes, and loses none`,
    async (kind) => {
      await using child = Bun.spawn([...command, "test/sockets/paused-port.ts", kind], {
        cwd: join(import.meta.dir, "../.."),
        timeout: 25_000,
      });
      const heard = (await new Response(child.stdout).json()) as {
        isSame: boolean;
        pieces: number;
      };
      expect(heard.isSame).toBeTrue();
      expect(heard.pieces).toBeLessThan(20);
    },
    30_000,
  );
