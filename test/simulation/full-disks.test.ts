// Most disks of a cluster have no byte left, and no ballast: no vote can be stored, so none is given.

import { expect, test } from "bun:test";

import { formed } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

test("a node names the full disks that keep the controller without a leader, and a little room on one is enough to delete", () => {
  using site = new Site(1);
  const { node, write, lose } = formed(site, 3, [1, 2, 3]);
  site.await(write(1));
  lose([3]);
  for (const nodeId of [1, 2]) node(nodeId).leaveRoom(0);
  node(3).start();
  site.run(30_000);
  const { broker } = node(3);
  expect(broker!.status().reason).toMatch(/no leader.*disk of node 1 and 2 is full.*Make room/);
  node(2).leaveRoom(1 << 20);
  demand(site, "it is ready", () => broker!.status().ready);
  expect(site.await(broker!.topics.delete("t"))).toMatchObject({ ok: true });
}, 60_000);
