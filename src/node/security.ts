// How a node's security comes up: after the broker, whose metadata holds keys and ACLs, and before the doors.
//
// Promise: a node whose mode is weaker than its cluster's does not start; a stricter one makes its mode the cluster's.
// Nor does one start unchecked whose metadata may have lost the mode.

import { Buffer } from "node:buffer";
import type { LocalBroker } from "../broker/local-broker.ts";
import { metadataIn } from "../cluster/older-metadata.ts";
import { Fault } from "../errors.ts";
import { isThere } from "../file-presence.ts";
import type { Journal } from "../journal/journal.ts";
import { newNodeKey, type NodeKey } from "../node-key.ts";
import { AuditQueue } from "../security/audit-queue.ts";
import { facts, isWeaker, type AuthMode, type AuthOptions } from "../security/auth-mode.ts";
import { DiskHold } from "../security/disk-hold.ts";
import { Freshness } from "../security/freshness.ts";
import { theNode } from "../security/principals.ts";
import { secretVariableOf } from "../security/providers.ts";
import { Security } from "../security/security.ts";
import { clusterStore } from "../security/store.ts";
import { Tokens, type TokenParts } from "../security/tokens.ts";
import type { Calls } from "../transport/calls.ts";
import type { World } from "../world.ts";
import type { ClusterTls } from "./cluster-tls.ts";
import { localKeyFile, writeLocalKey } from "./local-key.ts";
import type { Log } from "./logs.ts";

export interface SecurityNeeds {
  readonly world: World;
  readonly log: Log;
  readonly journal: Journal;
  readonly options: { readonly auth?: AuthOptions; readonly clusterTls?: ClusterTls };
  /** null: it is alone, and began without auth. */
  readonly key: NodeKey | null;
  /** null: the store is in memory. */
  readonly opened: { readonly dir: string | null };
}

const keyMissing =
  "this voter has no tls/ca.key. If that lasts over a minute, no reachable node has it, and none can join or renew its certificate: docs/tls.md";

/** `calls`: null for a node that is alone. Throws Fault policy_violation. */
export async function openSecurity(
  { world, log, journal, options, opened: { dir }, key }: SecurityNeeds,
  broker: LocalBroker,
  calls: Calls | null,
): Promise<Security> {
  const { controller } = broker;
  const { auth = { mode: "off" }, clusterTls } = options;
  const { clusterId, nodeId } = broker.status();
  const source = `/rivulet/${clusterId}/nodes/${nodeId}`;
  const sink = new AuditQueue({ world, source, append: (events) => broker.appendAudit(events) });
  const security = new Security({ world, auth, sink, store: clusterStore({ controller, calls }) });
  if (isWeaker(auth.mode, security.clusterMode)) throw tooWeak(security.clusterMode);
  if (dir !== null && controller.alone && mayHaveLostMode(security, journal, dir))
    throw modeLost(dir);
  const isVoter = () => controller.alone || controller.state.controllerVoters.includes(nodeId);
  security.tlsWarning = () => (clusterTls?.authorityKey === null && isVoter() ? keyMissing : null);
  security.isClockOff = () => broker.isClockOff || broker.unconfirmedMs > 0;
  onceAuthBegins(security, () => {
    if (dir !== null) writeLocalKey(dir, security.localKey, log);
    security.tokens = new Tokens(security, tokenPartsOf(broker, key ?? newNodeKey()));
    if (calls === null) return;
    security.freshness = new Freshness({
      world,
      staleMsMax: auth.staleMsMax,
      isFresh: controller.hasCaughtUp,
      catchUp: () => broker.cluster.catchUp(),
      onWarning: (detail) =>
        detail === null
          ? log.write("info", "Keys and ACLs are up to date again")
          : log.write("warn", "Keys and ACLs may be out of date", { detail }),
    });
  });
  const committed = commitMode(security, auth.mode);
  // Among others it needs a leader, which may not be there yet.
  if (controller.alone) await committed;
  if (calls !== null) {
    const onChange = (isOn: boolean): void => {
      if (isOn) log.write("error", "The disk keeps this node behind, so it sends callers away");
      else log.write("info", "This node has caught up, and serves callers again");
      security.changed();
    };
    security.diskHold = new DiskHold({ world, calls, nodeId, cluster: broker.cluster, onChange });
  }
  return security;
}

/** local.key shows that callers were checked once. The secret came with the mode, and stays when a person turns that off. */
function mayHaveLostMode(security: Security, journal: Journal, dir: string): boolean {
  if (security.mode !== "off" || !isThere(localKeyFile(dir))) return false;
  return !security.rows(facts).has("secret") || metadataIn(journal)!.damage.length > 0;
}

function modeLost(dir: string): Fault {
  const detail = `Cannot start without --auth: this node has checked its callers before, and changes of its metadata may be lost. Start it with --auth on, or with --secure, and check keys and ACLs. To let everybody in, delete ${localKeyFile(dir)}`;
  return new Fault("policy_violation", detail);
}

function tokenPartsOf(broker: LocalBroker, key: NodeKey): TokenParts {
  const { controller } = broker;
  const { nodeId, clusterId } = broker.status();
  return {
    nodeId,
    key,
    // After `restore --keep-id`, that of the cluster whose place this one has taken.
    clusterId: () =>
      controller.state.security.rows(facts).get("audience") ??
      controller.state.clusterId ??
      clusterId,
    publicKeyOf: (id) =>
      id === nodeId ? key.publicKey : (controller.state.nodes.get(id)?.key ?? null),
    clientSecretOf: (name) => process.env[secretVariableOf(name)] || undefined,
  };
}

/** Now, or when another node makes it the cluster's. */
function onceAuthBegins(security: Security, begin: () => void): void {
  if (security.mode !== "off") return begin();
  const stop = security.onChange(() => {
    if (security.mode === "off") return;
    stop();
    security.world.defer(begin);
  });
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
  const detail = `Cannot start: this cluster runs with --auth ${mode}, and one node that checks less would open all of it. Start it with --auth ${mode}, or with --secure. To check less, run this first: rivulet auth set MODE`;
  return new Fault("policy_violation", detail);
}
