// The data folder: who may use it, what format it has, who the node is.
//
//   DIR/lock.db, lock.json   held while a node runs here (journal/folder-lock.ts)
//   DIR/identity.json        format version, node id, cluster id, ..., their CRC-32C; written before anything else, and
//                            again when the cluster has its id and when the node becomes one of several
//   DIR/node.key             the node's private key (key-file.ts)
//   DIR/tls/                 the certificates of --secure (cluster-tls.ts)
//   DIR/level.json           in which level the cluster works (known-level.ts)
//   DIR/join.json            the request id of a join under way (joining.ts)
//   DIR/peers.json           where the other nodes were last (known-peers.ts); may be deleted
//   DIR/kafka-port.json      where Kafka's clients first found the node (known-kafka-port.ts); may be deleted
//   DIR/registry-port.json   the same for the schema registry (registry-port.ts)
//   DIR/clock.json           what the clock said lately (known-time.ts); may be deleted while the clock is right
//   DIR/refused.txt          why the node does not serve from this folder (refused-folder.ts)
//   DIR/cleanup-hold         a start has found a loss, and none has served since (metadata-loss.ts)
//   DIR/journal/             the log of everything
//   DIR/metadata-copy        for a start without the saved state of the metadata (metadata-copy.ts)
//   DIR/set-aside/           what the node had before it began anew (former-data.ts), and records that it alone has while its
//                            cluster went on without them (set-aside.ts, unconfirmed-records.ts): for a person
//   DIR/state.db             the read model; may be deleted while the node is stopped
//
// Promise: a folder that a newer Rivulet wrote is refused before a byte of it is read or changed, and so is one whose
// identity belongs to another cluster than its journal; a flipped bit in the identity is damage (with another node's id
// the start would wait for a leader for ever). Left to others: what is in the journal.

