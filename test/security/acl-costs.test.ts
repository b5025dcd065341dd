// What any user can ask for must not cost as much as all ACLs.

import { expect, test } from "bun:test";
import { anonymous, theCluster } from "../../src/authorize.ts";
import { addAcls, findAcls, removeAcls } from "../../src/security/acls.ts";
import { addApiKey } from "../../src/security/api-keys.ts";
import { Security } from "../../src/security/security.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { aclOf } from "./secure-node.ts";

test("others' ACLs are looked at again only when ACLs have changed", async () => {
  const security = new Security({ world: new VirtualWorld(1), auth: { mode: "on" } });
  const principal = "User:eve";
  const own = aclOf("eve", "describe", "cluster");
  let looks = 0;
  const other = {
    ...own,
    get principal() {
      looks += 1;
      return "User:ann";
    },
  };
  const ask = () => [
    security.allows({ ...anonymous, principal }, "describe", theCluster),
    findAcls(security, { principal }),
  ];
  await addAcls(security, anonymous, [own, other]);
  ask();
  looks = 0;
  await addApiKey(security, anonymous, { principal });
  expect(ask()).toEqual([true, [own]]);
  expect(looks).toBe(0);
  await removeAcls(security, anonymous, [own]);
  expect(ask()).toEqual([false, []]);
});
