// One task of a sink after another, in this process.

import { afterAll, expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { connect } from "../../edge/client/client.ts";
import type { ConnectorSpec } from "../../src/connect/connector-spec.ts";
import { Endpoint } from "../../src/connect/connectors/http/endpoint.ts";
import { searchSink } from "../../src/connect/connectors/search/search.ts";
import { sqlSink } from "../../src/connect/connectors/sql/sink.ts";
import { RetriableError } from "../../src/connect/plugin.ts";
import { alterOffsets, offsetsOf } from "../../src/connect/runtime/alter-offsets.ts";
import { assign } from "../../src/connect/runtime/assignment.ts";
import { findTopics } from "../../src/jobs/derived-topics.ts";
import { run, transient } from "../../src/connect/runtime/connector-job.ts";
import { groupOffsets } from "../../src/connect/runtime/offsets.ts";
import type { Task } from "../../src/jobs/task.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";
import { eventually, scratchFolder } from "./rest.ts";

const folder = scratchFolder();
const broker = await startBroker();
const client = connect(broker.url);
const database = new DatabaseSync(join(folder.path, "db"));
afterAll(async () => {
  database.close();
  await broker[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

const setTimer = (ms: number, fire: () => void) => systemWorld.setTimer(ms / 20, fire);

const folders = { files: folder.path, plugins: null, secrets: null };

function specOf(name: string, retryEnds?: number[]): ConnectorSpec {
  const settings = {
    name,
    topics: name,
    "connector.class": "sql-sink",
    "connection.url": "jdbc:sqlite:db",
    "errors.tolerance": "all",
    "errors.deadletterqueue.topic.name": `${name}-dead`,
  };
  return { type: "sink", settings, hidden: [], retryEnds };
}

const ask = (verb: string, of: object) =>
  Array.fromAsync(transient({ verb, of }, { client, folders, world: systemWorld } as never));

const warnings: (string | null)[] = [];

/** Copies the topic `name` until the group's offsets add up to `sum`. */
async function copy(name: string, sum: number, retryEnds?: number[], at = client): Promise<void> {
  const over = new AbortController();
  const running = run({
    client: at,
    index: 0,
    spec: { name, tasks: 1, config: specOf(name, retryEnds) },
    folders,
    world: { ...systemWorld, setTimer },
    signal: over.signal,
    raiseFence: () => at.raiseFence(name),
    mayGoOn: async () => true,
    answer() {},
    log() {},
    warn: (_: string, text: string | null) => warnings.push(text),
    report() {},
  } as unknown as Task<ConnectorSpec>);
  const reached = eventually(
    () => groupOffsets(at, name),
    (all) => all.reduce((total, { offset }) => total + offset, 0) === sum,
  );
  await Promise.all([running, reached.finally(() => over.abort())]);
}

/** The second of two records is refused, and tried again once its cause is mended. */
async function retryLast(name: string): Promise<void> {
  database.exec(`CREATE TABLE ${name} (id, n); CREATE UNIQUE INDEX cause ON ${name} (n)`);
  await broker.send(name, [{ value: { id: 1, n: 0 } }, { value: { id: 2, n: 0 } }]);
  await copy(name, 2);
  database.exec("DROP INDEX cause");
  await copy(name, 3, [1]);
}

test("a dead letter that was its partition's last record is written once by a retry", async () => {
  await retryLast("last");
  expect(database.prepare("SELECT id FROM last").all()).toEqual([{ id: 1 }, { id: 2 }]);
});

test("later tasks renew the offset behind retried letters, which would else expire", async () => {
  await retryLast("kept");
  using commits = spyOn(client, "atomically");
  await copy("kept", 3, [1]);
  expect(commits.mock.calls.flatMap(([, how]) => how?.offsets?.offsets)).toContainEqual(
    expect.objectContaining({ topic: "kept-dead", offset: 1 }),
  );
});

test.each([
  ["log.cleanup.policy", "compact"],
  ["log.message.timestamp.type", "LogAppendTime"],
  ["log.message.timestamp.before.max.ms", "60000"],
])("a dead letter needs no key and keeps its time at a node with %s=%s", async (name, value) => {
  await using node = await startBroker({ settings: { [name]: value } });
  const configs = {
    "cleanup.policy": "delete",
    "message.timestamp.type": "CreateTime",
    "message.timestamp.before.max.ms": 86_400_000,
  };
  await node.createTopic("late", { configs });
  const timestamp = Date.now() - 3_600_000;
  await node.send("late", { value: "{no json", timestamp });
  await copy("late", 1, undefined, connect(node.url));
  expect(await node.waitFor("late-dead", 1)).toMatchObject([{ timestamp }]);
});

test("a target that is away as the task begins is waited for", async () => {
  using opens = spyOn(sqlSink, "open").mockImplementationOnce(() =>
    Promise.reject(new RetriableError("away")),
  );
  await broker.send("late", [{ value: { id: 1 } }]);
  database.exec("CREATE TABLE late (id)");
  await copy("late", 1);
  expect(opens).toHaveBeenCalledTimes(2);
});

test("dead letters that were tried again do not come once more when the offsets are deleted", async () => {
  await retryLast("reset");
  await ask("alterOffsets", { name: "reset", spec: specOf("reset", [1]), tasks: 1, offsets: null });
  database.exec("DELETE FROM reset");
  await copy("reset", 3, [1]);
  expect(database.prepare("SELECT id FROM reset").all()).toEqual([{ id: 1 }, { id: 2 }]);
});

test("ends are not taken from a node that has not heard the partition's leader", async () => {
  await broker.send("away-dead", [{ value: "old" }]);
  const [told] = await client.admin.listPartitions("away-dead");
  using _ = spyOn(client.admin, "listPartitions").mockResolvedValue([
    { ...told, highWatermark: 0 },
  ]);
  const of = { topics: await findTopics(client, ["away-dead"]), reset: "latest" } as const;
  const places = await assign(client, { name: "away", task: { index: 0, count: 1 } }, of);
  expect(places).toMatchObject([{ offset: 1, end: 1 }]);
  expect(await ask("deadLetterEnds", { name: "away", spec: specOf("away") })).toEqual([[1]]);
  // A search sink stores this end for good, as where its topic grew.
  const all = { ...of, reset: "earliest" } as const;
  const again = await assign(client, { name: "away", task: { index: 0, count: 1 } }, all);
  expect(again).toMatchObject([{ offset: 0, end: 1 }]);
});

test("a task does not wait for the leader of another task's partition", async () => {
  await using cluster = await startCluster();
  await cluster.createTopic("half", { partitions: 2, replicationFactor: 1 });
  await cluster.send("half", { partition: 0, value: "old" });
  const there = connect(cluster.node(await cluster.leaderOf("half", 0)).url);
  const of = { topics: await findTopics(there, ["half"]), reset: "latest" } as const;
  const placesOf = (index: number) =>
    assign(there, { name: "half", task: { index, count: 2 } }, of);
  const [{ partition: index }] = await placesOf(0);
  await cluster.kill(await cluster.leaderOf("half", 1));
  expect(await placesOf(index)).toMatchObject([{ partition: 0, offset: 1 }]);
}, 20_000);

test("a sink that goes on waits for no leader, unless it needs the ends as the search sink does", async () => {
  database.exec("CREATE TABLE resumed (id)");
  await broker.send("resumed", [{ value: { id: 1 } }]);
  await copy("resumed", 1);
  await broker.send("resumed", [{ value: { id: 2 } }]);
  using reads = spyOn(client, "read");
  // Such a read waits as long as one of its partitions has no leader.
  const hasWaited = () =>
    reads.mock.calls.some(([topic, how]) => topic === "resumed" && how?.from === "latest");
  await copy("resumed", 2);
  expect(hasWaited()).toBe(false);
  await broker.send("resumed", [{ value: { id: 3 } }]);
  Object.assign(sqlSink, { needsEnds: searchSink.needsEnds });
  await copy("resumed", 3).finally(() => Reflect.deleteProperty(sqlSink, "needsEnds"));
  expect(hasWaited()).toBe(true);
});

test("a gap that a task cannot see while the leader is away fails it, and the next one warns", async () => {
  database.exec("CREATE TABLE cut (id)");
  await broker.send("cut", [{ value: { id: 1 } }]);
  await copy("cut", 1);
  await broker.send("cut", [{ value: { id: 2 } }, { value: { id: 3 } }]);
  await broker.fetch("/v1/topics/cut/partitions/0/records?before=2", { method: "DELETE" });
  const [told] = await client.admin.listPartitions("cut");
  using _ = spyOn(client.admin, "listPartitions").mockResolvedValueOnce([
    { ...told, logStartOffset: 0, highWatermark: 0 },
  ]);
  const failure = await copy("cut", 3).catch((thrown: unknown) => thrown);
  expect(failure).toMatchObject({ code: "offset_out_of_range" });
  await copy("cut", 3);
  expect(warnings).toContain("cut-0: offsets 1 to 1 were deleted before they were read");
});

test("a task is told the ends of more partitions than one request names", async () => {
  await broker.createTopic("wide", { partitions: 1_000 });
  await broker.send("wide", { partition: 999, value: "old" });
  const of = { topics: await findTopics(client, ["wide"]), reset: "latest" } as const;
  const places = await assign(client, { name: "wide", task: { index: 0, count: 1 } }, of);
  expect(places).toHaveLength(1_000);
  expect(places.at(-1)).toMatchObject({ partition: 999, offset: 1 });
});

test("a retry from before the dead letters' topic was deleted does not take the new ones", async () => {
  database.exec("CREATE TABLE anew (id CHECK (id > 1))");
  await broker.send("anew", [{ value: { id: 1 } }]);
  using reads = spyOn(client, "read");
  await copy("anew", 1, [1_000]);
  const ofRecords = reads.mock.calls.filter(([, how]) => how?.from !== "latest");
  expect(ofRecords.map(([topic]) => topic)).not.toContain("anew-dead");
  expect((await client.read("anew-dead")).records).toHaveLength(1);
});

test("an offset may be forgotten before the sink has committed any", async () => {
  const offsets = [{ partition: { kafka_topic: "never", kafka_partition: 0 }, offset: null }];
  const asked = { name: "never", spec: specOf("never"), tasks: 1, offsets };
  expect(await ask("alterOffsets", asked)).toEqual([null]);
});

test("forgetting one offset keeps the topic's others, though every later request fails", async () => {
  await client.admin.ensureTopic("two", { partitions: 2 });
  const asked = { name: "two", spec: specOf("two"), tasks: 1 };
  const both = [0, 1].map((kafka_partition) => {
    return { partition: { kafka_topic: "two", kafka_partition }, offset: { kafka_offset: 0 } };
  });
  await alterOffsets(client, { ...asked, offsets: both }, 0);
  let isCut = false;
  const ask: typeof client.ask = (request) => {
    if (isCut) return Promise.reject(new Error("cut"));
    isCut = request.method === "DELETE" && request.path.endsWith("/offsets");
    return client.ask(request);
  };
  const cut = new Proxy(client, {
    get: (_, name: keyof typeof client) => {
      const member = name === "ask" ? ask : client[name];
      return typeof member === "function" ? member.bind(client) : member;
    },
  });
  await alterOffsets(cut, { ...asked, offsets: [{ ...both[0], offset: null }] }, 0).catch(String);
  expect(await offsetsOf(client, asked)).toEqual([both[1]]);
});

test("an HTTP sink that is no longer wanted sends no more of its page, and commits what it has sent", async () => {
  const sent: string[] = [];
  using _ = spyOn(Endpoint.prototype, "send").mockImplementation(async (url) => {
    sent.push(url.pathname);
    return { status: 200, headers: {}, text: "" };
  });
  await broker.send(
    "slept",
    ["a", "b", "c", "d"].map((key) => ({ key, value: 1 })),
  );
  const settings = {
    name: "slept",
    topics: "slept",
    "connector.class": "http-sink",
    "http.api.url": "http://example.com/${key}",
  };
  const over = new AbortController();
  await run({
    client,
    index: 0,
    spec: { name: "slept", tasks: 1, config: { type: "sink", settings, hidden: [] } },
    folders,
    world: systemWorld,
    allowPrivate: [],
    signal: over.signal,
    raiseFence: () => client.raiseFence("slept"),
    async mayGoOn() {
      if (sent.length >= 2) over.abort();
      return !over.signal.aborted;
    },
    answer() {},
    log() {},
    warn() {},
    report: () => sent.length === 4 && over.abort(),
  } as unknown as Task<ConnectorSpec>);
  expect(sent).toEqual(["/a", "/b"]);
  expect(await groupOffsets(client, "slept")).toMatchObject([{ offset: 2 }]);
});

test("a plugin that takes no record at a time is told so, though its close() has no promise", async () => {
  await broker.send("none", { value: { id: 1 } });
  const writer = { recordsMax: NaN, async write() {}, close() {} };
  using _ = spyOn(sqlSink, "open").mockResolvedValue(writer as never);
  expect(await copy("none", 1).catch(String)).toContain("recordsMax must be 1 or more, got NaN");
});

test("a sink warns while its reads are refused, and no longer once one is answered", async () => {
  database.exec("CREATE TABLE refused (id)");
  await broker.send("refused", [{ value: { id: 1 } }]);
  const detail = "refused-0 has no leader";
  const problem = { code: "not_leader_or_follower", status: 503, detail, retryable: true };
  let refusals = 1;
  const refusing = connect(broker.url, {
    fetch: async (url, init) =>
      /\/topics\/refused\/records\?.*waitMs/.test(url) && refusals-- > 0
        ? Response.json({ ...problem, sideEffects: "none" }, { status: 503 })
        : await fetch(url, init),
  });
  warnings.length = 0;
  await copy("refused", 1, undefined, refusing);
  const at = warnings.findIndex((text) => text !== null);
  expect(warnings.slice(at, at + 2)).toEqual([
    expect.stringMatching(/^Cannot read refused, trying again: .*has no leader/),
    null,
  ]);
});
