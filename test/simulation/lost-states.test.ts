// The only replica of a log that was cut, whose saved state the disk loses or damages. Whole nodes in virtual time.

import { describe, expect, spyOn, test } from "bun:test";

import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { granted } from "../../src/errors.ts";
import { rowKinds } from "../../src/journal/control-rows.ts";
import { storageFault } from "../../src/journal/disk.ts";
import { MemoryDisk } from "../../src/journal/memory-disk.ts";
import { Levels } from "../../src/levels.ts";
import { valuesIn } from "../broker/batches.ts";
import { at, fetchOf } from "../broker/requests.ts";
import { beginTransaction, keyedBatch } from "../mirror/sites.ts";
import { place, TieredSite } from "../tier/tiered-site.ts";
import type { Machine } from "./controller/machine.ts";
import { Site } from "./controller/site.ts";

const stateWrites = ({ store }: Machine) =>
  store
    .flushes()
    .filter(({ heads }) => heads.some(({ kind, log }) => kind === rowKinds.part && log > 0));
const filesOf = ({ store }: Machine, prefix = "state-copy-") =>
  [...store.disk.files.keys()].filter((name) => name.startsWith(prefix));

const faults = {
  "its write is lost": (node: Machine) => stateWrites(node).at(-1)!.zero(),
  "a bit of it flips": (node: Machine) => void node.store.flipStates(),
};

function restart(site: Site, node: Machine): void {
  node.kill();
  node.start();
  expect(site.waitFor(() => node.broker !== null, 60_000)).toBe(true);
  site.run(3_000);
}

/** Node 1 is down, and the bucket alone has the records of so many uploads. */
function tiered(uploads: number, nodes = 1): TieredSite {
  const site = new TieredSite(1, nodes);
  for (let i = 0; i < uploads; i++) {
    site.fill(3);
    site.untilEvicted();
  }
  site.fill(1);
  site.machines[0].kill();
  return site;
}

function expectWhole(site: TieredSite): void {
  expect(site.offset("earliest")).toBe(0);
  const { size } = site.acknowledged;
  site.fill(1);
  expect(site.acknowledged.size).toBe(size + 2);
  site.readAll();
}

describe.each(Object.entries(faults))("the newest saved state, when %s", (_, harm) => {
  test.each([1, 2])("costs nothing of a tier of %d uploads", (uploads) => {
    using site = tiered(uploads);
    const [node] = site.machines;
    harm(node);
    restart(site, node);
    expectWhole(site);
    expect(filesOf(node)).toHaveLength(1);
  });

  test("costs nothing where other nodes have no replica", () => {
    using site = tiered(2, 2);
    harm(site.machines[0]);
    restart(site, site.machines[0]);
    expectWhole(site);
  });

  test("is saved anew, so that the copy may be lost next", () => {
    using site = tiered(2);
    const [node] = site.machines;
    harm(node);
    restart(site, node);
    site.alter({ "local.retention.bytes": "1000000" });
    site.fill(2);
    node.kill();
    node.store.disk.files.delete(filesOf(node)[0]);
    restart(site, node);
    expectWhole(site);
  });

  test("is reported where its copy is damaged too, until that is put back", () => {
    using site = tiered(1);
    const [node] = site.machines;
    const warnings = () => site.broker.warnings().filter((one) => /saved states/.test(one));
    const [copy] = filesOf(node);
    harm(node);
    node.store.disk.flip(copy, 12);
    restart(site, node);
    const { size } = site.acknowledged;
    site.fill(1);
    expect(site.acknowledged.size).toBe(size);
    expect(warnings()).toEqual([expect.stringMatching(/t-0.*--accept-loss/)]);
    expect(site.broker.replicasWithDamage).toBe(1);

    node.store.disk.flip(copy, 12);
    restart(site, node);
    expectWhole(site);
    expect([...warnings(), ...filesOf(node, "state-lost-")]).toEqual([]);
  });

  test("comes from the leader where there are peers, which keep no copies", () => {
    using site = tiered(2, 3);
    const [node] = site.machines;
    harm(node);
    restart(site, node);
    site.await(site.write(site.broker));
    site.run(60_000);
    expectWhole(site);
    expect(site.machines.flatMap((one) => filesOf(one, "state-"))).toEqual([]);
  });
});

