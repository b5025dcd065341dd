// SCRAM-SHA-256 and SCRAM-SHA-512, for users and delegation tokens.
//
// Promise: a user who does not exist is answered like one who does, and fails where a wrong password fails.

import { decodeUtf8, encodeUtf8 } from "../../bytes/unicode.ts";
import { tokenAccount } from "../../security/delegation-tokens.ts";
import {
  decoyCredential,
  parseClientFirst,
  serverFinal,
  serverFirst,
  type ScramMechanism,
} from "../../security/scram.ts";
import { userAccount } from "../../security/scram-users.ts";
import type { Security } from "../../security/security.ts";
import { failedLogin, type SaslMechanism, type SaslStep } from "./mechanism.ts";

export function scram(mechanism: ScramMechanism, security: Security): SaslMechanism {
  function begin(message: Uint8Array, host: string): SaslStep {
    const first = parseClientFirst(decodeUtf8(message) ?? "");
    if (first === null) return failedLogin(security, { host, mechanism }, malformed);
    const { user, isToken } = first;
    // Made in any case, so that both take the same time. A name's decoy as a token must differ from that as a user.
    const decoy = decoyCredential(`${isToken} ${user}`, mechanism, security.secret);
    const account = (isToken ? tokenAccount : userAccount)(security, user, mechanism);
    const serverNonce = security.world.randomBytes(18).toHex();
    const exchange = { first, credential: account?.stored ?? decoy, serverNonce };
    const next = (final: Uint8Array): SaslStep => {
      const attempt = { user };
      const tooMany = security.failures.refusal(host, attempt);
      if (tooMany !== null) return tooMany;
      const reply = serverFinal(exchange, decodeUtf8(final) ?? "");
      if (reply !== null && account !== null)
        return { reply: encodeUtf8(reply), credential: account.credential };
      // An unknown name is not audited: it may be a password in the wrong field.
      return failedLogin(security, { host, mechanism, attempt, ...(account && { name: user }) });
    };
    return { reply: encodeUtf8(serverFirst(exchange)), next };
  }
  return { name: mechanism, needsTls: false, begin };
}

const malformed = "SCRAM's first message must be n,,n=USER,r=NONCE, without channel binding";
