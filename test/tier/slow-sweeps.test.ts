// A partition's sweep goes on beside its uploads. Whole nodes in virtual time.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { Partition } from "../../src/partition/partition.ts";
import { Buckets } from "../../src/tier/buckets.ts";
import { place, tiered, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

test.each(["list", "delete"] as const)("disks are freed while a sweep waits to %s", (request) => {
  using site = new TieredSite(1, 1);
  site.fill(30);
  site.untilEvicted();
  const dead = [...site.eu.objects.keys()];
  const send = site.eu[request].bind(site.eu) as (...given: unknown[]) => Promise<never>;
  const slow = spyOn(site.eu, request).mockImplementation((...given: unknown[]) =>
    site.time.sleep(10_000).then(() => send(...given)),
  );
  site.await(site.deleteBefore(site.broker, 60));
  site.run(1_000);
  site.fill(5);
  site.run(2_000);
  expect(site.offset("earliestLocal")).toBe(70);
  expect(slow.mock.calls.filter(([key]) => !key.includes("/nodes/"))).toHaveLength(1);

  slow.mockRestore();
  site.until("they are gone", () => dead.every((key) => !site.eu.objects.has(key)));
  site.run(1_000);
  site.readAll();
  // What came during that sweep is counted too.
  site.await(site.deleteBefore(site.broker, 70));
  site.until("the bucket is empty", () => site.keys === 0);
});

/** Each sweep that `fits` waits until release(), as it does behind four long ones. */
function holdSweep(fits: (id: string, buckets: Buckets) => boolean) {
  const { promise, resolve: release } = Promise.withResolvers<void>();
  const sweep = Reflect.get(Buckets.prototype, "sweep");
  const spy = spyOn(Buckets.prototype, "sweep");
  const held = { release, count: 0, [Symbol.dispose]: () => spy.mockRestore() };
  spy.mockImplementation(async function (this: Buckets, id, isDead) {
    if (fits(id, this)) {
      held.count += 1;
      await promise;
    }
    return await sweep.call(this, id, isDead);
  });
  return held;
}

/** Deletes the topic, and fills another with its id, as a restore does. */
function restore(site: TieredSite): void {
  const { controller, topics } = site.broker;
  const { topicId, assignments } = controller.state.topic("t")!;
  // Until each node has had a round.
  const list = site.eu.hold("list");
  site.await(topics.delete("t"));
  site.run(1_000);
  list.release();
  site.until("it is forgotten", () => controller.state.deleted.size === 0);
  const owner = {
    originId: "",
    epoch: 0,
    other: null,
    mirror: "",
    history: [],
    wanted: null,
    revision: 1,
  };
  const again = { kind: "createTopic", name: "t", topicId, assignments, configs: tiered } as const;
  expect(site.await(controller.submit({ ...again, owner }))).toMatchObject({ ok: true });
  site.acknowledged.clear();
  site.deleted.asked = site.deleted.done = 0;
  site.fill(5);
  site.untilEvicted();
}

function evicted(nodes: number): TieredSite {
  const site = new TieredSite(1, nodes);
  site.fill(5);
  site.untilEvicted();
  site.run(2_000);
  return site;
}

test("a late purge by a node without a replica spares a topic that has got its id back", () => {
  using site = evicted(2);
  using held = holdSweep((_, { counters }) => counters.uploadedBytes === 0);
  restore(site);
  expect(held.count).toBe(1);
  held.release();
  site.run(2_000);
  site.readAll();
});

test("a late sweep spares a topic that has got its id back", () => {
  using site = evicted(1);
  using held = holdSweep((id) => id.includes("/"));
  site.await(site.deleteBefore(site.broker, 10));
  site.until("a sweep waits", () => held.count === 1);
  restore(site);
  held.release();
  site.run(2_000);
  site.readAll();
});

test("a node has one sweep of a partition waiting, however many terms pass", () => {
  using site = evicted(3);
  using held = holdSweep(() => true);
  site.await(site.deleteBefore(site.broker, 10));
  for (const first of [2, 1, 2, 1, 2]) {
    site.await(site.broker.cluster.reassign([{ ...place, nodes: [first, 3 - first, 3] }]));
    site.until("it leads", () => site.leader?.nodeId === first);
    site.run(1_000);
  }
  expect(held.count).toBe(2);
  held.release();
  site.until("the buckets are empty", () => site.keys === 0);
});

test("a sweep spares a later upload that begins before the manifest's start", () => {
  using changes = spyOn(Partition.prototype, "changeManifest");
  using site = evicted(1);
  using held = holdSweep(() => true);
  site.alter({ "remote.log.copy.disable": "true" });
  site.fill(3);
  // As if the disk had lost the first of a deletion's two entries, which moves the local start.
  site.deleted.asked = 12;
  site.await((changes.mock.contexts[0] as Partition).changeManifest({ kind: "trim", offset: 12 }));
  site.until("a sweep waits", () => held.count === 1);
  site.alter({ "remote.log.copy.disable": "false" });
  site.untilEvicted();
  held.release();
  site.run(2_000);
  site.readAll();
});

test.each<[string, number, (site: TieredSite) => Promise<unknown>]>([
  ["the purge of its topic", 1, ({ broker }) => broker.topics.delete("t")],
  ["a successor", 4, ({ broker }) => broker.cluster.reassign([{ ...place, nodes: [2, 3, 4] }])],
])("a sweep that loses its objects to %s is no failure", (_, nodes, overtake) => {
  using site = new TieredSite(1, nodes, { "local.retention.bytes": "-2" });
  site.fill(30);
  site.until("some are uploaded", () => site.keys >= 4);
  site.run(2_000);
  const get = site.eu.hold("get");
  site.alter({ "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" });
  site.until("the sweep reads an object", () => get.isReached);
  site.await(overtake(site));
  site.until("the bucket is empty", () => site.keys === 0);
  get.release();
  site.run(1_000);
  expect(site.faults).toEqual([]);
  expect(site.broker.metrics()["tier_task_failures_total"]).toBe(0);
});
