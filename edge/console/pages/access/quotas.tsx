// Quotas of users and client ids.

import { bytes } from "../../format.ts";
import { AccessList, changed, useFields } from "../../parts/access-list.tsx";
import { ActionDialog } from "../../parts/action-dialog.tsx";
import { Field } from "../../parts/form.tsx";
import { v1 } from "../../request.ts";
import { userName } from "../../session.ts";

/** Of user and client id: null is the default for each, and what is left out is no part of it. */
interface Quota {
  readonly user?: string | null | undefined;
  readonly clientId?: string | null | undefined;
  readonly rates: Readonly<Record<string, number | null>>;
}

const kinds: readonly (readonly [name: string, label: string, text: (n: number) => string])[] = [
  ["producer_byte_rate", "Write, bytes/s", (n) => `write ${bytes(n)}/s`],
  ["consumer_byte_rate", "Read, bytes/s", (n) => `read ${bytes(n)}/s`],
  ["request_percentage", "Request time, %", (n) => `${n}% request time`],
  ["controller_mutation_rate", "Partitions/s", (n) => `${n} partitions/s`],
];

const whose = ({ user, clientId }: Quota): string =>
  Object.entries({ "client id": clientId, user })
    .filter(([, name]) => name !== undefined)
    .map(([kind, name]) => (name === null ? `each ${kind}` : `${kind} ${name}`))
    .join(" of ");

const limits = ({ rates }: Quota): string =>
  kinds
    .flatMap(([name, , text]) => (typeof rates[name] === "number" ? text(rates[name]) : []))
    .join(", ");

export const Quotas = () => (
  <AccessList<Quota>
    title="Quotas"
    about="Each node counts for itself. Over HTTP the client id is a key's id or a token's subject."
    list="quotas"
    needs="alter_configs"
    keyOf={whose}
    columns={[
      { title: "For", class: "name wraps", cell: whose },
      { title: "At most", class: "wraps", cell: limits },
    ]}
    add={["New quota", <SetQuota />]}
    actions={{ Change: (quota) => <SetQuota old={quota} /> }}
  />
);

const entityOf = (text: string) => (text === "*" ? null : text || undefined);

function SetQuota({ old }: { readonly old?: Quota }) {
  // Only what is edited is sent: somebody else may change the rest meanwhile.
  const [{ user, clientId, ...texts }, bind] = useFields<string>({ user: "", clientId: "" });
  const textOf = (name: string) => texts[name] ?? String(old?.rates[name] ?? "");
  const given = Object.entries(texts).filter(([, text]) => old !== undefined || text !== "");
  const rates = Object.fromEntries(
    given.map(([name, text]) => [name, text === "" ? null : Number(text)]),
  );
  const body = {
    user: entityOf(userName(user.trim())),
    clientId: entityOf(clientId.trim()),
    ...old,
    rates,
  };
  const areNumbers = Object.values(rates).every((rate) => Number.isFinite(rate ?? 0));
  const isComplete = whose(body) !== "" && given.length > 0 && areNumbers;
  // A new one may name somebody who has a quota already, whose other limits the reader does not see here.
  const [blank, others] = old ? ["No limit", ""] : ["Unchanged", " Any other limits stay."];
  return (
    <ActionDialog
      title="Set quota"
      effect={
        isComplete
          ? `For ${whose(body)}: ${limits({ rates: { ...old?.rates, ...rates } }) || "the quota is removed"}.${others}`
          : `Give ${old ? `${whose(old)} other` : "a user, a client id or both, and"} limits as numbers.`
      }
      request={isComplete ? { method: "PATCH", path: v1(["quotas"]), body } : null}
      done={changed("The quota is changed.")}
    >
      {old === undefined && (
        <div class="fields">
          <Field label="User" placeholder="* for each" {...bind("user")} />
          <Field label="Client id" placeholder="* for each" {...bind("clientId")} />
        </div>
      )}
      <div class="fields">
        {kinds.map(([id, label]) => (
          <Field key={id} label={label} placeholder={blank} {...bind(id)} value={textOf(id)} />
        ))}
      </div>
    </ActionDialog>
  );
}
