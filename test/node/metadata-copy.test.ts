// The only voter's copy of the metadata, and the cut of the log that goes with it.

import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { metadataCopyFile } from "../../src/node/data-folder.ts";
import { startCluster } from "../../src/testing/index.ts";

test("the metadata is copied and its log cut after a thousand changes, also over a restart", async () => {
  await using cluster = await startCluster({ nodes: 1, storage: "disk" });
  const node = cluster.node(1);
  const controller = () => node.running!.broker.controller;
  const change = () => controller().submit({ kind: "allocateProducerIds", count: 1 });
  await Promise.all(Array.from({ length: 600 }, change));
  await cluster.restart(1);
  expect(existsSync(metadataCopyFile(node.dir!))).toBe(false);
  await Promise.all(Array.from({ length: 400 }, change));
  // It is applied behind the entry that cuts the log.
  await change();
  expect(existsSync(metadataCopyFile(node.dir!))).toBe(true);
  expect(controller().replica.logStart.index).toBeGreaterThan(1_000);
}, 60_000);
