// Share groups behind a mirror: a switch skips no job, and no group holds it up.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { configsOf } from "../../src/mirror/clients.ts";
import { startOffsetsOf } from "../../src/mirror/groups.ts";
import { exchanges } from "../../src/mirror/protocol.ts";
import { clients } from "../../src/mirror/source.ts";
import { anonymous } from "../../src/authorize.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { endAtFirstLease } from "../../src/broker/shares/known-groups.ts";
import type { LeasedRecord, LeaseRequest } from "../../src/broker/shares.ts";
import { granted, refusalOf, refuse } from "../../src/errors.ts";
import { logOf } from "../../src/mirror/site.ts";
import { addAcls, findAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { produce } from "../broker/requests.ts";
import { aclOf } from "../security/secure-node.ts";
import { loadShares, usualLease, valuesOf } from "../shares/queue.ts";
import { keyedBatch, type Site } from "./sites.ts";
import { commit, mirrored, partsOf, stateOf, switchTo, write } from "./two-sites.ts";

setDefaultTimeout(120_000);
await loadShares();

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

test("a queue skips no job after a promotion though the logs could not be compared", async () => {
  const { sites, world, a, b } = await mirrored();
  sites.lostVerb = "compare";
  // A partition that is empty would begin the queue here.
  await world.until(a.broker.records.produce(produce("t", keyedBatch(["x"]), { partition: 1 })));
  await world.run(2_000);
  await lease(a);
  await write(a, "c");
  await world.run(12_000);
  await world.until(b.mirrors.promote("m", b.endpoint));
  expect(valuesOf(await lease(b))).toContain("c");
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

test("a switch waits, with the source taking writes, for a queue whose members keep it ahead", async () => {
  const { world, a, b } = await mirrored();
  expect(await lease(b)).toEqual([]);
  await ackNext(a);
  await heartbeat(b, 0);
  const refused = await world.until(b.mirrors.switchOver("m", b.endpoint).catch(refusalOf));
  expect(refused).toMatchObject({ code: "non_empty_group", members: { groups: ["workers"] } });
  await heartbeat(b, -1);
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await heartbeat(b, 0);
  await world.run(5_000);
  expect(b.mirrors.list()[0].problems[0].detail).toMatch(/^The switch waits: .*: workers\./);
  expect(await write(a, "c")).toBe(2);
  await heartbeat(b, -1);
  await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  expect(valuesOf(await lease(b))).toEqual(["b", "c"]);
});

test("a queue that has begun at the end of the copy skips nothing after a promotion", async () => {
  const { world, a, b } = await mirrored();
  expect(await lease(b)).toEqual([]);
  await ackNext(a);
  await world.run(7_000);
  a.isCutOff = true;
  expect((await world.until(b.mirrors.promote("m", b.endpoint))).groupsAhead).toEqual([]);
  expect(valuesOf(await lease(b))).toEqual(["b"]);
});

test("a consumer group whose id is a queue's at the target holds up no switch", async () => {
  const { a, b } = await mirrored();
  await lease(b, { groupId: "g" });
  await commit(a, 1);
  await switchTo(b);
});

test("a queue that is behind the copy's log start goes on there", async () => {
  const { world, a, b } = await mirrored();
  await write(a, "c");
  await world.run(1_000);
  granted(await world.until(logOf(partsOf(b), stateOf(b), 0).here!.deleteRecords(2)));
  await ackNext(a);
  await heartbeat(b, 0);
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
  expect([await write(b, "c"), a.owner]).toEqual(["topic_is_mirrored", undefined]);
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

test.each(["a", "b"] as const)(
  "a queue that began at %s beside an offline partition skips nothing that is written after a switch",
  async (name) => {
    const sites = await mirrored();
    const { world, a, b } = sites;
    const { broker } = sites[name];
    // What such a beginning leaves.
    const run = verbs.coordinate.run.bind(verbs.coordinate);
    const offline = spyOn(verbs.coordinate, "run").mockImplementation((here, question) => {
      const request = { ...question.request, startOffsets: [endAtFirstLease, 0] };
      return run(here, { ...question, request });
    });
    const begun = (await broker.shares()).begin({ groupId: "workers", topics: ["t"] });
    granted(await world.until(begun).finally(() => offline.mockRestore()));
    if (name === "b") await ack(a, await lease(a, { from: "earliest" }));
    await switchTo(b);
    await write(b, "c");
    expect(valuesOf(await lease(b))).toEqual(["c"]);
  },
);
