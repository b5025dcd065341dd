// A task whose sessions the cluster ends, which is no failure of the task.

import { expect, test } from "bun:test";
import { RivuletError } from "../../edge/client/client.ts";
import { run } from "../../src/connect/runtime/connector-job.ts";
import { inSessions } from "../../src/connect/runtime/instance.ts";
import type { Task } from "../../src/jobs/task.ts";
import { pause, systemWorld } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

test("it has a warning for as long as that goes on, and a little longer", async () => {
  const world = new VirtualWorld();
  const over = new AbortController();
  const { signal } = over;
  const told: (string | null)[] = [];
  const warn = (_: string, text: string | null) => told.push(text);
  let refusals = 2;
  const running = inSessions({ world, signal, warn, log() {} } as unknown as Task, async () => {
    await pause(world, 120_000, signal);
    if (refusals-- > 0)
      throw new RivuletError("No leader", { code: "not_leader_or_follower", retryable: true });
  });
  await world.run(600_000);
  over.abort();
  await world.until(running);
  const warning = expect.stringContaining("No leader");
  expect(told).toEqual([warning, warning, null]);
});

test("neither its warning nor its log tells a secret that the refusal quotes", async () => {
  process.env["RIVULET_SECRET_SETBACK"] = "hush-hush";
  const settings = {
    name: "quiet",
    topics: "${env:RIVULET_SECRET_SETBACK}",
    "connector.class": "sql-sink",
    "connection.url": "jdbc:sqlite:db",
  };
  const over = new AbortController();
  const told: (string | null)[] = [];
  const tell = (_: string, text: string | null) => told.push(text);
  await run({
    spec: { name: "quiet", tasks: 1, config: { type: "sink", settings, hidden: [] } },
    folders: { files: null, plugins: null, secrets: null },
    world: systemWorld,
    signal: over.signal,
    raiseFence() {
      over.abort();
      const refusal = { code: "not_leader_or_follower", retryable: true } as const;
      throw new RivuletError("hush-hush-0 has no leader", refusal);
    },
    answer() {},
    log: tell,
    warn: tell,
  } as never);
  const masked = expect.stringContaining("********-0 has no leader");
  expect(told).toEqual([masked, masked]);
});
