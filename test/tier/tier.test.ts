// Tiered storage on whole nodes in virtual time: the courses of events that seeds seldom draw, and one seed.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { metricRows } from "../../edge/contract/metric-rows.ts";
import { Machine } from "../simulation/controller/machine.ts";
import { simulateTier } from "./simulation.ts";
import { place, tiered, TieredSite } from "./tiered-site.ts";
import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { granted } from "../../src/errors.ts";
import { LargeBatches } from "../../src/partition/large-batches.ts";
import { Reader } from "../../src/partition/reader.ts";
import { decodeIndex } from "../../src/tier/object-format.ts";
import { TierReader } from "../../src/tier/tier-reader.ts";
import { batchOf, valuesIn } from "../broker/batches.ts";
import { at, fetchOf } from "../broker/requests.ts";
import { beginTransaction } from "../mirror/sites.ts";
import { epochMs } from "../world/virtual-time.ts";

setDefaultTimeout(120_000);

/** Sixty records that only the tier has. */
function evicted(nodes = 1, configs = {}): TieredSite {
  const site = new TieredSite(1, nodes, configs);
  site.fill(30);
  site.untilEvicted();
  return site;
}

const firstRead = (site: TieredSite) => site.await(site.read(site.broker, 0));
const unavailable = { code: "tier_unavailable" };

test("records that have left the disk are read and found, right after a restart too", () => {
  using site = evicted();
  site.restartAll();
  const specs = [
    "earliest",
    "earliestLocal",
    "latestTiered",
    "earliestUntiered",
    { timestamp: 35 },
    { offset: 7 },
  ] as const;
  expect(specs.map((spec) => site.offset(spec))).toEqual([0, 60, 59, 60, 33, 7]);
  site.readAll();
  expect(
    Object.keys(site.broker.metrics()).filter((name) => !(`rivulet_${name}` in metricRows)),
  ).toEqual([]);
  // The first sweep waits for the node's claim.
  site.run(2_000);
  const { requests } = site.eu;
  site.run(10_000);
  site.readAll();
  expect(site.eu.requests).toBe(requests);
});

test.each(["down", "silent"] as const)(
  "a store that is %s stops no write, and costs no record",
  (mode) => {
    using site = evicted();
    site.eu.mode = mode;
    site.fill(10);
    expect(firstRead(site)).toMatchObject(unavailable);
    site.run(2_000);
    expect([site.offset("earliestLocal"), site.offset("latest")]).toEqual([60, 80]);
    site.eu.mode = "healthy";
    site.run(120_000);
    expect(site.faults.join()).toContain("Cannot write s3://simulated/");
    site.untilEvicted();
    site.readAll();
  },
);

test("aborted records stay hidden in the tier, after a restart too", () => {
  using site = new TieredSite(1, 1);
  for (const outcome of ["abort", "commit"] as const)
    site.await(site.await(beginTransaction(site.broker, outcome))!.end(outcome));
  site.fill(1);
  site.untilEvicted();
  site.restartAll();
  const firstValues = [0, 2].map((offset) => {
    const read = granted(site.await(site.broker.records.fetch(fetchOf("t", at(0, offset, 1))))!);
    return visibleBatches(granted(read.partitions[0])).flatMap((batch) => valuesIn(batch));
  });
  expect(firstValues).toEqual([[], ["commit"]]);
});

test("a store that lies is not believed", () => {
  using site = evicted();
  site.await(site.broker.topics.create({ name: "other", configs: tiered }));
  site.eu.mode = "lying";
  const appends = [{ ...place, topic: "other", batch: batchOf("a") }];
  site.await(
    site.broker.records.produce({ acks: "all", timeoutMs: 1_000, trusted: false, appends }),
  );
  for (let offset = 0; offset < 60; offset += 2) {
    site.fill(1);
    site.await(site.read(site.broker, offset));
    site.run(300);
  }
  site.eu.mode = "healthy";
  site.untilEvicted();
  site.restartAll();
  site.readAll();
});

