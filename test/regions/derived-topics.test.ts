// placement.only passes to the topics that Rivulet makes from restricted ones.

import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { topicOrNew } from "../../src/jobs/derived-topics.ts";
import { MemoryMeeting } from "../../src/node/memory-peers.ts";
import { app } from "../../src/streams/index.ts";
import { startCluster } from "../../src/testing/index.ts";
import { MemoryNetwork } from "../../src/transport/memory-network.ts";
import { systemWorld } from "../../src/world.ts";
import { connectAt, eventually, plugins, scratchFolder } from "../connect/rest.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { sqlAt } from "../sql/node-sql.ts";

setDefaultTimeout(90_000);
const files = scratchFolder();
const cluster = await startCluster({
  regions: ["us", "ap", "eu"],
  jobs: { plugins, files: files.path },
});
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  files[Symbol.dispose]();
});
const client = connect(cluster.url);
const sql = sqlAt(cluster.url);

const make = (name: string, only: string) =>
  client.admin.createTopic(name, { partitions: 1, configs: { "placement.only": only } });

/** By name, once there are so many. */
async function onlyOf(prefix: string, count: number): Promise<Record<string, string>> {
  const found = await eventually(
    () => Array.fromAsync(client.admin.listTopics({ prefix })),
    ({ length }) => length >= count,
  );
  return Object.fromEntries(found.map(({ name, configs }) => [name, configs["placement.only"]]));
}

async function declare(name: string, only: string): Promise<void> {
  await make(name, only);
  await sql.rows(
    `CREATE STREAM ${name} (id STRING KEY, n INT) WITH (KAFKA_TOPIC='${name}', VALUE_FORMAT='JSON');`,
  );
}

const joined = (left: string, right: string): string =>
  `SELECT a.id AS id, a.n AS n FROM ${left} a JOIN ${right} b WITHIN 1 HOUR ON a.id = b.id`;

test("a query's result and changelog lie where all its inputs may", async () => {
  await declare("west", "us,eu");
  await declare("east", "eu,ap");
  await sql.rows(`CREATE STREAM met AS ${joined("west", "east")};`);
  expect(await onlyOf("MET", 1)).toEqual({ MET: "eu" });
  expect(Object.values(await onlyOf("sql.met.", 1))).toEqual(["eu"]);
  await sql.rows("CREATE MATERIALIZED VIEW sums AS SELECT id, SUM(n) AS n FROM met GROUP BY id;");
  expect(Object.values(await onlyOf("sql.sums.", 1))).toEqual(["eu"]);
});

const nodesOfPinned = async () =>
  (await sql.rows("SHOW QUERIES;")).flatMap(([, , sink, node]) =>
    /^P\d/.test(String(sink)) ? Number(node) : [],
  );

test("queries run where their inputs may lie, and follow their changelog", async () => {
  await declare("pinned", "eu");
  for (const name of ["p1", "p2"]) await sql.rows(`CREATE STREAM ${name} AS SELECT * FROM pinned;`);
  expect(await nodesOfPinned()).toEqual([3, 3]);
  const [changelog] = Object.keys(await onlyOf("sql.p1.", 1));
  const path = `/v1/topics/${changelog}/configs`;
  await client.ask({ method: "PATCH", path, body: { "placement.only": "ap" }, repeatable: false });
  await eventually(nodesOfPinned, (now) => now.join() === "2,3");
});

test("a query whose inputs have no region in common is refused, and leaves nothing", async () => {
  await declare("here", "eu");
  await declare("there", "us");
  expect(await sql.refusal(`CREATE STREAM never AS ${joined("here", "there")};`)).toMatch(
    /invalid_config.*here \(eu\), there \(us\)\. In SQL, first copy one/,
  );
  expect(await onlyOf("NEVER", 0)).toEqual({});
  expect(await sql.refusal("DESCRIBE never;")).toContain("NEVER does not exist");
  await make("moved", "eu");
  await sql.rows("CREATE STREAM moved WITH (KAFKA_TOPIC='moved') AS SELECT * FROM there;");
  await sql.rows(`CREATE STREAM never AS ${joined("here", "moved")};`);
});

test("one that runs can be replaced though its inputs have parted since", async () => {
  await declare("stayed", "eu");
  await declare("gone", "eu");
  await sql.rows(`CREATE STREAM parted AS ${joined("stayed", "gone")};`);
  await onlyOf("sql.parted.", 1);
  const body = { "placement.only": "us" };
  await client.ask({ method: "PATCH", path: "/v1/topics/gone/configs", body, repeatable: false });
  await sql.rows(`CREATE OR REPLACE STREAM parted AS ${joined("stayed", "gone")} WHERE a.n > 0;`);
});

