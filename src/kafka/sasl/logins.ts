// How clients may log in at a Kafka port, and what those may who have not.

import { anonymous } from "../../authorize.ts";
import { aclTable, type Acl } from "../../security/acls.ts";
import { scramMechanisms } from "../../security/scram.ts";
import type { Security } from "../../security/security.ts";
import type { SaslMechanism } from "./mechanism.ts";
import { oauthBearer } from "./oauthbearer.ts";
import { plain } from "./plain.ts";
import { scram } from "./scram.ts";

/** What the ACLs give User:ANONYMOUS. */
type StrangerAccess = "none" | "some" | "write";

export class Logins {
  readonly security: Security;
  readonly mechanisms: readonly SaslMechanism[];
  /** connections.max.reauth.ms; Infinity: none. */
  readonly sessionMsMax: number;

  constructor(security: Security, sessionMsMax: number) {
    this.security = security;
    this.sessionMsMax = sessionMsMax;
    this.mechanisms = [
      ...scramMechanisms.map((name) => scram(name, security)),
      plain(security),
      oauthBearer(security),
    ];
  }

  get strangerAccess(): StrangerAccess {
    const { security } = this;
    return security.mode === "on" ? security.derived(aclTable, strangerAccessIn) : "write";
  }
}

function strangerAccessIn(rows: ReadonlyMap<string, Acl>): StrangerAccess {
  const acls = [...rows.values()].filter(
    ({ principal, permission }) => principal === anonymous.principal && permission === "allow",
  );
  const writes = acls.some(({ operation }) => operation === "write" || operation === "all");
  return writes ? "write" : acls.length > 0 ? "some" : "none";
}