test.each([
  ["latestTiered", 59],
  ["earliestUntiered", 60],
] as const)("%s is told after a restart, though no record has left the disk", (at, offset) => {
  using site = new TieredSite(1, 1, { "local.retention.bytes": "-2" });
  site.fill(30);
  site.until("all is uploaded", () => site.offset(at) === offset);
  site.restartAll();
  const found = site.broker.records.listOffsets([{ ...place, at }], { isolation: "uncommitted" });
  expect(site.await(found)).toMatchObject([{ offset }]);
});

test.each([".log", ".index"])("records stay on the disk if their %s has vanished", (suffix) => {
  using site = new TieredSite(1, 1, { "local.retention.bytes": "-2" });
  site.fill(30);
  site.until("all is uploaded", () => site.offset("latestTiered") === 59);
  for (const key of site.eu.objects.keys()) if (key.endsWith(suffix)) site.eu.objects.delete(key);
  site.alter({ "local.retention.bytes": "0" });
  site.run(2_000);
  site.readAll();
});

test.each([0, 3])(
  "a record from the future, behind %d batches, leaves the disk by the time of its upload",
  (before) => {
    using site = new TieredSite(1, 1, {
      "local.retention.bytes": "-2",
      "local.retention.ms": "5000",
    });
    site.fill(before);
    site.await(site.write(site.broker, epochMs + 1_800_000));
    site.fill(1);
    site.run(3_000);
    expect(site.offset("earliestLocal")).toBe(2 * before);
    site.untilEvicted();
    site.readAll();
  },
);

test("records that are deleted during the first upload do not come back with it", () => {
  using site = new TieredSite(1, 1);
  const put = site.eu.hold("put");
  site.fill(5);
  site.until("an upload begins", () => put.isReached);
  site.await(site.deleteBefore(site.broker, 1));
  put.release();
  site.untilEvicted();
  expect(site.offset("earliest")).toBe(1);
});

test("deletion and retention free the bucket", () => {
  using site = evicted();
  site.await(site.deleteBefore(site.broker, 5));
  expect(site.offset("earliest")).toBe(5);
  site.alter({ "retention.bytes": "1000" });
  site.run(2_000);
  expect(site.broker.metrics()["tier_bytes"]).toBeWithin(1_000, 2_000);
  site.alter({ "retention.ms": "1000" });
  site.run(2_000);
  expect([site.offset("earliest"), site.keys]).toEqual([60, 0]);
});

test("durability os: a power cut brings back no manifest whose objects were deleted", () => {
  using site = new TieredSite(1, 1);
  site.fill(8);
  site.untilEvicted();
  const { configure } = site;
  site.configure = (options) => ({ ...configure(options), durability: "os" });
  site.restartAll();
  site.run(3_000);
  site.await(site.deleteBefore(site.broker, 16));
  site.until("the objects are deleted", () => site.keys === 0);
  site.restartAll();
  expect(site.offset("earliest")).toBe(16);
});

test("old records on the disk do not take younger tiered ones along; retention by size does", () => {
  using site = new TieredSite(1, 1, { "retention.ms": "3600000" });
  site.await(site.write(site.broker, Math.floor(site.broker.controller.replica.clock())));
  site.untilEvicted();
  site.alter({ "remote.log.copy.disable": "true" });
  site.fill(10);
  site.run(2_000);
  expect([site.offset("earliest"), site.offset("latestTiered")]).toEqual([0, 1]);
  site.alter({ "retention.bytes": "200", "retention.ms": "-1" });
  site.run(2_000);
  expect([site.offset("earliest"), site.keys]).toEqual([16, 0]);
});

