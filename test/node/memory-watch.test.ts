import { expect, test } from "bun:test";
import { watchMemory } from "../../src/node/memory-watch.ts";
import type { Dropped } from "../../src/sockets/crowd.ts";
import { StillWorld } from "../world/virtual-world.ts";

/** `count`: callers of the address "a" that were cut off so far. */
function dropsOf(count: () => number): () => Dropped {
  let told = 0;
  return () => {
    const more = count() - told;
    told += more;
    const byAddress = new Map(more > 0 ? [["a", { callers: more, holders: more }]] : []);
    return { isRoomFull: more > 0, byAddress };
  };
}

test("the thread waits for a collection only when the process has grown too far", () => {
  const world = new StillWorld();
  let bytes = 100e6;
  const collected: string[] = [];
  const times = new Set<number>();
  const watch = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => 0),
    collect(part) {
      collected.push(`${part} at ${bytes / 1e6}`);
      times.add(world.monotonic());
      if (part === "all") bytes = 330e6;
    },
  });
  for (const next of [250, 260, 262, 270, 300, 421, 430, 486, 350, 200, 251, 251]) {
    bytes = next * 1e6;
    world.advance(500);
  }
  expect(collected).toEqual([
    "workers at 260",
    "workers at 300",
    "workers at 421",
    "all at 486",
    "workers at 251",
  ]);
  expect(times.size).toBe(collected.length);
  watch[Symbol.dispose]();
  bytes = 900e6;
  world.advance(5_000);
  expect(collected).toHaveLength(5);
});

test("under a crowd a full collection begins beside the work, before the thread has to wait for one", () => {
  const world = new StillWorld();
  let bytes = 380e6;
  const collected: string[] = [];
  using _ = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => 1),
    collect: (part) => void (part === "workers" || collected.push(`${part} at ${bytes / 1e6}`)),
  });
  for (const next of [400, 430, 435, 390, 430]) {
    bytes = next * 1e6;
    world.advance(600);
  }
  expect(collected).toEqual(["beside at 430", "beside at 430"]);
});

test("long work stands still during such a collection, and the thread waits for no two within seconds", () => {
  const world = new StillWorld();
  let [bytes, count] = [380e6, 0];
  using watch = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => 1),
    collect: (part) => void (part === "all" && (count += 1)),
  });
  const after = (ms: number, mb: number): number => {
    bytes = mb * 1e6;
    world.advance(ms);
    return watch.shortage();
  };
  expect([after(5_000, 380), after(100, 430), after(300, 430)]).toEqual([3, 5, 4]);
  for (const mb of [460, 430, 460, 430, 460]) after(500, mb);
  expect(count).toBe(1);
  after(20, 480);
  expect(count).toBe(2);
});

test("no full collection begins right behind another one", () => {
  const world = new StillWorld();
  let bytes = 380e6;
  const collected: string[] = [];
  using _ = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => 1),
    collect(part) {
      if (part !== "workers") collected.push(part);
      if (part === "all") bytes = 440e6;
    },
  });
  world.advance(6_000);
  bytes = 460e6;
  world.advance(4_000);
  expect(collected).toEqual(["all"]);
});

test("what grows slowly is collected beside the work, and the thread waits once a minute at the most", () => {
  const world = new StillWorld();
  let bytes = 260e6;
  const seconds = { workers: [] as number[], beside: [] as number[], all: [] as number[] };
  let second = 0;
  using _ = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => 0),
    collect: (part) => void seconds[part].push(second),
  });
  for (second = 1; second <= 300; second += 1) {
    if (second < 125) bytes += 1e6;
    world.advance(1_000);
  }
  expect(seconds.all).toEqual([60, 120]);
  expect(seconds.beside).toEqual([10, 27, 44, 77, 94, 111]);
});

test("memory is short only while callers are cut off, and stays so for a while", () => {
  const world = new StillWorld();
  let [bytes, dropped] = [900e6, 0];
  using watch = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => dropped),
    collect() {},
  });
  const after = (ms: number): number => (world.advance(ms), watch.shortage());
  expect(after(1_000)).toBe(0);
  [bytes, dropped] = [300e6, 1];
  expect(after(1_000)).toBe(0);
  bytes = 430e6;
  expect(after(1_000)).toBe(4);
  bytes = 300e6;
  expect([after(1_000), after(5_000), after(30_000)]).toEqual([3, 1, 0]);
  world.advance(85_000);
  bytes = 900e6;
  expect(after(1_000)).toBe(0);
});

test("half a minute after the last caller was cut off, they get their room back, and long work still rests", () => {
  const world = new StillWorld();
  let bytes = 380e6;
  using watch = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => 1),
    collect() {},
  });
  const after = (ms: number): number => (world.advance(ms), watch.shortage());
  expect([after(29_000), after(5_000)]).toEqual([3, 2]);
  bytes = 402e6;
  expect([after(100), after(30_000), after(60_000)]).toEqual([3, 2, 0]);
});

