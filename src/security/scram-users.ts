// Users who log in at the Kafka port with a password: one row of the cluster's metadata for each user and mechanism.
//
// Promise: no password is stored. A new password, like a removal, ends the sessions of the old one. Left to others: who may
// change users (the doors), the login itself (scram.ts, src/kafka/sasl).

import type { Caller, Credential } from "../authorize.ts";
import { table } from "../cluster/security-state.ts";
import { refuse, type Refusal } from "../errors.ts";
import type { World } from "../world.ts";
import { isSuperUser, userNameFault } from "./principals.ts";
import {
  credentialOf,
  saltOf,
  saltPassword,
  scramIterations,
  scramMechanisms,
  type ScramCredential,
  type ScramMechanism,
} from "./scram.ts";
import type { Security } from "./security.ts";

export interface ScramUser extends ScramCredential {
  readonly name: string;
}

/** What a password is checked against, and who somebody is that knows it. */
export interface ScramAccount {
  readonly stored: ScramCredential;
  readonly credential: Credential;
}

export interface UserChange {
  readonly name: string;
  readonly put: readonly ScramCredential[];
  readonly remove: readonly ScramMechanism[];
}

const users = table<ScramUser>("scramUsers");
const keyOf = (name: string, mechanism: ScramMechanism): string => `${mechanism} ${name}`;

/** Sorted. */
export function userNames(security: Security): readonly string[] {
  return [...new Set(Array.from(security.rows(users).values(), ({ name }) => name))].sort();
}

/** One for each mechanism that the user has; none: there is no such user. */
export function credentialsOfUser(security: Security, name: string): readonly ScramCredential[] {
  return scramMechanisms.flatMap(
    (mechanism) => security.rows(users).get(keyOf(name, mechanism)) ?? [],
  );
}

export function userAccount(
  security: Security,
  name: string,
  mechanism: ScramMechanism,
): ScramAccount | null {
  const key = keyOf(name, mechanism);
  const stored = security.rows(users).get(key);
  if (stored === undefined) return null;
  const credential = {
    principal: `User:${name}`,
    subject: null,
    clientId: name,
    mechanism,
    narrowed: null,
    expiresAt: Infinity,
    isRevoked: () => security.rows(users).get(key)?.storedKey !== stored.storedKey,
  };
  return { stored, credential };
}

/** For both mechanisms, with fresh salts: about 5 ms in the thread pool. */
export function credentialsOfPassword(
  password: string,
  world: Pick<World, "randomBytes">,
): Promise<ScramCredential[]> {
  return Promise.all(
    scramMechanisms.map(async (mechanism) => {
      const how = {
        mechanism,
        salt: saltOf(world.randomBytes(17)),
        iterations: scramIterations.min,
      };
      return credentialOf(await saltPassword(password, how), how);
    }),
  );
}

/** All of the change or nothing. Refuses with unacceptable_credential, resource_not_found, security_disabled, or as
 *  Security.change(). */
export async function alterUser(security: Security, caller: Caller, change: UserChange) {
  const { name, put, remove } = change;
  const changed =
    (remove.length === 0 ? null : await security.catchUp()) ??
    refuseChange(security, change) ??
    (await security.change([
      ...remove.map((mechanism) => users.remove(keyOf(name, mechanism))),
      ...put.map((one) => users.put(keyOf(name, one.mechanism), { name, ...one })),
    ]));
  if (changed.ok)
    security.audit.changed(caller, "user.alter", {
      name,
      set: put.map(({ mechanism }) => mechanism),
      removed: remove,
    });
  return changed;
}

function refuseChange(security: Security, { name, put, remove }: UserChange): Refusal | null {
  const fault = userNameFault(name);
  if (fault !== null) return refuse("unacceptable_credential", `Cannot change the user: ${fault}`);
  // Others may be made ahead, as in Kafka: they have no rights until an ACL gives them some.
  if (security.mode === "off" && put.length > 0 && isSuperUser(`User:${name}`))
    return refuse(
      "security_disabled",
      `Cannot set the password of the super user ${name} while auth is off, because anybody could. Start the node with --auth observe or --auth on`,
    );
  const { min, max } = scramIterations;
  const weak = put.find(({ iterations }) => iterations < min || iterations > max);
  if (weak !== undefined)
    return refuse(
      "unacceptable_credential",
      `Iterations must be ${min} to ${max}, got ${weak.iterations}`,
    );
  const missing = remove.find((mechanism) => !security.rows(users).has(keyOf(name, mechanism)));
  return missing === undefined
    ? null
    : refuse("resource_not_found", `User ${name} has no ${missing} password`);
}
