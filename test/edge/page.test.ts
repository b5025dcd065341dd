import { expect, test } from "bun:test";
import type { HttpRequest } from "../../edge/http/message.ts";
import { readGroupPage } from "../../edge/server/group-page.ts";
import { LargeReads } from "../../edge/server/large-reads.ts";
import { fetchInTurn, readInTurn } from "../../edge/server/page.ts";
import { endTurn } from "../../edge/server/request-context.ts";
import type { Services } from "../../edge/server/services.ts";
import { leaseInTurn } from "../../edge/server/lease-turn.ts";
import type { RouteContext } from "../../edge/server/route-context.ts";
import { Steps } from "../../edge/server/steps.ts";
import { Turns } from "../../edge/server/turns.ts";
import { anonymous } from "../../src/authorize.ts";
import type { FetchResponse } from "../../src/broker/broker.ts";
import type { LeaseRequest } from "../../src/broker/shares.ts";
import { TurnBudget } from "../../src/turn-budget.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { StillWorld } from "../world/virtual-world.ts";

function servicesOf(shortage: number, still = new StillWorld()): Services {
  const world = Object.assign(still, { memoryShortage: () => shortage });
  const pageTurns = new Turns(200_000);
  const largeReads = new LargeReads(world, pageTurns);
  return { steps: new Steps(world), pageTurns, largeReads } as Services;
}

function contextOf(path: string, signal = new AbortController().signal) {
  return { request: { address: "a", signal } as HttpRequest, path, turn: null, caller: anonymous };
}

function pageOf(bytes: number): FetchResponse {
  const partitions = [{ ok: true, batches: [new Uint8Array(bytes)] }];
  return { partitions, release() {} } as unknown as FetchResponse;
}

test("a reader of a large page does not wait for all who have left at its address", async () => {
  const services = servicesOf(0);
  const served: string[] = [];
  const read = async (name: string, signal: AbortSignal): Promise<void> => {
    const context = contextOf("/a", signal);
    await fetchInTurn(services, context, { minBytes: 1, fetch: async () => pageOf(100_000) });
    served.push(name);
    endTurn(context);
  };
  const soon = new AbortController();
  setImmediate(() => soon.abort());
  const left = Array.from({ length: 20 }, (_, i) =>
    read("left", i < 10 ? soon.signal : AbortSignal.abort()),
  );
  await Promise.all([...left, read("here", new AbortController().signal)]);
  expect(served).toHaveLength(21);
  expect(served.indexOf("here")).toBeLessThan(4);
});

test("while memory is short, a read like one that waits is not fetched before its turn", async () => {
  const services = servicesOf(1);
  const fetches: string[] = [];
  const read = async (name: string, { path, bytes }: { path: string; bytes: number }) => {
    const context = contextOf(path);
    await fetchInTurn(services, context, {
      minBytes: 1,
      fetch: async (again) => {
        fetches.push(again ? name : `${name} with a wait`);
        return pageOf(bytes);
      },
    });
    endTurn(context);
  };
  const turn = services.pageTurns.now("b", 100_000)!;
  const reads = [read("first", { path: "/a", bytes: 100_000 })];
  await nextTurn(systemWorld);
  reads.push(read("like", { path: "/a", bytes: 100_000 }), read("empty", { path: "/a", bytes: 0 }));
  await read("other", { path: "/b", bytes: 1 });
  turn.end();
  await Promise.all(reads);
  expect(fetches.join(", ")).toBe("first, other, first, like, empty, empty with a wait");
});

test("while memory is short, of a crowd that comes at once only a few are fetched twice", async () => {
  const services = servicesOf(1);
  let fetches = 0;
  const reads = Array.from({ length: 100 }, async () => {
    const context = contextOf("/a");
    await fetchInTurn(services, context, {
      minBytes: 1,
      fetch: async () => {
        fetches += 1;
        await nextTurn(systemWorld);
        return pageOf(100_000);
      },
    });
    endTurn(context);
  });
  await Promise.all(reads);
  expect(fetches).toBeLessThan(125);
});

test.each([
  { found: 10, minBytes: 11, waits: true },
  { found: 10, minBytes: 10, waits: false },
  { found: 100_000, minBytes: 200_000, waits: false },
])("while memory is short, a read waits for minBytes unless its page is large: %o", async (one) => {
  let waits = false;
  const fetch = async (again: boolean) => ((waits ||= !again), pageOf(one.found));
  await fetchInTurn(servicesOf(1), contextOf("/a"), { minBytes: one.minBytes, fetch });
  expect(waits).toBe(one.waits);
});

