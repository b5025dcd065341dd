// `cluster recover` where all replicas of a partition were on the lost nodes.

import { expect, test } from "bun:test";

import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { formed } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

test.each([
  { first: [3, 4, 5], last: [3, 4, 5], lostNodes: "return" },
  { first: [1, 2, 3], last: [3, 4, 5], lostNodes: "return" },
  { first: [3, 4, 5], last: [3, 4, 5], lostNodes: "are removed" },
  { first: [1, 2, 3], last: [3, 4, 5], lostNodes: "are removed" },
  { first: [1], last: [5], lostNodes: "are removed" },
])(
  "a partition without a copy goes on empty, and gets its replicas: %j",
  ({ first, last, lostNodes }) => {
    using site = new Site(1);
    const { node, write, move, lose, recover, check } = formed(site, 5, [...first]);
    const isSettled = () => node(1).broker!.controller.state.unsettled === 0;
    move([...last]);
    site.run(15_000);
    demand(site, "it has moved", isSettled);
    lose([3, 4, 5]);
    expect(site.await(recover(2))).toMatchObject({ partitions: [{ best: null }] });
    site.run(10_000);
    for (const [n, nodeId] of [1, 2].entries())
      expect(site.await(write(nodeId))).toMatchObject({ offset: offsetsPassedOver + n });
    if (lostNodes === "return") return check();
    for (const lost of [3, 4, 5])
      site.await(node(1).broker!.cluster.removeNode(lost, { force: true }));
    site.run(5_000);
    demand(site, "it lies on the survivors", isSettled);
    expect(site.await(write(1))).toMatchObject({ offset: offsetsPassedOver + 2 });
  },
  60_000,
);
