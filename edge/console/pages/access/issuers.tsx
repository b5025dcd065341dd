// Who issues tokens: signing keys and OIDC providers.

import { duration } from "../../format.ts";
import { AccessList, changed, minuteOf, useFields } from "../../parts/access-list.tsx";
import { ActionDialog } from "../../parts/action-dialog.tsx";
import { Field } from "../../parts/form.tsx";
import { v1 } from "../../request.ts";
import { session } from "../../session.ts";

export const SigningKeys = () => (
  <AccessList<{ id: string; name: string; maxTtlMs: number; createdAt: number }>
    title="Signing keys"
    about={`A backend that holds the private key mints tokens for browsers and functions. Their audience is ${session.value?.audience ?? "the cluster's id"}.`}
    list="keys"
    keyOf={({ id }) => id}
    columns={[
      { title: "Issuer", class: "name", cell: ({ name }) => name },
      { title: "Id", class: "wide", cell: ({ id }) => <code>{id}</code> },
      {
        title: "Tokens live",
        class: "wide",
        cell: ({ maxTtlMs }) => `up to ${duration(maxTtlMs)}`,
      },
      { title: "Added", cell: ({ createdAt }) => minuteOf(createdAt) },
    ]}
    add={["Add key", <AddSigningKey />]}
    actions={{
      "Revoke subject": ({ name }) => <RevokeSubject issuer={name} label="Subject" />,
      Remove: ({ id, name }) => (
        <ActionDialog
          title="Remove key"
          effect={`All tokens that the key ${id} of ${name} has signed stop working, and their tails end.`}
          request={{ method: "DELETE", path: v1(["keys", id]) }}
          confirm={name}
          done={changed("The key is removed.")}
        />
      ),
    }}
  />
);

function AddSigningKey() {
  const [{ name, publicKey, minutes }, bind] = useFields({
    name: "",
    publicKey: "",
    minutes: "60",
  });
  const isPrivate = publicKey.includes("PRIVATE");
  const body = { name, publicKey, maxTtlMs: Number(minutes) * 60_000 };
  return (
    <ActionDialog
      title="Add key"
      effect={
        isPrivate
          ? "This is the private key. Keep it, and paste the public one."
          : `Its tokens may do at most what the ACLs allow User:${name || "ISSUER"}. The command "rivulet keys pair" makes a key.`
      }
      request={
        name && publicKey && !isPrivate ? { method: "POST", path: v1(["keys"]), body } : null
      }
      done={changed(`Tokens of ${name} are accepted.`)}
    >
      <div class="fields">
        <Field label="Issuer" placeholder="shop-web" {...bind("name")} />
        <Field label="Tokens live at most, minutes" type="number" min={2} {...bind("minutes")} />
      </div>
      <Field
        label="Public key"
        type="multiline"
        placeholder="-----BEGIN PUBLIC KEY-----"
        {...bind("publicKey")}
      />
    </ActionDialog>
  );
}

function RevokeSubject({ issuer, label }: { readonly issuer: string; readonly label: string }) {
  const [{ typed }, bind] = useFields({ typed: "" });
  const subject = typed.trim();
  return (
    <ActionDialog
      title="Revoke tokens"
      effect={`Ends the tokens, sessions and tails that they have from ${issuer} now. What ${issuer} issues later works again.`}
      request={
        subject ? { method: "POST", path: v1(["revocations"]), body: { issuer, subject } } : null
      }
      done={changed(`The tokens of ${subject} are revoked.`)}
    >
      <Field label={label} {...bind("typed")} />
    </ActionDialog>
  );
}

export const Providers = () => (
  <AccessList<{ name: string; issuer: string; claim: string; clientId?: string; audience?: string }>
    title="OIDC providers"
    about="Single sign-on for this console, and bearer tokens for HTTP and Kafka clients. ACLs name these users User:NAME@PROVIDER."
    list="oidc-providers"
    keyOf={({ name }) => name}
    columns={[
      { title: "Provider", class: "name", cell: ({ name }) => name },
      { title: "Issuer", cell: ({ issuer }) => issuer },
      { title: "Client id", class: "wide", cell: ({ clientId }) => clientId ?? <i>no login</i> },
      {
        title: "Audience",
        class: "wide",
        cell: ({ audience }) => audience ?? <i>no bearer tokens</i>,
      },
      { title: "Name from", class: "wide", cell: ({ claim }) => claim },
    ]}
    add={["Add provider", <AddProvider />]}
    actions={{
      "Revoke user": ({ name }) => <RevokeSubject issuer={name} label={`User, without @${name}`} />,
      Remove: ({ name }) => (
        <ActionDialog
          title="Remove provider"
          effect={`The tokens and sessions of all users of ${name} stop working.`}
          request={{ method: "DELETE", path: v1(["oidc-providers", name]) }}
          confirm={name}
          done={changed(`${name} is removed.`)}
        />
      ),
    }}
  />
);

function AddProvider() {
  const [fields, bind] = useFields({
    name: "",
    issuer: "",
    clientId: "",
    audience: "",
    claim: "sub",
  });
  const trimmed = Object.entries(fields).map(([name, text]) => [name, text.trim()]);
  const body = Object.fromEntries(trimmed.filter(([, text]) => text !== ""));
  return (
    <ActionDialog
      title="Add provider"
      effect={`Everybody who has an account there gets what the ACLs allow User:*. Register the redirect URI ${location.origin}/v1/oidc-providers/NAME/callback.`}
      request={
        fields.name && fields.issuer ? { method: "POST", path: v1(["oidc-providers"]), body } : null
      }
      done={changed(`${fields.name} is added.`)}
    >
      <div class="fields">
        <Field label="Name" placeholder="corp" {...bind("name")} />
        <Field label="Claim with the user's name" {...bind("claim")} />
      </div>
      <Field label="Issuer" placeholder="Its https URL" {...bind("issuer")} />
      <div class="fields">
        <Field label="Client id" placeholder="For the console" {...bind("clientId")} />
        <Field label="Audience" placeholder="For bearer tokens" {...bind("audience")} />
      </div>
    </ActionDialog>
  );
}
