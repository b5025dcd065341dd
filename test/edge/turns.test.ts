import { expect, test } from "bun:test";
import { takeTurn } from "../../edge/server/body.ts";
import type { RequestContext } from "../../edge/server/request-context.ts";
import type { Services } from "../../edge/server/services.ts";
import { Turns } from "../../edge/server/turns.ts";
import { limits } from "../../src/limits.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { StillWorld } from "../world/virtual-world.ts";

/** What has settled by now. */
async function state<T>(promise: Promise<T>): Promise<T | "waits"> {
  return Promise.race([promise, Promise.resolve().then(() => "waits" as const)]);
}

test("large bodies are let in in their order, as many as there is room for; the address with most in the queue is refused", async () => {
  const turns = new Turns(200);
  const first = await turns.take("a", { bytes: 1_000 });
  const second = turns.take("a", { bytes: 60, heldBytes: 100 });
  const third = turns.take("a", { bytes: 30, heldBytes: 60 });
  const honest = turns.take("b", { bytes: 50, heldBytes: 20 });
  expect([await state(second), await state(third), await state(honest)]).toEqual([
    "waits",
    "waits",
    "waits",
  ]);
  const fourth = turns.take("b", { bytes: 50, heldBytes: 30 });
  expect(await second).toBeNull();
  first?.end();
  expect(await third).not.toBeNull();
  const turn = await honest;
  expect(await state(fourth)).toBe("waits");
  turn?.end();
  expect(await fourth).not.toBeNull();
});

test("one large body passes a crowd that waits at another address", async () => {
  const turns = new Turns(200);
  let turn = await turns.take("a", { bytes: 100 });
  const done: string[] = [];
  const waiting = ["a1", "a2", "a3", "b1"].map(async (name) => {
    const own = await turns.take(name[0], { bytes: 100, heldBytes: 0 });
    done.push(name);
    turn = own;
  });
  for (const _ of waiting) {
    turn?.end();
    await Bun.sleep(0);
  }
  await Promise.all(waiting);
  expect(done).toEqual(["a1", "b1", "a2", "a3"]);
});

test("a turn that weighs less than was thought lets the next one in, and weighs nothing after its end", async () => {
  const turns = new Turns(200);
  const first = turns.now("a", 100)!;
  const second = turns.take("a", { bytes: 60 });
  expect(turns.isAwaited(1)).toBe(true);
  first.weigh!(40);
  (await second)!.end();
  first.end();
  first.weigh!(40);
  expect(turns.now("a", 100)).not.toBeNull();
});

test("of a crowd that has left only a few still wait", async () => {
  const turns = new Turns(200);
  const first = turns.now("a", 100)!;
  const gone = new AbortController();
  const all = Array.from({ length: 50 }, () =>
    turns.take("a", { bytes: 1 }, { left: gone.signal }),
  );
  gone.abort();
  first.end();
  expect((await Promise.all(all)).filter((turn) => turn !== null)).toHaveLength(32);
});

test("an address of which nobody waits has the spare room, which takes nothing from those who wait", async () => {
  const turns = new Turns(200, { spareBytes: 50 });
  const first = turns.now("a", 100)!;
  const second = turns.take("a", { bytes: 100 });
  expect([turns.now("a", 30), turns.now("b", 50)]).toEqual([null, null]);
  expect(turns.now("b", 30)).not.toBeNull();
  expect(turns.now("c", 30)).toBeNull();
  first.end();
  expect(await second).not.toBeNull();
});

test("while memory is very short fewer have a turn at once, and less may wait", async () => {
  let shortage = 3;
  const world = { ...systemWorld, memoryShortage: () => shortage };
  const turns = new Turns(limits.workedBytesMax, { world });
  const size = { bytes: 5e6, heldBytes: 0.4 * limits.shortBytesMax };
  expect(turns.now("a", size.bytes)).not.toBeNull();
  expect(turns.now("a", size.bytes)).toBeNull();
  const [first, second] = [1, 2, 3].map(() => turns.take("a", size));
  expect(await first).toBeNull();
  shortage = 1;
  void turns.take("a", size);
  expect(await state(second)).toBe("waits");
});

test("while memory is critical large turns are paced, and small ones are not", async () => {
  let shortage = 4;
  const world = Object.assign(new StillWorld(), { memoryShortage: () => shortage });
  const turns = new Turns(limits.workedBytesMax, { world });
  const begun: number[] = [];
  const take = async (bytes: number): Promise<void> => {
    (await turns.take("a", { bytes, heldBytes: 0 }))!.end();
    begun.push(world.monotonic());
  };
  const startedAt = world.monotonic();
  for (const bytes of [16e6, 1e6, 1e6]) await take(bytes);
  const [second, third] = [take(16e6), take(16e6)];
  world.advance(4_990);
  world.advance(10);
  await second;
  world.advance(1_000);
  shortage = 3;
  world.advance(20);
  await third;
  expect(begun.map((at) => at - startedAt)).toEqual([0, 0, 0, 5_000, 6_020]);
});

test("offenders get no spare room, and their turn behind six others", async () => {
  const world = { ...systemWorld, isOffender: (address: string) => address === "offender" };
  const turns = new Turns(200, { world, spareBytes: 101 });
  const first = turns.now("a", 100)!;
  expect(turns.now("offender", 100)).toBeNull();
  expect(turns.now("b", 100)).not.toBeNull();
  const begun: string[] = [];
  const all = ["offender", ...Array.from({ length: 7 }, () => "c")].map(async (address) => {
    const turn = await turns.take(address, { bytes: 100, heldBytes: 0 });
    begun.push(address);
    turn!.end();
  });
  first.end();
  await Promise.all(all);
  expect(begun.join(" ")).toBe("c c c c c c offender c");
});

test("an offender's body that waits is refused when its caller closes its side; another's keeps its place", async () => {
  const world = { ...systemWorld, isOffender: (address: string) => address === "offender" };
  const turns = new Turns(200, { world });
  turns.now("a", 100);
  const leaving = new AbortController();
  const settled: unknown[] = [];
  for (const address of ["offender", "other"]) {
    const context = { request: { address, signal: leaving.signal } } as RequestContext;
    void takeTurn({ world, turns } as unknown as Services, context, { bytes: 100 }).then(
      (refused) => settled.push([address, refused?.code]),
    );
  }
  leaving.abort();
  await nextTurn(world);
  expect(settled).toEqual([["offender", "overloaded"]]);
});

test("a turn goes to whoever is no offender, however many offenders wait before it", async () => {
  const world = { ...systemWorld, isOffender: (address: string) => address !== "honest" };
  const turns = new Turns(200, { world });
  const first = turns.now("honest", 100)!;
  const addresses = [...Array.from({ length: 100 }, (_, i) => `s${i}`), "honest"];
  const next = Promise.race(
    addresses.map((address) =>
      turns.take(address, { bytes: 100, heldBytes: 0 }).then(() => address),
    ),
  );
  first.end();
  expect(await next).toBe("honest");
});
