// Every member joins and syncs in each rebalance: a walk over all for each of them is quadratic.

import { expect, spyOn, test } from "bun:test";
import { ClassicGroup } from "../../src/groups/classic/classic-group.ts";
import { Club } from "./club.ts";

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
