import { expect, test } from "bun:test";
import { join } from "node:path";

function toldBy(program: string): Promise<unknown> {
  const line = [process.execPath, join(import.meta.dir, program)];
  const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$@"', ...line]);
  return new Response(run.stdout).json();
}

test("the process of jobs begins no task without descriptors for its code", async () => {
  expect(await toldBy("no-descriptors-child.ts")).toEqual({
    run: 1,
    message: { type: "ended", trace: "Its process has no file descriptors left" },
  });
});

test("a task and a pull query whose process cannot be started say why", async () => {
  expect(await toldBy("no-descriptors-parent.ts")).toEqual({
    trace: expect.stringContaining("EMFILE"),
    code: "overloaded",
  });
});

test("on Deno, where ended runs keep descriptors, the process then makes way for a new one", async () => {
  const deno = "node_modules/deno/deno run -A --no-lock test/jobs/no-descriptors-deno.ts";
  await using child = Bun.spawn(["sh", "-c", `ulimit -n 256; exec ${deno}`], {
    cwd: join(import.meta.dir, "../.."),
    timeout: 25_000,
  });
  expect(await new Response(child.stdout).text()).toContain("no file descriptors left");
  await child.exited;
  expect(child.signalCode).toBe("SIGKILL");
}, 30_000);
