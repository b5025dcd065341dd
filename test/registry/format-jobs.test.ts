import { expect, test } from "bun:test";
import { join } from "node:path";
import { FairQueue } from "../../src/fair-queue.ts";
import { FormatJobs } from "../../src/registry/format-jobs.ts";
import { watchJob } from "../../src/registry/job-watch.ts";
import { registryLimits } from "../../src/registry/limits.ts";
import { systemWorld, type World } from "../../src/world.ts";
import { recordOf } from "./client.ts";

test("a job whose time is over fails alone, and the next one gets a new Worker", async () => {
  let begun = 0;
  const world: World = {
    ...systemWorld,
    setTimer(ms, fire) {
      if (ms === registryLimits.jobMsMax && begun++ === 0) queueMicrotask(fire);
      return { cancel: () => undefined };
    },
  };
  const jobs = new FormatJobs(world);
  const source = { type: "AVRO", text: recordOf("x"), references: [] } as const;
  const outcomes = await Promise.allSettled(
    [Infinity, 0, Infinity].map((deadline) => jobs.until(deadline).call("fieldNames", source)),
  );
  jobs.close();
  expect(outcomes).toMatchObject([
    { reason: { errorCode: 42201 } },
    { reason: { code: "request_timed_out" } },
    { value: ["x"] },
  ]);
}, 60_000);

test("a job is ended when the process has grown too much since it began", async () => {
  const mib = [5_000, 5_200, 5_300, 5_500];
  const { promise, resolve } = Promise.withResolvers<void>();
  const watch = watchJob(
    systemWorld,
    { msMax: 50_000, bytesUsed: () => mib.shift()! * 1_048_576 },
    resolve,
  );
  await promise;
  watch.cancel();
  expect(mib).toEqual([5_500]);
}, 60_000);

test("who fills its share of the queue keeps another waiting for one job", async () => {
  const queue = new FairQueue(3);
  const done: string[] = [];
  await Promise.allSettled(
    ["a", "a", "a", "a", "b"].map((owner) => queue.run(owner, async () => done.push(owner))),
  );
  expect(done).toEqual(["a", "b", "a", "a"]);
});

test("on Deno, which cannot end a busy Worker, a job ends by itself behind its limit", async () => {
  await using child = Bun.spawn(
    ["node_modules/deno/deno", "run", "-A", "--no-lock", "test/registry/format-worker-deno.ts"],
    { cwd: join(import.meta.dir, "../.."), timeout: 50_000, killSignal: "SIGKILL" },
  );
  expect(await new Response(child.stdout).text()).toContain("timed out");
}, 60_000);
