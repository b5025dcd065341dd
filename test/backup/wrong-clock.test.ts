// Backups are dated by the cluster, and the command may run on a machine with another clock.

import { expect, test } from "bun:test";
import { startCluster } from "../../src/testing/index.ts";
import { runArgs } from "../cli/memory-terminal.ts";
import { newFolder } from "./site.ts";

const dayMs = 86_400_000;

test("backup and prune on a machine whose clock is 40 days ahead delete no young one", async () => {
  using folder = newFolder();
  await using cluster = await startCluster({ nodes: 1, now: () => Date.now() - 40 * dayMs });
  const node = cluster.node(1);
  await node.send("t", { value: "a" });
  const line = ["backup", folder.path, "--keep", "30d", "--url", node.url];
  await runArgs(line);
  await runArgs(line);
  expect(await folder.archive.numbers()).toEqual([1, 2]);
  await runArgs(["backup", "prune", folder.path, "--keep", "30d"]);
  expect(await folder.archive.numbers()).toEqual([1, 2]);
});
