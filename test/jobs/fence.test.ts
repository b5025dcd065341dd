// A busy task whose leader is far away, in virtual time.

import { expect, test } from "bun:test";
import { ownerCheck, trustMs } from "../../src/jobs/fence.ts";
import { pause } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const [tripMs, batchMs, changedAt] = [200, 10, 5_000];

test.each([
  ["says no", () => Promise.resolve(false)],
  ["fails", () => Promise.reject(new Error("no leader"))],
  ["is silent", () => new Promise<boolean>(() => undefined)],
])("a task waits for the first answer alone, and stops when its leader %s", async (_, later) => {
  const world = new VirtualWorld();
  const began = world.monotonic();
  const now = () => world.monotonic() - began;
  const stop = new AbortController();
  world.setTimer(2 * changedAt, () => stop.abort());
  const owns = () =>
    now() < changedAt ? pause(world, tripMs, stop.signal).then(() => true) : later();
  const mayGoOn = ownerCheck({ world, signal: stop.signal, owns });
  const batches: number[] = [];
  async function work() {
    for (; await mayGoOn(); await pause(world, batchMs, stop.signal)) batches.push(now());
  }
  await world.until(work());
  expect(batches.filter((at) => at < changedAt)).toHaveLength((changedAt - tripMs) / batchMs);
  expect(batches.at(-1)).toBeLessThan(changedAt + trustMs);
});