test("a leader that has not heard of a longer retention lets no object expire", () => {
  using site = new TieredSite(1, 3, { "retention.ms": "20000" });
  const controller = cutFromController(site);
  site.await(controller.broker!.topics.alterConfigs("t", { "retention.ms": "-1" }));
  site.run(25_000);
  site.network.heal();
  site.run(3_000);
  site.readAll();
});

test("no object expires by a default that members differ in", () => {
  using site = evicted(3);
  const { configure } = site;
  const restartWithBriefRetention = (machine: Machine) => {
    site.configure = (given) => {
      const options = configure(given);
      return { ...options, settings: { ...options.settings, "log.retention.ms": "1" } };
    };
    machine.kill();
    machine.start();
    site.until("it starts", () => machine.broker !== null);
  };
  // The records are of 1970, so whoever leads would let them expire.
  restartWithBriefRetention(site.machines[2]);
  site.run(15_000);
  granted(site.alter({ "retention.ms": null })!);
  site.run(5_000);
  site.readAll();
  for (const machine of site.machines.slice(0, 2)) restartWithBriefRetention(machine);
  site.until("all expires", () => site.offset("earliest") === 60);
});

/** Two records are tiered, and the partition's leader loses its line to the controller's, which is returned. */
function cutFromController(site: TieredSite): Machine {
  const controller = site.machines.find(({ broker }) => broker!.controller.leads)!;
  const others = [1, 2, 3].filter((nodeId) => nodeId !== controller.nodeId);
  site.await(site.broker.cluster.reassign([{ ...place, nodes: [...others, controller.nodeId] }]));
  site.await(site.write(site.broker, epochMs));
  site.until("another node leads", () => (site.leader ?? controller) !== controller);
  site.untilEvicted();
  site.network.cut(controller.nodeId, site.leader!.nodeId);
  return controller;
}

test("a leader that has not heard that tiering is off keeps new records on the disks", () => {
  using site = new TieredSite(1, 3);
  const controller = cutFromController(site);
  const leader = site.leader!.broker!;
  const off = { "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" };
  granted(site.await(controller.broker!.topics.alterConfigs("t", off))!);
  site.deleted.asked = 2;
  site.await(site.write(leader));
  site.run(8_000);
  site.network.heal();
  site.run(5_000);
  expect([site.offset("earliest"), site.offset("latest")]).toEqual([2, 4]);
  site.readAll();
});

test("uploads do not wait for the metadata once for each partition", () => {
  using site = new TieredSite(1, 3);
  const controller = site.machines.find(({ broker }) => broker!.controller.leads)!;
  const [leader, other] = site.machines.filter((one) => one !== controller);
  const replicas = Array.from({ length: 24 }, () => [leader.nodeId, other.nodeId]);
  const configs = { ...tiered, "retention.ms": "1000" };
  granted(site.await(controller.broker!.topics.create({ name: "u", replicas, configs }))!);
  const write = () => {
    const appends = replicas.map((_, partition) => {
      return {
        topic: "u",
        partition,
        batch: batchOf({ value: "x", timestamp: epochMs + 3_600_000 }),
      };
    });
    site.await(
      leader.broker!.records.produce({ acks: "all", timeoutMs: 3_000, trusted: false, appends }),
    );
  };
  site.run(2_000);
  site.network.cut(controller.nodeId, leader.nodeId);
  write();
  site.run(10_000);
  expect(site.keys).toBe(2 * replicas.length);
});

test("a deleted topic is remembered until its objects are gone", () => {
  using site = evicted();
  site.eu.mode = "down";
  site.await(site.broker.topics.delete("t"));
  site.run(3_000);
  site.restartAll();
  site.eu.mode = "healthy";
  site.run(3_000);
  expect([site.keys, site.broker.controller.state.deleted.size]).toEqual([0, 0]);
});

