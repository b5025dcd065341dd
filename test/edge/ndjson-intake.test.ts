import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { Deadlines } from "../../edge/server/deadlines.ts";
import { LineIntake } from "../../edge/server/ndjson-intake.ts";
import type { Services } from "../../edge/server/services.ts";
import { StillWorld } from "../world/virtual-world.ts";

test("few bytes that become many are decoded a step at a time", async () => {
  const world = new StillWorld();
  const asked = Promise.withResolvers<string>();
  let count = 0;
  const steps = {
    next(address: string) {
      if (++count === 1) return Promise.resolve();
      asked.resolve(address);
      return new Promise<void>(() => undefined);
    },
  };
  const sent = [gzipSync(Buffer.alloc(5_000_000, "x"))];
  let kept = 0;
  const body = {
    whole: () => null,
    read: () => Promise.resolve(sent.shift() ?? null),
    keep: (bytes: number) => void (kept = Math.max(kept, bytes)),
    onGone: () => undefined,
    cancel: () => undefined,
  };
  const services = { world, steps, deadlines: new Deadlines(world) } as unknown as Services;
  void new LineIntake(services, { address: "a", body }, "gzip");
  expect(await asked.promise).toBe("a");
  // Whatever else is decoded now is done by the end of the next turns.
  for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve));
  expect(kept).toBeGreaterThan(0);
  expect(kept).toBeLessThan(400_000);
});