test.each([1, 2])(
  "a recovery gives up a state that is lost with its copy, in a cluster of %d",
  (nodes) => {
    using site = tiered(2, nodes);
    const [node] = site.machines;
    const { configure } = site;
    if (nodes === 1)
      site.configure = (options) => ({
        ...configure(options),
        peer: options.peer!,
        network: options.network!,
      });
    node.store.flipStates();
    for (const copy of filesOf(node)) node.store.disk.files.delete(copy);
    restart(site, node);
    const [end, keys] = [site.acknowledged.size, [...site.eu.objects.keys()]];
    const appends = [{ ...place, batch: keyedBatch(["a1"]) }];
    const how = { acks: "all", timeoutMs: 3_000, trusted: false } as const;
    expect(site.await(site.broker.records.produce({ ...how, appends }))).toMatchObject([
      { detail: expect.stringContaining("cluster recover --accept-loss") },
    ]);

    const { cluster, controller } = site.brokers.at(-1)!;
    expect(site.await(cluster.recover(controller.state.clusterId!))).toMatchObject({
      partitions: [{ topic: "t", best: { nextOffset: end } }],
    });
    site.run(10_000);
    restart(site, node);
    expect(site.await(site.read(site.broker, end - 2))).toBeGreaterThanOrEqual(end);
    site.fill(3);
    site.untilEvicted();
    expect(site.offset("latest")).toBe(end + offsetsPassedOver + 6);
    expect(filesOf(node, "state-lost-")).toEqual([]);
    site.run(60_000);
    expect(keys).not.toEqual([]);
    expect([...site.eu.objects.keys()]).toEqual(expect.arrayContaining(keys));
  },
);

test.each([3, 4])("a recovery that gives up a state deletes no object, in level %d", (level) => {
  using _ = spyOn(Levels.prototype, "writes").mockImplementation((__, since) => since <= level);
  // As in the release whose sole voters tiered in level 3.
  using _tiers = spyOn(Levels.prototype, "refusal").mockReturnValue(null);
  using site = new TieredSite(1, 2);
  const [node] = site.machines;
  site.fill(3);
  site.untilEvicted();
  // The log keeps the entries of this upload, whose writer made the first one too.
  site.alter({ "local.retention.bytes": "-2" });
  site.fill(12);
  site.until("a second object is named", () => site.broker.metrics()["tier_objects"] === 2);
  node.kill();
  node.store.flipStates();
  for (const copy of filesOf(node)) node.store.disk.files.delete(copy);
  const keys = [...site.eu.objects.keys()].slice(0, 2);
  restart(site, node);
  site.fill(1);
  const { cluster, controller } = site.broker;
  expect(site.await(cluster.recover(controller.state.clusterId!))).toMatchObject({ ok: true });
  site.run(10_000);
  // The start that met damage holds cleanup.
  restart(site, node);
  site.fill(1);
  site.run(60_000);
  expect(site.offset("latest")).toBeGreaterThan(offsetsPassedOver);
  expect([...site.eu.objects.keys()]).toEqual(expect.arrayContaining(keys));
  expect(site.offset("earliest")).toBe(level === 3 ? 6 : 0);
  if (level === 3) return;
  expect(site.await(site.read(site.broker, 0))).toMatchObject({ code: "storage_damaged" });
  site.await(site.deleteBefore(site.broker, 6));
  expect(site.await(site.read(site.broker, 6))).toBeGreaterThan(6);
});

