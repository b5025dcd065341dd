// Subscribers of one live feed fall behind and come back: whatever each reads and when, it gets every record once.

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { LiveFeeds } from "../../edge/server/live-feed.ts";
import { Steps } from "../../edge/server/steps.ts";
import { EventReader } from "./events.ts";
import { openDoor, overriding, type DoorUnderTest } from "./harness.ts";

let node: DoorUnderTest;
const open: EventReader[] = [];

/** What the door asks of the broker. */
let questions = 0;
let fetches = 0;
/** Set: fetches wait for it. */
let slowDisk: Promise<void> | null = null;

beforeEach(async () => {
  slowDisk = null;
  node = await openDoor({}, (broker) =>
    overriding(broker, {
      topics: {
        withId(id) {
          questions++;
          return broker.topics.withId(id);
        },
      },
      records: {
        fetch(request) {
          questions++;
          fetches++;
          return (
            slowDisk?.then(() => broker.records.fetch(request)) ?? broker.records.fetch(request)
          );
        },
      },
    }),
  );
  await node.ask("POST /v1/topics", { name: "t", partitions: 2 });
});

afterEach(async () => {
  for (const events of open.splice(0)) await events.cancel();
  await node.close();
});

async function tail(query = "", lastEventId?: string): Promise<EventReader> {
  const headers = new Headers(lastEventId === undefined ? [] : [["last-event-id", lastEventId]]);
  const reader = new EventReader(await node.send(`GET /v1/topics/t/tail${query}`, { headers }));
  open.push(reader);
  return reader;
}

async function metric(name: string): Promise<number> {
  const { text } = await node.ask("GET /metrics");
  return Number(new RegExp(`^rivulet_http_${name} (\\d+)$`, "m").exec(text)?.[1]);
}

const write = (partition: number, value: string, key = "a"): Promise<unknown> =>
  node.ask(`POST /v1/topics/t/partitions/${partition}/records`, { records: [{ key, value }] });

test("one that fell behind gets what it missed from what its feed has kept, encoded once", async () => {
  const [slow, quick] = [await tail("?partition=0"), await tail("?partition=0")];
  await slow.next();
  await quick.next();
  const count = 40;
  for (let i = 0; i < count; i++) {
    await write(0, "x".repeat(1_000));
    expect((await quick.record()).json["offset"]).toBe(i);
  }
  // More than the buffer of a connection holds, in chunks of one record.
  for (let i = 0; i < count; i++) expect((await slow.record()).json["offset"]).toBe(i);
  await write(0, "together again");
  for (const one of [slow, quick])
    expect((await one.record()).json["value"]).toBe("together again");
  expect(await metric("records_encoded_total")).toBe(count + 1);
  expect(await metric("records_tailed_total")).toBe(2 * (count + 1));
});

test("one that fell behind by more than is kept reads the log, and joins again", async () => {
  const [slow, quick] = [await tail("?partition=0"), await tail("?partition=0")];
  await slow.next();
  await quick.next();
  // Together 6 MB.
  const count = 12;
  for (let i = 0; i < count; i++) {
    await write(0, "x".repeat(500_000));
    expect((await quick.record()).json["offset"]).toBe(i);
  }
  const encoded = await metric("records_encoded_total");
  for (let i = 0; i < count; i++) expect((await slow.record()).json["offset"]).toBe(i);
  expect(await metric("records_encoded_total")).toBeGreaterThan(encoded);
  await write(0, "together again");
  const before = await metric("records_encoded_total");
  for (const one of [slow, quick])
    expect((await one.record()).json["value"]).toBe("together again");
  expect(await metric("records_encoded_total")).toBeLessThanOrEqual(before + 1);
});

/** What the door asks of the broker for a record that all of these get. */
async function asked(tails: readonly EventReader[]): Promise<number> {
  const before = questions;
  await write(0, "v");
  for (const one of tails) await one.record();
  return questions - before;
}

test("many at one place ask the broker no more than one does, also when they have been behind", async () => {
  const tails = [await tail("?partition=0")];
  await tails[0].next();
  await asked(tails);
  const alone = await asked(tails);
  for (let i = 0; i < 20; i++) {
    tails.push(await tail("?partition=0"));
    await tails.at(-1)?.next();
  }
  await asked(tails);
  expect(await asked(tails)).toBe(alone);
  const [quick, ...slow] = tails;
  for (let i = 0; i < 20; i++) await asked([quick]);
  for (const one of slow) {
    for (let i = 0; i < 20; i++) await one.record();
  }
  // Each has caught up and joins with the next record that it takes.
  await asked(tails);
  expect(await asked(tails)).toBe(alone);
});

