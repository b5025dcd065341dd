// atomically() and exactlyOnce against whole nodes; what they wrote is read by a Kafka client.

import { expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { connect, type Fetch, type GroupRecord, type Output } from "../../edge/client/client.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";

const numbers = (length: number): string[] => Array.from({ length }, (_, n) => String(n));
const recordsOf = (length: number) => numbers(length).map((value) => ({ key: value, value }));
const valuesOf = (records: readonly { readonly value: unknown }[]) =>
  records.map(({ value }) => value);
const once = { exactlyOnce: true, idleMs: 0 } as const;

function copy(record: GroupRecord, output: Output): void {
  for (const topic of ["a", "b"]) output.send(topic, { value: record.value });
}

function route({ offset }: GroupRecord, output: Output): void {
  output.send(`to-${offset}`, { value: "x" });
}

/** Loses the first commit: its request, or its answer. */
function losing(what: "request" | "answer"): Fetch {
  let isLost = false;
  return async (url, init) => {
    if (isLost || !url.endsWith("/transactions")) return await fetch(url, init);
    isLost = true;
    if (what === "answer") await (await fetch(url, init)).text();
    throw new TypeError("The connection broke");
  };
}

test("a commit whose answer is lost is sent again, unless it has a fence", async () => {
  await using broker = await startBroker();
  const client = () => connect(broker.url, { fetch: losing("answer") });
  const records = ["a", "b"].map((topic) => ({ topic, value: "x" }));
  expect(await client().atomically(records)).toMatchObject([{ offset: 0 }, { offset: 0 }]);
  const fence = await client().raiseFence("job");
  const failure = await client()
    .atomically(records, { fence })
    .catch((thrown: unknown) => thrown);
  expect(failure).toMatchObject({ sideEffects: "unknown" });
  expect(await broker.read("a")).toHaveLength(2);
});

test("a fenced commit that a browser sends twice is written once", async () => {
  await using broker = await startBroker();
  const fence = await connect(broker.url).raiseFence("job");
  const client = connect(broker.url, {
    fetch: (url, init) => fetch(url, init).then(() => fetch(url, init)),
  });
  Reflect.set(globalThis, "indexedDB", {});
  const told = await client
    .atomically([{ topic: "a", value: "x" }], { fence })
    .catch((thrown: unknown) => thrown);
  Reflect.deleteProperty(globalThis, "indexedDB");
  expect(await broker.read("a")).toHaveLength(1);
  expect(told).toMatchObject({ sideEffects: "unknown" });
});

test("a Worker, which has an origin too, sends no key beside a fence", async () => {
  await using broker = await startBroker();
  const fence = await connect(broker.url).raiseFence("job");
  const keys: unknown[] = [];
  const client = connect(broker.url, {
    fetch: (url, init) => {
      keys.push(new Headers(init.headers).get("idempotency-key"));
      return fetch(url, init);
    },
  });
  Reflect.set(globalThis, "origin", "null");
  await client
    .atomically([], { fence })
    .finally(() => Reflect.deleteProperty(globalThis, "origin"));
  expect(keys).toEqual([null]);
});

test("more records than a JSON request takes are one commit", async () => {
  await using broker = await startBroker();
  const records = numbers(10_001).map((value) => ({ topic: "a", value }));
  expect((await connect(broker.url).atomically(records)).at(-1)?.offset).toBe(10_000);
});

test("the records of one poll may go to more topics than one commit takes", async () => {
  await using broker = await startBroker();
  await broker.send("in", recordsOf(101));
  await connect(broker.url).group("g").consume("in", route, once);
  expect(await broker.read("to-100")).toHaveLength(1);
}, 60_000);

test("a handler that throws commits the records before, and nothing of its own", async () => {
  await using broker = await startBroker();
  await broker.send("in", recordsOf(4));
  const group = connect(broker.url).group("g");
  const failing: typeof copy = (record, output) => {
    copy(record, output);
    if (record.offset === 2) throw new Error("no");
  };
  expect(await group.consume("in", failing, once).catch(String)).toBe("Error: no");
  expect(valuesOf(await broker.read("a"))).toEqual(numbers(2));
  await group.consume("in", copy, once);
  expect(valuesOf(await broker.read("a"))).toEqual(numbers(4));
});

test.each(["request", "answer"] as const)(
  "a member that gives up on a lost %s goes on where the group stands",
  async (what) => {
    await using broker = await startBroker();
    await broker.send("in", recordsOf(6));
    const stop = new AbortController();
    const group = connect(broker.url, { fetch: losing(what), retryMsMax: 0 }).group("g");
    const running = group.consume("in", copy, {
      exactlyOnce: true,
      maxRecords: 2,
      signal: stop.signal,
    });
    await broker.waitFor("a", 6).finally(() => stop.abort());
    await running;
    expect(valuesOf(await broker.read("a"))).toEqual(numbers(6));
  },
);

test("a record that was read is written again with its key and headers, also when it is spread", async () => {
  await using broker = await startBroker();
  const rivulet = connect(broker.url);
  await rivulet.send("in", { key: "k", value: "old", headers: { trace: "1" } });
  const forward = async (record: GroupRecord, output: Output): Promise<void> => {
    // oxlint-disable-next-line typescript/no-misused-spread -- what programs do
    const both = [record, { ...record, value: "new" }];
    output.send("a", both);
    await rivulet.send("b", both);
  };
  await rivulet.group("g").consume("in", forward, once);
  for (const topic of ["a", "b"]) {
    const { records } = await rivulet.read(topic, { from: "earliest" });
    expect(records.map((record) => record.toJSON())).toMatchObject(
      ["old", "new"].map((value) => ({ key: "k", value, headers: [["trace", "1"]] })),
    );
  }
});

test("output to a topic that is not there is told, and the handler does not run again and again", async () => {
  await using broker = await startBroker({ settings: { "auto.create.topics.enable": "false" } });
  await broker.createTopic("in");
  const rivulet = connect(broker.url);
  await rivulet.send("in", { value: "a" });
  let calls = 0;
  const forward = (record: GroupRecord, output: Output): void => {
    if (++calls > 5) throw new Error("Again and again");
    output.send("out", record);
  };
  const thrown = await rivulet
    .group("g")
    .consume("in", forward, once)
    .catch((error: unknown) => error);
  expect([thrown, calls]).toMatchObject([{ code: "unknown_topic_or_partition" }, 2]);
});

test("a heartbeat commits no progress whose output is not committed", async () => {
  await using broker = await startBroker();
  await broker.send("in", recordsOf(2));
  const beaten = Promise.withResolvers<void>();
  const hasty: Fetch = async (url, init) => {
    const answer = await fetch(url, init);
    if (url.endsWith("/heartbeat")) beaten.resolve();
    return Response.json({ ...((await answer.json()) as object), heartbeatMs: 1 }, answer);
  };
  const slow = async (record: GroupRecord, output: Output): Promise<void> => {
    copy(record, output);
    if (record.offset === 0) return;
    await beaten.promise;
    expect(await broker.lagOf("g")).toBe(2);
  };
  await connect(broker.url, { fetch: hasty }).group("g").consume("in", slow, once);
  expect(valuesOf(await broker.read("a"))).toEqual(numbers(2));
});

test("a member is heard while its commit waits, and tells of no progress meanwhile", async () => {
  await using broker = await startBroker();
  await broker.send("in", recordsOf(2));
  let beaten = Promise.withResolvers<void>();
  const lags: unknown[] = [];
  const holding: Fetch = async (url, init) => {
    if (url.endsWith("/transactions")) {
      beaten = Promise.withResolvers();
      await beaten.promise;
      lags.push(await broker.lagOf("g"));
    }
    const answer = await fetch(url, init);
    if (url.endsWith("/heartbeat")) beaten.resolve();
    return answer;
  };
  await connect(broker.url, { fetch: holding }).group("g").consume("in", copy, once);
  expect([...lags, await broker.lagOf("g")]).toEqual([2, 0]);
  expect(valuesOf(await broker.read("a"))).toEqual(numbers(2));
});

test("two members copy each record once while every node dies in turn, as read_committed sees it", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("in", { partitions: 4 });
  await cluster.send("in", recordsOf(90));
  const stop = new AbortController();
  const options = {
    exactlyOnce: true,
    maxRecords: 3,
    sessionTimeoutMs: 6_000,
    signal: stop.signal,
  } as const;
  const members = [cluster.urls, cluster.urls.toReversed()].map((urls) =>
    connect(urls).group("g").consume("in", copy, options),
  );
  for (const node of [1, 2, 3]) {
    // The records of a commit are there, and it is still open.
    const from = "latest";
    const tail = connect(cluster.urls).consume("a", { from, isolation: "uncommitted" });
    await tail.open();
    await connect(cluster.urls).send("in", { value: String(89 + node) });
    await tail.next();
    await cluster.kill(node);
    await tail.return();
    await cluster.restart(node);
  }
  await cluster.waitFor("a", 93, { timeoutMs: 60_000 }).finally(() => stop.abort());
  await Promise.all(members);
  expect(await cluster.lagOf("g")).toBe(0);
  for (const topic of ["a", "b"]) await cluster.send(topic, { value: "end" });
  const read = await readCommitted(cluster.nodes.map(({ kafka }) => kafka));
  for (const values of read) expect(values.toSorted()).toEqual([...numbers(93).sort(), "end"]);
}, 120_000);

async function readCommitted(brokers: string[]): Promise<string[][]> {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({
    groupId: "reader",
    readUncommitted: false,
    maxWaitTimeInMs: 50,
  });
  const topics = ["a", "b"];
  // By offset: a reader that rejoins may read again, which says nothing of the log.
  const read = topics.map(() => new Map<string, string>());
  const values = () => read.map((one) => [...one.values()]);
  const ended = Promise.withResolvers<void>();
  await consumer.subscribe({ topics, fromBeginning: true });
  await consumer.run({
    eachMessage({ topic, partition, message }) {
      read[topics.indexOf(topic)].set(`${partition}/${message.offset}`, String(message.value));
      if (values().every((one) => one.at(-1) === "end")) ended.resolve();
      return Promise.resolve();
    },
  });
  await ended.promise;
  await consumer.disconnect();
  return values();
}
