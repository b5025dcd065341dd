// The matcher against the cases that Kafka holds its StandardAuthorizer to, and against a loop over all ACLs.

import { expect, spyOn, test } from "bun:test";
import type { Action, ResourceType } from "../../src/authorize.ts";
import { AclMatcher } from "../../src/security/acl-matcher.ts";
import { aclFault, matchesFilter, type Acl } from "../../src/security/acls.ts";
import * as spelling from "../../src/security/subject-spelling.ts";
import { aclOf } from "./secure-node.ts";

/** "allow|deny user operation [type:]name [host]": an ACL, or a question with its answer. */
function parse(line: string): Acl {
  const [permission, user, operation, resource, host = "*"] = line.trim().split(" ");
  const [name, type = "topic"] = resource.split(":").toReversed();
  const acl = aclOf(user, operation as Action, type as ResourceType, name);
  return { ...acl, host, permission: permission as Acl["permission"] };
}

function decides(matcher: AclMatcher, asked: Acl): boolean {
  const { operation, resourceType: type, name } = asked;
  return matcher.decide(asked, operation as Action, { type, name }).allowed;
}

const cases: readonly (readonly [title: string, acls: string, answers: string])[] = [
  ["no ACL, no right", "allow alice read one", "deny bob read one, deny bob read two"],
  ["super users", "deny * all *", "allow admin read t, allow local alter cluster:kafka-cluster"],
  ...["read", "write", "delete", "alter"].flatMap(
    (operation) =>
      [
        [
          `${operation} implies describe`,
          `allow bob ${operation} foo_*`,
          "allow bob describe foo_bar",
        ],
        [
          `denying ${operation} does not`,
          `allow bob all *, deny bob ${operation} t`,
          "allow bob describe t",
        ],
      ] as const,
  ),
  ["create implies nothing", "allow bob create t", "deny bob describe t"],
  [
    "describe can be denied",
    "allow bob read t, deny bob describe t",
    "deny bob describe t, allow bob read t",
  ],
  [
    "alter_configs",
    "allow bob alter_configs t",
    "allow bob describe_configs t, deny bob describe t",
  ],
  [
    "denied alter_configs",
    "allow bob all t, deny bob alter_configs t",
    "allow bob describe_configs t, deny bob alter_configs t",
  ],
  [
    "prefixes",
    "allow bob read foo_*",
    "allow bob read foo_, deny bob read foo, deny alice read foo_",
  ],
  ["types are apart", "allow * read group:bar", "allow fred read group:bar, deny fred read bar"],
  [
    "a denial of all comes first",
    "deny alice all foo, allow alice read foo*, deny * all foo, allow * describe foo*",
    `deny alice write foo, deny alice read foo, deny alice describe foo, allow alice read foobar,
     deny bob describe foo, deny bob read foo, allow bob describe foobaz, deny bob read foobaz`,
  ],
  [
    "all operations",
    "allow * all foo, allow alice all bar*, allow bob all baz",
    `allow alice write foo, allow alice describe_configs bar, deny alice describe baz, allow bob write foo,
     deny bob read bar, allow bob describe baz, allow eve describe foo, deny eve write bar, deny eve read baz`,
  ],
  [
    "hosts",
    "deny alice read foo 10.0.0.1, allow alice read foo, allow bob read bar 10.0.0.2, allow * describe bar 10.0.0.3",
    `allow alice read foo 10.0.0.2, deny alice read foo 10.0.0.1, allow bob read bar 10.0.0.2,
     deny bob read bar 10.0.0.1, allow eve describe bar 10.0.0.3, deny eve describe bar 10.0.0.2`,
  ],
  [
    "nested prefixes",
    "allow bob read f*, allow bob write fooa*, deny bob read foob*",
    "allow bob read fooc, deny bob read foobar",
  ],
  // Beyond Kafka.
  [
    "a host in another spelling",
    "allow bob read t, deny bob read t 10.0.0.1, deny bob read t 0:0:0:0:0:0:0:1",
    "deny bob read t ::ffff:10.0.0.1, deny bob read t ::1, allow bob read t ::2",
  ],
  [
    "strangers must be named",
    "allow * all a, allow ANONYMOUS read b",
    "deny ANONYMOUS read a, allow ANONYMOUS read b",
  ],
  [
    "what is denied to everybody is denied to strangers",
    "allow ANONYMOUS read a*, deny * read ab, deny * all * 10.0.0.1",
    "allow ANONYMOUS read a, deny ANONYMOUS read ab, deny ANONYMOUS read a 10.0.0.1",
  ],
  [
    "internal names must be named",
    "allow bob all *, allow bob all _*, allow bob all transactional_id:*, allow eve read __audit_log",
    `deny bob read __audit_log, deny bob describe __consumer_offsets, allow bob read __mine,
     deny bob describe transactional_id:__rivulet/key/a, allow eve read __audit_log`,
  ],
];