test("one that fell behind is told the gap that retention made", async () => {
  const [slow, quick] = [await tail("?partition=0"), await tail("?partition=0")];
  await slow.next();
  await quick.next();
  for (let i = 0; i < 20; i++) {
    await write(0, "v");
    await quick.record();
  }
  await node.ask("DELETE /v1/topics/t/partitions/0/records?before=15");
  const offsets: unknown[] = [];
  let gap: unknown = null;
  while (offsets.at(-1) !== 19) {
    const event = await slow.next();
    if (event?.type === "gap") gap = JSON.parse(event.data);
    else offsets.push((JSON.parse(event?.data ?? "") as { offset: number }).offset);
  }
  const wanted = offsets.indexOf(15);
  expect(gap).toEqual({ partition: 0, wanted, logStartOffset: 15 });
  expect(offsets.slice(wanted)).toEqual([15, 16, 17, 18, 19]);
});

/** Small and the same on every machine: a linear congruence. */
function randomOf(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

/** A tailer of a test, and what it has seen. */
interface Watcher {
  readonly query: string;
  readonly wants: (key: string) => boolean;
  events: EventReader;
  readonly seen: string[];
  lastId: string;
}

const kinds = [
  { query: "?as=auto", wants: () => true },
  { query: "?as=base64", wants: () => true },
  { query: "?key=a", wants: (key: string) => key === "a" },
  { query: "?partition=1", wants: () => true },
];

test("every tailer sees every record once, in order, whatever it reads and when", async () => {
  for (let seed = 1; seed <= 4; seed++) {
    const random = randomOf(seed);
    const watchers: Watcher[] = [];
    const written: { readonly at: string; readonly key: string }[] = [];
    const ends = [0, 0];
    for (const { query, wants } of [...kinds, ...kinds]) {
      const events = await tail(query);
      watchers.push({ query, wants, events, seen: [], lastId: (await events.next())?.id ?? "" });
    }
    const base = await offsets();
    for (let i = 0; i < 120; i++) {
      const key = random(3) === 0 ? "b" : "a";
      const partition = random(2);
      await write(partition, "v".repeat(1 + random(200)), key);
      written.push({ at: `${partition}-${base[partition] + ends[partition]++}`, key });
      for (const watcher of watchers) {
        if (random(30) === 0) watcher.events = await tail(watcher.query, watcher.lastId);
        while (random(2) === 0 && missing(watcher, written) > 0) await see(watcher);
      }
    }
    for (const watcher of watchers) {
      while (missing(watcher, written) > 0) await see(watcher);
      for (const partition of ["0-", "1-"]) {
        const of = (list: readonly string[]) => list.filter((at) => at.startsWith(partition));
        expect([seed, watcher.query, of(watcher.seen)]).toEqual([
          seed,
          watcher.query,
          of(wantedOf(watcher, written).map(({ at }) => at)),
        ]);
      }
    }
    for (const events of open.splice(0)) await events.cancel();
  }
}, 30_000);

async function offsets(): Promise<number[]> {
  const bounds = node.broker.records.bounds("t");
  return "ok" in bounds ? [] : bounds.map(({ logEndOffset }) => logEndOffset);
}

function wantedOf<T extends { readonly at: string; readonly key: string }>(
  { query, wants }: Watcher,
  written: readonly T[],
): readonly T[] {
  const partition = query === "?partition=1" ? "1-" : "";
  return written.filter(({ at, key }) => wants(key) && at.startsWith(partition));
}

function missing(watcher: Watcher, written: readonly { at: string; key: string }[]): number {
  return wantedOf(watcher, written).length - watcher.seen.length;
}

async function see(watcher: Watcher): Promise<void> {
  const { id, json } = await watcher.events.record();
  watcher.lastId = id;
  watcher.seen.push(`${String(json["partition"])}-${String(json["offset"])}`);
}

test("tails with a filter each take turns: none of the loop's is long, and all get their record", async () => {
  const count = 60;
  const tails: EventReader[] = [];
  for (let i = 0; i < count; i++) tails.push(await tail(`?partition=0&header=h${i}`));
  for (const one of tails) await one.next();
  const headers = Array.from({ length: count }, (_, i) => [`h${i}`, "v"]);
  let most = 0;
  const isOver = { now: false };
  const watching = (async () => {
    for (let before = fetches; !isOver.now; before = fetches) {
      await new Promise<void>((resolve) => setImmediate(resolve));
      most = Math.max(most, fetches - before);
    }
  })();
  await node.ask("POST /v1/topics/t/partitions/0/records", { records: [{ value: "v", headers }] });
  for (const one of tails) expect((await one.record()).json["value"]).toBe("v");
  isOver.now = true;
  await watching;
  expect(most).toBeLessThan(count / 2);
});

test("a feed with much for many lets others have their turns", async () => {
  const tails: EventReader[] = [];
  for (let i = 0; i < 40; i++) tails.push(await tail("?partition=0"));
  await write(0, "first");
  for (const one of tails) await one.record();
  const records = Array.from({ length: 12 }, () => ({ value: "v".repeat(20_000) }));
  let [most, isOver] = [0, false];
  const watch = (before: number): void => {
    most = Math.max(most, fetches - before);
    if (!isOver) setImmediate(watch, fetches);
  };
  watch(fetches);
  await node.ask("POST /v1/topics/t/partitions/0/records", { records });
  for (const one of tails)
    for (let offset = 1; offset <= records.length; offset++)
      expect((await one.record()).json["offset"]).toBe(offset);
  isOver = true;
  await new Promise((resolve) => setImmediate(resolve));
  expect(most).toBe(1);
});

test("of many that are behind only a few read at once, and none that has left", async () => {
  await write(0, "v");
  const disk = Promise.withResolvers<void>();
  slowDisk = disk.promise;
  const before = fetches;
  const tails: EventReader[] = [];
  for (let i = 0; i < 30; i++) tails.push(await tail("?from=earliest"));
  for (const one of tails) await one.next();
  const record = tails.at(-1)!.record();
  for (const one of tails.slice(0, -1)) void one.next();
  for (let turn = 0; turn < 400; turn++) await new Promise((resolve) => setImmediate(resolve));
  expect(fetches - before).toBe(8);
  for (const one of tails.slice(0, -1)) await one.cancel();
  disk.resolve();
  expect((await record).json["value"]).toBe("v");
  expect(fetches - before).toBeLessThan(15);
});

test("a tail that has left waits for its step no longer", async () => {
  await write(0, "v");
  using next = spyOn(Steps.prototype, "next").mockReturnValue(new Promise(() => undefined));
  const one = await tail("?from=earliest");
  await one.next();
  const [[, options]] = next.mock.calls;
  expect(options?.signal?.aborted).toBe(false);
  await one.cancel();
  expect(options?.signal?.aborted).toBe(true);
});

test("reads that wait for a lost leader do not hold up the other tails of their address", async () => {
  await write(0, "v");
  const leader = Promise.withResolvers<void>();
  slowDisk = leader.promise;
  const before = fetches;
  for (let i = 0; i < 8; i++) {
    const stuck = await tail("?partition=1");
    await stuck.next();
    void stuck.next();
  }
  for (let turn = 0; turn < 400; turn++) await new Promise((resolve) => setImmediate(resolve));
  expect(fetches - before).toBe(8);
  slowDisk = null;
  const other = await tail("?partition=0&from=earliest");
  node.world.advance(1_000);
  expect((await other.record()).json["value"]).toBe("v");
  leader.resolve();
});

test("comments are kept by what they weigh, and no chunk outlives its feed", async () => {
  using keep = spyOn(LiveFeeds.prototype, "keep");
  const events = await tail();
  // The first may be read before the feed has begun.
  while (keep.mock.calls.length === 0) {
    await write(0, "v");
    await events.record();
  }
  const [[{ feed }]] = keep.mock.calls;
  const [bytes, id] = [new Uint8Array(13), "of 200 partitions".padEnd(1_000)];
  for (let number = 100; number < 5_000; number++) {
    const comment = { feed, number, bytes, id, records: 0 };
    feed.chunks.set(number, comment);
    (keep.mock.contexts[0] as LiveFeeds).keep(comment);
  }
  expect(feed.chunks.size).toBeWithin(1, 4_000);
  await events.cancel();
  expect(feed.chunks.size).toBe(0);
});
