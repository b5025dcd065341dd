import { afterAll, expect, test } from "bun:test";
import { metricRows } from "../../edge/contract/metric-rows.ts";
import { lastBackupChange } from "../../src/backup/age.ts";
import { grafanaBoard } from "../../src/monitoring/board.ts";
import { kafkaRows } from "../../src/monitoring/kafka-names.ts";
import type { Labels } from "../../src/monitoring/samples.ts";
import { startCluster } from "../../src/testing/index.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { group, scrape, startShop } from "./shop.ts";

const cluster = await startShop();
afterAll(() => cluster[Symbol.asyncDispose]());

const orders = { topic: "orders" };
const patienceMs = 60_000;

/** Waits until the sums over all running nodes are as wanted. */
async function expectSums(
  path: string,
  labels: Labels,
  wanted: Record<string, number>,
  { nodes } = cluster,
) {
  const has = (own: Labels) => Object.entries(labels).every(([name, text]) => own[name] === text);
  const running = nodes.filter(({ isRunning }) => isRunning);
  for (const until = performance.now() + patienceMs / 2; ; await Bun.sleep(20)) {
    const samples = (await scrape(running, path)).filter((one) => has(one.labels));
    const sumOf = (name: string) =>
      samples.filter((one) => one.name === name).reduce((sum, { value }) => sum + value, 0);
    const sums = Object.fromEntries(Object.keys(wanted).map((name) => [name, sumOf(name)]));
    if (Bun.deepEquals(sums, wanted) || performance.now() > until)
      return expect(sums).toEqual(wanted);
  }
}

const namesAt = async (path: string) =>
  new Set((await scrape(cluster.nodes, path)).map(({ name }) => name));

const isKnown = (name: string) =>
  name in { ...metricRows, ...kafkaRows } || name.replace(/_[a-z]+$/, "") in metricRows;

const ofOrders = {
  kafka_topic_partitions: 6,
  kafka_topic_partition_current_offset: 60,
  kafka_topic_partition_replicas: 18,
  kafka_consumergroup_current_offset: 24,
  kafka_consumergroup_lag: 36,
  kafka_consumergroup_lag_sum: 36,
  kafka_consumergroup_group_lag: 36,
};

test(
  "a record counts once in and once out, whichever nodes carry it",
  async () => {
    await cluster.node(2).read("orders");
    await expectSums("/metrics", orders, {
      rivulet_topic_records_in_total: 60,
      rivulet_topic_records_out_total: 60,
    });
    await expectSums("/metrics", { group }, { rivulet_group_lag_records: 36 });
    const samples = await scrape(cluster.nodes, "/metrics");
    const ages = samples.filter(({ name }) => name === "rivulet_group_lag_seconds");
    expect(ages.map(({ value }) => value >= 60 && value < 180)).toEqual([true]);
  },
  patienceMs,
);

