// PLAIN (RFC 4616): an API key as the password, or the name and password of a SCRAM user.

import { decodeUtf8 } from "../../bytes/unicode.ts";
import { networkOf } from "../../hosts.ts";
import { isKeyText } from "../../security/api-keys.ts";
import { decoyCredential, isPasswordOf } from "../../security/scram.ts";
import { userAccount } from "../../security/scram-users.ts";
import type { Security } from "../../security/security.ts";
import { Semaphore } from "../../semaphore.ts";
import { failedLogin, noReply, type SaslMechanism, type SaslStep } from "./mechanism.ts";

const mechanism = "PLAIN";

interface Login {
  readonly user: string;
  readonly password: string;
  readonly host: string;
}

export function plain(security: Security): SaslMechanism {
  // One PBKDF2 at a time: a thousand guesses sent at once must not fill the thread pool before the first has failed.
  const checks = new Semaphore(1);
  // Only the first of each network stands in line for it, so a crowd of guesses mostly waits for itself.
  const lastOf = new Map<string, Promise<unknown>>();
  async function inTurn(login: Login): Promise<SaslStep> {
    const network = networkOf(login.host);
    const check = () => checks.run(() => byPassword(security, login));
    const step = lastOf.get(network)?.then(check, check) ?? check();
    lastOf.set(network, step);
    try {
      return await step;
    } finally {
      if (lastOf.get(network) === step) lastOf.delete(network);
    }
  }
  function begin(message: Uint8Array, host: string): SaslStep | Promise<SaslStep> {
    const parts = (decodeUtf8(message) ?? "").split("\0", 4);
    const [actsAs, user, password] = parts;
    if (parts.length !== 3 || (actsAs !== "" && actsAs !== user))
      return failedLogin(
        security,
        { host, mechanism },
        "PLAIN takes a user and a password, and no other user to act as",
      );
    const login = { user, password, host };
    return isKeyText(password) ? byKey(security, login) : inTurn(login);
  }
  return { name: mechanism, needsTls: true, begin };
}

async function byKey(security: Security, { user, password, host }: Login): Promise<SaslStep> {
  const credential = await security.authenticate(password, host);
  if ("ok" in credential) return credential;
  if (user === credential.clientId || `User:${user}` === credential.principal)
    return { reply: noReply, credential };
  return failedLogin(
    security,
    { host, mechanism },
    "The user name must be the key's id or the name of its principal",
  );
}

async function byPassword(security: Security, { user, password, host }: Login): Promise<SaslStep> {
  const attempt = { user };
  const tooMany = security.failures.refusal(host, attempt);
  if (tooMany !== null) return tooMany;
  const decoy = decoyCredential(user, "SCRAM-SHA-256", security.secret);
  const account =
    userAccount(security, user, "SCRAM-SHA-256") ?? userAccount(security, user, "SCRAM-SHA-512");
  if ((await isPasswordOf(account?.stored ?? decoy, password)) && account !== null)
    return { reply: noReply, credential: { ...account.credential, mechanism } };
  return failedLogin(security, { host, mechanism, attempt, ...(account && { name: user }) });
}
