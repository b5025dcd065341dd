// Access: who the reader is, and the tabs for keys, ACLs, users, quotas and the audit log that they may see.

import { useState } from "preact/hooks";
import { href, path } from "../address.ts";
import { minuteOf } from "../parts/access-list.tsx";
import { Find, Table } from "../parts/layout.tsx";
import { send, v1 } from "../request.ts";
import { isAnonymous, may, session } from "../session.ts";
import type { Session } from "../shapes.ts";
import { aclColumns, aclText, Acls } from "./access/acls.tsx";
import { AuditLog } from "./access/audit.tsx";
import { Providers, SigningKeys } from "./access/issuers.tsx";
import { ApiKeys, Users } from "./access/keys.tsx";
import { Quotas } from "./access/quotas.tsx";

const tabs = [
  ["keys", "API keys", ApiKeys, "describe", "cluster"],
  ["signing-keys", "Signing keys", SigningKeys, "describe", "cluster"],
  ["users", "Users", Users, "describe", "cluster"],
  ["oidc", "OIDC", Providers, "describe", "cluster"],
  ["acls", "ACLs", Acls, "describe", "cluster"],
  ["quotas", "Quotas", Quotas, "describe_configs", "cluster"],
  ["audit", "Audit log", AuditLog, "read", "topic"],
] as const;

export function AccessPage() {
  const me = session.value;
  const offered = tabs.filter(([id, , , action, on]) =>
    me?.auth === "off" ? id === "quotas" : may(action, on),
  );
  const [open, , Tab] = offered.find(([id]) => id === path.value[1]) ?? [];
  return (
    <div class="page access">
      <header class="top">
        <h1>Access</h1>
        {Tab && <Find label="Find" />}
      </header>
      <nav class="tabs" aria-label="Access">
        <a href={href("access")} aria-current={Tab ? undefined : "page"}>
          You
        </a>
        {offered.map(([id, title]) => (
          <a key={id} href={href("access", id)} aria-current={id === open ? "page" : undefined}>
            {title}
          </a>
        ))}
      </nav>
      {Tab ? <Tab /> : me && <You me={me} />}
    </div>
  );
}

function You({ me }: { readonly me: Session }) {
  const [failure, setFailure] = useState("");
  if (me.auth === "off")
    return (
      <div class="empty first">
        <p>
          This cluster checks no credentials: whoever reaches it may do everything. This turns on
          keys, ACLs and TLS:
        </p>
        <pre class="json">rivulet start --secure</pre>
      </div>
    );
  // A new page, so that nothing of this reader stays in memory.
  const logOut = () =>
    send({ method: "DELETE", path: v1(["session"]) }).then(
      () => location.assign(href()),
      ({ message }: Error) => setFailure(message),
    );
  return (
    <>
      <div class="about">
        <p>
          <b>{me.principal}</b>
          {me.subject !== null && `For ${me.subject}. `}
          {me.expiresAt !== null && `Logged in until ${minuteOf(me.expiresAt)}. `}
          {rightsText(me)}
        </p>
        {isAnonymous() ? (
          <a class="button" href={href("login")}>
            Log in
          </a>
        ) : (
          <button class="button" onClick={() => void logOut()}>
            Log out
          </button>
        )}
      </div>
      {failure !== "" && (
        <p class="problem" role="alert">
          {failure}
        </p>
      )}
      {me.may !== null && (
        <pre class="json">
          {me.may.map((right, i) => (
            <div key={i}>{JSON.stringify(right)}</div>
          ))}
        </pre>
      )}
      {!me.superUser && (
        <Table label="Your ACLs" columns={aclColumns} rows={me.acls} keyOf={aclText} />
      )}
    </>
  );
}

function rightsText({ auth, superUser, may: rights, acls }: Session): string {
  if (auth === "observe")
    return "So far ACLs decide only who may change the cluster. The audit log says what else they would refuse.";
  if (superUser) return "You are a super user: no ACL applies to you.";
  if (rights !== null) return "Your token allows at most the following.";
  return `${acls.length === 0 ? "No ACL allows you anything yet" : "These ACLs apply to you"}. Ask an administrator of this cluster for more.`;
}
