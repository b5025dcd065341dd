// CPU time of the questions on the produce path, among 10,000 ACLs: `bun test/bench/acl-bench.ts`.
//
// Aim: authorize() under 0.2 us. Each figure is the best of five rounds.

import { callerOf, anonymous } from "../../src/authorize.ts";
import { addAcls } from "../../src/security/acls.ts";
import { addApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import { Security } from "../../src/security/security.ts";
import { systemWorld as world } from "../../src/world.ts";
import { aclOf } from "../security/secure-node.ts";

const off = new Security({ world });
const on = new Security({ world, auth: { mode: "on" } });
const hundred = Array.from({ length: 100 }, (_, i) => i);
for (const user of hundred)
  await addAcls(
    on,
    theNode,
    hundred.map((i) => aclOf(`user-${user}`, "write", "topic", `team-${i}.*`)),
  );
const made = await addApiKey(on, theNode, { principal: "User:user-1" });
if (!made.ok) throw new Error(made.detail);
const callers = hundred.map((i) =>
  callerOf({ ...anonymous, principal: `User:user-${i}` }, "10.0.0.1"),
);
const paths = hundred.map((i) => `/team-${i}.orders`);

/** The name is a new string each time, as in a request. */
const write = (security: Security, i: number): boolean =>
  security.authorize(callers[i % 7], "write", { type: "topic", name: paths[i % 100].slice(1) });
let unseen = 0;

measure("authorize, auth off", 1_000_000, (i) => write(off, i));
measure("authorize, cached", 1_000_000, (i) => write(on, i));
measure("a name that is new", 50_000, () =>
  on.allows(callers[0], "write", { type: "topic", name: `team-1.${unseen++}` }),
);
measure("authenticate an API key", 100_000, () => "principal" in on.authenticate(made.key, ""));

function measure(name: string, times: number, ask: (i: number) => boolean): void {
  const rounds = Array.from({ length: 5 }, () => {
    const before = process.cpuUsage();
    for (let i = 0; i < times; i += 1) if (!ask(i)) throw new Error(`${name}: refused`);
    const { user, system } = process.cpuUsage(before);
    return (user + system) / times;
  });
  console.log(`${name.padEnd(26)}${Math.min(...rounds).toFixed(3)} us`);
}
