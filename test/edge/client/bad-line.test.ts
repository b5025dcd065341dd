// What the client promises, under drawn faults (bad-line.ts). SEED=N SEEDS=M draws M other runs of each test; NODES=3: of a cluster.

import { expect, spyOn, test } from "bun:test";
import {
  RivuletError,
  type GroupRecord,
  type Output,
  type ReadRecord,
  type Receipt,
  type Start,
} from "../../../edge/client/client.ts";
import { defaultEnvironment } from "../../../edge/client/environment.ts";
import { lease } from "../../../edge/client/queues.ts";
import { BrokerCluster } from "../../broker/broker-cluster.ts";
import { must } from "../../broker/harness.ts";
import { BadLine } from "./bad-line.ts";

const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);
const seeds = upTo(Number(process.env["SEEDS"] ?? 1)).map(
  (at) => at + Number(process.env["SEED"] ?? 3),
);
const numbers = upTo(90);
const recordOf = (value: number) => ({ key: `k${value % 7}`, value });
const valuesOf = (records: readonly ReadRecord[]) => records.map((one) => one.json<number>());
const byKey = (values: Iterable<number>) => Object.groupBy(values, (one) => recordOf(one).key);
const mishap = new Error("The handler failed");

function drawn(name: string, run: (line: BadLine) => Promise<void>): void {
  test.each(seeds)(
    `${name} (seed %d)`,
    async (seed) => {
      const regions = seed % 2 === 0 ? { regions: ["eu", "us", "ap"], roundTripMs: 40 } : {};
      const cluster = await BrokerCluster.of(Number(process.env["NODES"] ?? 1), {
        seed,
        ...regions,
      });
      for (const topic of ["in", "out"])
        must(await cluster.until(cluster.broker(1).topics.create({ name: topic, partitions: 3 })));
      await cluster.until(run(new BadLine(cluster)), 900_000);
    },
    60_000,
  );
}

drawn(
  "what a producer is told is in the log once and in order, and a consumer sees the log",
  async (line) => {
    const producer = line.client().producer({
      idempotence: line.pick("key", "producer"),
      lingerMs: line.pick(0, 500),
      maxCount: line.pick(3, 1_000),
    });
    const receipts = new Map<number, Receipt>();
    const unwritten: number[] = [];
    const seen: ReadRecord[] = [];
    let from: Start = "earliest";
    async function follow(signal: AbortSignal): Promise<void> {
      const consumer = line.client().consume("in", { from, signal });
      try {
        for await (const record of consumer) await line.wait(seen.push(record));
      } catch (thrown) {
        if (thrown !== signal.reason) throw thrown;
      }
      if (consumer.cursor !== null) from = { cursor: consumer.cursor };
    }
    async function write(): Promise<void> {
      for (const value of numbers) {
        producer.send("in", recordOf(value)).then(
          (receipt) => receipts.set(value, receipt),
          ({ sideEffects }: RivuletError) => sideEffects === "none" && unwritten.push(value),
        );
        await line.wait(0, 0, 2_000);
      }
      await producer.close().catch(unlessPassing);
    }
    await Promise.all([line.storm(), write(), inShifts(line, follow)]);
    await follow(after(line, 45_000));
    const log = await logOf(line, "in");
    const values = valuesOf(log);
    expect(producer.bufferedBytes).toBe(0);
    expect(values).toEqual([...new Set(values)].filter((one) => !unwritten.includes(one)));
    for (const [value, { partition, offset }] of receipts)
      expect(log[values.indexOf(value)]).toMatchObject({ partition, offset });
    const isTold = (value: number) => receipts.has(value);
    expect(byKey(values.filter(isTold))).toEqual(byKey(numbers.filter(isTold)));
    expect(byKey(valuesOf(seen))).toEqual(byKey(values));
  },
);

