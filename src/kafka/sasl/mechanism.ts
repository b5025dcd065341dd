// What a SASL mechanism is to the Kafka port (RFC 4422). Another one, such as Kerberos, is a file and a row in logins.ts.

import type { Credential } from "../../authorize.ts";
import { refuse, type Refusal } from "../../errors.ts";
import type { FailedLogin } from "../../security/audit.ts";
import type { Attempt } from "../../security/failed-logins.ts";
import type { Security } from "../../security/security.ts";

export interface SaslMechanism {
  /** As clients ask for it. */
  readonly name: string;
  /** The client sends its secret itself. */
  readonly needsTls: boolean;
  /** Takes the first message of a client at this address. A failed login is counted and audited here. */
  begin(message: Uint8Array, host: string): SaslStep | Promise<SaslStep>;
}

export type SaslStep =
  /** Another round follows. */
  | { readonly reply: Uint8Array; readonly next: SaslRound }
  | { readonly reply: Uint8Array; readonly credential: Credential }
  | Refusal;

/** `message` is borrowed until the step is there. */
export type SaslRound = (message: Uint8Array) => SaslStep | Promise<SaslStep>;

export const noReply = new Uint8Array(0);

/** Counts and audits it. The default text is the same for an unknown user and a wrong password. */
export function failedLogin(
  security: Security,
  { attempt, ...login }: FailedLogin & { readonly attempt?: Attempt },
  detail = "Invalid user name or password",
): Refusal {
  security.loginFailed(login, attempt);
  return refuse("authentication_failed", detail);
}
