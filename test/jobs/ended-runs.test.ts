import { expect, test } from "bun:test";
import { join } from "node:path";
import { stopMs } from "../../src/jobs/messages.ts";

const runtimes = {
  Bun: [process.execPath],
  Deno: ["node_modules/deno/deno", "run", "-A", "--no-lock"],
};

async function endingOf(runtime: keyof typeof runtimes, args: string[]): Promise<unknown> {
  await using child = Bun.spawn(
    [...runtimes[runtime], "test/jobs/ended-runs-process.ts", ...args],
    {
      cwd: join(import.meta.dir, "../.."),
      timeout: 25_000,
      killSignal: "SIGKILL",
    },
  );
  return await new Response(child.stdout).json();
}

test.each(["16", "2 stop 14"])(
  "on Deno, which cannot end a Worker that spins, its process is given up: %s",
  async (steps) => {
    const spinning = "console.log(); for (;;);";
    expect(await endingOf("Deno", [spinning, ...steps.split(" ")])).toMatchObject({
      type: "stuck",
    });
  },
  30_000,
);

test("on Deno a task that was silent for a while and does not stop in time is ended alone", async () => {
  const deaf = `const { setTimeout: later } = globalThis;
    globalThis.setTimeout = (fn, ms) => later(fn, ms === ${stopMs} ? 0 : ms);
    console.log();
    await new Promise(() => {});`;
  expect(await endingOf("Deno", [deaf, "2", "stop", "3"])).toMatchObject({ type: "ended" });
}, 30_000);

test.each(["Bun", "Deno"] as const)(
  "on %s a task that has ended keeps no file of its state open",
  async (runtime) => {
    const app = `const shop = globalThis[Symbol.for("rivulet.modules")]["rivulet/streams"].app("a");
      shop.stream("t").to("u");
      await shop.run({ shards: 1 });`;
    expect(await endingOf(runtime, [app])).toEqual({ type: "ended", open: [] });
  },
  30_000,
);
