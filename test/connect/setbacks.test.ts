// A task whose sessions the cluster ends, which is no failure of the task.

import { expect, test } from "bun:test";
import { RivuletError } from "../../edge/client/client.ts";
import { inSessions } from "../../src/connect/runtime/instance.ts";
import type { Task } from "../../src/jobs/task.ts";
import { pause } from "../../src/world.ts";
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
