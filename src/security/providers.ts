// The OIDC providers that a cluster trusts. Their users are "User:NAME@PROVIDER", so that no name chosen there is one of ours.
//
// Left to others: talking to one (oidc-client.ts); a client secret, which is each node's and never in the metadata.

import type { Caller } from "../authorize.ts";
import { table } from "../cluster/security-state.ts";
import { refuse } from "../errors.ts";
import { OidcClient, safeUrl } from "./oidc-client.ts";
import type { Security } from "./security.ts";
import type { Changed } from "./store.ts";

export interface WantedProvider {
  readonly name: string;
  /** The `iss` of its tokens, a URL. */
  readonly issuer: string;
  /** The `aud` of bearer tokens; left out: none are taken. */
  readonly audience?: string;
  /** Of the console; left out: nobody logs in there. */
  readonly clientId?: string;
  /** The claim that names the user; left out: sub. */
  readonly claim?: string;
}

export interface Provider extends WantedProvider {
  /** Another provider of the same name does not inherit sessions. */
  readonly id: string;
  readonly claim: string;
}

export const providers = table<Provider>("providers");

/** The variable that gives a node the client secret for a provider. */
export const secretVariableOf = (name: string): string =>
  `RIVULET_OIDC_SECRET_${name.toUpperCase().replaceAll("-", "_")}`;

export function providerOfIssuer(security: Security, issuer: unknown): Provider | undefined {
  return [...security.rows(providers).values()].find((one) => one.issuer === issuer);
}

/** Asks the provider first, so that a wrong URL shows now. Refuses invalid_request and duplicate_resource. */
export async function addProvider(
  security: Security,
  by: Caller,
  wanted: WantedProvider,
): Promise<Changed> {
  const { name, issuer, audience, clientId, claim = "sub" } = wanted;
  if (safeUrl(issuer) === null || issuer.includes("?"))
    return refuse("invalid_request", "An issuer must be an https URL without a query");
  if ((audience ?? clientId) === undefined)
    return refuse(
      "invalid_request",
      "Give a client id (for the console), an audience (for bearer tokens), or both",
    );
  const found = await new OidcClient(issuer, security.world).discover();
  if (!found.ok) return refuse("invalid_request", found.detail);
  const other = providerOfIssuer(security, issuer);
  if (other !== undefined)
    return refuse(
      "duplicate_resource",
      `The provider ${other.name} has this issuer. To change it, remove it and add it again, which ends the sessions of its users`,
    );
  const row = { ...wanted, claim, id: security.world.randomBytes(8).toHex() };
  const changed = await security.change([providers.replace(name, null, row)]);
  if (changed.ok) security.audit.changed(by, "provider.add", row);
  return changed;
}

/** Ends the tokens and sessions of its users. Refuses resource_not_found. */
export async function removeProvider(
  security: Security,
  by: Caller,
  name: string,
): Promise<Changed> {
  const behind = await security.catchUp();
  if (behind !== null) return behind;
  const row = security.rows(providers).get(name);
  if (row === undefined) return refuse("resource_not_found", "No OIDC provider has this name");
  const changed = await security.change([providers.remove(name)]);
  if (changed.ok) security.audit.changed(by, "provider.remove", row);
  return changed;
}