test(
  "every name of both pages is described, every one of Kafka's and of the board told",
  async () => {
    const [own, kafka] = [await namesAt("/metrics"), await namesAt("/metrics/kafka")];
    expect([...own, ...kafka].filter((name) => !isKnown(name))).toEqual([]);
    expect(Object.keys(kafkaRows).filter((name) => !kafka.has(name))).toEqual([]);
    const plotted = JSON.stringify(grafanaBoard()).match(/\b(?:rivulet|process)_\w+(?=\{)/g)!;
    expect(plotted.filter((name) => !own.has(name) && !name.endsWith("_fds"))).toEqual([]);
    // Prometheus' own check refuses other units than seconds.
    expect(Object.keys(metricRows).filter((name) => /_ms(_|$)/.test(name))).toEqual([]);
  },
  patienceMs,
);

test(
  "Kafka's names add up over the nodes; the doctor finds no failure",
  async () => {
    await expectSums("/metrics/kafka", orders, {
      ...ofOrders,
      kafka_topic_partition_in_sync_replica: 18,
      kafka_server_brokertopicmetrics_messagesinpersec: 60,
      kafka_log_log_logendoffset: 3 * 60,
    });
    const ofCluster = {
      kafka_brokers: 3,
      kafka_controller_kafkacontroller_activecontrollercount: 1,
    };
    await expectSums("/metrics/kafka", {}, ofCluster);
    const { code, out } = await runLine(`doctor --url ${cluster.url}`);
    expect(out).toMatch(/^ok +node 3 +Kafka port/m);
    expect(out).not.toContain("peer port");
    expect(out).toMatch(/^WARN +node 1 +file system +memory\n +-> .*rivulet start keeps them/m);
    expect(code).toBe(0);
  },
  patienceMs,
);

test(
  "they still add up with the first node dead, and the doctor names it",
  async () => {
    await cluster.kill(1);
    await expectSums("/metrics/kafka", orders, {
      ...ofOrders,
      kafka_topic_partition_in_sync_replica: 12,
      kafka_topic_partition_under_replicated_partition: 6,
    });
    await expectSums("/metrics", {}, { rivulet_peer_down: 2, rivulet_partitions_offline: 0 });
    const { code, out } = await runLine(`doctor --url ${cluster.url}`);
    expect(out).toMatch(/^FAIL +node 1 +ready +No answer/m);
    expect(out).not.toMatch(/node 1 +Kafka port/);
    expect(out).toMatch(/^ok +cluster +alerts +.*NodeDown \(pending\)/m);
    expect(code).toBe(1);
    expect((await runLine(`alerts --url ${cluster.url}`)).out).toContain("Node 1 is down.");
  },
  patienceMs,
);

test(
  "the last node tells of every partition, and gives a bundle",
  async () => {
    await cluster.kill(2);
    await expectSums("/metrics", {}, { rivulet_majority_lost: 1 });
    await expectSums("/metrics/kafka", orders, {
      kafka_topic_partition_current_offset: 60,
      kafka_cluster_partition_underminisr: 6,
    });
    const { nodes } = JSON.parse((await runLine(`bundle --url ${cluster.url}`)).out);
    expect(nodes[0].metrics.notTold).toContain("No answer");
    expect(nodes[2].metrics).toContain("rivulet_majority_lost 1");
  },
  patienceMs,
);

test(
  "a share group's lag is told like any other",
  async () => {
    await using own = await startCluster({ nodes: 1 });
    await own.send("jobs", [{ value: "a" }, { value: "b" }, { value: "c" }]);
    const shares = await own.node(1).running!.broker.shares();
    const asked = { groupId: "workers", topics: ["jobs"], maxRecords: 1, waitMs: 0 };
    expect(await shares.lease({ ...asked, maxBytes: 1_000, from: "earliest" })).toMatchObject({
      ok: true,
    });
    expect(await scrape(own.nodes, "/metrics")).toContainEqual({
      name: "rivulet_group_lag_records",
      labels: { group: "workers" },
      value: 3,
    });
  },
  patienceMs,
);

test(
  "partitions that sleep since a restart are told once, and are not offline",
  async () => {
    await using own = await startCluster({ storage: "disk" });
    await own.createTopic("orders", { partitions: 6 });
    await own.send("orders", { value: "paid" });
    for (const id of [1, 2, 3]) await own.kill(id);
    await Promise.all([1, 2, 3].map((id) => own.restart(id)));
    await expectSums(
      "/metrics/kafka",
      orders,
      { kafka_topic_partition_replicas: 18, kafka_topic_partition_under_replicated_partition: 0 },
      own,
    );
    await expectSums("/metrics", {}, { rivulet_ready: 3, rivulet_partitions_offline: 0 }, own);
  },
  patienceMs,
);

test(
  "an overdue backup is an alert",
  async () => {
    await using own = await startCluster({ nodes: 1 });
    const last = {
      location: "s3://backups/shop",
      takenAt: Date.now() - 3_600_000,
      everyMs: 600_000,
    };
    await own.node(1).running!.security.change([lastBackupChange(last)]);
    expect((await runLine(`alerts --url ${own.url}`)).out).toStartWith("pending  BackupOverdue");
  },
  patienceMs,
);