test("all that an app makes is restricted, and what is there stays as it is", async () => {
  await make("visits", "eu");
  await make("clinic-named", "us");
  await client.send("visits", { key: "a", value: { ward: "x" } });
  const clinic = app("clinic");
  const visits = clinic.stream("visits");
  visits.to("clinic-copy");
  visits.to("clinic-named");
  visits
    .groupBy((visit) => (visit as { ward: string }).ward)
    .count()
    .to("clinic-counts");
  const stop = new AbortController();
  const running = clinic.run({
    client,
    shards: 2,
    onError: "dead-letter",
    stateFolder: join(files.path, "state"),
    signal: stop.signal,
    log() {},
  });
  const { "clinic-named": named, ...made } = await onlyOf("clinic-", 6).finally(() => stop.abort());
  await running;
  expect([named, ...Object.values(made)]).toEqual(["us", "eu", "eu", "eu", "eu", "eu"]);
});

test("an app's outputs are there before their first record, or a consumer would make them", async () => {
  await make("quiet", "eu");
  const idle = app("idle");
  idle.stream("quiet").to("quiet-copy");
  const stop = new AbortController();
  const stateFolder = join(files.path, "state");
  const running = idle.run({ client, stateFolder, signal: stop.signal, log() {} });
  const made = await onlyOf("quiet-", 1).finally(() => stop.abort());
  await running;
  expect(made).toEqual({ "quiet-copy": "eu" });
});

test("a sink's dead letters are restricted, also when their topic is deleted under it", async () => {
  await make("bills", "eu");
  await connectAt(cluster.url).put("bills", {
    "connector.class": "picky",
    topics: "bills",
    file: "bills",
    "value.converter": "json",
    "errors.tolerance": "all",
    "errors.deadletterqueue.topic.name": "unpaid",
  });
  expect(await onlyOf("unpaid", 1)).toEqual({ unpaid: "eu" });
  await client.admin.deleteTopic("unpaid");
  await client.send("bills", { value: new Uint8Array([123]) });
  expect(await onlyOf("unpaid", 1)).toEqual({ unpaid: "eu" });
  await eventually(
    () => cluster.read("unpaid"),
    ({ length }) => length > 0,
  );
});

test("who may only read a topic is told its restriction, and no config", async () => {
  const meeting = new MemoryMeeting(new MemoryNetwork(systemWorld));
  const peer = { ...meeting.place(1), region: "eu" };
  await using node = await startSecureNode({ peer, network: meeting.at(1) });
  const configs = { "placement.only": "eu" };
  await node.send(node.admin, "POST /v1/topics", { name: "t", configs });
  await node.allow("reader", "read", "topic", "t");
  const reader = connect(node.url, { token: await node.keyOf("reader") });
  const told = await reader.admin.describeTopic("t");
  expect([told.restriction, told.configs]).toEqual([{ regions: ["eu"], isOwn: true }, {}]);
});

test("a default replication factor gives way to the regions, and one that is asked for does not", async () => {
  const settings = { "default.replication.factor": "3" };
  await using other = await startCluster({ regions: ["us", "eu", "eu"], settings });
  const own = connect(other.url);
  await own.admin.createTopic("in", { replicationFactor: 2, configs: { "placement.only": "eu" } });
  expect((await topicOrNew(own, "a", { inputs: ["in"] })).replicationFactor).toBe(2);
  const asking = topicOrNew(own, "b", { inputs: ["in"], replicationFactor: 3 });
  expect(await asking.catch(String)).toContain("invalid_replication_factor");
});

test("the cluster's default is not copied but counts, and does not have a topic refused", async () => {
  await using other = await startCluster({ regions: ["us", "ap", "eu"] });
  const own = connect(other.url);
  const setDefaults = (body: object) =>
    own.ask({ method: "PATCH", path: "/v1/cluster/placement", body, repeatable: false });
  const derive = async (name: string, ...inputs: string[]) =>
    (await topicOrNew(own, name, { inputs })).restriction;
  await own.admin.createTopic("plain");
  const configs = { "placement.only": "eu,ap", "placement.survive": "machine" };
  await own.admin.createTopic("own", { configs });
  await setDefaults({ "placement.survive": "region" });
  expect(await derive("a", "own", "plain")).toEqual({ regions: ["eu", "ap"], isOwn: true });
  await setDefaults({ "placement.survive": null, "placement.only": "us,eu" });
  expect(await derive("b", "plain")).toEqual({ regions: ["us", "eu"], isOwn: false });
  expect(await derive("c", "own", "plain")).toEqual({ regions: ["eu"], isOwn: true });
});
