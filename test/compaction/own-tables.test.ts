// The compacted topics that the node folds into tables, in virtual time.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { savedStreams } from "../../src/backup/durable-streams.ts";
import { FoldedLog, type TextRecord } from "../../src/broker/folded-log.ts";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import {
  rows,
  catalogOf,
  type Stream,
  type Subscription,
} from "../../src/durable-streams/catalog-table.ts";
import { granted } from "../../src/errors.ts";
import type { Levels } from "../../src/levels.ts";
import type { Asked } from "../../src/mirror/source.ts";
import { sleep } from "../../src/world.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";

setDefaultTimeout(60_000);

const compactedMs = 10_000;

class Seen {
  readonly keys: string[] = [];
  apply({ key }: TextRecord): void {
    this.keys.push(key);
  }
}

async function tableIn(name: string, more = {}) {
  const settings = { "log.cleaner.backoff.ms": "1000", ...more };
  const cluster = await BrokerCluster.of(3, { settings });
  const [{ world }, broker] = [cluster, cluster.broker(1) as LocalBroker];
  const { admin } = broker.internals;
  const configs = { "cleanup.policy": "compact" };
  if (name === "_schemas") granted(await cluster.until(admin.create({ name, configs })));
  else granted(await cluster.until(admin.internal(name)));
  const open = () => new FoldedLog({ world, broker }, name, () => new Seen());
  const log = open();
  const write = async (...records: TextRecord[]) => {
    for (const record of records) await log.append(await log.current(), log.encode([record]));
  };
  const keys = async () => (await cluster.until(open().current())).state.keys;
  return { cluster, world, broker, write, keys };
}

const row = (key: string, value = "1") => ({ key, value });
const stream = (path: string, source?: string) =>
  rows.stream(path, { path, topicId: path, fork: source ? { source } : null } as Stream);

test("a fold lacks no key that is replaced and compacted while it reads", async () => {
  const { cluster, world, broker, write, keys } = await tableIn("_schemas");
  await cluster.until(write(row("a"), row("b", "x".repeat(300_000))));
  const before = await cluster.until(Promise.resolve(broker.records.currentBounds("_schemas")));
  spyOn(broker.records, "currentBounds").mockImplementationOnce(async () => {
    await write(row("a", "x".repeat(300_000)));
    await sleep(world, compactedMs);
    return before;
  });
  expect(await keys()).toEqual(["b", "a"]);
});

test.each(["__jobs", "__subscriptions", "__consumer_instances", "__durable_streams", "__s2"])(
  "%s keeps only the newest record of a key",
  async (name) => {
    const { cluster, world, write, keys } = await tableIn(name);
    await cluster.until(write(row("a"), row("b"), row("a")));
    await world.run(compactedMs);
    expect(await keys()).toEqual(["b", "a"]);
  },
);

test("a backup has a fork behind its source, also if the source was renewed later", async () => {
  const { cluster, world, broker, write } = await tableIn("__durable_streams");
  const [a, b, c] = [stream("a"), stream("b", "a"), stream("c", "b")];
  await cluster.until(write(a, b, c, b, a));
  await world.run(compactedMs);
  const saving = savedStreams({ world, broker } as unknown as Asked, new Set("abc"));
  expect((await cluster.until(saving)).map(({ path }) => path)).toEqual(["a", "b", "c"]);
});

const subscription = (pattern: string) => {
  const config = { pattern, delivery: { type: "webhook" } };
  return rows.subscription("s", { id: "s", nonce: pattern, config } as Subscription);
};

/** The catalog of a node that has read `before` when `meanwhile` is written and compacted. */
async function overtaken(written: Record<"before" | "meanwhile", TextRecord[]>, settings = {}) {
  const { cluster, world, broker, write } = await tableIn("__durable_streams", settings);
  const page = row("page", JSON.stringify("x".repeat(300_000)));
  await cluster.until(write(...written.before, page, page));
  const log = granted(broker.internals.topics.byName("__durable_streams")!.log(0)!);
  const atLeader = log.atLeader.bind(log);
  const spy = spyOn(log, "atLeader").mockImplementation(async (verb, ...rest) => {
    const answer = await atLeader(verb, ...rest);
    if (!Object.is(verb, verbs.fetch)) return answer;
    spy.mockRestore();
    await write(...written.meanwhile, page);
    await sleep(world, compactedMs);
    return answer;
  });
  return await cluster.until(catalogOf({ world, broker }).table());
}

test("a subscription that is made anew during a read finds by its new pattern", async () => {
  const table = await overtaken({
    before: [stream("a"), stream("b"), subscription("a")],
    meanwhile: [rows.subscription("s", null), subscription("b")],
  });
  expect([...table.foundBy("s")]).toEqual(["b"]);
});

test("a row that is deleted during a read is gone, however short tombstones stay elsewhere", async () => {
  const table = await overtaken(
    { before: [subscription("a")], meanwhile: [rows.subscription("s", null)] },
    { "log.cleaner.delete.retention.ms": "0" },
  );
  expect([...table.subscriptions.keys()]).toEqual([]);
});

test("no table is compacted while a node of 0.2.0 may read it", async () => {
  const { cluster, world, write, keys } = await tableIn("__jobs");
  for (const { broker } of cluster.living) {
    (broker.levels as Levels).follow({ level: 3, version: "0.2.0" });
    spyOn(broker.levels as Levels, "follow").mockReturnValue();
  }
  await cluster.until(write(row("a"), row("b"), row("a")));
  await world.run(compactedMs);
  expect(await keys()).toEqual(["a", "b", "a"]);
});

test.each([
  ["rivulet", ["a", "b"]],
  ["external", ["b"]],
])("_schemas with the writer %s and no time for tombstones keeps %j", async (writer, left) => {
  const { cluster, world, broker, write, keys } = await tableIn("_schemas");
  const changes = { "schema.registry.writer": writer, "delete.retention.ms": "0" };
  granted(await cluster.until(broker.topics.alterConfigs("_schemas", changes)));
  await cluster.until(write(row("a"), { key: "a", value: null }, row("b")));
  await world.run(compactedMs);
  expect(await keys()).toEqual(left);
});

test("the registry is not made the writer of a _schemas that retention would empty", async () => {
  const cluster = await BrokerCluster.of(1);
  const { topics } = cluster.broker(1);
  const own = { "schema.registry.writer": "rivulet" };
  const refused = { code: "invalid_config", detail: expect.stringContaining("policy=compact") };
  const name = "_schemas";
  expect(await cluster.until(topics.create({ name, configs: own }))).toMatchObject(refused);
  granted(await cluster.until(topics.create({ name })));
  expect(await cluster.until(topics.alterConfigs(name, own))).toMatchObject(refused);
  granted(await cluster.until(topics.alterConfigs(name, { ...own, "cleanup.policy": "compact" })));
});