for (const exactlyOnce of [false, true])
  drawn(exactlyOnce ? "a group's output counts once" : "a group skips nothing", async (line) => {
    const done = new Set<number>();
    const forwarded = numbers.filter((value) => exactlyOnce && value % 5 > 0);
    async function handle(record: GroupRecord, output?: Output): Promise<void> {
      if (forwarded.includes(record.json())) output?.send("out", record);
      await work(line);
      done.add(record.json());
    }
    await share(line, (signal) => {
      const options = { signal, exactlyOnce, maxRecords: line.pick(1, 4, 500) };
      return line.client().group("g").consume("in", handle, options);
    });
    expect(byKey(done)).toEqual(byKey(numbers));
    expect(byKey(valuesOf(await logOf(line, "out")))).toEqual(byKey(forwarded));
  });

drawn("on a good line members that stop or throw hand over without duplicates", async (line) => {
  const done: number[] = [];
  const handle = (record: GroupRecord) => work(line).then(() => done.push(record.json()));
  line.isGood = true;
  await share(line, (signal) =>
    line
      .client()
      .group("g")
      .consume("in", handle, { signal, maxRecords: line.pick(1, 4, 500) }),
  );
  expect(byKey(done)).toEqual(byKey(numbers));
});

drawn("a queue skips nothing", async (line) => {
  const { environment } = line;
  using _clock = spyOn(defaultEnvironment, "monotonic").mockImplementation(() =>
    environment.monotonic(),
  );
  using _timers = spyOn(defaultEnvironment, "setTimer").mockImplementation((ms, fn) =>
    environment.setTimer(ms, fn),
  );
  const body = { "share.delivery.count.limit": 25 };
  await line
    .client(120_000)
    .ask({ method: "PATCH", path: "/v1/groups/g/configs", body, repeatable: true });
  const keyOrder = line.pick(true, false);
  const queue = {
    group: "g",
    topics: ["in"],
    keyOrder,
    leaseMs: 9_000,
    retryDelayMs: () => 500,
    onError: () => undefined,
  };
  const done = new Set<number>();
  await share(line, (signal) => {
    const options = { ...queue, signal, concurrency: line.pick(1, 4), maxRecords: line.pick(1, 8) };
    return lease(line.client(), options, (record) =>
      work(line).then(() => done.add(record.json())),
    );
  });
  expect(byKey(keyOrder ? done : [...done].sort((a, b) => a - b))).toEqual(byKey(numbers));
});

type Shift = (signal: AbortSignal) => Promise<unknown>;

/** Three workers come and go during a storm, and one does the rest. */
async function share(line: BadLine, shift: Shift): Promise<void> {
  const client = line.client(600_000);
  async function write(): Promise<void> {
    for (let at = 0; at < numbers.length; at += 15) {
      await client.send("in", numbers.slice(at, at + 15).map(recordOf));
      await line.wait(0, 15_000);
    }
  }
  await Promise.all([line.storm(), write(), ...upTo(3).map(() => inShifts(line, shift))]);
  do await shift(after(line, 20_000));
  while ((await client.admin.describeGroup("g")).lag !== 0);
}

async function inShifts(line: BadLine, shift: Shift): Promise<void> {
  while (line.isStormy)
    await shift(after(line, line.pick(100, 3_000, 30_000))).catch(unlessPassing);
}

async function work(line: BadLine): Promise<void> {
  if (!line.isStormy) return;
  const luck = line.environment.random();
  await line.wait(luck < 0.05 ? 20_000 : 500);
  if (luck > 0.95) throw mishap;
}

function after({ environment }: BadLine, delayMs: number): AbortSignal {
  const controller = new AbortController();
  environment.setTimer(delayMs, () => controller.abort());
  return controller.signal;
}

function unlessPassing(thrown: unknown): void {
  if (thrown !== mishap && !(thrown instanceof RivuletError && thrown.retryable)) throw thrown;
}

async function logOf(line: BadLine, topic: string): Promise<readonly ReadRecord[]> {
  return (await line.client(120_000).read(topic, { consistency: "linearizable" })).records;
}
