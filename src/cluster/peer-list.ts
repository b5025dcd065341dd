// The nodes that this node keeps connections with, as the cluster's metadata changes.
//
//   members of its own metadata    once that is open; until then those that it knew at its start
//   a node that was removed        for a while more: the removal comes to it over the very connections that would be cut
//   nodes that others know         while its own metadata does not name them: it may be behind, and then the leader may be
//                                  a node that joined meanwhile, to which nobody here could answer
//   nodes that say who they are    while no leader is reached: all members that it knows may have been removed. They, and
//                                  whom they tell of, are provisional: forgotten unless current metadata names them
//   keys that others know          if they are newer: the leader may have got a new disk meanwhile
//   addresses that were hinted     for a member that is not reached, and then for as long as it is reached there
//
// Promise: told at once and after each change; who does not reach the controller's leader asks one of those that it
// reaches for theirs, again and again, until it does; bounded. Left to others: the connections (transport), whether a
// node may connect (a removed one may not).

import { limits } from "../limits.ts";
import type { Calls } from "../transport/calls.ts";
import { withNewerKey } from "../transport/member-keys.ts";
import type { Peer } from "../transport/transport.ts";
import { sleep, type Timer, type World } from "../world.ts";
import type { Change, ClusterState } from "./cluster-state.ts";
import type { PeerAddress } from "./commands.ts";
import { addressOf, peersOf } from "./member-service.ts";
import type { NodeState } from "./node-registry.ts";

/** Longer than the reconciler waits before it leaves a removed node out of the controller's log. */
const lingerMs = 5_000;
const verb = "cluster-peers";
/** How often a node that reaches no leader asks another one. */
const askMs = 1_000;
/** Between two rounds of seek(). */
const againMs = 100;
/** A hinted address at which the member is not reached for so long is forgotten. */
const hintMs = 10_000;

export interface PeerListParts {
  readonly world: World;
  readonly nodeId: number;
  readonly calls: Calls;
  /** Node ids that packets reach now. */
  readonly connected: () => readonly number[];
  /** Takes the other nodes, and perhaps this one. */
  readonly set: (peers: readonly Peer[]) => void;
}

interface Metadata {
  readonly state: () => ClusterState;
  /** Hears of every change from now on. */
  readonly onChange: (listener: (change: Change) => void) => void;
  /** Whether the controller's leader is known, and reached and followed from here. */
  readonly leaderKnown: () => boolean;
  /** See refreshMetadata(). */
  readonly refresh: () => Promise<boolean>;
}

export class PeerList {
  readonly #parts: PeerListParts;
  /** Removed nodes that may not have heard yet. */
  readonly #lingering = new Map<
    number,
    { readonly peers: readonly Peer[]; readonly timer: Timer }
  >();
  /** Nodes that others told of. */
  readonly #told = new Map<number, Peer>();
  /** Node ids of those others. */
  readonly #tellers = new Set<number>();
  /** By node id; until: monotonic ms. */
  readonly #hints = new Map<number, { readonly address: PeerAddress; until: number }>();
  /** null: the node is starting. */
  #metadata: Metadata | null = null;
  #asked = 0;
  #timer: Timer | null = null;
  #closed = false;

  constructor(parts: PeerListParts) {
    this.#parts = parts;
  }

  /** With the peers of the last run, or of the join. */
  open(known: readonly Peer[]): void {
    for (const peer of known) this.#told.set(peer.nodeId, peer);
    this.#tell();
  }

  follow(metadata: Metadata): void {
    this.#metadata = metadata;
    // No earlier: an older program takes the answer for all the peers that there are.
    this.#parts.calls.serve(verb, () => Promise.resolve({ head: { peers: this.peers } }));
    metadata.onChange((change) => {
      if (change.kind === "nodeChanged") this.#changed(change.node, change.before);
    });
    this.#tell();
    this.#askWhenLost(metadata);
  }

  /** Learns from one of those that can be reached, in turn. Never rejects. */
  async ask(): Promise<void> {
    const others = this.#parts.connected();
    if (others.length > 0) await this.#learnFrom(others[this.#asked++ % others.length]);
  }

