// Alerts: the banner, the cluster's page, the runbook.

import { expect, test } from "bun:test";
import { startCluster } from "../../../src/testing/index.ts";
import { ask, visit } from "./visit.ts";

test("a dead node becomes a banner that leads to what to do, and goes with its return", async () => {
  await using cluster = await startCluster();
  await cluster.send("orders", { value: "paid", timestamp: Date.now() - 900_000 });
  const offsets = [{ topic: "orders", partition: 0, offset: 0 }];
  await ask(cluster, "POST /v1/groups/billing/offsets", { offsets });
  await using tab = await visit(cluster.node(1), "cluster");
  await cluster.kill(3);
  await tab.sees(".alerts", "pendingNode 3 is down");
  await tab.click("Topics");
  await tab.page.locator(".banner.page-alert").waitFor({ timeout: 120_000 });
  await tab.sees(".banner", "Node 3 is down");
  await tab.isAccessible("alert-banner");

  await tab.click("What to do");
  await tab.page.locator(".alerts summary").first().click();
  await tab.sees(".alerts details[open] code", "rivulet cluster status");
  await tab.sees(".alerts", "Group billing is");
  await tab.isAccessible("alerts");
  await tab.click("NodeDown in the runbook");
  await tab.sees("section:target h2", ["NodeDown"]);
  await tab.isAccessible("runbook");

  await cluster.restart(3);
  await tab.page.goBack();
  await tab.sees(".alerts", "Group billing is");
  await tab.sees(".alerts .page-alert", []);
  expect(tab.address).toBe("cluster");
});