test.each([
  ["few", 0, 250],
  ["few", 1, 1_000],
  ["look", 1, 1_000],
] as const)(
  "reads that hang hold up their like in %s() at shortage %d for %d ms",
  async (how, shortage, ms) => {
    const world = new StillWorld();
    const { largeReads } = servicesOf(shortage, world);
    let begun = 0;
    const hang = () => ((begun += 1), new Promise<object>(() => undefined));
    const read = { address: "a", source: "t" };
    for (let i = 0; i < 9; i += 1)
      void (how === "few"
        ? largeReads.few(read, hang)
        : largeReads.look(read, hang, new AbortController().signal));
    world.advance(ms - 1);
    await nextTurn(systemWorld);
    expect(begun).toBe(8);
    world.advance(1);
    await nextTurn(systemWorld);
    expect(begun).toBe(9);
  },
);

test.each(["wait", "have left"])(
  "of offenders who %s, only a few lease before their turn",
  async (who) => {
    let [leases, returns] = [0, 0];
    const records = [{ key: null, value: new Uint8Array(100_000), headers: [] }];
    const shares = {
      lease: () => nextTurn(systemWorld).then(() => ((leases += 1), { ok: true, records })),
      settle: async () => void (returns += 1),
    };
    const world = Object.assign(new StillWorld(), { isOffender: () => true });
    const services = { ...servicesOf(1, world), broker: { shares: async () => shares } };
    const pageTurns = new Turns(100_000_000, { world });
    Object.assign(services, { pageTurns, largeReads: new LargeReads(world, pageTurns) });
    while (pageTurns.now("other", 100_000) !== null) continue;
    const leaving = new AbortController();
    if (who === "have left") leaving.abort();
    const asked = { topics: ["a"], waitMs: 0 } as unknown as LeaseRequest;
    const answers = Array.from({ length: 100 }, (_, i) => {
      const context = { request: { address: `a${i}`, signal: leaving.signal }, turn: null };
      return leaseInTurn({ services, context } as unknown as RouteContext, asked);
    });
    for (let turn = 0; turn < 30; turn += 1) await nextTurn(systemWorld);
    leaving.abort();
    expect(leases).toBeLessThanOrEqual(16);
    expect((await Promise.all(answers)).filter(({ ok }) => ok)).toEqual([]);
    expect(returns).toBe(leases);
  },
);

test.each<[string, (call: RouteContext) => Promise<unknown>]>([
  ["stream", (call) => readInTurn(call, (records) => records.fetch({ minBytes: 1 } as never))],
  [
    "group",
    (call) => readGroupPage(call, { held: [], as: "auto", maxRecords: 1, filter: null } as never),
  ],
])("of small reads that end together, a few go on in each turn: %s", async (_, read) => {
  const turns: (() => void)[] = [];
  const services = {
    ...servicesOf(0),
    pageBudget: new TurnBudget((work) => void turns.push(work), 4),
    broker: { records: { fetch: async () => ({ partitions: [], release() {} }) } },
    security: { quotas: { charge: () => 0 } },
  };
  let done = 0;
  const reads = Array.from({ length: 20 }, async () => {
    await read({ services, context: contextOf("/a") } as unknown as RouteContext);
    done += 1;
  });
  await nextTurn(systemWorld);
  expect(done).toBe(4);
  for (const turn of turns) turn();
  await Promise.all(reads);
});

test("a page of several fetches keeps its turn, so a crowd does not wait with half-made pages", async () => {
  const partitions = [{ ok: true, batches: [new Uint8Array(100_000)] }];
  const pageTurns = new Turns(400_000);
  const services = {
    pageTurns,
    largeReads: new LargeReads(new StillWorld(), pageTurns),
    steps: { next: () => nextTurn(systemWorld) },
    broker: { records: { fetch: async () => ({ partitions, release() {} }) } },
  };
  let [begun, begunMax] = [0, 0];
  const read = () =>
    readInTurn({ services, context: contextOf("/a") } as never, async (records) => {
      await records.fetch({} as never);
      begunMax = Math.max(begunMax, ++begun);
      for (let i = 0; i < 3; i++) await records.fetch({} as never);
      begun -= 1;
    });
  await Promise.all(Array.from({ length: 20 }, read));
  expect(begunMax).toBe(2);
});
