// What happens between two steps of one request to the REST Proxy.

import { afterAll, afterEach, expect, mock, spyOn, test } from "bun:test";
import { Consumer } from "../../edge/server/compat/kafka-rest/consumer.ts";
import { Instances } from "../../edge/server/compat/kafka-rest/instances.ts";
import { partitionsPerStep } from "../../edge/server/steps.ts";
import { granted, refuse } from "../../src/errors.ts";
import { startCluster } from "../../src/testing/index.ts";
import { until } from "../node/cluster-processes.ts";
import { proxyAt, typeOf } from "./rest.ts";

const cluster = await startCluster({ nodes: 1 });
afterAll(() => cluster[Symbol.asyncDispose]());
afterEach(() => mock.restore());
const [node] = cluster.nodes;
const { broker } = node.running!;
const { ask, instance, produce } = proxyAt(() => [node.url]);

test("a partition's batches keep their order when a step ends between them", async () => {
  const configs = { "compression.type": "gzip" };
  await cluster.createTopic("wide", { partitions: partitionsPerStep, configs });
  const last = partitionsPerStep - 1;
  // The large one is compressed by a Worker, the small one at once.
  const records = [
    ...Array.from({ length: last }, (_, partition) => ({ partition, value: "" })),
    ...[900_000, 200_000].map((length) => ({ partition: last, value: "x".repeat(length) })),
  ];
  const { body } = await ask<{ offsets: object[] }>(
    "POST /topics/wide",
    { records },
    typeOf("json"),
  );
  expect(body.offsets.slice(last)).toMatchObject([{ offset: 0 }, { offset: 1 }]);
}, 30_000);

test("a seek by time skips no record that is written meanwhile", async () => {
  await cluster.createTopic("timed");
  const place = { topic: "timed", partition: 0 };
  const own = await instance("timed");
  await own.ask("POST /assignments", { partitions: [place] });
  const list = broker.records.listOffsets.bind(broker.records);
  let written: Promise<unknown> | undefined;
  spyOn(broker.records, "listOffsets").mockImplementation((...asked) => {
    const found = Promise.resolve(written).then(() => list(...asked));
    written ??= found.then(() => produce("timed", 1));
    return found;
  });
  await own.ask("POST /positions", {
    timestamps: [{ ...place, timestamp: "2020-01-01T00:00:00Z" }],
  });
  expect(await own.values("timeout=0")).toEqual([1]);
}, 30_000);

test("decoded records come once when their partition fails in the middle of a page", async () => {
  const values = Array.from({ length: 700 }, (_, i) => i);
  const records = values.map((value) => ({ value }));
  await cluster.createTopic("halved");
  await ask("POST /topics/halved", { value_schema: '"int"', records }, typeOf("avro"));
  const own = await instance("halved", { format: "avro" });
  await own.ask("POST /assignments", { partitions: [{ topic: "halved", partition: 0 }] });
  const fetch = broker.records.fetch.bind(broker.records);
  const offline = { ...refuse("not_leader_or_follower", "No leader"), partition: 0 };
  let fetches = 0;
  spyOn(broker.records, "fetch").mockImplementation(async (request) => {
    const fetched = granted(await fetch(request));
    if (request.positions[0].topic !== "halved" || ++fetches !== 2) return fetched;
    return { ...fetched, partitions: [offline], release: () => fetched.release() };
  });
  const read = [...(await own.values()), ...(await own.values())];
  expect(read).toHaveLength(values.length);
  expect(read).toEqual(values);
}, 30_000);

test("an assigned topic that is deleted during a poll fails no request about the others", async () => {
  const partitions = ["doomed", "spared"].map((topic) => ({ topic, partition: 0 }));
  for (const { topic } of partitions) await cluster.createTopic(topic);
  const own = await instance("doomed");
  await own.ask("POST /assignments", { partitions });
  const read = broker.records.fetch.bind(broker.records);
  spyOn(broker.records, "fetch").mockImplementation(async (request) => {
    if (request.positions.length === 2)
      await fetch(`${node.url}/v1/topics/doomed`, { method: "DELETE" });
    return await read(request);
  });
  const statuses = [];
  for (const line of ["GET /records?timeout=0", "POST /positions/end", "GET /offsets"])
    statuses.push((await own.ask(line)).status);
  expect(broker.topics.named("doomed")).toBeNull();
  expect(statuses).toEqual([200, 204, 200]);
});

