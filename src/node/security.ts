// How a node's security comes up: after the broker, whose metadata holds keys and ACLs, and before the doors.
//
// Promise: a node whose mode is weaker than its cluster's does not start; a stricter one makes its mode the cluster's.

import { Buffer } from "node:buffer";
import type { LocalBroker } from "../broker/local-broker.ts";
import { Fault } from "../errors.ts";
import { facts, isWeaker, type AuthMode, type AuthOptions } from "../security/auth-mode.ts";
import { theNode } from "../security/principals.ts";
import { Security } from "../security/security.ts";
import { clusterStore } from "../security/store.ts";
import type { Calls } from "../transport/calls.ts";
import type { World } from "../world.ts";
import { writeLocalKey } from "./local-key.ts";
import type { Log } from "./logs.ts";

export interface SecurityNeeds {
  readonly world: World;
  readonly log: Log;
  readonly options: { readonly auth?: AuthOptions };
  /** null: the store is in memory. */
  readonly opened: { readonly dir: string | null };
}

/** `calls`: null for a node that is alone. Throws Fault policy_violation. */
export async function openSecurity(
  { world, options: { auth = { mode: "off" } }, opened: { dir } }: SecurityNeeds,
  broker: LocalBroker,
  calls: Calls | null,
): Promise<Security> {
  const { controller } = broker;
  const security = new Security({ world, auth, store: clusterStore({ controller, calls }) });
  if (isWeaker(auth.mode, security.clusterMode)) throw tooWeak(security.clusterMode);
  if (dir !== null && auth.mode !== "off") writeLocalKey(dir, security.localKey);
  const committed = commitMode(security, auth.mode);
  // Among others it needs a leader, which may not be there yet.
  if (controller.alone) await committed;
  return security;
}

/** Settles after the first try, and tries on until the cluster has the mode or the node stops. */
async function commitMode(security: Security, mode: AuthMode): Promise<void> {
  if (!isWeaker(security.clusterMode, mode)) return;
  const { world } = security;
  const known = security.rows(facts);
  const secret = known.get("secret") ?? Buffer.from(world.randomBytes(32)).toString("base64");
  const changed = await security.change([
    facts.replace("auth", known.get("auth") ?? null, mode),
    facts.put("secret", secret),
  ]);
  if (changed.ok) security.audit.changed(theNode, "auth.mode", { mode });
  else if (changed.code !== "shutting_down")
    world.setTimer(1_000, () => void commitMode(security, mode));
}

function tooWeak(mode: AuthMode): Fault {
  const detail = `Cannot start: this cluster runs with --auth ${mode}, and one node that checks less would open all of it. Start it with --auth ${mode}, or with --secure`;
  return new Fault("policy_violation", detail);
}
