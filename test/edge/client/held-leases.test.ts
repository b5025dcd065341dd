import { expect, spyOn, test } from "bun:test";
import type { Client } from "../../../edge/client/client.ts";
import { defaultEnvironment, pause } from "../../../edge/client/environment.ts";
import { RivuletError } from "../../../edge/client/errors.ts";
import { lease, leaseOnce, type LeasedRecord } from "../../../edge/client/queues.ts";

test("leases are extended between handlers that leave no turn to a timer", async () => {
  let now = 0;
  using _clock = spyOn(defaultEnvironment, "monotonic").mockImplementation(() => now);
  const happened: string[] = [];
  const records = [0, 1].map((offset) => ({ offset, lease: `l${offset}`, value: "", headers: [] }));
  const ask = ({ path }: { readonly path: string }) => {
    happened.push(path.split("/").at(-1)!);
    return Promise.resolve({ records, leaseMs: 30, failed: [] });
  };
  await leaseOnce({ ask } as unknown as Client, { group: "g", topics: ["t"] }, ({ lease }) => {
    happened.push(lease);
    now += 20;
  });
  expect(happened.slice(0, happened.indexOf("l1"))).toContain("extend");
});

const queue = { group: "g", topics: ["t"], onError: () => undefined };
const pass = (ms: number) => pause(defaultEnvironment, ms, undefined);

/** Whenever nothing else can happen, the time leaps to the next timer. */
async function inVirtualTime<T>(work: () => Promise<T>): Promise<T> {
  let now = 0;
  const timers = new Set<{ at: number; fn: () => void }>();
  using _clock = spyOn(defaultEnvironment, "monotonic").mockImplementation(() => now);
  using _timers = spyOn(defaultEnvironment, "setTimer").mockImplementation((delayMs, fn) => {
    const timer = { at: now + delayMs, fn };
    timers.add(timer);
    return () => void timers.delete(timer);
  });
  const working = work();
  for (;;) {
    await new Promise(setImmediate);
    const next = [...timers].sort((a, b) => a.at - b.at).at(0);
    if (next === undefined) return await working;
    timers.delete(next);
    now = next.at;
    next.fn();
  }
}

/** A second away, with so many records of one key; each is leased once. */
function farNode(count: number, leaseMsOf = (_offset: number) => 30_000): Client {
  const ends = new Map<string, number>();
  let next = 0;
  type Body = { leases: string[]; maxRecords: number; keyOrder?: true };
  async function ask({ path, body }: { path: string; body: Body }) {
    await pass(1_000);
    const now = defaultEnvironment.monotonic();
    if (path.endsWith("/lease")) {
      const length = Math.min(count - next, body.keyOrder ? 1 - ends.size : body.maxRecords);
      const leaseMs = leaseMsOf(next);
      const records = Array.from({ length }, () => ({
        offset: next,
        lease: `l${next++}`,
        headers: [],
      }));
      for (const record of records) ends.set(record.lease, now + leaseMs);
      return { records, leaseMs };
    }
    const failed = body.leases.filter((one) => (ends.get(one) ?? 0) < now);
    for (const one of body.leases)
      if (path.endsWith("/extend") && !failed.includes(one))
        ends.set(one, now + leaseMsOf(Number(one.slice(1))));
      else ends.delete(one);
    return { failed: failed.map((one) => ({ lease: one })) };
  }
  return { ask } as unknown as Client;
}

test("the wait for a handler does not count towards workMsMax", async () => {
  const worked = await inVirtualTime(() => leaseOnce(farNode(10), queue, () => pass(200_000)));
  expect(worked).toEqual({ acknowledged: 10, failed: 0, lost: 0 });
});

test.each([
  ["go on when it ends with its lease", true, { acknowledged: 2, lost: 1 }],
  ["are let go when it does not", false, { acknowledged: 0, lost: 3 }],
])("records behind a handler that hangs %s", async (_, heeds, wanted) => {
  const handler = ({ offset, signal }: LeasedRecord) =>
    offset > 0 || pause(defaultEnvironment, 3_600_000, heeds ? signal : undefined);
  expect(await inVirtualTime(() => leaseOnce(farNode(3), queue, handler))).toMatchObject(wanted);
});

test("leases do not end behind failures that each have words of their own", async () => {
  const worked = await inVirtualTime(() =>
    lease(farNode(2_000), { ...queue, concurrency: 200, idleMs: 0 }, ({ offset }) => {
      if (offset % 2 === 1) throw new Error(`No customer ${offset}`);
    }),
  );
  expect(worked).toEqual({ acknowledged: 1_000, failed: 1_000, lost: 0 });
});

test.each([1, 2])(
  "%d handlers are not idle while a key waits for their ack",
  async (concurrency) => {
    const options = { ...queue, concurrency, keyOrder: true, idleMs: 500 };
    const worked = await inVirtualTime(() => lease(farNode(3), options, () => pass(5_500)));
    expect(worked.acknowledged).toBe(3);
  },
);

test("a worker that has waited for its topic begins at the first record", async () => {
  const starts: string[] = [];
  const ask = ({ body }: { body: { from: string } }) =>
    starts.push(body.from) === 1
      ? Promise.reject(new RivuletError("none", { code: "unknown_topic_or_partition" }))
      : pass(5_000).then(() => ({ records: [] }));
  const options = { ...queue, from: "latest", idleMs: 2_000 } as const;
  await inVirtualTime(() => lease({ ask } as unknown as Client, options, () => undefined));
  expect(starts).toEqual(["latest", "earliest"]);
});

test("a record that is rejected with an Error is settled", async () => {
  const worked = await inVirtualTime(() =>
    leaseOnce(farNode(1), queue, (record) => record.reject(new Error("bad"))),
  );
  expect(worked).toEqual({ acknowledged: 0, failed: 1, lost: 0 });
});

test("a worker that is never idle follows its group to shorter leases", async () => {
  const node = farNode(6, (offset) => (offset < 2 ? 300_000 : 30_000));
  const worked = await inVirtualTime(() =>
    lease(node, { ...queue, concurrency: 2, idleMs: 0 }, ({ offset }) =>
      pass(offset === 0 ? 20_000 : 60_000),
    ),
  );
  expect(worked).toEqual({ acknowledged: 6, failed: 0, lost: 0 });
});
