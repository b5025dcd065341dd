// What a restored node tells a person while a replica of it stays closed.

import { expect, test } from "bun:test";

import { backUp, written } from "./written-partition.ts";

test("a node warns for as long as its quarantine lasts", async () => {
  const { cluster, write, start } = await written([4, 5]);
  const [other, node] = [cluster.node(4), cluster.node(5)];
  const restore = backUp(node);
  await write("b");
  other.crash();
  restore();
  await start(node);
  expect(node.broker.warnings()).toEqual([expect.stringContaining("in quarantine")]);
  await start(other);
  expect(node.broker.warnings()).toEqual([]);
}, 60_000);