  /** While the node starts: asks all members who that is, until one knows. Never rejects. */
  async seek(nodeId: number): Promise<void> {
    const { world, connected } = this.#parts;
    const isWanted = (peer: Peer): boolean => peer.nodeId === nodeId && peer.provisional !== true;
    while (this.#metadata === null && !this.#closed && !this.#told.has(nodeId)) {
      const members = connected().filter((id) => !this.#provisional.includes(id));
      await Promise.all(members.map((to) => this.#learnFrom(to, isWanted)));
      await sleep(world, againMs);
    }
  }

  /** These members may be at these addresses. Nothing else is believed, least of all a key. */
  hint(peers: readonly Peer[]): void {
    const { world, connected, nodeId: own } = this.#parts;
    const [known, reached] = [this.peers, [own, ...connected()]];
    for (const { nodeId, host, port } of peers) {
      const isNews = known.some(
        (one) => one.nodeId === nodeId && (one.host !== host || one.port !== port),
      );
      if (isNews && !reached.includes(nodeId) && isPort(port))
        this.#hints.set(nodeId, { address: { host, port }, until: world.monotonic() + hintMs });
    }
    this.#tell();
  }

  /** A node that is not known here says that it is a member, and has proven that it could join. It tells of the others.
   *  Its key never counts as newer than another. */
  introduce({ nodeId: id, host, port, key }: Peer): void {
    const peer: Peer = { nodeId: id, host, port, ...(key && { key }), provisional: true };
    const isKnown = this.peers.some(({ nodeId }) => nodeId === peer.nodeId);
    if (!isKnown && this.#metadata?.leaderKnown() !== true && isPeer(peer) && isPort(peer.port))
      this.#learn([peer]);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    for (const { timer } of this.#lingering.values()) timer.cancel();
  }

  #changed(node: NodeState, before: NodeState | null): void {
    const { nodeId } = node;
    if (node.removedAt !== null && before?.removedAt === null && !this.#closed) {
      const timer = this.#parts.world.setTimer(lingerMs, () => {
        this.#lingering.delete(nodeId);
        this.#tell();
      });
      this.#lingering.set(nodeId, { peers: addressOf(node), timer });
    }
    this.#tell();
  }

  #tell(): void {
    if (!this.#closed) this.#parts.set(this.peers);
  }

  get peers(): readonly Peer[] {
    if (this.#metadata === null) return [...this.#told.values()];
    const state = this.#metadata.state();
    for (const nodeId of this.#told.keys())
      if (state.removedNodes.has(nodeId)) this.#told.delete(nodeId);
    const members = peersOf(state).map((peer) => withNewerKey(peer, this.#told.get(peer.nodeId)));
    const others = [...this.#told.values()].filter(({ nodeId }) => !state.nodes.has(nodeId));
    const lingering = [...this.#lingering.values()].flatMap(({ peers }) => peers);
    return [...members, ...lingering, ...others].map((peer) => ({
      ...peer,
      ...this.#hints.get(peer.nodeId)?.address,
    }));
  }

  #expireHints({ state, leaderKnown }: Metadata): void {
    const { world, connected } = this.#parts;
    for (const [nodeId, hint] of this.#hints) {
      if (connected().includes(nodeId)) hint.until = world.monotonic() + hintMs;
      const { host, port } = state().nodes.get(nodeId)?.peer ?? {};
      const isWritten = leaderKnown() && host === hint.address.host && port === hint.address.port;
      if (!isWritten && world.monotonic() < hint.until) continue;
      this.#hints.delete(nodeId);
      this.#tell();
    }
  }

  #askWhenLost(metadata: Metadata): void {
    if (this.#closed) return;
    this.#expireHints(metadata);
    void (metadata.leaderKnown() ? this.#forgetUntrusted(metadata) : this.ask());
    this.#timer = this.#parts.world.setTimer(askMs, () => this.#askWhenLost(metadata));
  }

  /** No answer is as good as one that tells nothing new. */
  async #learnFrom(to: number, isWanted: (peer: Peer) => boolean = () => true): Promise<void> {
    const isProvisional = this.#provisional.includes(to);
    const question = { to, verb, head: null, timeoutMs: askMs };
    const answer = await this.#parts.calls.call(question).catch(() => null);
    const peers = peersIn(answer?.head).filter(isWanted);
    if (peers.length > 0) this.#tellers.add(to);
    if (isProvisional) for (const peer of peers) this.introduce(peer);
    else this.#learn(peers);
  }

  /** Node ids. One that the metadata here names is provisional no more. */
  get #provisional(): readonly number[] {
    return this.peers.flatMap(({ nodeId, provisional }) => (provisional === true ? [nodeId] : []));
  }

  /** A node that never was a member cannot be removed, and would keep its connections for ever. One that was removed while
   *  this node was away may have made up such nodes, and those others in turn: so all that was told goes with it. */
  async #forgetUntrusted({ state, refresh }: Metadata): Promise<void> {
    const asked = this.#provisional;
    const mayBeMisled = [...this.#tellers].some((nodeId) => state().removedNodes.has(nodeId));
    if ((asked.length === 0 && !mayBeMisled) || !(await refresh())) return;
    if (mayBeMisled) {
      this.#told.clear();
      this.#tellers.clear();
    }
    for (const nodeId of asked) this.#told.delete(nodeId);
    this.#tell();
  }

  #learn(peers: readonly Peer[]): void {
    if (peers.length === 0) return;
    const [{ nodeId }, reached] = [this.#parts, this.#parts.connected()];
    for (const peer of peers) {
      const known = this.#told.get(peer.nodeId);
      // The node that was asked may be behind.
      const { host, port } = known !== undefined && reached.includes(peer.nodeId) ? known : peer;
      if (peer.nodeId !== nodeId && (known !== undefined || this.#told.size < limits.nodesMax))
        this.#told.set(peer.nodeId, withNewerKey({ ...peer, host, port }, known));
    }
    this.#tell();
  }
}

/** Of another node's answer; none where it is something else. */
export function peersIn(answer: unknown): readonly Peer[] {
  const { peers } = (answer ?? {}) as { readonly peers?: unknown };
  return Array.isArray(peers) ? peers.slice(0, limits.nodesMax).filter(isPeer) : [];
}

export function isPeer(value: unknown): value is Peer {
  const { nodeId, host, port } = (value ?? {}) as Partial<Record<keyof Peer, unknown>>;
  return (
    Number.isSafeInteger(nodeId) &&
    typeof host === "string" &&
    host.length <= limits.nodeTextCharsMax &&
    Number.isSafeInteger(port)
  );
}

const isPort = (port: number): boolean => port >= 1 && port <= 65_535;
