// The certificates that --secure makes and renews by itself.
//
//   DIR/tls/ca.pem     the cluster's authority: public, on every node. A folder that has it always starts with --secure
//   DIR/tls/ca.key     its key: on the controller's voters alone (authority-handover.ts)
//   DIR/tls/node.pem   this node's certificate and its key, in one file so that they change together
//
// A node that has ca.key signs for itself; the others ask over the peer port and prove who they are by their node key, so
// an expired certificate locks nobody out. Promise: renewed with 30 of 90 days left, and when the node has a new name.

import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ClusterState } from "../cluster/cluster-state.ts";
import { Fault, refusalOf, refuse, type Refusal } from "../errors.ts";
import { isThere } from "../file-presence.ts";
import { makeFolders } from "../journal/file-sync.ts";
import { loadLate } from "../late-load.ts";
import { fingerprintOf, hasNames, nodeSubject, pairFault, validityOf } from "../tls/certificate.ts";
import { invitationRefusal } from "../tls/invitation.ts";
import type { CertificateRequest } from "../tls/x509.ts";
import { trustedLeaf } from "../certificate-chain.ts";
import type { PeerTls } from "../transport/peer-auth.ts";
import type { Peer } from "../transport/transport.ts";
import type { Timer, World } from "../world.ts";
import { authorityFile, readOrNull, writeSecret, writeWhole } from "./data-folder.ts";
import { withPatience } from "./joining.ts";
import type { Log } from "./logs.ts";

export interface ClusterTlsNeeds {
  readonly world: World;
  readonly log: Log;
  readonly dir: string;
  /** Host names and IP addresses under which the node is reached. */
  readonly names: readonly string[];
  /** The cluster's authority as PEM; null: it has none yet. */
  readonly ca: string | null;
}

/** This node among the others. */
export interface Member {
  readonly nodeId: number;
  /** The time by which certificates and invitations are judged; left out: the machine's. */
  now?(): number;
  peers(): readonly Peer[];
  /** Asks at that peer port, as this member. */
  ask(peer: Peer, question: { readonly certify: CertificateRequest }): Promise<unknown>;
}

type Certified = { readonly ok: true; readonly cert: string } | Refusal;

const renewalMs = 30 * 86_400_000;
const checkMs = 3_600_000;
const lookMs = 5_000;

const loadX509 = (world: World) => loadLate(world, () => import("../tls/x509.ts"));

export class ClusterTls implements PeerTls {
  /** All three are "" until they are known; after open() none is. */
  ca: string;
  cert = "";
  key = "";
  readonly #needs: ClusterTlsNeeds;
  readonly #folder: string;
  #authorityKey: string | null = null;
  readonly #listeners = new Set<() => void>();
  /** null: closed. */
  #member: Member | null = null;
  #timer: Timer | null = null;
  #checkedAt = -Infinity;
  #warnedAt = -Infinity;

  /** Touches no file. */
  constructor(needs: ClusterTlsNeeds) {
    this.#needs = needs;
    this.#folder = dirname(authorityFile(needs.dir));
    this.ca = needs.ca ?? "";
  }

  get fingerprint(): string {
    return fingerprintOf(this.ca);
  }