import {
  closeSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { crc32c } from "../bytes/crc32c.ts";
import { Fault } from "../errors.ts";
import { throwUnlessAbsent } from "../file-presence.ts";
import { syncFolder } from "../journal/file-sync.ts";
import { jsonOrNull } from "../parsed-json.ts";

/** The newest format. A folder is written in the oldest that says everything of it, so that an older Rivulet can still
 *  open what is nothing new to it:
 *    1  a node that never had a peer port
 *    2  a member of a cluster: its logs have several voters, and a Rivulet that knows no others would wait for ever */
export const formatVersion = 2;
const aloneVersion = 1;

export interface Identity {
  readonly formatVersion: number;
  /** From 1. */
  readonly nodeId: number;
  /** null until the cluster has given itself one; a member has one. */
  readonly clusterId: string | null;
  /** Of this node's replica of the controller's log, from 1. */
  readonly controllerIncarnation: number;
  /** How often the cluster went on without a majority that was lost, as far as this node took part; left out: never.
   *  Nodes of different numbers do not let each other in. */
  readonly recovery?: number;
  /** No start has come to its end yet: that the journal is empty is no loss. */
  readonly unborn?: true;
}

/** The node was started with a peer port once. */
export function isMember({ formatVersion }: Identity): boolean {
  return formatVersion > aloneVersion;
}

/** The node began a cluster of its own, and nobody knows yet whether it should have (founding.ts). */
export function isFounder({ nodeId, controllerIncarnation, unborn }: Identity): boolean {
  return unborn === true && nodeId === 1 && controllerIncarnation === 1;
}

/** The cluster's name between nodes. One that was recovered has another: "ID+1". */
export function nameOfCluster({ clusterId, recovery = 0 }: Identity): string {
  return recovery === 0 ? `${clusterId}` : `${clusterId}+${recovery}`;
}

/** The recovery number in a name of this cluster; null: it is another cluster's. */
export function recoveryIn(name: string, { clusterId }: Identity): number | null {
  const [id, recovery = "0"] = name.split("+");
  return id === clusterId && /^\d+$/.test(recovery) ? Number(recovery) : null;
}

/** The identity of a node before anybody has met it. */
export const newcomer: Identity = {
  formatVersion: aloneVersion,
  nodeId: 1,
  clusterId: null,
  controllerIncarnation: 1,
};

export const journalFolder = (dir: string): string => join(dir, "journal");
export const readModelFile = (dir: string): string => join(dir, "state.db");
export const metadataCopyFile = (dir: string): string => join(dir, "metadata-copy");
/** There from an accepted loss until its transactions are ended (accept-loss.ts). */
export const lossFile = (dir: string): string => join(dir, "accepted-loss.json");
export const holdFile = (dir: string): string => join(dir, "cleanup-hold");
export const authorityFile = (dir: string): string => join(dir, "tls", "ca.pem");
export const identityFile = (dir: string): string => join(dir, "identity.json");

/** The folder's identity; writes a new one where there is none. Throws Fault storage_failed for a newer format or a
 *  file that is not one. The caller holds the folder's lock. */
export function openIdentity(dir: string): Identity {
  const found = readIdentity(dir);
  if (found !== null) return found;
  writeIdentity(dir, newcomer);
  return newcomer;
}

/** The identity from now on: the node is a member of the cluster, as this node. On the disk when it returns. */
export function becomeMember(
  dir: string,
  of: Pick<Identity, "nodeId" | "controllerIncarnation" | "recovery" | "unborn"> & {
    readonly clusterId: string;
  },
): Identity {
  const identity = { formatVersion, ...of };
  writeIdentity(dir, identity);
  return identity;
}

/** The folder's identity, or null where there is none. Throws as openIdentity() does. */
export function readIdentity(dir: string): Identity | null {
  const file = identityFile(dir);
  const text = readOrNull(file);
  if (text === null) return null;
  const found = parse(text);
  if (found === null)
    throw new Fault("storage_damaged", `Cannot use ${dir}: ${file} is damaged or no identity file`);
  if (found.formatVersion > formatVersion) {
    const detail =
      `Cannot use ${dir}: it has format version ${found.formatVersion}, and this Rivulet reads up to ${formatVersion}. ` +
      "Install a newer Rivulet, or start with another folder: --data DIR";
    throw new Fault("storage_failed", detail);
  }
  return found;
}

/** Remembers the cluster's id and that the node's replicas are made, or checks that it is the id remembered. */
export function confirmCluster(dir: string, identity: Identity, clusterId: string): void {
  if (identity.clusterId === clusterId && identity.unborn !== true) return;
  if (identity.clusterId === null || identity.clusterId === clusterId)
    return writeIdentity(dir, withClusterId(identity, clusterId));
  const detail = `Cannot use ${dir}: it belongs to cluster ${identity.clusterId}, its journal to ${clusterId}`;
  throw new Fault("storage_damaged", detail);
}

/** The identity of a node that has come up once. */
export function withClusterId(identity: Identity, clusterId: string): Identity {
  const { unborn: _, ...settled } = identity;
  return { ...settled, clusterId };
}

function writeIdentity(dir: string, identity: Identity): void {
  writeWhole(dir, identityFile(dir), encodeIdentity(identity));
}

/** Wholly or not at all, and on the disk when it returns. */
export function writeWhole(dir: string, file: string, content: string | Uint8Array): void {
  const handle = openSync(`${file}.tmp`, "w");
  try {
    writeFileSync(handle, content);
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
  renameSync(`${file}.tmp`, file);
  syncFolder(dir);
}

/** As writeWhole(), but never throws: a disk that is full must not end a node for the sake of a hint. */
export function writeHint(file: string, value: unknown): void {
  try {
    writeWhole(dirname(file), file, `${JSON.stringify(value)}\n`);
  } catch {
    // What stands there is as good as before.
  }
}

/** As writeWhole(), readable by the owner alone. */
export function writeSecret(file: string, content: string): void {
  rmSync(`${file}.tmp`, { force: true });
  writeFileSync(`${file}.tmp`, "", { mode: 0o600, flag: "wx" });
  writeWhole(dirname(file), file, content);
}

/** The text of identity.json. */
export function encodeIdentity(identity: Identity): string {
  const {
    formatVersion,
    nodeId,
    clusterId,
    controllerIncarnation,
    recovery = 0,
    unborn,
  } = identity;
  const told = {
    formatVersion,
    nodeId,
    clusterId,
    ...(isMember(identity) ? { controllerIncarnation } : {}),
    ...(recovery > 0 ? { recovery } : {}),
    ...(unborn === true ? { unborn } : {}),
  };
  const crc = crc32c(new TextEncoder().encode(JSON.stringify(told)));
  return `${JSON.stringify({ ...told, crc })}\n`;
}

/** The text of a file, or null where there is none. Throws Fault storage_failed. */
export function readOrNull(file: string): string | null {
  try {
    return readFileSync(file, "utf8");
  } catch (cause) {
    throwUnlessAbsent(`read ${file}`, cause);
    return null;
  }
}

function parse(text: string): Identity | null {
  const value = jsonOrNull(text) as Partial<Identity> | null;
  if (value === null || !isPositive(value.formatVersion)) return null;
  // A newer format may have other fields: the version alone is what every Rivulet understands.
  if (value.formatVersion > formatVersion)
    return { ...newcomer, formatVersion: value.formatVersion };
  const { nodeId, clusterId = null, controllerIncarnation = 1, recovery = 0, unborn } = value;
  if (!isPositive(nodeId) || !isPositive(controllerIncarnation)) return null;
  if (clusterId !== null && typeof clusterId !== "string") return null;
  const identity: Identity = {
    formatVersion: value.formatVersion,
    nodeId,
    clusterId,
    controllerIncarnation,
    ...(recovery === 0 ? {} : { recovery }),
    ...(unborn === true ? { unborn } : {}),
  };
  if (isMember(identity) && clusterId === null) return null;
  return encodeIdentity(identity) === text ? identity : null;
}

function isPositive(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) > 0;
}
