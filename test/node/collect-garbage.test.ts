// Deno has no call for a collection, and the way round it may go with a new version.

import { expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

const deno = join(import.meta.dir, "../../node_modules/.bin/deno");
const program = `
  import { collectGarbage } from "${import.meta.resolve("../../src/collect-garbage.ts")}";
  const garbage = new WeakRef((globalThis.kept = {}));
  await new Promise((resolve) => setTimeout(resolve));
  globalThis.kept = null;
  collectGarbage();
  console.log(typeof garbage.deref());
`;

test.skipIf(!existsSync(deno))("garbage is collected on Deno", () => {
  const { stdout } = spawnSync(deno, ["eval", "--no-lock", program], { encoding: "utf8" });
  expect(stdout).toBe("undefined\n");
});

const loads = `
  import { watchMemory } from "${import.meta.resolve("../../src/node/memory-watch.ts")}";
  for (const growthBytes of [30e6, 100e6]) {
    let [now, bytes, pauses, look] = [0, 260e6, 0];
    const world = { monotonic: () => now, setTimer: (_, next) => void (look = next) };
    watchMemory(world, {
      bytes: () => bytes,
      connections: () => [],
      dropped: () => ({ isRoomFull: false, byAddress: new Map() }),
      collect(part) {
        if (part !== "workers") [bytes, pauses] = [260e6, pauses + 1];
      },
    });
    for (; now < 150_000; now += 1_000) {
      bytes = 260e6 + growthBytes;
      look();
    }
    console.log(String(pauses));
  }
`;

test.skipIf(!existsSync(deno))("only a heavy load stops Deno's thread every ten seconds", () => {
  const { stdout } = spawnSync(deno, ["eval", "--no-lock", loads], { encoding: "utf8" });
  expect(stdout).toBe("3\n14\n");
});
