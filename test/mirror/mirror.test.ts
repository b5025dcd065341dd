import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { committedOf, configsOf, startOffsetsOf } from "../../src/mirror/clients.ts";
import { exchanges } from "../../src/mirror/protocol.ts";
import { clients } from "../../src/mirror/source.ts";
import { anonymous } from "../../src/authorize.ts";
import type { LeasedRecord, LeaseRequest } from "../../src/broker/shares.ts";
import { granted, refuse } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { appendPage } from "../../src/mirror/pages.ts";
import { changeOwner, logOf, setSeals } from "../../src/mirror/site.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { encodeCommand } from "../../src/partition/entry-meta.ts";
import { entryKinds, type LogEntry } from "../../src/journal/journal.ts";
import { writeEmptyBatch } from "../../src/records/batch-builder.ts";
import { batchHeaderBytes, field, stampBatch, stampCrc } from "../../src/records/batch-layout.ts";
import { aclText, addAcls, findAcls, removeAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { nextTurn, sleep } from "../../src/world.ts";
import { batchOf } from "../broker/batches.ts";
import { produce } from "../broker/requests.ts";
import { aclOf } from "../security/secure-node.ts";
import { loadShares, usualLease, valuesOf } from "../shares/queue.ts";
import { simulate } from "./simulation.ts";
import { beginTransaction, keyedBatch, Sites, type Site } from "./sites.ts";

setDefaultTimeout(120_000);
await loadShares();

async function twoSites(configs = {}) {
  const sites = new Sites();
  const { world } = sites;
  const [a, b] = [await sites.add("a", 1, ["eu"]), await sites.add("b", 1, ["us"])];
  granted(await world.until(a.broker.topics.create({ name: "t", partitions: 2, configs })));
  return { sites, world, a, b };
}

async function mirrored() {
  const all = await twoSites();
  await write(all.a, "a", "b");
  await all.b.mirror(all.a);
  await all.world.run(3_000);
  return all;
}

async function write({ cluster, broker }: Site, ...values: string[]) {
  const [outcome] = await cluster.until(broker.records.produce(produce("t", keyedBatch(values))));
  return outcome.ok ? outcome.baseOffset : outcome.code;
}

const partsOf = ({ cluster: { world }, broker, security }: Site) => ({
  world,
  broker,
  security,
  warn: () => undefined,
});
const stateOf = ({ broker }: Site) => broker.controller.state.topic("t")!;
const committed = async (site: Site) =>
  (await site.cluster.until(committedOf(partsOf(site), "g")))[0]?.offset;

async function commit(site: Site, offset: number): Promise<void> {
  const topics = [
    {
      topic: "t",
      topicId: stateOf(site).topicId,
      partitions: [{ partition: 0, offset, leaderEpoch: 9, metadata: "" }],
    },
  ];
  const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  granted(
    await site.cluster.until(
      site.broker.groups.ask<"commitOffsets">(
        { kind: "commitOffsets", groupId: "g", topics, ...nobody },
        { where: "anywhere" },
      ),
    ),
  );
}

test("a copy begins at the log start, leaves aborted records out and ends before open ones", async () => {
  const { world, a, b } = await twoSites();
  await write(a, "a");
  await write(a, "b", "c");
  await world.until(a.broker.records.deleteRecords("t", 0, 2));
  await world.until((await world.until(beginTransaction(a.broker, "no"))).end("abort"));
  await world.run(100);
  const open = await world.until(beginTransaction(a.broker, "yes"));
  await b.mirror(a);
  await world.run(2_000);
  expect(await b.read()).toEqual(["2 c"]);
  await world.until(open.end("commit"));
  await world.run(1_000);
  expect(await b.read()).toEqual(["2 c", "5 yes"]);
});

test("the holes of compaction are copied, and the copy is compacted in turn", async () => {
  const { world, a, b } = await twoSites({
    "cleanup.policy": "compact",
    "max.compaction.lag.ms": "1000",
  });
  for (const values of [["a1"], ["b1", "a2", "c1", "a3"], ["a4"], ["a5"]])
    await write(a, ...values);
  await world.run(60_000);
  await b.mirror(a);
  await world.run(2_000);
  expect(await b.read()).toEqual(["1 b1", "3 c1", "6 a5"]);
  await write(a, "b2");
  await world.run(60_000);
  expect(await b.read()).toEqual(["3 c1", "6 a5", "7 b2"]);
});

test("a copy crosses a hole of more than 31 bits, and retention passes it", async () => {
  const { sites, world, b } = await mirrored();
  await world.until(b.mirrors.delete("m"));
  const page = { problem: null, batches: [], nextOffset: 2 ** 33, logStartOffset: 0 };
  const log = logOf(partsOf(b), stateOf(b), 0);
  await world.until(appendPage(partsOf(b), { log, epoch: 0, offset: 2 }, page));
  await world.until(b.mirrors.promote("m", b.endpoint));
  await write(b, "c");
  const c = await sites.add("c", 3);
  await c.mirror(b);
  await world.run(4_000);
  expect(await c.read()).toEqual(["0 a", "1 b", `${2 ** 33} c`]);
  await world.until(b.broker.topics.alterConfigs("t", { "retention.ms": "1000" }));
  await world.run(2_000);
  for (const { broker } of c.cluster.nodes) await world.until(broker.runRetention());
  expect(await c.read()).toEqual([]);
});

/** Checking a batch takes 200 ms, as a large page does. */
function slowChecks({ broker, cluster }: Site) {
  const { large } = broker.forMirrors;
  const check = large.check.bind(large);
  return spyOn(large, "check").mockImplementation((batch, rules) =>
    sleep(cluster.world, 200).then(() => check(batch, rules)),
  );
}

test("the next page is asked for before the last is committed, by a sample of that one", async () => {
  const { sites, world, a, b } = await mirrored();
  const log = logOf(partsOf(b), stateOf(b), 0);
  slowChecks(b);
  const asked: object[] = [];
  sites.onFetch = ({ positions }) => {
    const { offset, sample } = positions.find(({ partition }) => partition === 0)!;
    if (offset > 2) asked.push({ offset, sample, committed: log.bounds().highWatermark });
  };
  await write(a, "c", "d");
  await world.run(1_000);
  const sample = { offset: 3, timestamp: 1_700_000_000_000 };
  expect(asked[0]).toEqual({ offset: 4, sample, committed: 2 });
});

test("behind a page that failed, a copy goes on at its log's end while the source still grows", async () => {
  const { sites, world, a, b } = await mirrored();
  sites.delayMs = 700;
  slowChecks(b).mockImplementationOnce(() =>
    sleep(world, 200).then(() => refuse("overloaded", "once")),
  );
  for (let i = 0; i < 20; i++) {
    await write(a, `${i}`);
    await world.run(500);
  }
  const [copy, all] = [await b.read(), await a.read()];
  expect(copy.length).toBeGreaterThan(10);
  expect(copy).toEqual(all.slice(0, copy.length));
});

test("a page of many batches leaves turns to the node's other clients", async () => {
  const { world, b } = await mirrored();
  const batches = Array.from({ length: 1_000 }, (_, at) => {
    const { bytes } = keyedBatch(["x"]);
    stampBatch(bytes, 0, { baseOffset: 2 + at, leaderEpoch: 1 });
    return bytes;
  });
  const page = { problem: null, batches, nextOffset: 1_002, logStartOffset: 0 };
  const log = logOf(partsOf(b), stateOf(b), 0);
  const appends = spyOn(log, "append").mock.calls;
  const appended = appendPage(partsOf(b), { log, epoch: 0, offset: 2 }, page);
  const othersTurn = async (): Promise<number> => {
    while (appends.length === 0) await nextTurn(world);
    return appends.length;
  };
  expect(await world.until(othersTurn())).toBeLessThanOrEqual(500);
  await world.until(appended);
  expect(log.bounds().highWatermark).toBe(1_002);
});

test("configs and partitions follow the owner, deletions do not", async () => {
  const { world, a, b } = await mirrored();
  for (const site of [b, a]) {
    const outcomes = [
      await world.until(site.broker.topics.addPartitions("t", 3)),
      await world.until(site.broker.topics.alterConfigs("t", { "retention.ms": "-1" })),
    ];
    for (const one of outcomes)
      expect(one).toMatchObject(site === a ? { name: "t" } : { code: "topic_is_mirrored" });
  }
  await world.run(3_000);
  expect(b.broker.topics.named("t")).toMatchObject({ partitions: 3, retentionMs: null });
  await world.until(a.broker.topics.delete("t"));
  await world.until(a.broker.topics.create({ name: "t" }));
  for (const value of "xyz") await write(a, value);
  await world.run(3_000);
  expect(await b.read()).toEqual(["0 a", "1 b"]);
  expect(b.mirrors.list()[0].problems[0].detail).toContain("last copy of the old records");
});

test("placement.only keeps records from a target outside it", async () => {
  const { world, a, b } = await mirrored();
  const configs = { "placement.only": "eu" };
  granted(await world.until(a.broker.topics.alterConfigs("t", configs)));
  granted(await world.until(a.broker.topics.create({ name: "t2", configs })));
  await write(a, "c");
  await world.run(3_000);
  expect(await b.read()).toEqual(["0 a", "1 b"]);
  expect(b.broker.topics.named("t2")).toBeNull();
  expect(b.mirrors.list()[0].problems.map(({ topic }) => topic)).toEqual(["t", "t2"]);
});

test("offsets are held back to the copy's end, and ACLs to its names", async () => {
  const { world, a, b } = await mirrored();
  const acls = [
    aclOf("x", "read", "topic", "*"),
    aclOf("x", "read", "group", "g*"),
    aclOf("x", "alter", "cluster"),
  ];
  await world.until(addAcls(a.security, theNode, acls));
  await world.until(addAcls(b.security, theNode, [aclOf("y", "read", "topic", "t")]));
  await commit(a, 7);
  await world.run(7_000);
  expect(await committed(b)).toBe(2);
  expect(findAcls(b.security, { principal: "User:x" }).map(aclText)).toEqual([
    "allow User:x read group literal g from *",
    "allow User:x read topic literal t from *",
  ]);
  await world.until(removeAcls(a.security, theNode, acls));
  await commit(a, 1);
  await world.run(7_000);
  expect(await committed(b)).toBe(2);
  expect(findAcls(b.security, {})).toMatchObject([{ principal: "User:y" }]);
});

/** Without `from` as Kafka's clients do: a topic that is new to the group is begun at its end. */
async function lease({ cluster, broker }: Site, more: Partial<LeaseRequest> = {}) {
  const shares = await broker.shares();
  return granted(await cluster.until(shares.lease({ ...usualLease, from: undefined, ...more })))
    .records;
}

async function ack({ cluster, broker }: Site, records: readonly LeasedRecord[]) {
  const settlements = records.map((one) => ({ lease: one.lease, type: "ack" }) as const);
  const shares = await broker.shares();
  return granted(await cluster.until(shares.settle({ groupId: "workers", settlements }))).outcomes;
}

const ackNext = async (site: Site) =>
  ack(site, await lease(site, { from: "earliest", maxRecords: 1 }));
const startOffset = async (site: Site) =>
  (await site.cluster.until(startOffsetsOf(partsOf(site), "workers"))).at(0)?.offset;

async function switchTo(site: Site): Promise<void> {
  await site.cluster.until(site.mirrors.switchOver("m", site.endpoint));
  await site.cluster.eventually("the takeover", () => site.owner!.other === null);
}

async function beginAt({ cluster, broker }: Site, groupId: string, value: string) {
  const changes = [{ name: "share.auto.offset.reset", value }];
  const request = { kind: "alterConfigs", groupId, changes, validateOnly: false } as const;
  granted(await cluster.until(broker.groups.ask<"alterConfigs">(request, { where: "anywhere" })));
}

/** Of the one member of "workers": 0 joins, -1 leaves. */
async function heartbeat({ cluster, broker }: Site, memberEpoch: number) {
  const member = { groupId: "workers", memberId: "m", clientId: "", clientHost: "", rackId: null };
  const request = { kind: "shareHeartbeat", ...member, memberEpoch, topics: ["own"] } as const;
  granted(await cluster.until(broker.groups.ask<"shareHeartbeat">(request, { where: "anywhere" })));
}

test("a queue goes on at its oldest unfinished record after a switch, and after the switch back", async () => {
  const { world, a, b } = await mirrored();
  await world.until(addAcls(a.security, theNode, [aclOf("x", "read", "group", "w*")]));
  await write(a, "c", "d");
  await ack(a, (await lease(a, { from: "earliest", maxRecords: 2 })).slice(0, 1));
  await switchTo(b);
  const leased = await lease(b);
  expect(valuesOf(leased)).toEqual(["b", "c", "d"]);
  expect(findAcls(b.security, {})).toMatchObject([{ name: "workers" }]);
  await ack(b, leased.slice(0, 2));
  await write(b, "e");
  await world.run(3_000);
  await switchTo(a);
  expect(valuesOf(await lease(a))).toEqual(["d", "e"]);
});

test("a queue is held back to the copy's end, and does not move back", async () => {
  const { sites, world, a, b } = await mirrored();
  sites.lostVerb = "fetch";
  await world.run(2_000);
  await write(a, "c");
  await ack(a, await lease(a, { from: "earliest" }));
  await world.run(7_000);
  expect([await startOffset(a), await startOffset(b)]).toEqual([3, 2]);
  const start = { topicId: stateOf(a).topicId, partition: 0, startOffset: 1 };
  granted(await world.until((await a.broker.shares()).setOffsets("workers", [start])));
  await world.run(7_000);
  expect(await startOffset(b)).toBe(2);
});

test("a queue with members at the target is not moved, nor left at the end", async () => {
  const { world, a, b } = await mirrored();
  await heartbeat(b, 0);
  await ackNext(a);
  await world.run(7_000);
  expect([await startOffset(b), b.mirrors.list()[0].problems]).toEqual([0, []]);
  await heartbeat(b, -1);
  await world.run(7_000);
  expect(await startOffset(b)).toBe(1);
});

test("a queue that has begun at the end of the copy skips nothing after a switch", async () => {
  const { a, b } = await mirrored();
  expect(await lease(b)).toEqual([]);
  await ackNext(a);
  await switchTo(b);
  expect(valuesOf(await lease(b))).toEqual(["b"]);
});

test("a switch tells of a queue whose members keep it ahead of the source's", async () => {
  const { a, b } = await mirrored();
  expect(await lease(b)).toEqual([]);
  await ackNext(a);
  await b.cluster.until(b.mirrors.switchOver("m", b.endpoint));
  await heartbeat(b, 0);
  await b.cluster.eventually("the report", () => b.mirrors.list()[0].problems.length > 0);
  expect(b.mirrors.list()[0].problems[0].detail).toMatch(/workers.* skips .*t-0 .*offset 1/);
  expect(await write(b, "c")).toBe(2);
});

test("a queue that is behind the copy's log start goes on there", async () => {
  const { world, a, b } = await mirrored();
  await write(a, "c");
  await world.run(1_000);
  granted(await world.until(logOf(partsOf(b), stateOf(b), 0).here!.deleteRecords(2)));
  await ackNext(a);
  await switchTo(b);
  expect(valuesOf(await lease(b))).toEqual(["c"]);
});

test("a queue whose id is a consumer group's at the target holds up no other, and no switch", async () => {
  const { world, a, b } = await mirrored();
  await commit(b, 0);
  await lease(a, { groupId: "g", from: "earliest" });
  await beginAt(a, "workers", "earliest");
  await world.run(7_000);
  const { problems } = b.mirrors.list()[0];
  await switchTo(b);
  expect(problems).toMatchObject([{ detail: expect.stringContaining("g is not a share group") }]);
  expect(await write(b, "c")).toBe(2);
  expect(valuesOf(await lease(b))).toEqual(["a", "b", "c"]);
  await world.run(3_000);
  expect(b.mirrors.list()[0].problems).toEqual([]);
});

test("a switch waits for a queue that cannot be set just now", async () => {
  const { world, a, b } = await mirrored();
  await ackNext(a);
  const away = spyOn(await b.broker.shares(), "setOffsets").mockResolvedValue(
    refuse("coordinator_not_available", "away"),
  );
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(7_000);
  expect(await write(b, "c")).toBe("topic_is_mirrored");
  away.mockRestore();
  await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  expect(valuesOf(await lease(b))).toEqual(["b"]);
});

test("copying a queue ends no lease of the target's own topics", async () => {
  const { world, a, b } = await mirrored();
  granted(await world.until(b.broker.topics.create({ name: "own" })));
  await world.until(b.broker.records.produce(produce("own", keyedBatch(["x"]))));
  const leased = await lease(b, { topics: ["own"], from: "earliest" });
  await ackNext(a);
  await world.run(7_000);
  expect(await ack(b, leased)).toEqual([null]);
});

test("a queue that is to begin at the earliest record does so at the new owner", async () => {
  const { world, a, b } = await mirrored();
  for (const groupId of ["workers", "set here"]) await beginAt(a, groupId, "earliest");
  await beginAt(a, "late", "latest");
  await beginAt(b, "set here", "latest");
  await switchTo(b);
  expect(valuesOf(await lease(b))).toEqual(["a", "b"]);
  const configs = ["late", "set here"].map((groupId) => configsOf(partsOf(b), groupId));
  expect(await world.until(Promise.all(configs))).toEqual([
    [],
    [["share.auto.offset.reset", "latest"]],
  ]);
});

test("a source tells of a queue what the mirror's key may see, or nothing if it is older", async () => {
  const { world, a } = await mirrored();
  await beginAt(a, "workers", "earliest");
  await ackNext(a);
  const toldWithout = async (right: string) => {
    using _ = spyOn(a.security, "allows").mockImplementation((_caller, action) => action !== right);
    const { shares } = await world.until(
      clients({ ...partsOf(a), caller: anonymous }, { topics: "t" }),
    );
    return [shares!.groups.length, shares!.fromEarliest.length];
  };
  expect(await toldWithout("read")).toEqual([0, 1]);
  expect(await toldWithout("describe")).toEqual([0, 1]);
  expect(await toldWithout("describe_configs")).toEqual([1, 0]);
  expect(exchanges.clients.answer({ groups: [], acls: null }, "clients").shares).toBeNull();
});

test("a target without share groups yet takes a topic over without its queue", async () => {
  const { a, b } = await mirrored();
  await ackNext(a);
  using _ = spyOn(b.broker.levels, "refusal").mockImplementation((_what, since) =>
    since > 2 ? refuse("unsupported_version", "level 2") : null,
  );
  await switchTo(b);
});

test("a switch waits for an open transaction, and a third cluster follows through it", async () => {
  const { sites, world, a, b } = await mirrored();
  const c = await sites.add("c");
  await c.mirror(a);
  const open = await world.until(beginTransaction(a.broker, "late", 1));
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(2_500);
  expect(
    await world.until(setSeals(partsOf(a), stateOf(a), { epoch: 1, sealed: true })),
  ).toBeNull();
  expect([await write(a, "x"), await write(b, "x")]).toEqual([
    "topic_is_mirrored",
    "topic_is_mirrored",
  ]);
  await commit(a, 1);
  await world.until(open.end("commit"));
  await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  expect([await write(b, "c"), await committed(b)]).toEqual([2, 1]);
  await world.run(6_000);
  for (const site of [a, b, c])
    expect([await site.read(), await site.read(1)]).toEqual([["0 a", "1 b", "2 c"], ["0 late"]]);
});

test("a switch leaves out what the source only mirrors", async () => {
  const { sites, world, b } = await mirrored();
  const c = await sites.add("c");
  await c.mirror(b, "n");
  await world.run(3_000);
  expect(await world.until(c.mirrors.switchOver("n", c.endpoint))).toMatchObject({ topics: [] });
});

test("a target that is behind catches up first, also when both clusters lose power", async () => {
  const { sites, world, a, b } = await mirrored();
  sites.lostVerb = "fetch";
  await world.run(2_000);
  await write(a, "c");
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(4_000);
  for (const site of [a, b]) {
    site.kill(site.cluster.node(1));
    await world.until(site.start(site.cluster.node(1)));
    expect(await write(site, "x")).toBe("topic_is_mirrored");
  }
  sites.lostVerb = "";
  await world.run(5_000);
  expect(await write(b, "d")).toBe(3);
});

test("the source takes writes until a switch has little left to copy", async () => {
  const { sites, world, a, b } = await mirrored();
  sites.lostVerb = "fetch";
  await world.run(2_000);
  await write(a, ...Array.from({ length: 2_000 }, () => "x"));
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(4_000);
  expect(await write(a, "y")).toBe(2_002);
  sites.lostVerb = "";
  await world.run(5_000);
  expect(await write(b, "z")).toBe(2_003);
});

test("a cluster keeps its own topic whatever its source claims", async () => {
  const { sites, world, a, b } = await mirrored();
  sites.lostVerb = "release";
  await a.mirror(b);
  await world.until(b.mirrors.promote("m", b.endpoint));
  await world.run(5_000);
  expect(await write(a, "c")).toBe(2);
  expect(b.mirrors.list()[0].problems).toMatchObject([{ topic: "t" }]);
});

test("a topic that was taken over is not given back on the source's word", async () => {
  const { sites, world, a, b } = await mirrored();
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(5_000);
  sites.lostVerb = "release";
  await world.until(a.mirrors.promote("m", a.endpoint));
  await world.run(5_000);
  expect(await write(b, "c")).toBe(2);
  sites.lostVerb = "";
  await world.run(5_000);
  expect(await b.read(0, "t.diverged-2")).toEqual(["2 c"]);
});

test.each([0, 1, 3])(
  "a source that has lost a record and taken %d others is neither followed nor stopped",
  async (count) => {
    const { world, a, b } = await mirrored();
    a.isCutOff = true;
    await world.run(2_000);
    const { bytes } = batchOf({ value: "lost", timestamp: 1_700_000_000_001 });
    stampBatch(bytes, 0, { baseOffset: 2, leaderEpoch: 1 });
    const page = { problem: null, batches: [bytes], nextOffset: 3, logStartOffset: 0 };
    const log = logOf(partsOf(b), stateOf(b), 0);
    await world.until(appendPage(partsOf(b), { log, epoch: 0, offset: 2 }, page));
    for (let i = 0; i < count; i++) await write(a, "other");
    a.isCutOff = false;
    await world.run(4_000);
    expect(await b.read()).toEqual(["0 a", "1 b", "2 lost"]);
    await world.until(b.mirrors.switchOver("m", b.endpoint));
    await world.run(4_000);
    expect(await write(a, "x")).toBe(2 + count);
    expect(b.mirrors.list()[0].problems[0].detail).toContain("The source has lost records");
  },
);

test("a source's batch is no larger than a client's", async () => {
  const { world, b } = await mirrored();
  const { bytes } = keyedBatch(["x".repeat(limits.requestBodyBytesMax)]);
  stampBatch(bytes, 0, { baseOffset: 2, leaderEpoch: 1 });
  const page = { problem: null, batches: [bytes], nextOffset: 3, logStartOffset: 0 };
  const log = logOf(partsOf(b), stateOf(b), 0);
  const appended = appendPage(partsOf(b), { log, epoch: 0, offset: 2 }, page);
  expect(await world.until(appended.catch(String))).toContain("Cannot copy");
});

test("a source's batch must hold readable records, whatever its CRC says", async () => {
  const { world, b } = await mirrored();
  const [garbage, notGzip, twice, flipped] = [1, 2, 3, 4].map(() => keyedBatch(["x", "y"]).bytes);
  garbage.fill(0xff, batchHeaderBytes);
  notGzip[field.attributes + 1] = 1;
  // The first record's offset delta becomes 1.
  twice[batchHeaderBytes + 3] = 2;
  const empty = new Uint8Array(batchHeaderBytes);
  writeEmptyBatch(empty, 2);
  for (const bytes of [garbage, notGzip, twice]) stampCrc(bytes, 0);
  flipped[flipped.length - 2] ^= 1;
  const log = logOf(partsOf(b), stateOf(b), 0);
  for (const bytes of [garbage, notGzip, twice, empty, flipped]) {
    stampBatch(bytes, 0, { baseOffset: 2, leaderEpoch: 1 });
    const page = { problem: null, batches: [bytes], nextOffset: 4, logStartOffset: 0 };
    const appended = appendPage(partsOf(b), { log, epoch: 0, offset: 2 }, page);
    expect(await world.until(appended.catch(String))).toContain("Cannot");
    expect(log.bounds().logEndOffset).toBe(2);
  }
});

test("after a promotion the old owner returns as a mirror, and keeps its tail", async () => {
  const { world, a, b } = await mirrored();
  a.isCutOff = true;
  const cutAt = world.now();
  await write(a, "lost", "too");
  await commit(a, 4);
  await world.run(3_000);
  const { completeAt } = await world.until(b.mirrors.promote("m", b.endpoint));
  expect(completeAt).toBeWithin(cutAt - 2_000, cutAt);
  expect(await write(b, "c")).toBe(2);
  await commit(b, 3);
  a.isCutOff = false;
  await world.run(12_000);
  expect(await write(a, "x")).toBe("topic_is_mirrored");
  expect(await a.read()).toEqual(["0 a", "1 b", "2 c"]);
  expect(await a.read(0, "t.diverged-1")).toEqual(["2 lost", "3 too"]);
  expect(await committed(a)).toBe(3);
});

test("a deleted mirror's topics go on under a new one, or are promoted", async () => {
  const { world, a, b } = await mirrored();
  await world.until(b.mirrors.delete("m"));
  await write(a, "c");
  await b.mirror(a, "n");
  await world.run(3_000);
  await world.until(b.mirrors.delete("n"));
  await world.until(b.mirrors.promote("n", b.endpoint));
  expect(await write(b, "d")).toBe(3);
});

test("a node that has slept through a switch changes nothing", async () => {
  const { world, a, b } = await mirrored();
  const [parts, old] = [partsOf(b), stateOf(b)];
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(5_000);
  const page = { problem: null, batches: [], nextOffset: 5, logStartOffset: 0 };
  const late = [
    changeOwner(parts, old, {}),
    setSeals(parts, old, { epoch: 0, sealed: true }),
    appendPage(parts, { log: logOf(parts, old, 0), epoch: 0, offset: 2 }, page),
    logOf(partsOf(a), stateOf(a), 0)
      .here!.append({ batch: keyedBatch(["x"]), acks: "all" })
      .then(granted),
  ];
  for (const { status } of await world.until(Promise.allSettled(late)))
    expect(status).toBe("rejected");
});

test("a seal outlives a snapshot", () => {
  const [state, restored] = [new PartitionState(), new PartitionState()];
  const meta = encodeCommand({ kind: "seal", seal: { epoch: 3, sealed: true } });
  state.apply({
    kind: entryKinds.command,
    meta,
    time: 1,
    baseOffset: 7,
    offsetCount: 0,
  } as LogEntry);
  restored.restore(state.snapshot());
  expect(restored.seal).toEqual({ epoch: 3, sealed: true, offset: 7 });
});

test("two clusters under faults", async () => {
  expect((await simulate(1, 100)).acknowledged).toBeGreaterThan(0);
});
