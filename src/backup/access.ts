// Access rules in a backup: ACLs, quotas and, on request, credentials, as rows of the security tables.
//
// Promise: whoever can write the location can forge a row. So a row is rebuilt from the fields that are known, and told in words
// that say all it allows; none takes the place of a row that is there.

import {
  fieldsOf,
  list,
  nullable,
  number,
  oneOf,
  optional,
  shape,
  text,
} from "../broker/call-fields.ts";
import { table, type TableName } from "../cluster/security-state.ts";
import { Fault, granted } from "../errors.ts";
import { acl } from "../mirror/protocol.ts";
import type { Asked } from "../mirror/source.ts";
import { aclFault, aclText, keyOf, type Acl } from "../security/acls.ts";
import { facts } from "../security/auth-mode.ts";
import { safeUrl } from "../security/oidc-client.ts";
import { principalFault, userNameFault } from "../security/principals.ts";
import { entityKey, refuseQuotaChange } from "../security/quota-table.ts";
import { scramIterations, scramMechanisms } from "../security/scram.ts";
import type { Security } from "../security/security.ts";
import { count, matching, time, type SavedRow } from "./manifest.ts";
import type { Answer, Question } from "./protocol.ts";

/** `fault`: why it is not taken. */
interface Checked {
  readonly key: string;
  readonly row: unknown;
  readonly words: string;
  readonly fault?: string | null | undefined;
}

// A credential is removed by its id or name, so those must be such that a request can name them.
const apiKeyId = matching(/^[\da-f]{16}$/);
const signingKeyId = matching(/^sk-[\da-f]{16}$/);
const providerName = matching(/^[a-z][a-z\d-]{0,39}$/);

const apiKey = shape({
  principal: text,
  description: text,
  sha256: text,
  createdAt: time,
  expiresAt: nullable(time),
  ttlMs: nullable(count),
});
const scramUser = shape({
  name: text,
  mechanism: oneOf(...scramMechanisms),
  salt: text,
  iterations: count,
  storedKey: text,
  serverKey: text,
});
const signingKeys = list(
  shape({ id: signingKeyId, name: text, x: text, maxTtlMs: count, createdAt: time }),
  3,
);
const provider = shape({
  id: text,
  name: providerName,
  issuer: text,
  audience: optional(text),
  clientId: optional(text),
  claim: text,
});

const dateOf = (ms: number): string => new Date(ms).toISOString();

const rules = {
  acls(saved): Checked {
    const row = acl(saved.row, "ACL");
    return { key: keyOf(row), row, words: `ACL: ${aclText(row)}`, fault: aclFault(row) };
  },
  quotas(saved): Checked {
    const { rates, ...entity } = fieldsOf(saved.row);
    // null is the default, and absent is absent.
    const parts = ["user", "clientId"].filter((part) => entity[part] !== undefined);
    const row = {
      ...Object.fromEntries(parts.map((part) => [part, nullable(text)(entity[part], part)])),
      rates: Object.fromEntries(
        Object.entries(fieldsOf(rates)).map(([name, rate]) => [name, number(rate, name)]),
      ),
    };
    const fault = refuseQuotaChange(row)?.detail;
    return { key: entityKey(row as object), row, words: `Quota: ${JSON.stringify(row)}`, fault };
  },
} satisfies Partial<Record<TableName, (saved: SavedRow) => Checked>>;

/** Revocations come before what they make void. */
const credentials = {
  revocations({ key, row: saved }): Checked {
    const row = time(saved, "revocation");
    return { key, row, words: `Revocation: tokens of ${key} until ${dateOf(row)}` };
  },
  apiKeys({ key, row: saved }): Checked {
    const row = apiKey(saved, "API key");
    const words = `API key ${key} of ${row.principal}, made ${dateOf(row.createdAt)}`;
    return {
      key: apiKeyId(key, "the id of an API key"),
      row,
      words,
      fault: principalFault(row.principal),
    };
  },
  scramUsers(saved): Checked {
    const row = scramUser(saved.row, "user");
    const { name, mechanism, iterations } = row;
    const isFit = iterations >= scramIterations.min && iterations <= scramIterations.max;
    const fault = isFit ? userNameFault(name) : `a password has ${iterations} iterations`;
    return { key: `${mechanism} ${name}`, row, words: `Password of ${name}, ${mechanism}`, fault };
  },
  signingKeys({ key, row: saved }): Checked {
    const row = signingKeys(saved, "signing keys");
    const dated = row.map(({ id, createdAt }) => `${id}, made ${dateOf(createdAt)}`);
    const fault = row.every(({ name }) => name === key)
      ? userNameFault(key)
      : "a signing key has two names";
    return { key, row, words: `Signing keys of ${key}: ${dated.join("; ")}`, fault };
  },
  providers(saved): Checked {
    const row = provider(saved.row, "provider");
    const fault = safeUrl(row.issuer) === null ? "an issuer must be an https URL" : null;
    const takes = `audience ${row.audience ?? "not named"}, client ${row.clientId ?? "not named"}`;
    const words = `OIDC provider ${row.name}: ${row.issuer}, users by ${row.claim}, ${takes}`;
    return { key: row.name, row, words, fault };
  },
} satisfies Partial<Record<TableName, (saved: SavedRow) => Checked>>;

const checks = { ...rules, ...credentials };

export const isCredential = (saved: SavedRow): boolean => !Object.hasOwn(rules, saved.table);

/** While auth is off anybody could read or plant them, and what was planted would count once it is on. */
export const needsAuth = (saved: SavedRow): boolean => saved.table !== "quotas";

export function requireAuth({ mode }: Security): void {
  if (mode !== "off") return;
  const detail =
    "Auth is off, so anybody could read or add credentials and ACLs. Start the nodes with --secure or --auth on";
  throw new Fault("security_disabled", detail);
}

const denies = ({ row }: SavedRow) => Number((row as Partial<Acl>).permission === "deny");

/** In the order in which they are to be added: an ACL that denies before those that allow. */
export function savedAccess(
  security: Security,
  { withCredentials }: Pick<Question<"cut">, "withCredentials">,
): SavedRow[] {
  return (Object.keys(withCredentials ? checks : rules) as TableName[])
    .flatMap((name) =>
      Array.from(security.rows(table(name)), ([key, row]) => ({ table: name, key, row })),
    )
    .sort((a, b) => denies(b) - denies(a));
}

/** All or none. Throws invalid_request for a row that could not have been made here. */
export async function restoreAccess(
  { broker, security, caller }: Asked,
  { rows, isDryRun }: Question<"access">,
): Promise<Answer<"access">> {
  if (rows.some(needsAuth)) requireAuth(security);
  granted(await broker.cluster.catchUp());
  const added = rows
    .map((saved) => {
      const name = oneOf(...(Object.keys(checks) as (keyof typeof checks)[]))(saved.table, "table");
      const checked = checks[name](saved);
      if (checked.fault)
        throw new Fault("invalid_request", `Cannot restore ${name}: ${checked.fault}`);
      return { ...checked, to: table(name) };
    })
    .filter(({ to, key }) => !security.rows(to).has(key));
  if (!isDryRun) {
    granted(await security.change(added.map(({ to, key, row }) => to.replace(key, null, row))));
    for (const { words } of added) security.audit.changed(caller, "restore.access", { words });
  }
  return { added: added.map(({ words }) => words) };
}

export async function setAudience(
  { security, caller }: Asked,
  { audience }: Question<"audience">,
): Promise<object> {
  requireAuth(security);
  granted(await security.change([facts.put("audience", audience)]));
  security.audit.changed(caller, "restore.audience", { audience });
  return {};
}
