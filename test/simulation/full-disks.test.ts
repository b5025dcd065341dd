// Most disks of a cluster have no byte left, and no ballast: no vote can be stored, so none is given.

import { expect, test } from "bun:test";

import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { batchOf } from "../broker/batches.ts";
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

test.each<[string, (broker: LocalBroker) => Promise<unknown>]>([
  ["a round of retention", (broker) => broker.runRetention()],
  ["a fence", ({ records }) => records.setFence("t", 0, { token: "mine" })],
])(
  "a lone node stops although %s waits for room",
  (_, begin) => {
    using site = new Site(1);
    site.configure = (options) => ({ ...options, peer: null, network: undefined });
    const node = site.add();
    demand(site, "it serves", () => node.broker !== null);
    const broker = node.broker!;
    for (const name of ["t", "gone"]) site.await(broker.topics.create({ name }));
    // The next round tells the controller that this one is dropped.
    site.await(broker.topics.delete("gone"));
    site.run(1_000);
    node.leaveRoom(0);
    // The write that finds the disk full is refused; those behind it wait.
    const appends = [{ topic: "t", partition: 0, batch: batchOf("a") }];
    site.await(broker.records.produce({ acks: "all", timeoutMs: 1_000, trusted: false, appends }));
    expect(broker.internals.journal.health().isStopped).toBe(true);
    const waiting = begin(broker).then(() => "ended");
    expect(site.await(Promise.race([waiting, site.time.sleep(1_000).then(() => "waits")]))).toBe(
      "waits",
    );
    expect(site.await(broker.close().then(() => "closed"))).toBe("closed");
  },
  60_000,
);