for (const [title, acls, answers] of cases)
  test(title, () => {
    const matcher = new AclMatcher(acls.split(",").map(parse));
    // The second time from the cache.
    for (const line of `${answers},${answers}`.split(",")) {
      const asked = parse(line);
      expect(decides(matcher, asked), line).toBe(asked.permission === "allow");
    }
  });

test.each([
  ["allow bob write a", true],
  ["allow bob read a, allow bob write group:a, allow eve write a", false],
  ["allow bob write a, deny * write a", false],
  ["allow bob write a*, deny bob write a, deny bob write ab*", true],
  ["allow bob write ab*, deny bob all a*", false],
  ["allow * all *, deny bob write a*", true],
  ["allow * all *, deny bob write *", false],
])("may bob write to any topic by %s: %p", (acls, wanted) => {
  const matcher = new AclMatcher(acls.split(",").map(parse));
  expect(matcher.allowsAny({ principal: "User:bob", host: "" }, "write", "topic")).toBe(wanted);
});

function naive(acls: readonly Acl[], asked: Acl): boolean {
  const applying = acls.filter(
    (acl) =>
      matchesFilter(acl, {
        patternType: "match",
        name: asked.name,
        resourceType: asked.resourceType,
      }) &&
      ["*", asked.host].includes(acl.host) &&
      (acl.principal === "User:*"
        ? asked.principal !== "User:ANONYMOUS" || acl.permission === "deny"
        : acl.principal === asked.principal),
  );
  const has = (permission: string, operations: readonly string[]) =>
    applying.some((acl) => acl.permission === permission && operations.includes(acl.operation));
  const implying = asked.operation === "describe" ? ["read", "write"] : [];
  return (
    !has("deny", ["all", asked.operation]) && has("allow", ["all", asked.operation, ...implying])
  );
}

test("random ACLs and questions are decided as a loop over all ACLs decides them", () => {
  let state = 1;
  const pick = (choices: string): string => {
    state = (state * 48_271) % 2_147_483_647;
    const all = choices.split(" ");
    return all[state % all.length];
  };
  const [users, operations, names] = [
    "a b ANONYMOUS",
    "read write create describe",
    "x xx xy xyx y",
  ];
  const resource = (of: string) => `${pick("topic topic group")}:${pick(of)}`;
  let allowed = 0;
  for (let round = 0; round < 300; round += 1) {
    const lines = Array.from({ length: round % 30 }, () =>
      [
        pick("allow allow allow deny"),
        pick(`${users} *`),
        pick(`${operations} all`),
        resource(`${names} * x* xy* xyx*`),
        pick("* * * 10.0.0.1"),
      ].join(" "),
    );
    const acls = lines.map(parse);
    const matcher = new AclMatcher(acls);
    for (let question = 0; question < 100; question += 1) {
      const line = [
        "allow",
        pick(users),
        pick(operations),
        resource(names),
        pick("10.0.0.1 10.0.0.2"),
      ].join(" ");
      const wanted = naive(acls, parse(line));
      if (decides(matcher, parse(line)) !== wanted)
        throw new Error(`${line} must be ${wanted} by ${lines.join(", ")}`);
      allowed += Number(wanted);
    }
  }
  expect(allowed).toBeGreaterThan(3_000);
});

test.each([
  { principal: "bob" },
  { principal: "User:a\nb" },
  { host: "db.example" },
  { name: "" },
  { resourceType: "cluster" },
] as const)("%j is no ACL", (fields) => {
  expect(aclFault({ ...parse("allow bob read t"), ...fields })).toBeString();
});

test("a subject is respelled once, however many ACLs name it", () => {
  using respelled = spyOn(spelling, "respellSubject");
  const matcher = new AclMatcher(["a", "b"].map((name) => parse(`allow STREET=x read ${name}`)));
  expect(respelled).toHaveBeenCalledTimes(1);
  expect(decides(matcher, parse("allow street=x read b"))).toBe(true);
});
