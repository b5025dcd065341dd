// ACLs: each is said in one sentence before it is added or removed.

import { aclUserFault } from "../../../contract/acl-user.ts";
import { canMatchTopic } from "../../../contract/topic-pattern.ts";
import { AccessList, changed, useFields } from "../../parts/access-list.tsx";
import { ActionDialog } from "../../parts/action-dialog.tsx";
import { Field } from "../../parts/form.tsx";
import type { Column } from "../../parts/layout.tsx";
import { v1 } from "../../request.ts";
import { userName } from "../../session.ts";
import type { Acl } from "../../shapes.ts";

const operations: Readonly<Record<string, string>> = {
  topic: "read write create delete alter describe describe_configs alter_configs all",
  group: "read describe delete describe_configs alter_configs all",
  cluster:
    "describe alter create describe_configs alter_configs cluster_action idempotent_write all",
  transactional_id: "write describe two_phase_commit all",
  delegation_token: "describe all",
  user: "create_tokens describe_tokens all",
};

const words = (name: string): string => name.replaceAll("_", " ");
const choices = (names: readonly string[]) => names.map((name) => [name, words(name)] as const);

function crowdOf({ principal, permission }: Acl): string | null {
  if (principal === "User:ANONYMOUS") return "Anybody without a credential";
  if (principal !== "User:*") return null;
  return permission === "allow" ? "Everybody who is logged in" : "Everybody";
}

function resourceText({ resourceType, patternType, name, host }: Acl): string {
  const type = words(resourceType);
  const named =
    patternType === "prefixed"
      ? `${type}s that begin with "${name}"`
      : name === "*"
        ? `every ${type}`
        : `${type} "${name}"`;
  return `${type === "cluster" ? "the cluster" : named}${host === "*" ? "" : ` from ${host}`}`;
}

export function aclText(acl: Acl): string {
  const verb = acl.permission === "allow" ? "is allowed" : "is denied";
  const what = acl.operation === "all" ? "every operation" : words(acl.operation).toUpperCase();
  return `${crowdOf(acl) ?? acl.principal} ${verb} ${what} on ${resourceText(acl)}.`;
}

export const aclColumns: readonly Column<Acl>[] = [
  {
    title: "User",
    class: "name wraps",
    cell: (acl) => crowdOf(acl) ?? userName(acl.principal),
  },
  {
    title: "Operation",
    cell: ({ permission, operation }) => (
      <span class={permission === "deny" ? "late" : ""}>
        {permission} {words(operation)}
      </span>
    ),
  },
  { title: "On", class: "wraps", cell: resourceText },
];

export const Acls = () => (
  <AccessList<Acl>
    title="ACLs"
    about="What no ACL allows is refused, and a deny wins over every allow."
    list="acls"
    keyOf={aclText}
    columns={aclColumns}
    add={["New ACL", <AddAcl />]}
    actions={{
      Remove: (acl) => (
        <ActionDialog
          title="Remove ACL"
          effect={`This rule ends: ${aclText(acl)}`}
          confirm={userName(acl.principal)}
          request={{ method: "POST", path: v1(["acls", "remove"]), body: { acls: [acl] } }}
          done={changed("The ACL is removed.")}
        />
      ),
    }}
  />
);

/** A star means what it does in `rivulet acl add`. Taken as a letter it would match nothing, and a denial would not hold. */
function patternOf(name: string): Partial<Acl> {
  if (name === "*") return { name, patternType: "literal" };
  return name.endsWith("*") ? { name: name.slice(0, -1), patternType: "prefixed" } : { name };
}

/** A user is checked by its principal: a rule on "ann" would match nobody. */
function resourceName({ resourceType, name }: Pick<Acl, "resourceType" | "name">): string {
  const typed = name.trim();
  if (resourceType !== "user" || typed === "" || typed === "*") return typed;
  return `User:${userName(typed)}`;
}

function faultOf(topic: string): string | null {
  if (topic === "" || canMatchTopic(topic)) return null;
  return `No topic can match "${topic}". Give one name, a prefix with * at its end, or *.`;
}

function AddAcl() {
  const [{ user, ...fields }, bind] = useFields({
    user: "",
    permission: "allow",
    operation: "read",
    resourceType: "topic",
    patternType: "literal",
    name: "",
    host: "*",
  });
  const possible = operations[fields.resourceType].split(" ");
  const isCluster = fields.resourceType === "cluster";
  const acl: Acl = {
    ...fields,
    ...patternOf(resourceName(fields)),
    ...(isCluster && { patternType: "literal", name: "kafka-cluster" }),
    principal: `User:${userName(user.trim())}`,
    host: fields.host.trim(),
    operation: possible.includes(fields.operation) ? fields.operation : possible[0],
  };
  const fault =
    aclUserFault(user.trim()) ??
    (fields.resourceType === "topic" ? faultOf(fields.name.trim()) : null);
  const isComplete = user.trim() !== "" && acl.name !== "" && fault === null;
  return (
    <ActionDialog
      title="Add ACL"
      effect={
        isComplete
          ? aclText(acl)
          : (fault ??
            "The user * is everybody who is logged in; ANONYMOUS is anybody else. A denial for * holds for both.")
      }
      request={isComplete ? { method: "POST", path: v1(["acls"]), body: { acls: [acl] } } : null}
      done={changed("The ACL is added.")}
    >
      <div class="fields">
        <Field label="User" placeholder="billing" {...bind("user")} />
        <Field label="From address" {...bind("host")} />
      </div>
      <div class="fields">
        <Field
          label="Resource"
          options={choices(Object.keys(operations))}
          {...bind("resourceType")}
        />
        {!isCluster && (
          <Field
            label="Pattern"
            options={choices(["literal", "prefixed"])}
            {...bind("patternType")}
            value={acl.patternType}
          />
        )}
        {!isCluster && <Field label="Name" placeholder="* for all" {...bind("name")} />}
      </div>
      <div class="fields">
        <Field label="Permission" options={choices(["allow", "deny"])} {...bind("permission")} />
        <Field
          label="Operation"
          options={choices(possible)}
          {...bind("operation")}
          value={acl.operation}
        />
      </div>
    </ActionDialog>
  );
}