test("a stalled auto commit brings no record again, and undoes no later seek", async () => {
  await produce("stalled", 1, 2);
  const [own, next] = [await instance("stalled"), await instance("stalled")];
  for (const one of [own, next])
    await one.ask("POST /assignments", { partitions: [{ topic: "stalled", partition: 0 }] });
  await own.ask("POST /positions/beginning");
  const real = broker.groups.ask.bind(broker.groups);
  const landed = Promise.withResolvers<void>();
  let isDeleted = false;
  spyOn(broker.groups, "ask").mockImplementationOnce(async (...args) => {
    const { calls } = spyOn(Instances.prototype, "put").mock;
    // Four renewals outlast the wait for a node that has died.
    const isOutlasted = () => calls.filter(([one]) => one.isHandingOut).length >= 4;
    await until("the end of the stall", async () => isDeleted || isOutlasted());
    return await real(...args).finally(landed.resolve);
  });
  expect([await own.values("max_bytes=1"), await own.values()]).toEqual([[1], [2]]);
  await own.ask("POST /positions/beginning");
  await own.ask("DELETE ");
  isDeleted = true;
  await landed.promise;
  expect(await next.values("timeout=0")).toEqual([1, 2]);
}, 30_000);

test.each([
  ["positions", "seek"],
  ["offsets", "commit"],
])("an auto commit that got no answer lands behind no POST /%s", async (path, topic) => {
  await produce(topic, 1, 2, 3);
  const place = { topic, partition: 0 };
  const own = await instance(topic);
  await own.ask("POST /assignments", { partitions: [place] });
  const real = broker.groups.ask.bind(broker.groups);
  let land: (() => unknown) | undefined;
  spyOn(broker.groups, "ask").mockImplementationOnce((...args) => {
    land = () => real(...args);
    return Promise.resolve(refuse("request_timed_out", "No answer", { sideEffects: "unknown" }));
  });
  await own.ask("POST /positions", { offsets: [{ ...place, offset: 3 }] });
  await own.ask(`POST /${path}`, { offsets: [{ ...place, offset: 0 }] });
  const committed = async () => (await own.ask("GET /offsets")).body["offsets"];
  const before = await committed();
  await land!();
  expect(before).toMatchObject([{ offset: path === "offsets" ? 1 : 0 }]);
  expect(await committed()).toEqual(before);
});

test("a seek whose caller leaves while it waits for an auto commit is not made later", async () => {
  await produce("left", 1, 2);
  const own = await instance("left");
  await own.ask("POST /assignments", { partitions: [{ topic: "left", partition: 0 }] });
  await own.ask("POST /positions/beginning");
  const real = broker.groups.ask.bind(broker.groups);
  const back = Promise.withResolvers<void>();
  const asked = spyOn(broker.groups, "ask");
  asked.mockImplementationOnce((...args) => back.promise.then(() => real(...args)));
  await own.values("max_bytes=1");
  const seeks = spyOn(Consumer.prototype, "change");
  const caller = new AbortController();
  const url = `${node.url}/compat/rest-proxy${own.path}/positions/end`;
  void fetch(url, { method: "POST", signal: caller.signal }).catch(String);
  await until("the seek", async () => seeks.mock.results.length > 0);
  caller.abort();
  await Promise.allSettled([seeks.mock.results[0].value]);
  back.resolve();
  expect(await own.values()).toEqual([2]);
}, 30_000);

