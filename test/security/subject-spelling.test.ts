// ACLs and quotas that name a certificate's subject as Kafka does.

import { expect, test } from "bun:test";
import { AclMatcher } from "../../src/security/acl-matcher.ts";
import type { Acl } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { alterQuota } from "../../src/security/quota-table.ts";
import { Security } from "../../src/security/security.ts";
import { respellSubject } from "../../src/security/subject-spelling.ts";
import { systemWorld } from "../../src/world.ts";
import { aclOf } from "./secure-node.ts";

const allow = (user: string): Acl => aclOf(user, "read", "topic", "t");
const deny = (user: string): Acl => ({ ...allow(user), permission: "deny" });
const who = (user: string) => ({ principal: `User:${user}`, host: "", clientId: "" });
const reads = (user: string, ...acls: Acl[]): boolean =>
  new AclMatcher(acls).decide(who(user), "read", { type: "topic", name: "t" }).allowed;

for (const [java, ours] of [
  ["1.2.840.113549.1.9.1=#1603614062,CN=a", "emailAddress=a\\40b,CN=a"],
  ["CN=ann@example.com", "CN=ann\\40example.com"],
  ["CN=a@b\\=c\\#d", "CN=a\\40b=c#d"],
  ["STREET=\\#0c0161\\,\\\\,O=é", "street=\\#0c0161\\,\\\\,O=é"],
  ["CN=\\ \\ a\\ \\ ", "CN=\\  a \\ "],
  ["2.5.4.5=#0c0131+OU=a+CN=zzz,O=o", "serialNumber=1+OU=a+CN=zzz,O=o"],
  ["1.2.3.4=#0c042c4f3d61", "1.2.3.4=\\,O=a"],
  ["2.5.4.12=#1401e9", "title=é"],
  ["2.5.4.12=#1e0200e9", "title=é"],
  ["CN=#1c04000000e9", "CN=é"],
  ["CN=M\\C3\\BCller", "CN=Müller"],
  ["CN=\\001\\002", "CN=12"],
  [`2.5.4.12=#0c8180${"78".repeat(128)}`, `title=${"x".repeat(128)}`],
])
  test(`an ACL matches as ${java.slice(0, 40)} and in our spelling`, () => {
    for (const name of [java, ours]) {
      expect(reads(ours, allow("*"), deny(name))).toBe(false);
      expect(reads(ours, allow(name))).toBe(true);
      expect(reads(name, allow(name))).toBe(true);
    }
  });

// As OpenJDK 17 prints T61Strings and BMPStrings.
for (const [java, ours] of [
  ["CN=M\uFFFDller", "CN=Müller"],
  ["CN=Müller", "CN=MÃ¼ller"],
  ["CN=N-e\uFFFD", "CN=中文"],
  ["CN=\uFFFD", "CN=í°°"],
  ["CN=\\00\uFFFD\\00@\\00x,OU=é+OU=a,O=\uFFFD\\,", "CN=é\\40x,OU=é+OU=a,O=é\\,"],
])
  test(`a DENY of ${ours} holds as Java garbles it, an ALLOW does not`, () => {
    expect(reads(ours, allow("*"), deny(java))).toBe(false);
    expect(reads(ours, allow(java), { ...deny(java), name: "other" })).toBe(false);
    for (const other of [`${ours}x`, `${ours},C=DE`])
      expect(reads(other, allow("*"), deny(java))).toBe(true);
    expect(reads(ours, allow("*"), deny(`${java},C=DE`))).toBe(true);

    const all = aclOf("bob", "create_tokens", "user", "*");
    const matcher = new AclMatcher([all, { ...all, name: `User:${java}`, permission: "deny" }]);
    const owner = { type: "user", name: `User:${ours}` } as const;
    expect(matcher.decide(who("bob"), "create_tokens", owner).allowed).toBe(false);
  });

test("a garbled DENY from one host holds after an answer to another", () => {
  const matcher = new AclMatcher([allow("*"), { ...deny("CN=\uFFFD"), host: "10.0.0.2" }]);
  const readsFrom = (host: string) =>
    matcher.decide({ ...who("CN=é"), host }, "read", { type: "topic", name: "t" }).allowed;
  expect(["10.0.0.1", "10.0.0.2"].map(readsFrom)).toEqual([true, false]);
});

test("what is no subject stays as it is", () => {
  for (const name of ["", "a@b", "CN=@,b", "CN=#1", "CN=#1e0100", "CN=#1c04ffffffff", "CN=\\C3"])
    expect(respellSubject(name)).toBe(name);
});

test("a certificate and a provider's user do not get each other's rights", () => {
  const [user, certificate] = ["CN=ann@corp", "CN=ann\\40corp"];
  expect(reads(certificate, allow(user))).toBe(false);
  expect(reads(user, allow(certificate))).toBe(false);
  for (const name of [user, certificate]) expect(reads(name, allow("*"), deny(user))).toBe(false);
});

test("a user as a resource may be spelled as in Java", () => {
  const all = aclOf("bob", "create_tokens", "user", "*");
  const matcher = new AclMatcher([all, { ...all, name: "User:STREET=a", permission: "deny" }]);
  const owner = { type: "user", name: "User:street=a" } as const;
  expect(matcher.decide(who("bob"), "create_tokens", owner).allowed).toBe(false);
});

test("a quota in Java's spelling counts, unless ours sets the same rate", async () => {
  const security = new Security({ world: systemWorld });
  const rates = { producer_byte_rate: 1, consumer_byte_rate: 1 };
  await alterQuota(security, theNode, { user: "street=a", rates: { producer_byte_rate: 2 } });
  await alterQuota(security, theNode, { user: "STREET=a", rates });
  expect(security.quotas.rate(who("street=a"), "producer_byte_rate")).toBe(2);
  expect(security.quotas.rate(who("street=a"), "consumer_byte_rate")).toBe(1);
});
