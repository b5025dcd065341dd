// Nodes that were started with different defaults of what is deleted or forgotten.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { ConfigValues } from "../../src/cluster/topic-settings.ts";
import { Fault, granted, type Code } from "../../src/errors.ts";
// Loaded now: the broker loads them at their first use, for which virtual time does not wait.
import "../../src/groups/machine.ts";
import { groupDefaults } from "../../src/groups/settings.ts";
import "../../src/transactions/machine.ts";
import { keyedBatch } from "../mirror/sites.ts";
import { commitOf, fetchOffset, topic, Writer, type Call } from "../transactions/writer.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { produce } from "./requests.ts";

setDefaultTimeout(60_000);

const often = { "log.cleaner.backoff.ms": "1000", "log.retention.check.interval.ms": "1000" };
const brief = { "log.retention.ms": "2000" };
const written = ["a1", "a2", "a3"];

async function restart(cluster: BrokerCluster, nodeId: number, settings: ConfigValues) {
  const node = cluster.node(nodeId);
  node.crash();
  node.settings = { ...often, ...settings };
  await cluster.until(node.start());
}

/** Node 3 alone has the settings, and leads the topic "t". */
async function oneDiffers(settings: ConfigValues, configs: ConfigValues = {}) {
  const cluster = await BrokerCluster.of(3, { settings: often });
  await restart(cluster, 3, settings);
  await writeAtThird(cluster, configs);
  return cluster;
}

async function writeAtThird(cluster: BrokerCluster, configs: ConfigValues) {
  await cluster.world.run(2_000);
  const { topics, records } = cluster.broker(3);
  granted(await cluster.until(topics.create({ name: "t", replicas: [[3, 1, 2]], configs })));
  granted((await cluster.until(records.produce(produce("t", keyedBatch(written)))))[0]);
  await cluster.world.run(10_000);
  expect(cluster.leaderOf("t")?.nodeId).toBe(3);
}

const readAtThird = (cluster: BrokerCluster) =>
  cluster.until(cluster.read(3, "t", { consistency: "local" }));

test.each<ConfigValues>([brief, { "log.cleanup.policy": "compact" }])(
  "a node that alone has %j removes no record, and says so",
  async (settings) => {
    const cluster = await oneDiffers(settings);
    expect(await readAtThird(cluster)).toEqual(written);
    expect(cluster.broker(3).warnings().join()).toContain("on node 1: nothing is deleted");
  },
);

test("a topic's own config counts though the defaults differ", async () => {
  const cluster = await oneDiffers(brief, { "retention.ms": "3000" });
  expect(await readAtThird(cluster)).toBe("offset_out_of_range");
});

test("a member that is down keeps its say, and records expire once all agree", async () => {
  const cluster = await oneDiffers(brief);
  await restart(cluster, 1, brief);
  await cluster.world.run(3_000);
  cluster.node(2).crash();
  await cluster.world.run(15_000);
  expect(await readAtThird(cluster)).toEqual(written);
  await restart(cluster, 2, brief);
  await cluster.world.run(15_000);
  expect(await readAtThird(cluster)).toBe("offset_out_of_range");
  expect(cluster.living.flatMap(({ broker }) => broker.warnings())).toEqual([]);
});

test("a member that is removed has no say", async () => {
  const cluster = await oneDiffers(brief);
  await restart(cluster, 1, brief);
  await cluster.world.run(3_000);
  cluster.node(2).crash();
  await cluster.world.run(15_000);
  granted(await cluster.until(cluster.broker(3).cluster.removeNode(2, { force: true })));
  await cluster.world.run(15_000);
  expect(await readAtThird(cluster)).toBe("offset_out_of_range");
});

test("a member is heard, and warned of, before anything is due", async () => {
  const cluster = await oneDiffers({ "log.retention.ms": "20000" });
  expect(cluster.broker(1).warnings().join()).toContain("on node 3: nothing is deleted");
});

/** All have a brief retention, but node 3 gets that refusal when it asks node 1 for its defaults. */
async function firstRefuses(code: Code, level: number) {
  const cluster = await BrokerCluster.of(3, { settings: { ...often, ...brief } });
  await restart(cluster, 3, brief);
  const { calls, host } = cluster.node(3);
  const call = calls.call.bind(calls);
  spyOn(calls, "call").mockImplementation((request) =>
    request.verb === "cleanup-defaults" && request.to === 1
      ? Promise.reject(new Fault(code, "a test says so"))
      : call(request),
  );
  spyOn(host.levels, "writes").mockImplementation((_, since) => since <= level);
  await writeAtThird(cluster, {});
  return cluster;
}

test.each([
  ["does not answer", "request_timed_out", 2],
  ["is starting", "invalid_request", 4],
] as const)("records are kept while a member that lives %s", async (_, code, level) => {
  expect(await readAtThird(await firstRefuses(code, level))).toEqual(written);
});

test("an older program, which tells no defaults, stops no retention", async () => {
  expect(await readAtThird(await firstRefuses("invalid_request", 3))).toBe("offset_out_of_range");
});

const minutes = (count: number) => ({
  "offsets.retention.minutes": `${count}`,
  "transactional.id.expiration.ms": `${count * 60_000}`,
});

test("offsets and transactional ids are kept as long as the member says that keeps them longest", async () => {
  // No setting has it, and ten minutes of three nodes take long.
  const usual = { ...groupDefaults };
  Object.assign(groupDefaults, { sweepIntervalMs: 10_000 });
  using _ = { [Symbol.dispose]: () => void Object.assign(groupDefaults, usual) };
  const cluster = await BrokerCluster.of(3, { settings: minutes(1) });
  const call: Call = (ask) => cluster.until(ask(cluster.broker(1)));
  granted(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
  const commit = { kind: "commitOffsets", ...commitOf("g", 7) } as const;
  granted(await call(({ groups }) => groups.ask(commit, { where: "anywhere" })));
  granted(await new Writer(call, { transactionalId: "a", version: 2 }).init());
  await restart(cluster, 3, minutes(2));
  const kept = async () => [
    granted(await call((broker) => fetchOffset(broker, "g"))).offset,
    (await call(({ transactions }) => transactions.describe("a"))).ok,
  ];
  await cluster.world.run(100_000);
  expect(await kept()).toEqual([7, true]);
  expect(cluster.broker(1).warnings().join()).toContain("offsets.retention.minutes");
  await cluster.world.run(90_000);
  expect(await kept()).toEqual([-1, false]);
});