test("aborted records stay hidden in the tier when a recovery has given up the state", () => {
  using site = new TieredSite(1, 2, {
    "remote.log.copy.disable": "true",
    "local.retention.bytes": "-2",
  });
  const [node] = site.machines;
  for (const outcome of ["abort", "commit"] as const)
    site.await(site.await(beginTransaction(site.broker, outcome))!.end(outcome));
  site.fill(3);
  site.alter({ "remote.log.copy.disable": "false", "local.retention.bytes": "100" });
  site.until("both have left the disk", () => site.offset("earliestLocal")! >= 4);
  site.run(1_000);
  node.kill();
  node.store.flipStates();
  for (const copy of filesOf(node)) node.store.disk.files.delete(copy);
  restart(site, node);
  site.fill(1);
  const { cluster, controller } = site.broker;
  expect(site.await(cluster.recover(controller.state.clusterId!))).toMatchObject({ ok: true });
  site.run(10_000);
  const firstValues = () =>
    [0, 2].map((offset) => {
      const read = granted(site.await(site.broker.records.fetch(fetchOf("t", at(0, offset, 1))))!);
      return visibleBatches(granted(read.partitions[0])).flatMap((batch) => valuesIn(batch));
    });
  // The log has kept the entry that names their object.
  expect(firstValues()).toEqual([[], ["commit"]]);
  site.alter({ "local.retention.bytes": "0" });
  site.run(5_000);
  restart(site, node);
  expect(firstValues()).toEqual([[], ["commit"]]);
}, 60_000);

test("a copy that a crash has torn is not relied on", () => {
  using site = tiered(1);
  const [node] = site.machines;
  const [copy] = filesOf(node);
  node.store.disk.files.get(copy)!.length -= 1;
  restart(site, node);
  site.alter({ "local.retention.bytes": "1000000" });
  site.fill(1);
  site.await(site.broker.records.deleteRecords("t", 0, (site.deleted.asked = 1)));
  site.fill(1);
  node.kill();
  node.store.flipStates();
  restart(site, node);
  expect(site.offset("earliest")).toBe(1);
  site.readAll();
});

test("a copy on a bad sector counts as lost, so that the loss can be accepted", () => {
  using site = tiered(1);
  const [node] = site.machines;
  node.store.flipStates();
  const cause = Object.assign(new Error("i/o error"), { code: "EIO" });
  using read = spyOn(MemoryDisk.prototype, "read");
  read.mockImplementation(function (this: MemoryDisk, name, position, length) {
    if (name.startsWith("state-copy-")) return Promise.reject(storageFault("read", cause));
    return Promise.resolve(this.files.get(name)?.read(position, length) ?? new Uint8Array(0));
  });
  restart(site, node);
  site.fill(1);
  expect(filesOf(node, "state-lost-")).toHaveLength(1);
});

test("a copy goes with its topic", () => {
  using site = tiered(1);
  const [node] = site.machines;
  restart(site, node);
  site.await(site.broker.topics.delete("t"));
  site.until("the copy is deleted", () => filesOf(node).length === 0);
});

test.each([1, 2])("a compacted topic has a copy that pass %d has not gone beyond", (passes) => {
  using site = new Site(1);
  site.configure = (options) => ({ ...options, peer: null, network: undefined });
  const node = site.add();
  site.waitFor(() => node.broker !== null, 60_000);
  const configs = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1000" };
  site.await(node.broker!.topics.create({ name: "t", configs }));
  const append = (value: string) => {
    const appends = [{ ...place, batch: keyedBatch([value]) }];
    const how = { acks: "all", timeoutMs: 3_000, trusted: false } as const;
    return site.await(node.broker!.records.produce({ ...how, appends }))?.[0].ok;
  };
  for (let pass = 0; pass < passes; pass++) {
    for (const value of ["a1", "a2", "b1"]) append(value);
    site.run(700_000);
  }
  for (const value of ["c1", "c2"]) append(value);
  node.kill();
  const { replica, cleaned } = node.replicas().at(-1)!;
  const [[number, index]] = filesOf(node).map((name) => name.split("-").slice(2).map(Number));
  expect<number>(cleaned.offset).toBe(3 * passes);
  expect(number).toBe(replica);
  expect(index).toBeGreaterThanOrEqual(cleaned.index);
});
