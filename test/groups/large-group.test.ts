// Every member joins and syncs in each rebalance: a walk over all for each of them is quadratic.

import { expect, spyOn, test } from "bun:test";
import { ClassicGroup } from "../../src/groups/classic/classic-group.ts";
import { namesWanted } from "../../src/groups/consumer/assignment.ts";
import { withoutTaken } from "../../src/groups/consumer/reconciliation.ts";
import { subscriptionsOf } from "../../src/groups/consumer/subscriptions.ts";
import { blankConsumer, blankMember, type MemberState } from "../../src/groups/group-state.ts";
import { SharedMap } from "../../src/groups/shared-map.ts";
import { stateBytes } from "../../src/groups/sizes.ts";
import { Club, TrialTopics } from "./club.ts";

const offer = (...names: string[]) => names.map((name) => ({ name, metadata: new Uint8Array() }));

test("a join does not read the protocols of all members", () => {
  const club = new Club();
  club.ask("joinGroup", { newMemberId: "ana" });
  const protocols = offer("range");
  club.ask("joinGroup", { newMemberId: "ben", protocols });
  let looks = 0;
  Object.defineProperty(protocols[0], "name", { get: () => (looks += 1) && "range" });
  club.ask("joinGroup", { newMemberId: "cem" });
  expect(looks).toBe(0);
});

test("a follower's sync does not walk the members", () => {
  const club = new Club();
  using add = spyOn(ClassicGroup.prototype, "add");
  for (const newMemberId of ["ana", "ben"]) club.ask("joinGroup", { newMemberId });
  club.trial.pass(2_000);
  const walk = spyOn((add.mock.contexts[0] as ClassicGroup).members, "values");
  expect(club.ask("syncGroup", { memberId: "ben", generation: 1 }).answer).toBeUndefined();
  expect(walk).not.toHaveBeenCalled();
});

test.each(["joins again", "restarts", "leaves"])(
  "a protocol becomes common when the one who lacked it %s",
  (how) => {
    const club = new Club();
    const protocols = offer("range", "sticky", "sticky");
    const ben = { instanceId: "b", memberId: "ben", reason: null };
    const cem = { newMemberId: "cem", protocols: offer("sticky") };
    club.ask("joinGroup", { newMemberId: "ana", protocols });
    club.ask("joinGroup", { newMemberId: "ben", instanceId: "b" });
    expect(club.refused("joinGroup", cem)).toBe("inconsistent_group_protocol");
    if (how === "leaves") club.now("leaveGroup", { members: [ben] });
    else club.ask("joinGroup", { ...ben, protocols, ...(how === "restarts" && { memberId: "" }) });
    expect(club.refused("joinGroup", { newMemberId: "dan", protocols })).toBeUndefined();
    expect(club.refused("joinGroup", cem)).toBeUndefined();
  },
);

function consumerGroupOf(members: readonly MemberState[]) {
  return { ...blankConsumer, members: SharedMap.of(members.map((one, at) => [`m${at}`, one])) };
}

test("after a change of a consumer group few members are read again, and the change is seen", () => {
  const read = new Set<number>();
  const ownerOf = (partition: number, topic: string): MemberState => {
    const target = [{ topicId: "t", partitions: [partition], assignmentEpochs: null }];
    const metadata = { ...blankMember.metadata, subscribedTopicNames: [topic] };
    const current = { ...blankMember.current, assignedPartitions: target };
    return new Proxy(
      { metadata, target, current },
      { get: (member, part: keyof MemberState) => read.add(partition) && member[part] },
    );
  };
  const topics = new TrialTopics({ orders: 2_000 });
  const facts = (group: typeof blankConsumer) => ({
    bytes: stateBytes(group, topics),
    names: [...namesWanted(group)].sort(),
    free: withoutTaken(group, "m2", [{ topicId: "t", partitions: [0, 1, 2, 1_000] }])[0].partitions,
  });
  const members = Array.from({ length: 1_000 }, (_, at) => ownerOf(at, "orders"));
  const group = consumerGroupOf(members);
  expect(facts(group)).toMatchObject({ names: ["orders"], free: [2, 1_000] });
  read.clear();
  members[0] = ownerOf(1_000, "audit");
  const after = facts({ ...group, members: group.members.with([["m0", members[0]]]) });
  expect(read.size).toBeLessThan(200);
  const { bytes } = facts(consumerGroupOf(members));
  expect(after).toEqual({ bytes, names: ["audit", "orders"], free: [0, 2] });
});

const speaking = (...names: string[]) => ({
  sessionTimeoutMs: 1,
  supportedProtocols: offer(...names),
});

test.each<Partial<MemberState["metadata"]>>([
  { subscribedTopicNames: ["orders"] },
  { subscribedTopicRegex: "o.*" },
  { skipsInternalTopics: true },
  { forbiddenTopics: ["orders"] },
  { classicMemberMetadata: null },
  { classicMemberMetadata: speaking("sticky") },
])("members are counted together unless one has %j", (other) => {
  const usual = { ...blankMember.metadata, classicMemberMetadata: speaking("range") };
  const members = [{}, other, { clientId: "c" }].map((own) => ({
    ...blankMember,
    metadata: { ...usual, ...own },
  }));
  expect(subscriptionsOf(consumerGroupOf(members)).map(({ count }) => count)).toEqual([2, 1]);
});
