// rivulet/test as its users meet it.

import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { readTopic } from "../../src/testing/records.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { TestClient } from "../../src/testing/test-client.ts";
import { ownTmpdir } from "./own-tmpdir.ts";

for (const storage of ["memory", "disk"] as const) {
  describe(`startBroker() on ${storage}`, () => {
    test("writes, reads and waits", async () => {
      await using broker = await startBroker({ storage });
      await broker.createTopic("orders", { partitions: 2 });
      const receipts = await broker.send("orders", [
        { key: "o-1", value: { total: 12 }, partition: 1 },
        { value: "plain", partition: 0, headers: { trace: "t-1" } },
      ]);
      expect(receipts.map(({ partition, offset }) => [partition, offset])).toEqual([
        [1, 0],
        [0, 0],
      ]);
      const [order] = await broker.read("orders", { partition: 1 });
      expect(order).toMatchObject({ key: "o-1", partition: 1, offset: 0 });
      expect(order?.json()).toEqual({ total: 12 });
      const both = await broker.waitFor("orders", 2);
      expect(new Set(both.map(({ value }) => value))).toEqual(new Set(["plain", '{"total":12}']));
      expect(both.find(({ value }) => value === "plain")?.headers).toEqual([["trace", "t-1"]]);
    });

    test("keeps what was written over a restart, on the same port", async () => {
      await using broker = await startBroker({ storage });
      await broker.send("orders", { value: "before" });
      const { url } = broker;
      await broker.restart();
      expect(broker.url).toBe(url);
      await broker.send("orders", { value: "after" });
      const records = await broker.read("orders");
      expect(records.map(({ value, offset }) => [offset, value])).toEqual([
        [0, "before"],
        [1, "after"],
      ]);
    });
  });
}

test("waitFor() waits for a topic that is not there yet", async () => {
  await using broker = await startBroker();
  const waiting = broker.waitFor("late", (records) => records.some(({ value }) => value === "now"));
  await broker.send("late", [{ value: "then" }, { value: "now" }]);
  expect((await waiting).map(({ value }) => value)).toEqual(["then", "now"]);
});

test("waitForLag() waits for a consumer of Kafka's that is still joining", async () => {
  await using broker = await startBroker();
  await broker.send("orders", [{ value: "a" }, { value: "b" }]);
  const kafka = new Kafka({ brokers: [broker.kafka], logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 50 });
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  let billed = 0;
  const running = consumer.run({ eachMessage: () => Promise.resolve(void (billed += 1)) });
  await broker.waitForLag("billing");
  const billedThen = billed;
  await running;
  await consumer.disconnect();
  expect(billedThen).toBe(2);
});

test.each([
  ["Empty", [], "it has no partition"],
  ["Stable", [], "it has no partition"],
  ["PreparingRebalance", [{}], "it rebalances"],
  ["CompletingRebalance", [{}], "it rebalances"],
])("waitForLag() believes no lag of a group that is %s with %j", async (state, partitions, why) => {
  const client = new (class extends TestClient {
    readonly url = "";
    override fetch = () => Promise.resolve(Response.json({ state, partitions, lag: 0 }));
  })();
  const failure = await client.waitForLag("g", 0, { timeoutMs: 0 }).catch(String);
  expect(failure).toBe(`Error: Waited 0 ms for g to have 0 records left: ${why}`);
});

test("waitFor() says what was there when it gives up", async () => {
  await using broker = await startBroker();
  await broker.send("few", { value: "one" });
  const waiting = broker.waitFor("few", 2, { timeoutMs: 20 });
  expect(waiting).rejects.toThrow('Waited 20 ms for 2 records in few, got 1; the last: "one"');
  await waiting.catch(() => undefined);
});

test("read() of a topic that is not there says so", async () => {
  await using broker = await startBroker();
  expect(await broker.read("nowhere").catch((error: unknown) => String(error))).toContain("404");
});