/** Deletes the topic, whose objects' deletions get that answer, and makes another of its name. */
function replaceTopic(site: TieredSite, answer: () => Promise<void>): void {
  const former = new Set(site.eu.objects.keys());
  const remove = site.eu.delete.bind(site.eu);
  site.eu.delete = (key) => (former.has(key) ? answer().then(() => remove(key)) : remove(key));
  site.await(site.broker.topics.delete("t"));
  site.run(2_000);
  site.await(site.broker.topics.create({ name: "t", configs: tiered }));
  site.fill(5);
}

test("a deleted topic whose objects are locked does not keep those of the next", () => {
  using site = evicted();
  const locked = site.keys;
  replaceTopic(site, () => Promise.reject(new Error("AccessDenied")));
  site.untilEvicted();
  site.await(site.broker.topics.delete("t"));
  site.run(3_000);
  expect([site.keys, site.broker.controller.state.deleted.size]).toEqual([locked, 1]);
});

test("disks are freed while a deleted topic's objects take long to go", () => {
  using site = evicted();
  replaceTopic(site, () => site.time.sleep(3_000));
  site.run(3_000);
  const { deleted } = site.broker.controller.state;
  expect([site.offset("earliestLocal"), deleted.size]).toEqual([10, 1]);
  site.until("it is forgotten", () => deleted.size === 0);
});

test("turning it off takes a second word, and it can be turned on again", () => {
  using site = evicted();
  const refused: Record<string, string | null>[] = [
    { "remote.storage.enable": null },
    { "cleanup.policy": "compact" },
    { "retention.ms": "5", "local.retention.ms": "6" },
  ];
  for (const changes of refused)
    expect(site.alter(changes)).toMatchObject({ code: "invalid_config" });
  site.alter({ "remote.storage.enable": "false", "remote.log.delete.on.disable": "true" });
  site.deleted.asked = 60;
  site.fill(5);
  site.run(2_000);
  expect([site.offset("earliest"), site.keys]).toEqual([60, 0]);
  site.alter(tiered);
  site.untilEvicted();
  expect(site.offset("earliest")).toBe(60);
  site.readAll();
});

test("a node without --tier says so, and calls no tiered record deleted", () => {
  using site = evicted();
  expect(site.broker.warnings()).toEqual([]);
  site.hasTier = false;
  site.restartAll();
  expect(site.broker.warnings()).toEqual([expect.stringMatching(/without --tier.*: t$/)]);
  expect(site.offset("earliest")).toBe(0);
  expect(firstRead(site)).toMatchObject({
    ...unavailable,
    detail: expect.stringContaining("--tier"),
  });
});

test("objects follow placement.only", () => {
  using site = evicted(2);
  expect(site.us.objects.size).toBe(0);
  site.alter({ "placement.only": "us" });
  site.fill(5);
  site.until("all have moved", () => site.eu.objects.size === 0);
  site.readAll();
});

test("a leader that has not heard of a new placement.only moves no objects by the former one", () => {
  using site = evicted(3);
  const controller = site.machines[0];
  const first = site.us.hold("put");
  site.alter({ "placement.only": "us" });
  site.until("a move begins in us", () => first.isReached && site.leader === site.machines[1]);
  site.isolate(site.leader!);
  granted(site.await(controller.broker!.topics.alterConfigs("t", { "placement.only": "eu" }))!);
  first.release();
  site.run(5_000);
  // The records and the index of the one that was under way.
  expect(site.us.objects.size).toBeLessThanOrEqual(2);
});

test("a new replica serves the tier, which it has not copied, and uploads to no forbidden bucket", () => {
  using site = evicted(2);
  const newcomer = site.add();
  site.until("it starts", () => newcomer.broker !== null);
  site.run(500);
  site.alter({ "placement.only": "ap" });
  site.until("it leads", () => site.leader === newcomer);
  expect(newcomer.broker!.metrics()["tier_downloaded_bytes_total"]).toBe(0);
  site.fill(5);
  site.run(1_000);
  expect([site.offset("latestTiered"), site.faults.at(-1)]).toEqual([
    59,
    expect.stringContaining("placement.only"),
  ]);
  const failures = () => newcomer.broker!.metrics()["tier_task_failures_total"];
  const before = failures();
  site.until("a round fails", () => failures() > before);
  expect(failures()).toBe(before + 1);
  site.readAll();
});

