// API keys and SCRAM users: the node makes their secrets, which are shown once.

import { AccessList, changed, minuteOf, useFields } from "../../parts/access-list.tsx";
import { ActionDialog } from "../../parts/action-dialog.tsx";
import { Field } from "../../parts/form.tsx";
import { useAnswer } from "../../polling.ts";
import { v1 } from "../../request.ts";
import { userName } from "../../session.ts";
import type { List } from "../../shapes.ts";

interface ApiKey {
  readonly id: string;
  readonly principal: string;
  readonly description: string;
  readonly createdAt: number;
  readonly expiresAt: number | null;
}

export const ApiKeys = () => (
  <AccessList<ApiKey>
    title="API keys"
    about="For services and people. The same key is a bearer token over HTTP and a SASL PLAIN password for Kafka clients."
    list="api-keys"
    keyOf={({ id }) => id}
    columns={[
      { title: "User", class: "name", cell: ({ principal }) => userName(principal) },
      {
        title: "Id",
        cell: ({ id, expiresAt: at }) => (
          <>
            <code>{id}</code> {at !== null && at < Date.now() && <span class="warn">expired</span>}
          </>
        ),
      },
      { title: "Description", class: "wide", cell: ({ description }) => description },
      { title: "Created", class: "wide", cell: ({ createdAt }) => minuteOf(createdAt) },
      {
        title: "Expires",
        class: "wide",
        cell: ({ expiresAt: at }) => (at === null ? <i>never</i> : minuteOf(at)),
      },
    ]}
    add={["New key", <AddKey />]}
    actions={{
      Rotate: ({ id, principal }) => (
        <ActionDialog
          title="Rotate key"
          effect={`Makes a new key for ${principal}. The key ${id} works for one more hour. If it stored subscriptions, store them again: they stop with it.`}
          request={{
            method: "POST",
            path: v1(["api-keys", id, "rotate"]),
            body: { graceMs: 3_600_000 },
          }}
          confirm={userName(principal)}
          done={changed(`The new key of ${principal}.`)}
        />
      ),
      Revoke: ({ id, principal }) => (
        <ActionDialog
          title="Revoke key"
          effect={`The key ${id} of ${principal} stops working, and its connections, tails and sessions end.`}
          request={{ method: "DELETE", path: v1(["api-keys", id]) }}
          confirm={userName(principal)}
          done={changed("The key is revoked.")}
        />
      ),
    }}
  />
);

const lifetimes = [
  ["", "Never"],
  ["1", "In a day"],
  ["30", "In 30 days"],
  ["365", "In a year"],
] as const;

function AddKey() {
  const [{ user, description, days }, bind] = useFields({ user: "", description: "", days: "" });
  const name = userName(user.trim());
  const body = {
    principal: `User:${name}`,
    description,
    ttlMs: Number(days) * 86_400_000 || undefined,
  };
  return (
    <ActionDialog
      title="Create key"
      effect={rightsOf(name)}
      request={name === "" ? null : { method: "POST", path: v1(["api-keys"]), body }}
      done={changed(`The new key of User:${name}.`)}
    >
      <div class="fields">
        <Field label="User" placeholder="billing" {...bind("user")} />
        <Field label="Expires" options={lifetimes} {...bind("days")} />
      </div>
      <Field label="Description" {...bind("description")} />
    </ActionDialog>
  );
}

const rightsOf = (name: string): string =>
  name === "admin"
    ? "User:admin may do everything."
    : `It may do what the ACLs allow ${name === "" ? "this user" : `User:${name}`}.`;

interface User {
  readonly name: string;
  readonly mechanisms: readonly { readonly mechanism: string }[];
}

export const Users = () => (
  <AccessList<User>
    title="Users"
    about="Names and passwords for Kafka clients that log in by SCRAM."
    list="users"
    keyOf={({ name }) => name}
    columns={[
      { title: "User", class: "name", cell: ({ name }) => name },
      {
        title: "Mechanisms",
        class: "wraps",
        cell: ({ mechanisms }) => mechanisms.map((one) => one.mechanism).join(", "),
      },
    ]}
    add={["New user", <AddUser />]}
    actions={{
      Remove: ({ name }) => (
        <ActionDialog
          title="Remove user"
          effect={`The password of ${name} stops working. Its ACLs and API keys stay.`}
          request={{ method: "DELETE", path: v1(["users", name]) }}
          confirm={name}
          done={changed(`${name} is removed.`)}
        />
      ),
    }}
  />
);

function AddUser() {
  const [{ user }, bind] = useFields({ user: "" });
  const name = userName(user.trim());
  const exists = useAnswer<List<User>>(v1(["users"])).value?.items.some((one) => one.name === name);
  return (
    <ActionDialog
      title={exists ? "Replace password" : "Create user"}
      effect={
        exists
          ? `${name} exists. Its password stops working.`
          : `The node makes the password. ${rightsOf(name)}`
      }
      confirm={exists ? name : undefined}
      request={
        name === "" || exists === undefined
          ? null
          : { method: "POST", path: v1(["users"]), body: { name } }
      }
      done={changed(`The password of ${name}.`)}
    >
      <Field label="User" placeholder="billing" {...bind("user")} />
    </ActionDialog>
  );
}