test.each([
  { calmMb: 300, shortage: 4, collections: 3 },
  { calmMb: 600, shortage: 3, collections: 0 },
])("memory is critical only in a process that callers have made large: %j", (one) => {
  const world = new StillWorld();
  let [bytes, dropped, count] = [one.calmMb * 1e6, 0, 0];
  using watch = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => dropped),
    collect: () => void (count += 1),
  });
  [bytes, dropped] = [420e6, 1];
  world.advance(1_000);
  count = 0;
  world.advance(15_000);
  expect([watch.shortage(), count]).toEqual([one.shortage, one.collections]);
});

test.each([
  [0, 2],
  [1, 10],
])("near the limit, collections rest less only where callers are cut off: %d", (dropped, times) => {
  const world = new StillWorld();
  let [bytes, count] = [480e6, 0];
  using _ = watchMemory(world, {
    bytes: () => (bytes += 1e6),
    connections: () => [],
    dropped: dropsOf(() => dropped),
    collect: (part) => void (part === "all" && (count += 1)),
  });
  for (let ms = 0; ms < 1_000; ms += 10) world.advance(10);
  expect(count).toBe(times);
});

test("full collections that free little leave the thread time between them", () => {
  const world = new StillWorld();
  let [bytes, count] = [600e6, 0];
  using _ = watchMemory(world, {
    bytes: () => (bytes += 50e6),
    connections: () => [],
    dropped: dropsOf(() => 0),
    collect: (part) => void (part === "all" && (count += 1)),
  });
  for (let ms = 0; ms < 2_000; ms += 10) world.advance(10);
  expect(count).toBe(5);
});

test("an address is an offender for a minute after many of its callers were cut off, and only while memory is short", () => {
  const world = new StillWorld();
  let [bytes, count] = [350e6, 0];
  using watch = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped: dropsOf(() => count),
    collect() {},
  });
  const after = (ms: number, more: number): boolean => {
    count += more;
    world.advance(ms);
    return watch.isOffender("a");
  };
  expect([after(11_000, 19), after(1_000, 19), after(1_000, 1)]).toEqual([false, false, true]);
  expect(watch.isOffender("b")).toBe(false);
  expect([after(30_000, 0), after(28_000, 99), after(2_000, 1)]).toEqual([true, true, false]);
  expect([after(1_000, 20), after(60_000, 1), after(58_000, 1), after(2_000, 1)]).toEqual([
    true,
    true,
    true,
    false,
  ]);
  bytes = 200e6;
  world.advance(60_000);
  expect(after(1_000, 100)).toBe(false);
});

test("in the minute after its offence an address is slowed again while memory is critical", () => {
  using watch = shortageWatch(350);
  const after = (ms: number, megabytes: number, more = 0): boolean => {
    watch.after(ms, megabytes, more);
    return watch.isOffender("a");
  };
  expect([after(1_000, 350, 20), after(60_000, 350)]).toEqual([true, false]);
  expect([after(1_000, 410), after(1_000, 350)]).toEqual([true, false]);
  expect([after(60_000, 410, 1), watch.shortage() > 3]).toEqual([false, true]);
});

/** `after` gives the shortage; `more` callers are cut off first. */
function shortageWatch(firstMb: number) {
  const world = new StillWorld();
  let [bytes, count] = [firstMb * 1e6, 0];
  const dropped = dropsOf(() => count);
  const watch = watchMemory(world, {
    bytes: () => bytes,
    connections: () => [],
    dropped,
    collect() {},
  });
  const after = (ms: number, megabytes: number, more = 0): number => {
    [bytes, count] = [megabytes * 1e6, count + more];
    world.advance(ms);
    return watch.shortage();
  };
  return { ...watch, after };
}

test("a crowd that comes again is remembered for ten minutes, a first one for two", () => {
  using watch = shortageWatch(380);
  const { after } = watch;
  expect([after(20_000, 380, 20), after(110_000, 380, 20), after(20_000, 380)]).toEqual([3, 2, 0]);
  expect([after(590_000, 380, 20), after(1_000, 410) > 3, after(20_000, 380)]).toEqual([
    2,
    true,
    0,
  ]);
  expect([after(110_000, 380, 20), after(20_000, 380)]).toEqual([2, 0]);
});

test("a caller that is cut off now and then is no crowd", () => {
  using watch = shortageWatch(420);
  expect([1, 1, 1].map((callers) => watch.after(540_000, 420, callers))).toEqual([0, 0, 0]);
});

test("what a crowd took just before it was first cut off is not the process's own need", () => {
  const areCritical = [20_000, 70_000].map((ms) => {
    using watch = shortageWatch(300);
    watch.after(ms, 560);
    return watch.after(1_000, 560, 1) > 3;
  });
  expect(areCritical).toEqual([true, false]);
});
