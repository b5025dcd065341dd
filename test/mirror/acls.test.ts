import { expect, spyOn, test } from "bun:test";
import { narrowed } from "../../src/mirror/acls.ts";
import * as acls from "../../src/security/acls.ts";
import { aclOf } from "../security/secure-node.ts";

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
