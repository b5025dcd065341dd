// Whether callers are checked. It is a fact of the cluster, not of a node: members believe each other, so one that checked
// nobody would open all.

import { table } from "../cluster/security-state.ts";

/** The weakest first. "observe": only changes of the cluster are refused, and the audit log says what else would be. */
const authModes = ["off", "observe", "on"] as const;
export type AuthMode = (typeof authModes)[number];

export interface AuthOptions {
  readonly mode: AuthMode;
  /** A node that has not heard the controller for so long refuses all but User:local; left out: it goes on. */
  readonly staleMsMax?: number;
  /** What cannot be audited is refused; left out: it is done, and the gap is recorded. */
  readonly auditRequired?: boolean;
}

/** "auth": the cluster's mode; "secret": 256 random bits in base64; "audience" and "backup": see src/backup. */
export const facts = table<string>("facts");

export function isWeaker(mode: AuthMode, than: AuthMode): boolean {
  return authModes.indexOf(mode) < authModes.indexOf(than);
}
