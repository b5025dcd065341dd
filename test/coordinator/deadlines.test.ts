import { expect, test } from "bun:test";

import { Deadlines } from "../../src/coordinator/deadlines.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

class PausingWorld extends VirtualWorld {
  stoodMs = 0;
  override monotonic(): number {
    return super.monotonic() + this.stoodMs;
  }
}

test("each name is due once, at its newest time, whatever was set before (20 seeds)", async () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const world = new VirtualWorld(seed);
    const model = new Map<string, number>();
    const fired: string[] = [];
    const deadlines = new Deadlines(world, () => {
      for (let name = deadlines.due(); name !== null; name = deadlines.due()) {
        expect(model.get(name), `seed ${seed}, ${name}`).toBeLessThanOrEqual(world.monotonic());
        model.delete(name);
        fired.push(name);
      }
    });
    for (let step = 0; step < 100; step += 1) {
      const name = `name ${world.below(10)}`;
      const at = world.below(5) === 0 ? null : world.monotonic() + world.below(300);
      deadlines.set(name, at);
      if (at === null) model.delete(name);
      else model.set(name, at);
      await world.run(world.below(20));
      for (const [left, due] of model)
        expect(due, `seed ${seed}, ${left} is overdue`).toBeGreaterThan(world.monotonic() - 1);
    }
    await world.run(300);
    expect([model.size, deadlines.size]).toEqual([0, 0]);
    expect(fired.length).toBeGreaterThan(10);
  }
});

test("whoever spoke while the process stood still is heard before anything is due", async () => {
  const world = new PausingWorld(1);
  const due: (string | null)[] = [];
  const deadlines = new Deadlines(world, () => {
    for (let name = deadlines.due(); name !== null; name = deadlines.due()) due.push(name);
  });
  deadlines.set("ana", world.monotonic() + 1_000);
  deadlines.set("ben", world.monotonic() + 1_000);
  world.stoodMs = 20_000;
  await world.run(1_000);
  deadlines.set("ana", world.monotonic() + 1_000);
  await world.run(600);
  expect(due).toEqual(["ben"]);
});

test("what ends and begins again keeps no more room than what is due soon", async () => {
  const world = new VirtualWorld(1);
  const deadlines = new Deadlines(world, () => void deadlines.due());
  for (let i = 0; i < 1_000; i += 1) {
    deadlines.set("rebalance", null);
    deadlines.set("rebalance", world.monotonic() + 100);
    await world.run(10);
  }
  expect(deadlines.noted).toBeLessThan(20);
});

test("a deadline that is always due again lets others have the thread", async () => {
  const world = new PausingWorld(1);
  const rounds: number[] = [];
  let left = 10;
  const deadlines = new Deadlines(world, () => {
    let count = 0;
    for (; deadlines.due() !== null; count += 1) {
      if ((left -= 1) > 0) deadlines.set("search", world.monotonic());
      world.stoodMs += 5;
    }
    rounds.push(count);
  });
  deadlines.set("search", world.monotonic());
  await world.run(100);
  expect(rounds).toEqual(Array.from({ length: 10 }, () => 1));
});

test("far deadlines that have ended take no room, and the others stay in order", async () => {
  const world = new VirtualWorld(1);
  const due: string[] = [];
  const deadlines = new Deadlines(world, () => {
    for (let name = deadlines.due(); name !== null; name = deadlines.due()) due.push(name);
  });
  for (const ms of [300, 100, 200]) deadlines.set(String(ms), world.monotonic() + ms);
  for (let i = 0; i < 10_000; i += 1) {
    deadlines.set("rebalance", world.monotonic() + 2 ** 31 - 1);
    deadlines.set("rebalance", null);
  }
  expect(deadlines.noted).toBeLessThan(100);
  await world.run(300);
  expect(due).toEqual(["100", "200", "300"]);
});