  /** PEM; null: this node does not have it. */
  get authorityKey(): string | null {
    return this.#authorityKey;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** The caller holds the folder's lock. Rejects with Fault when the node has no certificate and gets none. */
  async open(member: Member): Promise<void> {
    this.#member = member;
    this.#checkedAt = -Infinity;
    makeFolders(this.#folder);
    if (this.ca === "") await this.#makeAuthority(member);
    const caFile = authorityFile(this.#needs.dir);
    if (readOrNull(caFile) !== this.ca) writeWhole(this.#folder, caFile, this.ca);
    this.#load();
    if (this.cert === "")
      await withPatience({ ...this.#needs, urls: [] }, () => this.#renew(member));
    const checked = this.#watch(member);
    // Others may be slow to answer, and the old certificate may do meanwhile.
    if (this.#authorityKey !== null) await checked;
  }

  /** open() may follow. */
  close(): void {
    this.#member = null;
    this.#timer?.cancel();
    this.#listeners.clear();
  }

  /** null: the secret of that invitation lets a node join. */
  checkInvitation(state: ClusterState, secret: string): Refusal | null {
    return invitationRefusal(state, secret, this.#now());
  }

  isIssuedTo(nodeId: number, certificate: string): boolean {
    const leaf = trustedLeaf(certificate, this.ca, this.#now());
    return typeof leaf !== "string" && leaf.subject === nodeSubject(nodeId);
  }

  /** For a member that has proven who it is. */
  async certify(request: CertificateRequest): Promise<Certified> {
    const key = this.#authorityKey;
    if (key === null) return refuse("not_leader_or_follower", "it does not have tls/ca.key");
    const { issue } = await loadX509(this.#needs.world);
    return {
      ok: true,
      cert: await issue({ cert: this.ca, key }, request, this.#now()),
    };
  }

  /** On the disk when it returns. false: it is not the key of this authority. */
  keepAuthorityKey(key: string): boolean {
    if (pairFault({ cert: this.ca, key }) !== null) return false;
    const file = join(this.#folder, "ca.key");
    if (readOrNull(file) !== key) writeSecret(file, key);
    this.#authorityKey = key;
    return true;
  }

  /** After a fault of the disk the key stays, so it is tried again. */
  dropAuthorityKey(): void {
    try {
      rmSync(join(this.#folder, "ca.key"), { force: true });
      this.#authorityKey = null;
    } catch (fault) {
      this.#needs.log.write("warn", "Cannot delete the authority's key", { fault });
    }
  }

  /** Why this node must not make an authority; null: it may. */
  #authorityFault(member: Member): string | null {
    const file = authorityFile(this.#needs.dir);
    // A new one would overwrite ca.key, perhaps the only copy.
    if (isThere(join(this.#folder, "node.pem")))
      return `${file} is missing. Copy it from another node or a client; or, for a new authority, delete ${this.#folder}`;
    const keyless = member.peers().find(({ key }) => key === undefined);
    if (keyless !== undefined)
      return `node ${keyless.nodeId} has no key yet. First run all nodes together in this version, without --secure`;
    const first = Math.min(...member.peers().map(({ nodeId }) => nodeId));
    if (first >= member.nodeId) return null;
    return `the cluster's authority is missing. Start node ${first} with --secure, and copy its tls/ca.pem to ${file}`;
  }

  /** Of a cluster that ran without --secure, only the node with the lowest id makes one. */
  async #makeAuthority(member: Member): Promise<void> {
    const { world, log } = this.#needs;
    const why = this.#authorityFault(member);
    if (why !== null) throw new Fault("invalid_config", `Cannot start with --secure: ${why}`);
    const { cert, key } = await (await loadX509(world)).newAuthority(world.now());
    this.ca = cert;
    this.keepAuthorityKey(key);
    log.write("info", "Made the cluster's certificate authority", {
      fingerprint: this.fingerprint,
    });
  }

  #now(): number {
    return this.#member?.now?.() ?? this.#needs.world.now();
  }

  /** A damaged file counts as missing: both can be had again. */
  #load(): void {
    this.keepAuthorityKey(readOrNull(join(this.#folder, "ca.key")) ?? "");
    const both = readOrNull(join(this.#folder, "node.pem")) ?? "";
    const [cert, key = ""] = both.split(/(?=-----BEGIN PRIVATE KEY-----)/);
    if (pairFault({ cert, key }, this.ca) === null) [this.cert, this.key] = [cert, key];
  }

  /** The hour is the clock's, in either direction: what a wrong clock has issued must go as soon as it is set. */
  async #watch(member: Member): Promise<void> {
    if (Math.abs(this.#now() - this.#checkedAt) >= checkMs) await this.#check(member);
    if (this.#member === member)
      this.#timer = this.#needs.world.setTimer(lookMs, () => void this.#watch(member));
  }

  async #check(member: Member): Promise<void> {
    const { log, names } = this.#needs;
    const [now, { from, to }] = [this.#now(), validityOf(this.cert)];
    try {
      if (now < from || to - now < renewalMs || !hasNames(this.cert, names))
        await this.#renew(member);
      this.#checkedAt = now;
    } catch (fault) {
      if (now - this.#warnedAt >= checkMs) {
        this.#warnedAt = now;
        const expires = new Date(to).toISOString();
        log.write("warn", "Cannot renew this node's certificate yet", { expires, fault });
      }
    }
  }

  async #renew(member: Member): Promise<void> {
    const { world, names, log } = this.#needs;
    const { publicKey, privateKey: key } = (await loadX509(world)).newKeyPair();
    const cert = await this.#obtain(member, { nodeId: member.nodeId, publicKey, names });
    const why = pairFault({ cert, key }, this.ca);
    if (why !== null) throw new Fault("invalid_config", `Cannot use the new certificate: ${why}`);
    if (this.#member !== member) return;
    writeSecret(join(this.#folder, "node.pem"), cert + key);
    [this.cert, this.key] = [cert, key];
    for (const listener of this.#listeners) listener();
    log.write("info", "This node has a new certificate", { names });
  }

  async #obtain(member: Member, certify: CertificateRequest): Promise<string> {
    const own = await this.certify(certify);
    if (own.ok) return own.cert;
    const reasons = [`node ${member.nodeId}: ${own.detail}`];
    for (const peer of member.peers()) {
      const answer = (await member.ask(peer, { certify }).catch(refusalOf)) as Certified;
      if (answer.ok) return answer.cert;
      reasons.push(`node ${peer.nodeId}: ${answer.detail}`);
    }
    throw new Fault("node_unreachable", `Nobody issued a certificate (${reasons.join("; ")})`);
  }
}
