// rivulet acl: add, remove, list.

import { aclUserFault } from "../../edge/contract/acl-user.ts";
import { canMatchTopic } from "../../edge/contract/topic-pattern.ts";
import type { Options } from "../options/table.ts";
import { plural } from "../plural.ts";
import { clusterName, type Acl } from "../security/acls.ts";
import { principalOf } from "../security/principals.ts";
import { Client } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { tableLines } from "./format.ts";
import { printEach } from "./outcome.ts";
import { warnOfUnheard } from "./unheard.ts";

export async function addAcl(call: Invocation): Promise<number> {
  checkPrincipal(call.positionals[0]);
  for (const pattern of call.options.aclTopics) checkTopicPattern(pattern);
  const count = await change(call, "/v1/acls");
  call.terminal.say(count === 0 ? "They are there already." : `Added ${plural(count, "ACL")}.`);
  return 0;
}

export async function removeAcl(call: Invocation): Promise<number> {
  const count = await change(call, "/v1/acls/remove");
  if (count === 0) throw new Failure("No ACL is exactly like that. See: rivulet acl list");
  call.terminal.say(`Removed ${plural(count, "ACL")}.`);
  // A slip in one name would leave that right in place.
  const named = new Set(aclsOf(call).map((acl) => JSON.stringify(acl))).size;
  if (count < named)
    call.terminal.say(
      `No ACL is exactly like ${named - count} of the ${named} that you named. See: rivulet acl list`,
    );
  return 0;
}

export async function listAcls(call: Invocation): Promise<number> {
  const { options, positionals, terminal } = call;
  const query = new URLSearchParams(positionals.map((name) => ["principal", principalOf(name)]));
  const { json } = await new Client(options).ask(`/v1/acls?${query}`);
  if ((await printAcls(call, json)) === 0 && !options.json)
    terminal.say("There are no ACLs. Add one: rivulet acl add NAME --allow read --topic TOPIC");
  return 0;
}

function checkPrincipal(name: string): void {
  const fault = aclUserFault(name);
  if (fault !== null) throw new WrongUsage(fault);
}

function checkTopicPattern(pattern: string): void {
  if (canMatchTopic(pattern)) return;
  throw new WrongUsage(
    `No topic can match "${pattern}". --topic takes a name, a prefix with * at its end, or *; repeat it for several`,
  );
}

/** How many were changed. */
async function change(call: Invocation, path: string): Promise<number> {
  const body = { acls: aclsOf(call) };
  const { json } = await new Client(call.options).ask(path, { method: "POST", body });
  warnOfUnheard(call.terminal, json);
  return await printAcls(call, json);
}

/** Each operation on each resource. */
function aclsOf({ options, positionals }: Invocation): readonly object[] {
  const who = { principal: principalOf(positionals[0]), host: options.aclHost ?? "*" };
  const operations = (["allow", "deny"] as const).flatMap((permission) =>
    options[permission].map((operation) => ({ permission, operation })),
  );
  if (operations.length === 0) throw new WrongUsage("Name operations with --allow or --deny");
  const resources = resourcesOf(options);
  if (resources.length === 0)
    throw new WrongUsage("Name resources with --topic, --group, --transactional-id or --cluster");
  return resources.flatMap((on) => operations.map((what) => ({ ...who, ...what, ...on })));
}

function resourcesOf(options: Options): readonly object[] {
  const patterns = {
    topic: options.aclTopics,
    group: options.aclGroups,
    transactional_id: options.aclTransactionalIds,
    cluster: options.aclCluster ? [clusterName] : [],
  };
  return Object.entries(patterns).flatMap(([resourceType, names]) =>
    names.map((name) =>
      name !== "*" && name.endsWith("*")
        ? { resourceType, patternType: "prefixed", name: name.slice(0, -1) }
        : { resourceType, name },
    ),
  );
}

async function printAcls(call: Invocation, json: unknown): Promise<number> {
  const { items } = json as { readonly items: readonly Acl[] };
  const rows = items.map((acl) => {
    const pattern = acl.patternType === "prefixed" ? `${acl.name}*` : acl.name;
    return [acl.principal, acl.permission, acl.operation, acl.resourceType, pattern, acl.host];
  });
  const head = ["principal", "permission", "operation", "resource", "name", "host"];
  if (items.length > 0) await printEach(call, items, tableLines([head, ...rows]));
  return items.length;
}
