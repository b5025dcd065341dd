import { expect, test } from "bun:test";
import { watchMemory } from "../../src/node/memory-watch.ts";
import { StillWorld } from "../world/virtual-world.ts";

test("the thread waits for a collection only when the process has grown too far", () => {
  const world = new StillWorld();
  let bytes = 100e6;
  const collected: string[] = [];
  const times = new Set<number>();
  const watch = watchMemory(world, {
    bytes: () => bytes,
    collect(part) {
      collected.push(`${part} at ${bytes / 1e6}`);
      times.add(world.monotonic());
      if (part === "all") bytes = 330e6;
    },
  });
  for (const next of [250, 260, 262, 270, 300, 421, 430, 441, 350, 200, 251, 251]) {
    bytes = next * 1e6;
    world.advance(500);
  }
  expect(collected).toEqual([
    "beside at 260",
    "beside at 300",
    "young at 421",
    "beside at 421",
    "young at 430",
    "all at 441",
    "beside at 251",
  ]);
  expect(times.size).toBe(collected.length);
  watch[Symbol.dispose]();
  bytes = 900e6;
  world.advance(5_000);
  expect(collected).toHaveLength(7);
});

test("what grows slowly is collected whole, once a minute at the most", () => {
  const world = new StillWorld();
  let bytes = 260e6;
  const seconds: number[] = [];
  let second = 0;
  using _ = watchMemory(world, {
    bytes: () => bytes,
    collect: (part) => void (part === "all" && seconds.push(second)),
  });
  for (second = 1; second <= 300; second += 1) {
    if (second < 125) bytes += 1e6;
    world.advance(1_000);
  }
  expect(seconds).toEqual([60, 120]);
});
