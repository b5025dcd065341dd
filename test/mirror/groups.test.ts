// Consumer groups that have members at a mirror's target: no takeover lets one skip records unless it says so.

import { expect, setDefaultTimeout, test } from "bun:test";
import { granted, refusalOf } from "../../src/errors.ts";
import { reportTable } from "../../src/mirror/tables.ts";
import type { Site } from "./sites.ts";
import { commit, committed, mirrored, stateOf, switchTo, write } from "./two-sites.ts";

setDefaultTimeout(120_000);

const anywhere = { where: "anywhere" } as const;

/** Of the one member of "g": 0 joins, -1 leaves. Resolves to its epoch. */
async function heartbeat({ cluster, broker }: Site, memberEpoch: number): Promise<number> {
  const member = { groupId: "g", memberId: "m", clientId: "", clientHost: "", memberEpoch };
  const unset = { instanceId: null, rackId: null, pattern: null, assignor: null };
  const times = { rebalanceTimeoutMs: 60_000, sessionTimeoutMs: -1 };
  const wishes = { topics: ["t"], owned: [], wantsAssignment: false };
  const request = { kind: "consumerHeartbeat", ...member, ...unset, ...times, ...wishes } as const;
  return granted(await cluster.until(broker.groups.ask<"consumerHeartbeat">(request, anywhere)))
    .memberEpoch;
}

const trySwitch = (site: Site) =>
  site.cluster.until(site.mirrors.switchOver("m", site.endpoint).catch(refusalOf));
const problemOf = (site: Site) => site.mirrors.list()[0].problems.at(0)?.detail;
const aheadOf = (sourceOffset: number) =>
  ({ groupId: "g", kind: "consumer", topic: "t", partition: 0, sourceOffset }) as const;

async function restart(site: Site): Promise<void> {
  const { cluster } = site;
  site.kill(cluster.node(1));
  await cluster.world.until(site.start(cluster.node(1)));
  await cluster.world.run(3_000);
}

/** The source has given t up, and the target still lacks its last record, until `lostVerb` is cleared. */
async function released(sourceOffset: number) {
  const all = await mirrored();
  const { sites, world, a, b } = all;
  await commit(a, sourceOffset);
  sites.lostVerb = "fetch";
  await world.run(2_000);
  await trySwitch(b);
  await write(a, "c");
  await a.cluster.eventually("the release", () => a.owner?.other);
  return all;
}

test.each([
  ["is ahead", 2],
  ["has no offset", undefined],
])("a switch is refused while a group that %s has members", async (_, offset) => {
  const { a, b } = await mirrored();
  if (offset !== undefined) await commit(b, offset);
  await heartbeat(b, 0);
  await commit(a, 1);
  expect(await trySwitch(b)).toMatchObject({ code: "non_empty_group", members: { groups: ["g"] } });
  expect([b.owner!.wanted, a.mirrors.list()]).toEqual([null, []]);
  expect((await committed(b)) ?? -1).toBe(offset ?? -1);
  await heartbeat(b, -1);
  await switchTo(b);
  expect(await committed(b)).toBe(1);
});

test("a group stays where it is once its offsets are deleted at the source", async () => {
  const { world, a, b } = await mirrored();
  await commit(a, 0);
  await commit(b, 2);
  await heartbeat(b, 0);
  granted(await world.until(a.broker.groups.ask({ kind: "deleteGroup", groupId: "g" }, anywhere)));
  await switchTo(b);
  expect(await committed(b)).toBe(2);
});

test("a member that joins before the release holds up the switch, and not the writers", async () => {
  const { world, a, b } = await mirrored();
  await commit(a, 0);
  await commit(b, 2);
  await trySwitch(b);
  await heartbeat(b, 0);
  await world.run(5_000);
  expect(problemOf(b)).toMatch(/^The switch waits: .*: g\. Stop/);
  expect(await write(a, "c")).toBe(2);
  await heartbeat(b, -1);
  await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  expect(await committed(b)).toBe(0);
});

test("a member that joins behind the release and reads on holds up nothing", async () => {
  const { sites, world, b } = await released(1);
  expect(await committed(b)).toBe(1);
  const member = { memberId: "m", generation: await heartbeat(b, 0) };
  await commit(b, 2, member);
  sites.lostVerb = "";
  await world.run(3_000);
  expect([await write(b, "d"), await committed(b)]).toEqual([3, 2]);
  expect((await world.until(b.mirrors.status("m"))).groupsAhead).toEqual([]);
});

test("a group that is reset at the source behind the release stops no writer, and is named until the next takeover", async () => {
  const { sites, world, a, b } = await released(1);
  const named = async () => (await world.until(b.mirrors.status("m"))).groupsAhead;
  await heartbeat(b, 0);
  await commit(a, 0);
  let isNotedFirst = false;
  b.security.onChange(() => {
    const [noted] = b.security.rows(reportTable).get("m")?.ahead ?? [];
    isNotedFirst ||= noted?.leftIn === 1 && b.owner!.other !== null;
  });
  sites.lostVerb = "";
  await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  expect(isNotedFirst).toBe(true);
  await restart(b);
  expect(await write(b, "d")).toBe(3);
  await heartbeat(b, -1);
  await world.run(7_000);
  expect([await named(), await committed(b)]).toEqual([[aheadOf(0)], 1]);
  const { groupsAhead } = await world.until(b.mirrors.promote("m", b.endpoint));
  expect([groupsAhead, await committed(b)]).toEqual([[], 1]);
  await switchTo(a);
  expect(await named()).toEqual([]);
});

test("a group that reads on behind the release stops no writer when the controller changes", async () => {
  const { sites, world, b } = await released(1);
  await commit(b, 2, { memberId: "m", generation: await heartbeat(b, 0) });
  await restart(b);
  sites.lostVerb = "";
  await world.run(5_000);
  expect([await write(b, "d"), await committed(b)]).toEqual([3, 2]);
});

test("a switch back is refused for a group that has stayed at the old owner", async () => {
  const { world, a, b } = await mirrored();
  await commit(a, 1);
  const member = { memberId: "m", generation: await heartbeat(a, 0) };
  await switchTo(b);
  await commit(a, 2, member);
  await world.run(3_000);
  expect(await trySwitch(a)).toMatchObject({ code: "non_empty_group" });
});

test.each([
  ["moves a group back", false],
  ["names a group with members", true],
])(
  "a promotion %s that was ahead when the source died, also after a restart",
  async (_, hasMembers) => {
    const { world, a, b } = await mirrored();
    await commit(b, 2);
    await commit(a, 1);
    await world.run(7_000);
    a.isCutOff = true;
    await restart(b);
    if (hasMembers) await heartbeat(b, 0);
    const ahead = [aheadOf(1)];
    expect((await world.until(b.mirrors.status("m"))).groupsAhead).toEqual(ahead);
    const { groupsAhead } = await world.until(b.mirrors.promote("m", b.endpoint));
    expect([groupsAhead, await committed(b)]).toEqual(hasMembers ? [ahead, 2] : [[], 1]);
    expect(stateOf(b).owner!.other).toBeNull();
  },
);

test("a promotion leaves a group that has read on since the source died", async () => {
  const { world, a, b } = await mirrored();
  await commit(a, 1);
  await world.run(7_000);
  a.isCutOff = true;
  await commit(b, 2);
  await world.run(7_000);
  const { groupsAhead } = await world.until(b.mirrors.promote("m", b.endpoint));
  expect([groupsAhead, await committed(b)]).toEqual([[], 2]);
});
