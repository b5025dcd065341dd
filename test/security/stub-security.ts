// A Security whose answers a test gives, for doors without a node.

import { Security } from "../../src/security/security.ts";
import { systemWorld } from "../../src/world.ts";

export function stubSecurity(answer: Security["authorize"]): Security {
  const security = new Security({ world: systemWorld });
  security.authorize = security.allows = answer;
  security.authorizeAny = (caller, action, type) => answer(caller, action, { type, name: "" });
  return security;
}