test("a deposed leader's sweep spares its successor's objects", () => {
  using site = evicted(3);
  const lists = [site.eu.hold("list"), site.us.hold("list")];
  site.await(site.deleteBefore(site.broker, 60));
  site.until("a sweep begins", () => lists[0].isReached);
  // It would end at the first dead one.
  for (const { objects } of [site.eu, site.us]) objects.clear();
  site.isolate(site.leader!);
  site.run(3_000);
  site.network.heal();
  site.run(500);
  site.fill(5);
  site.untilEvicted();
  // Until its claim stands again.
  site.run(2_000);
  for (const { release } of lists) release();
  site.run(1_000);
  site.readAll();
});

test("an upload is not committed in a later term, for another leader may have swept it", () => {
  using site = evicted(3);
  const first = site.leader!;
  const bucket = first.nodeId === 2 ? site.us : site.eu;
  const log = bucket.hold("put");
  site.fill(1);
  site.until("an upload begins", () => log.isReached);
  const index = bucket.hold("put");
  log.release();
  site.alter({ "remote.log.copy.disable": "true" });
  site.run(500);
  site.isolate(first);
  site.run(3_000);
  site.network.heal();
  site.run(1_000);
  site.await(
    site.broker.cluster.reassign([{ ...place, nodes: [...new Set([first.nodeId, 1, 2, 3])] }]),
  );
  site.until("it leads again", () => site.leader === first);
  site.run(500);
  index.release();
  site.run(1_000);
  // The disks are never freed of an object that the manifest names and the bucket lacks.
  site.alter({ "remote.log.copy.disable": "false" });
  site.untilEvicted();
  site.readAll();
});

test("an older copy of the folder leaves alone what was tiered since", () => {
  using site = evicted();
  const [machine] = site.machines;
  const backUp = () => {
    machine.backUp();
    return machine.copies.at(-1)!;
  };
  // Also where its disk has the same records.
  site.alter({ "remote.log.copy.disable": "true" });
  site.fill(10);
  const older = backUp();
  site.alter({ "remote.log.copy.disable": "false" });
  site.untilEvicted();
  site.fill(10);
  site.untilEvicted();
  const newer = backUp();
  for (const copy of [older, newer]) {
    machine.kill();
    machine.replaceFolder(copy);
    site.restartAll();
    site.run(2_000);
  }
  site.readAll();
});

test("a running copy of the folder deletes nothing of the original, until it has been alone for long", () => {
  using site = evicted();
  const [original] = site.machines;
  original.backUp();
  const copy = new Machine(site, 9);
  copy.replaceFolder(original.copies.at(-1)!);
  copy.start();
  site.until("the copy runs", () => copy.broker !== null);
  site.await(copy.broker!.records.deleteRecords("t", 0, 30));
  site.run(5_000);
  site.await(copy.broker!.topics.delete("t"));
  // Not even while the original restarts.
  original.kill();
  site.run(10_000);
  site.restartAll();
  site.readAll();
  expect(site.faults.at(-1)).toContain("A copy of node 1 runs");
  original.kill();
  site.run(900_000);
  copy.kill();
  expect(site.keys).toBe(0);
});

