// OAUTHBEARER (RFC 7628): whatever HTTP takes as `Authorization: Bearer`.
//
//   n,a=USER, ^A auth=Bearer TOKEN ^A key=value ^A ^A          a= and the extensions may be absent; extensions are ignored

import { decodeUtf8, encodeUtf8 } from "../../bytes/unicode.ts";
import { codes } from "../../errors.ts";
import type { Security } from "../../security/security.ts";
import { failedLogin, noReply, type SaslMechanism, type SaslStep } from "./mechanism.ts";

const mechanism = "OAUTHBEARER";
const invalidToken = encodeUtf8('{"status":"invalid_token"}');

export function oauthBearer(security: Security): SaslMechanism {
  async function begin(message: Uint8Array, host: string): Promise<SaslStep> {
    const [header, ...pairs] = (decodeUtf8(message) ?? "").split("\x01");
    const gs2 = /^n,(?:a=([^,]*))?,$/.exec(header);
    const token = pairs.map((pair) => /^auth=Bearer +(\S+)$/i.exec(pair)?.[1]).find(Boolean);
    if (gs2 === null || token === undefined)
      return failedLogin(security, { host, mechanism }, "OAUTHBEARER takes auth=Bearer TOKEN");
    const credential = await security.authenticate(token, host);
    // The client confirms the error before the login fails (section 3.2.3).
    if ("ok" in credential)
      return codes[credential.code].retryable
        ? credential
        : { reply: invalidToken, next: () => credential };
    const [, actsAs = ""] = gs2;
    if (actsAs === "" || `User:${actsAs}` === credential.principal)
      return { reply: noReply, credential };
    return failedLogin(
      security,
      { host, mechanism },
      `The token is that of ${credential.principal}, who cannot act as another user`,
    );
  }
  return { name: mechanism, needsTls: true, begin };
}
