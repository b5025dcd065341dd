import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { unpack } from "msgpackr";
import { granted, refusalOf, refuse } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { copyAcls } from "../../src/mirror/acls.ts";
import { sourceHasLost } from "../../src/mirror/divergence.ts";
import { follow } from "../../src/mirror/ownership.ts";
import { appendPage } from "../../src/mirror/pages.ts";
import type { Page } from "../../src/mirror/protocol.ts";
import { Remote } from "../../src/mirror/remote.ts";
import { changeOwner, changeRows, logOf, setSeals } from "../../src/mirror/site.ts";
import { mirrorTable, stallTable } from "../../src/mirror/tables.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { encodeCommand } from "../../src/partition/entry-meta.ts";
import { entryKinds, type LogEntry } from "../../src/journal/journal.ts";
import { offsetsSkipped } from "../../src/quantities.ts";
import { writeEmptyBatch } from "../../src/records/batch-builder.ts";
import { batchHeaderBytes, field, stampBatch, stampCrc } from "../../src/records/batch-layout.ts";
import { aclText, addAcls, findAcls, removeAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { nextTurn, sleep } from "../../src/world.ts";
import { batchOf } from "../broker/batches.ts";
import { produce } from "../broker/requests.ts";
import { aclOf } from "../security/secure-node.ts";
import { simulate } from "./simulation.ts";
import { beginTransaction, keyedBatch, Sites, type Site } from "./sites.ts";
import {
  commit,
  committed,
  mirrored,
  partsOf,
  stateOf,
  switchTo,
  twoSites,
  write,
} from "./two-sites.ts";

setDefaultTimeout(120_000);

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
  const { large } = broker.internals;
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
  expect(asked[0]).toMatchObject({ offset: 4, sample, committed: 2 });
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
      await world.until(site.broker.topics.addPartitions("t", 3, { validateOnly: true })),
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
  // It begins as the old one did, so only its id tells them apart.
  for (const value of "abz") await write(a, value);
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

test("a mirror under a new name removes the ACLs that the deleted one brought", async () => {
  const { world, a, b } = await mirrored();
  const early = aclOf("x", "read", "topic", "t");
  const late = [aclOf("y", "read", "topic", "t"), aclOf("y", "read", "group", "g")];
  await world.until(addAcls(a.security, theNode, [early, ...late]));
  await commit(a, 1);
  await world.run(7_000);
  expect(findAcls(b.security, {})).toHaveLength(3);
  await world.until(b.mirrors.delete("m"));
  await world.until(removeAcls(a.security, theNode, [early]));
  await b.mirror(a, "new");
  await world.run(7_000);
  await world.until(removeAcls(a.security, theNode, late));
  await world.run(7_000);
  expect(findAcls(b.security, {}).map(aclText)).toEqual([]);
});

test("a group that was rewound at the source goes on there after a switch", async () => {
  const { world, a, b } = await mirrored();
  await commit(a, 2);
  await world.run(7_000);
  expect(await committed(b)).toBe(2);
  await commit(a, 0);
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  expect(await committed(b)).toBe(0);
  await commit(b, 1);
  await world.run(7_000);
  expect(await committed(b)).toBe(1);
});

test("a deposed controller that hears the source's offsets late moves no group back at the new owner", async () => {
  const sites = new Sites();
  const { world } = sites;
  const [a, b] = [await sites.add("a"), await sites.add("b", 3)];
  granted(await world.until(a.broker.topics.create({ name: "t", partitions: 1 })));
  await write(a, "a", "b");
  await commit(a, 0);
  await b.mirror(a);
  await world.run(3_000);
  const arrival = Promise.withResolvers<void>();
  const answer = a.mirrors.answer.bind(a.mirrors);
  let isHeld = false;
  spyOn(a.mirrors, "answer").mockImplementation(async (route, body, by) => {
    const bytes = await answer(route, body, by);
    if (isHeld || !b.owner!.wanted || !("groups" in unpack(bytes))) return bytes;
    isHeld = true;
    await arrival.promise;
    return bytes;
  });
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await b.cluster.eventually("the switch's question for offsets", () => isHeld);
  const { leading, others } = Object.groupBy(b.cluster.nodes, ({ broker }) =>
    broker.controller.leads ? "leading" : "others",
  );
  const { replica } = leading![0].broker.controller;
  granted(await world.until(replica.transferLeadership(others![0].nodeId)));
  await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  await commit(b, 2);
  arrival.resolve();
  await world.run(3_000);
  expect(await committed(b)).toBe(2);
});

test.each(["switched", "deleted", "deposed"])(
  "a node that hears the source's ACLs late brings no revoked one back: %s",
  async (how) => {
    const { world, a, b } = await mirrored();
    const parts = { ...partsOf(b), mirror: b.security.rows(mirrorTable).get("m")! };
    const scope = { topics: [stateOf(b)], groupIds: [] };
    if (how === "deleted") await world.until(b.mirrors.delete("m"));
    if (how === "switched") await switchTo(b);
    const { controller } = b.broker;
    if (how === "deposed") Object.defineProperty(controller, "leads", { value: false });
    const late = copyAcls(parts, [aclOf("x", "read", "topic", "t")], scope);
    expect(await world.until(late.catch(refusalOf))).toMatchObject({ code: "precondition_failed" });
    expect([findAcls(a.security, {}), findAcls(b.security, {})]).toEqual([[], []]);
  },
);

test("the status tells why a partition stands still, whichever node leads it, until it goes on", async () => {
  const sites = new Sites();
  const { world } = sites;
  const [a, b] = [await sites.add("a"), await sites.add("b", 3)];
  granted(await world.until(a.broker.topics.create({ name: "t", partitions: 3 })));
  await b.mirror(a);
  await world.run(3_000);
  const partition = [0, 1, 2].find((one) => !isLedByController(b, one))!;
  const checks = b.cluster.nodes.map(({ broker }) =>
    spyOn(broker.internals.large, "check").mockImplementation(() =>
      Promise.resolve(refuse("invalid_record", "Not this one")),
    ),
  );
  await world.until(a.broker.records.produce(produce("t", keyedBatch(["a"]), { partition })));
  await world.run(8_000);
  expect((await world.until(b.mirrors.status("m"))).problems).toEqual([
    { topic: "t", detail: `Partition ${partition} stands still at offset 0: Not this one` },
  ]);
  for (const check of checks) check.mockRestore();
  await world.run(8_000);
  expect([b.mirrors.list()[0].problems, b.security.rows(stallTable).size]).toEqual([[], 0]);
});

test("the reason that a dead node has left behind does not hide its successor's", async () => {
  const { sites, world, a, b } = await mirrored();
  const stalls = [{ topicId: stateOf(b).topicId, partition: 0, offset: 2, detail: "Disk full" }];
  const row = { mirror: "m", at: world.now(), stalls };
  await world.until(changeRows(partsOf(b), [stallTable.put("m/0", row)]));
  sites.lostVerb = "fetch";
  await world.run(2_000);
  await write(a, "c");
  await world.run(8_000);
  expect(b.mirrors.list()[0].problems[0].detail).toMatch(/at offset 2: No answer/);
});

function isLedByController(site: Site, partition: number): boolean {
  const { broker } = site.cluster.nodes.find((node) => node.broker.controller.leads)!;
  return logOf({ ...partsOf(site), broker }, stateOf(site), partition).isLedHere;
}

test("a node that is late to follow the new owner takes what was copied since for no tail", async () => {
  const { sites, world, a, b } = await mirrored();
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await a.cluster.eventually("the release", () => a.owner?.other);
  const released = stateOf(a);
  await world.run(4_000);
  await write(b, "c");
  await world.run(2_000);
  expect(await a.read()).toEqual(["0 a", "1 b", "2 c"]);
  const mirror = a.security.rows(mirrorTable).get("m")!;
  const remote = new Remote(
    { ...partsOf(a), connect: sites.connect },
    mirror,
    new AbortController().signal,
  );
  const link = { ...partsOf(a), mirror, remote };
  const source = {
    ...b.owner!,
    name: "t",
    partitions: 2,
    configs: [],
    ends: null,
    highWatermarks: undefined,
  };
  await world.until(follow(link, released, source).catch(String));
  expect(a.broker.topics.named("t.diverged-1")).toBeNull();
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

test.each([
  ["is not followed", true, ["0 a", "1 b", "2 last"]],
  [
    "is followed if it has lost none",
    false,
    ["0 a", "1 b", "2 last", `${3 + offsetsSkipped} next`],
  ],
])("a source whose offsets have jumped after a loss %s", async (_, hasLost, records) => {
  const { world, a, b } = await mirrored();
  const append = (site: Site, offset: number, page: Pick<Page, "batches" | "nextOffset">) => {
    const target = { log: logOf(partsOf(site), stateOf(site), 0), epoch: 0, offset };
    const whole = { problem: null, logStartOffset: 0, ...page };
    return world.until(appendPage(partsOf(site), target, whole));
  };
  a.isCutOff = true;
  await world.run(2_000);
  const { bytes } = batchOf({ value: "last", timestamp: 1_700_000_000_001 });
  stampBatch(bytes, 0, { baseOffset: 2, leaderEpoch: 1 });
  await append(b, 2, { batches: [bytes], nextOffset: 3 });
  await world.until(setSeals(partsOf(a), stateOf(a), { epoch: 0, sealed: true }));
  await append(a, 2, { batches: hasLost ? [] : [bytes], nextOffset: 3 + offsetsSkipped });
  await world.until(setSeals(partsOf(a), stateOf(a), { epoch: 1, sealed: false }));
  await write(a, "next");
  a.isCutOff = false;
  await world.run(6_000);
  expect(await b.read()).toEqual(records);
  const problems = b.mirrors.list()[0].problems.map(({ detail }) => detail);
  expect(problems).toEqual(hasLost ? [expect.stringContaining(sourceHasLost)] : []);
});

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