test("a node that was recovered by itself deletes nothing of those that live on without it", () => {
  using site = evicted(3);
  const [recovered, ...others] = site.machines;
  site.isolate(recovered);
  site.run(15_000);
  expect(site.faults.join()).not.toContain("A copy of node");
  const { cluster, controller } = recovered.broker!;
  expect(site.await(cluster.recover(controller.state.clusterId!))).toMatchObject({ ok: true });
  site.until(
    "it goes on",
    () => recovered.recovery > 0 && recovered.broker?.controller.leads === true,
  );
  site.run(2_000);
  // That ends its hold of cleanup.
  recovered.kill();
  recovered.start();
  site.until("it leads again", () => recovered.broker?.controller.leads === true);
  site.run(2_000);
  expect(site.await(recovered.broker!.topics.delete("t"))).not.toHaveProperty("code");
  site.run(2_000);
  // Not even while the others restart.
  for (const machine of others) machine.kill();
  site.run(5_000);
  recovered.kill();
  for (const machine of others) machine.start();
  site.until("the others serve", () => site.brokers.length === 2 && site.leader !== undefined);
  site.readAll();
  expect(site.faults.join()).toContain("a cluster with the same id");
});

test("a listing that strays into another topic deletes nothing there", () => {
  using site = evicted();
  site.await(site.broker.topics.create({ name: "other", configs: tiered }));
  site.run(2_000);
  const { objects } = site.eu;
  const keys = [...objects.keys()];
  spyOn(site.eu, "list").mockResolvedValue({ keys, cursor: null });
  site.await(site.broker.topics.delete("other"));
  site.run(2_000);
  expect([...objects.keys()]).toEqual(keys);
});

test("metadata that has lost remote.storage.enable deletes nothing", () => {
  using site = evicted();
  const { controller } = site.broker;
  const { topicId } = controller.state.topic("t")!;
  const changes = { "remote.storage.enable": null };
  site.await(controller.submit({ kind: "alterConfigs", topicId, changes }));
  site.run(2_000);
  site.readAll();
  expect(site.faults[0]).toContain("remote.log.delete.on.disable");
});

test("a seed keeps every promise", () => {
  expect(simulateTier(1)).toBeGreaterThan(20);
});

test("a seed keeps every promise while disks fail to read", () => {
  expect(simulateTier(23, { readErrors: true })).toBeGreaterThan(20);
});

test("blocks are filled though the disk gives short pages: a reader of the tier pays a request for each", () => {
  using site = new TieredSite(1, 1, { "remote.storage.enable": "false" });
  site.fill(8);
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const { fetch } = Reader.prototype;
  using _ = spyOn(Reader.prototype, "fetch").mockImplementation(function (this: Reader, from, end) {
    return fetch.call(this, { ...from, maxBytes: 1 }, end);
  });
  site.alter(tiered);
  site.untilEvicted();
  const indexes = [...site.eu.objects].filter(([key]) => key.endsWith(".index"));
  const blocks = indexes.flatMap(([, index]) => decodeIndex(index));
  expect(blocks.map(({ nextOffset }) => nextOffset)).toEqual([6, 12, 16]);
  site.readAll();
});

test("of a crowd of searches in a partition's tier, one holds a block", () => {
  using site = evicted();
  const turn = Promise.withResolvers<{ offset: number; timestamp: number }>();
  using find = spyOn(LargeBatches.prototype, "find").mockReturnValue(turn.promise);
  const search = () => site.broker.records.listOffsets([{ ...place, at: { timestamp: 35 } }]);
  const all = Promise.all(Array.from({ length: 50 }, search));
  site.run(1_000);
  expect(find).toHaveBeenCalledTimes(1);
  turn.resolve({ offset: 33, timestamp: 35 });
  expect(site.await(all)?.filter(([one]) => one.ok && one.offset === 33)).toHaveLength(50);
});

test("a search in the tier asks for its block again only if it had to wait for its turn", () => {
  using block = spyOn(TierReader.prototype, "block");
  using site = evicted();
  const search = () => site.broker.records.listOffsets([{ ...place, at: { timestamp: 35 } }]);
  site.await(search());
  expect(block).toHaveBeenCalledTimes(1);
  site.await(Promise.all([search(), search()]));
  expect(block).toHaveBeenCalledTimes(1 + 3);
});
