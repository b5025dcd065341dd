import { expect, spyOn, test } from "bun:test";
import { resourceTypes } from "../../src/authorize.ts";
import { granted } from "../../src/errors.ts";
import { narrowed } from "../../src/mirror/acls.ts";
import { Remote } from "../../src/mirror/remote.ts";
import * as acls from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { aclOf } from "../security/secure-node.ts";
import { commit, mirrored, switchTo, write } from "./two-sites.ts";

test.each(["literal", "prefixed"] as const)(
  "a %s ACL finds its names without trying all",
  (patternType) => {
    const names = ["!", "*a", "G1", "é", ...Array.from({ length: 500 }, (_, at) => `g${at}`)];
    for (const name of ["*", "!", "a", "g", "g1", "g499", "g99", "é", "ü"]) {
      const acl = { ...aclOf("ana", "read", "group", "g"), patternType, name };
      const wanted = names.filter((one) => acls.appliesTo(acl, one));
      using tried = spyOn(acls, "appliesTo");
      const found = narrowed([acl], { group: new Set([...names, "*"]), topic: new Set(["g1t"]) });
      expect(Array.from(found.values(), (one) => one.name).sort()).toEqual(wanted.sort());
      expect(tried.mock.calls.length).toBeLessThan(30);
    }
  },
);

test("the copy of a deleted topic loses the rights that the source revokes, and gains none", async () => {
  const { world, a, b } = await mirrored();
  const [revoked, kept, late] = ["x", "y", "z"].map((who) => aclOf(who, "read", "topic", "t*"));
  const denied = { ...late, permission: "deny" } as const;
  await world.until(acls.addAcls(a.security, theNode, [revoked, kept, denied]));
  await world.run(7_000);
  await world.until(a.broker.topics.delete("t"));
  await world.run(2_000);
  await world.until(acls.removeAcls(a.security, theNode, [revoked, denied]));
  await world.until(acls.addAcls(a.security, theNode, [late]));
  await world.run(7_000);
  expect(acls.findAcls(b.security, {}).map(acls.aclText)).toEqual([
    "allow User:y read topic literal t from *",
    "deny User:z read topic literal t from *",
  ]);
}, 60_000);

test.each(["follows", "is deleted"])(
  "the status tells when the source hides its ACLs, and the topic %s",
  async (how) => {
    const { world, a, b } = await mirrored();
    await world.until(acls.addAcls(a.security, theNode, [aclOf("x", "read", "topic", "t")]));
    await world.run(7_000);
    if (how === "is deleted") await world.until(a.broker.topics.delete("t"));
    const told = () => b.mirrors.list()[0].problems.filter(({ topic }) => topic === null);
    using allows = spyOn(a.security, "allows");
    allows.mockImplementation((_caller, _action, { type }) => type !== "cluster");
    await world.run(7_000);
    for (let round = 0; round < 5; round += 1) {
      await world.run(1_000);
      expect(told()).toEqual([{ topic: null, detail: expect.stringContaining("ACLs are not") }]);
    }
    allows.mockReturnValue(true);
    await world.run(7_000);
    expect(told()).toEqual([]);
  },
);

const denial = (who: string, name: string) =>
  ({ ...aclOf(who, "read", "topic", name), permission: "deny" }) as const;

test("who is denied a topic is denied the records that are set aside from it", async () => {
  const { world, a, b } = await mirrored();
  const others = [denial("y", "t*"), denial("z", "u"), aclOf("z", "read", "topic", "t")];
  await world.until(acls.addAcls(a.security, theNode, [denial("x", "t"), ...others]));
  await world.until(b.mirrors.promote("m", b.endpoint));
  await write(a, "lost");
  await a.cluster.eventually("the topic", () => a.broker.topics.named("t.diverged-1") !== null);
  expect(acls.findAcls(a.security, { name: "t.diverged-1" }).map(acls.aclText)).toEqual([
    "deny User:x read topic literal t.diverged-1 from *",
  ]);
});

test("a topic that is in the way of those records gets no denials", async () => {
  const { world, a, b } = await mirrored();
  await world.until(acls.addAcls(a.security, theNode, [denial("x", "t")]));
  await world.until(a.broker.topics.create({ name: "t.diverged-1" }));
  await world.until(b.mirrors.promote("m", b.endpoint));
  await write(a, "lost");
  await world.run(10_000);
  const found = () => acls.findAcls(a.security, { name: "t.diverged-1" });
  expect(found()).toEqual([]);
  await world.until(a.broker.topics.delete("t.diverged-1"));
  await a.cluster.eventually("the topic", () => a.broker.topics.named("t.diverged-1") !== null);
  expect(found()).toHaveLength(1);
});

test("a source plants no ACL but of topics and groups", () => {
  const all = resourceTypes.map((type) => aclOf("x", "all", type, "*"));
  const found = narrowed(all, { topic: new Set(["kafka-cluster"]) });
  expect([...found.values()]).toMatchObject([{ resourceType: "topic" }]);
});

test.each([
  ["deleted at the source", 0],
  ["deleted in both", 0],
  ["taken over", 2],
  ["taken over and made anew", 2],
] as const)(
  "of revoked rights to a group and to the last topic, %s, %d stay",
  async (how, count) => {
    const { world, a, b } = await mirrored();
    const rights = [aclOf("x", "read", "topic", "t"), aclOf("x", "read", "group", "g")];
    await world.until(acls.addAcls(a.security, theNode, rights));
    await commit(a, 1);
    await world.run(7_000);
    if (how.startsWith("taken over")) await switchTo(b);
    else await world.until(a.broker.topics.delete("t"));
    if (/both|anew/.test(how)) granted(await world.until(b.broker.topics.delete("t")));
    if (how.endsWith("anew")) granted(await world.until(b.broker.topics.create({ name: "t" })));
    await world.run(7_000);
    expect(acls.findAcls(b.security, {})).toHaveLength(2);
    await world.until(acls.removeAcls(a.security, theNode, rights));
    await world.run(7_000);
    expect(acls.findAcls(b.security, {})).toHaveLength(count);
    // Nothing is left to revoke.
    using asked = spyOn(Remote.prototype, "ask");
    await world.run(7_000);
    expect(asked).not.toHaveBeenCalledWith("clients", expect.objectContaining({ topics: "" }));
  },
  60_000,
);