test("a poll during a seek's auto commit overtakes neither", async () => {
  await produce("overtaken", 1, 2);
  const place = { topic: "overtaken", partition: 0 };
  const own = await instance("overtaken");
  await own.ask("POST /assignments", { partitions: [place] });
  const real = broker.groups.ask.bind(broker.groups);
  const landed = Promise.withResolvers<void>();
  let polled: Promise<unknown> | undefined;
  spyOn(broker.groups, "ask").mockImplementationOnce(async (...args) => {
    polled = own.values();
    // Time for the poll and its commit, unless they wait.
    for (let i = 0; i < 10; i += 1) await produce("beside", i);
    return await real(...args).finally(landed.resolve);
  });
  await own.ask("POST /positions", { offsets: [{ ...place, offset: 1 }] });
  expect(await polled).toEqual([2]);
  await landed.promise;
  expect((await own.ask("GET /offsets")).body["offsets"]).toMatchObject([{ offset: 2 }]);
});

async function subscribed(name: string) {
  await cluster.createTopic(name);
  const own = await instance(name);
  await own.ask("POST /subscription", { topics: [name] });
  return own;
}

const groupOf = (groupId: string) =>
  broker.groups.ask({ kind: "describeGroup", groupId }, { where: "anywhere" });

test.each([
  ["deleted", "DELETE "],
  ["unsubscribed", "DELETE /subscription"],
])(
  "an instance that is %s while it joins leaves no member behind",
  async (name, line) => {
    const own = await subscribed(name);
    spyOn(broker.groups, "ask").mockImplementationOnce(async (...asked) => {
      await own.ask(line);
      return await broker.groups.ask(...asked);
    });
    await own.ask("GET /records?timeout=0");
    expect(await groupOf(name)).toMatchObject({ members: [] });
  },
  30_000,
);

test("nor does one that joins while it is deleted", async () => {
  const own = await subscribed("late");
  spyOn(Instances.prototype, "remove").mockImplementationOnce(async function (
    this: Instances,
    ...asked
  ) {
    await own.ask("GET /records?timeout=0");
    return await this.remove(...asked);
  });
  await own.ask("DELETE ");
  expect(await groupOf("late")).toMatchObject({ members: [] });
}, 30_000);

test("a page of decoded records ends where the log did at its first read, not after a writer", async () => {
  const avro = typeOf("avro");
  const write = (value: number) =>
    ask("POST /topics/chased", { value_schema: '"int"', records: [{ value }] }, avro);
  await cluster.createTopic("chased");
  await write(0);
  const own = await instance("chased", { format: "avro" });
  await own.ask("POST /assignments", { partitions: [{ topic: "chased", partition: 0 }] });
  const fetch = broker.records.fetch.bind(broker.records);
  let written = 0;
  // As where partitions are read at other nodes: a record comes between a read and the answer.
  spyOn(broker.records, "fetch").mockImplementation(async (request) => {
    const fetched = granted(await fetch(request));
    if (request.positions[0].topic !== "chased" || written === 20) return fetched;
    await write(++written);
    const end = { highWatermark: written + 1, lastStableOffset: written + 1 };
    return { ...fetched, partitions: [{ ...fetched.partitions[0], ...end }] };
  });
  expect(await own.values()).toEqual([0, 1]);
}, 30_000);

test("a request that outlives its instance takes no records from a new one of that name", async () => {
  await cluster.createTopic("reborn");
  const partitions = [{ topic: "reborn", partition: 0 }];
  async function made() {
    const own = await instance("reborn", { name: "one", "auto.commit.enable": false });
    await own.ask("POST /assignments", { partitions });
    return own;
  }
  const former = await made();
  await former.values("timeout=0");
  const found = spyOn(Consumer.prototype, "standingOf");
  // Its caller has given it up, and the node has not heard of that.
  const forgotten = former.ask("GET /records?timeout=20000");
  await until("the request waits", async () => found.mock.calls.length > 0);
  await former.ask("DELETE ");
  const own = await made();
  await produce("reborn", 1);
  expect((await forgotten).status).toBe(404);
  expect(await own.values()).toEqual([1]);
}, 30_000);
