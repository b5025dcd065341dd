// How clients may log in at a Kafka port, and what those may who have not.

import { anonymous } from "../../authorize.ts";
import { findAcls } from "../../security/acls.ts";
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
  #strangers: { readonly epoch: number; readonly access: StrangerAccess } | null = null;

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
    if (security.mode !== "on") return "write";
    if (this.#strangers?.epoch !== security.epoch) {
      const acls = findAcls(security, { principal: anonymous.principal, permission: "allow" });
      const writes = acls.some(({ operation }) => operation === "write" || operation === "all");
      this.#strangers = {
        epoch: security.epoch,
        access: writes ? "write" : acls.length > 0 ? "some" : "none",
      };
    }
    return this.#strangers.access;
  }
}
