import { describe, expect, test } from "bun:test";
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

/** An app that runs `code` when its state is open, before it hears that it owns no shard. */
const appWith = (code: string): string => `import { parentPort } from "node:worker_threads";
  const post = parentPort.postMessage.bind(parentPort);
  parentPort.postMessage = (message) => {
    if (message.type !== "owns") return post(message);
    queueMicrotask(() => { ${code} });
    setImmediate(() => setImmediate(post, message));
  };
  const shop = globalThis[Symbol.for("rivulet.modules")]["rivulet/streams"].app("a");
  shop.stream("t").to("u");
  await shop.run({ shards: 1 });`;

describe.each(["Bun", "Deno"] as const)("on %s no file of a task's state stays open", (runtime) => {
  test.each([
    ["it has ended", "", "by itself"],
    ["an uncaught error", "throw new Error('boom')", "boom"],
    ["an unhandled rejection", "Promise.reject(new Error('boom'))", "boom"],
    ["an error that it handles", "process.on('uncaughtException', () => {}); throw 1", "by itself"],
  ])(
    "after %s",
    async (_, code, words) => {
      const trace = expect.stringContaining(words);
      expect(await endingOf(runtime, [appWith(code)])).toEqual({ type: "ended", trace, open: [] });
    },
    30_000,
  );
});

test.each(["Bun", "Deno"] as const)(
  "on %s a handler that an app has set for one error, before it runs, keeps it running",
  async (runtime) => {
    const app = `process.once("uncaughtException", () => {}); ${appWith("throw 1")}`;
    expect(await endingOf(runtime, [app])).toMatchObject({ trace: "It has ended by itself" });
  },
  30_000,
);

test.each([
  ["event.preventDefault()", "by itself"],
  ["event.error", "boom"],
])(
  "on Deno an app that listens to the global error event with %s ends with %p",
  async (listener, words) => {
    const app = `addEventListener("error", (event) => ${listener}); ${appWith("throw new Error('boom')")}`;
    const trace = expect.stringContaining(words);
    expect(await endingOf("Deno", [app])).toEqual({ type: "ended", trace, open: [] });
  },
  30_000,
);