test("json() does not give a value that is no text as a tombstone's null", async () => {
  await using broker = await startBroker();
  await broker.send("t", [{ value: new Uint8Array([255]) }, { key: "k", value: null }]);
  const [bytes, tombstone] = await broker.read("t");
  expect(() => bytes.json()).toThrow("no UTF-8");
  expect(tombstone.json()).toBeNull();
});

test("settings reach the broker, and wrong ones stop the start", async () => {
  await using broker = await startBroker({ settings: { "num.partitions": "3" } });
  await broker.send("auto", { value: "x" });
  const topic = (await (await broker.fetch("/v1/topics/auto")).json()) as { partitions: number };
  expect(topic.partitions).toBe(3);
  const wrong = startBroker({ settings: { "num.partition": "3" } });
  expect(await wrong.catch((error: unknown) => String(error))).toContain("num.partitions");
});

test("two brokers run side by side, and a folder takes only one of them", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-two-"));
  try {
    await using broker = await startBroker({ storage: { dir } });
    await using other = await startBroker();
    expect(broker.port).not.toBe(other.port);
    const second = await startBroker({ storage: { dir } }).catch((error: unknown) => String(error));
    expect(second).toContain(`process ${process.pid} uses the data folder`);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test("leaves no folder behind", async () => {
  using own = ownTmpdir();
  {
    await using broker = await startBroker({ storage: "disk" });
    await broker.send("t", { value: "x" });
    expect(own.folders()).toHaveLength(1);
  }
  expect(own.folders()).toEqual([]);
});

test.each<[unknown, string]>([
  [null, "options must be object, got null"],
  ["disk", 'options must be object, got "disk"'],
  [{ storage: "dsk" }, 'options.storage must be one of memory, disk, got "dsk"'],
  [{ storage: { dir: undefined } }, "options.storage.dir is missing"],
  [{ port: Number.NaN }, "options.port must be integer, got NaN"],
  [{ settings: { "num.partitions": 3 } }, "options.settings.num.partitions must be string, got 3"],
  [{ jobs: { allowPrivate: "db" } }, 'options.jobs.allowPrivate must be array, got "db"'],
  [{ jobs: { files: Symbol("a") } }, "options.jobs.files must be string, got Symbol(a)"],
  [{ setings: {} }, 'did you mean "settings"?'],
])("a wrong option is named, by startBroker() and startCluster(): %j", async (options, words) => {
  for (const start of [startBroker, startCluster])
    expect(await start(options as never).catch((fault: unknown) => fault)).toMatchObject({
      code: "invalid_config",
      message: expect.stringContaining(words),
    });
});

test("an option that is undefined is left out", async () => {
  await using broker = await startBroker({ port: undefined, storage: undefined });
  expect(broker.port).toBeGreaterThan(0);
});

const listen = (port: number) => Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } });

test.each([startBroker, startCluster])(
  "%p that fails leaves no folder and no port",
  async (start) => {
    using own = ownTmpdir();
    const options = { storage: "disk", port: await sparePort(), settings: { nope: "1" } } as const;
    expect(await start(options).catch(String)).toContain("Cannot set nope");
    expect(own.folders()).toEqual([]);
    listen(options.port).stop();
  },
);

test.each([startBroker, startCluster])(
  "%p takes no port that the kernel gives away during a restart",
  async (start) => {
    await using started = await start();
    for (const address of [started.url, ...started.kafka.split(",")])
      expect(Number(address.split(":").at(-1))).toBeLessThan(32_768);
  },
);

test("spare ports differ, also when many ask at once", async () => {
  const ports = await Promise.all(Array.from({ length: 150 }, () => sparePort()));
  expect(new Set(ports).size).toBe(150);
});

test.each([
  [true, "[]"],
  [false, "answered 503"],
])("a wait for records outlasts a refusal that is retryable: %p", async (retryable, wanted) => {
  let asked = 0;
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () =>
      ++asked === 1
        ? Response.json({ retryable }, { status: 503 })
        : Response.json({ records: [], cursor: "c", partitions: [] }),
  });
  const waiting = readTopic(door.url.origin, "t", { enough: () => asked > 1, waitMsMax: 15_000 });
  expect(await waiting.then(JSON.stringify, String)).toContain(wanted);
});
