import { afterEach, expect, test } from "bun:test";
import { metricRows } from "../../edge/contract/metric-rows.ts";
import { journalMetricNames } from "../../src/broker/metrics.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { startNode, stopNodes } from "./whole-node.ts";

afterEach(stopNodes);

test("every number of the journal is shown, and every shown one is described", async () => {
  const { broker, journal } = await startNode();
  // Its `damage` never falls: rivulet_replicas_with_damage is told instead.
  expect([...Object.keys(journalMetricNames), "damage"].sort()).toEqual(
    Object.keys(journal.metrics()).sort(),
  );
  const shown = Object.keys(broker.metrics()).map((name) => `rivulet_${name}`);
  expect(shown.filter((name) => !Object.hasOwn(metricRows, name))).toEqual([]);
});

test("every number of a node among others is described", async () => {
  const cluster = await BrokerCluster.of(2);
  const shown = Object.keys(cluster.node(1).broker.metrics()).map((name) => `rivulet_${name}`);
  expect(shown.filter((name) => !Object.hasOwn(metricRows, name))).toEqual([]);
});
