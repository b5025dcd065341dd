// Principals with a meaning of their own, and which names a credential may be made for.

import { anonymous, type Caller, type Credential } from "../authorize.ts";
import type { World } from "../world.ts";

/** In an ACL: whoever has proved who they are. It does not include User:ANONYMOUS. */
export const everyUser = "User:*";
/** Whoever can read the node's data folder. */
export const localUser = "User:local";
export const adminUser = "User:admin";

/** The author of what a node does at its start. */
export const theNode: Caller = { ...anonymous, principal: localUser, mechanism: "node" };

/** As people type it: "billing" is User:billing. */
export function principalOf(name: string): string {
  return name.startsWith("User:") ? name : `User:${name}`;
}

/** Of a connection's client certificate; null: it has none, or an expired one. TLS checks the date only in a full handshake,
 *  which an open connection and a resumed session outlast. */
export function certificateCredential(
  secured: { readonly subject: string | null; readonly expiresAt?: number } | undefined,
  world: Pick<World, "now">,
): Credential | null {
  const { subject = null, expiresAt = Infinity } = secured ?? {};
  const isRevoked = (): boolean => world.now() >= expiresAt;
  if (subject === null || isRevoked()) return null;
  // Names with "@" belong to OIDC providers; RFC 2253 may write any character by its number.
  const principal = `User:${subject.replaceAll("@", "\\40")}`;
  return { ...anonymous, principal, mechanism: "certificate", expiresAt, isRevoked };
}

/** No ACL applies to them. */
export function isSuperUser(principal: string): boolean {
  return principal === localUser || principal === adminUser;
}

const reserved: ReadonlySet<string> = new Set([anonymous.principal, everyUser, localUser]);
const nameCharsMax = 255;

/** Why no credential may be made for "User:" and this name, for a person; null: it may. */
export function userNameFault(name: string): string | null {
  if (name === "" || name.length > nameCharsMax)
    return `a user's name must have 1 to ${nameCharsMax} characters, got ${name.length}`;
  if (reserved.has(`User:${name}`)) return `the name ${name} is reserved`;
  if (name.includes("@")) return 'names with "@" belong to the users of an OIDC provider';
  if (/\p{C}/u.test(name) || name !== name.trim())
    return "a user's name must have no control characters, and no space at either end";
  return null;
}

/** The same, of a name with its "User:". */
export const principalFault = (principal: string): string | null =>
  principal.startsWith("User:")
    ? userNameFault(principal.slice("User:".length))
    : "a principal must be like User:billing";

/** Whether an issuer may call somebody so. */
export function isSubject(name: unknown): name is string {
  return typeof name === "string" && name.length <= nameCharsMax && /^\P{C}+$/u.test(name);
}
