// The compacted topics that the node folds into tables, in virtual time.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { savedStreams } from "../../src/backup/durable-streams.ts";
import { FoldedLog, type TextRecord } from "../../src/broker/folded-log.ts";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { rows, type Stream } from "../../src/durable-streams/catalog-table.ts";
import { granted } from "../../src/errors.ts";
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

async function tableIn(name: string) {
  const cluster = await BrokerCluster.of(3, { settings: { "log.cleaner.backoff.ms": "1000" } });
  const [{ world }, broker] = [cluster, cluster.broker(1) as LocalBroker];
  const { slabs, topics, admin } = broker.forJobs;
  const configs = { "cleanup.policy": "compact" };
  if (name === "_schemas") granted(await cluster.until(admin.create({ name, configs })));
  else granted(await cluster.until(admin.internal(name)));
  const open = () => new FoldedLog({ world, slabs, topics, broker }, name, () => new Seen());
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
