// The nodes that this node keeps connections with, as the cluster's metadata changes.
//
//   members of its own metadata    always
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

import type { Replica } from "../consensus/replica.ts";
import { limits } from "../limits.ts";
import type { Calls } from "../transport/calls.ts";
import { withNewerKey } from "../transport/member-keys.ts";
import type { Peer } from "../transport/transport.ts";
import { sleep, type Timer, type World } from "../world.ts";
import type { Change, ClusterState } from "./cluster-state.ts";
import type { PeerAddress } from "./commands.ts";
import { addressOf, peersOf } from "./member-service.ts";
import type { NodeState } from "./node-registry.ts";
import type { ClusterAccess } from "./controller-route.ts";

/** Longer than the reconciler waits before it leaves a removed node out of the controller's log. */
const lingerMs = 5_000;
const verb = "cluster-peers";
/** How often a node that reaches no leader asks another one. */
const askMs = 1_000;
/** Between two rounds of askForMember(). */
const againMs = 100;
/** A hinted address at which the member is not reached for so long is forgotten. */
const hintMs = 10_000;

export interface PeerListParts {
  readonly world: World;
  readonly nodeId: number;
  readonly calls: Calls;
  readonly state: () => ClusterState;
  /** Hears of every change from now on. */
  readonly onChange: (listener: (change: Change) => void) => void;
  /** Whether the controller's leader is known, and reached and followed from here. */
  readonly leaderKnown: () => boolean;
  /** See refreshMetadata(). */
  readonly refresh: () => Promise<boolean>;
  /** Node ids that packets reach now. */
  readonly connected: () => readonly number[];
  /** Peers as they were known before the metadata was: it may be behind them. */
  readonly known: readonly Peer[];
  /** Takes the other nodes, and perhaps this one. */
  readonly set: (peers: readonly Peer[]) => void;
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
  /** By node id; until: monotonic ms. */
  readonly #hints = new Map<number, { readonly address: PeerAddress; until: number }>();
  #asked = 0;
  #timer: Timer | null = null;
  #closed = false;

  constructor(parts: PeerListParts) {
    this.#parts = parts;
    for (const peer of parts.known) this.#told.set(peer.nodeId, peer);
    parts.calls.serve(verb, () => Promise.resolve({ head: { peers: this.peers } }));
    parts.onChange((change) => {
      if (change.kind === "nodeChanged") this.#changed(change.node, change.before);
    });
    this.#tell();
    this.#askWhenLost();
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
    if (!isKnown && !this.#parts.leaderKnown() && isPeer(peer) && isPort(peer.port))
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
    const state = this.#parts.state();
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

  #expireHints(): void {
    const { world, connected, state, leaderKnown } = this.#parts;
    for (const [nodeId, hint] of this.#hints) {
      if (connected().includes(nodeId)) hint.until = world.monotonic() + hintMs;
      const { host, port } = state().nodes.get(nodeId)?.peer ?? {};
      const isWritten = leaderKnown() && host === hint.address.host && port === hint.address.port;
      if (!isWritten && world.monotonic() < hint.until) continue;
      this.#hints.delete(nodeId);
      this.#tell();
    }
  }

  #askWhenLost(): void {
    const { world, leaderKnown } = this.#parts;
    if (this.#closed) return;
    this.#expireHints();
    void (leaderKnown() ? this.#forgetProvisional() : this.#ask());
    this.#timer = world.setTimer(askMs, () => this.#askWhenLost());
  }

  /** One of those that can be reached, in turn. No answer is as good as one that tells nothing new. */
  async #ask(): Promise<void> {
    const { calls, nodeId } = this.#parts;
    const others = this.#parts.connected().filter((other) => other !== nodeId);
    if (others.length === 0) return;
    const to = others[this.#asked++ % others.length];
    const isProvisional = this.#provisional.includes(to);
    const peers = await askForPeers(calls, to);
    if (isProvisional) for (const peer of peers) this.introduce(peer);
    else this.#learn(peers);
  }

  /** Node ids. One that the metadata here names is provisional no more. */
  get #provisional(): readonly number[] {
    return this.peers.flatMap(({ nodeId, provisional }) => (provisional === true ? [nodeId] : []));
  }

  /** A node that never was a member cannot be removed, and would keep its connections for ever. */
  async #forgetProvisional(): Promise<void> {
    const asked = this.#provisional;
    if (asked.length === 0 || !(await this.#parts.refresh())) return;
    for (const nodeId of asked) this.#told.delete(nodeId);
    this.#tell();
  }

  #learn(peers: readonly Peer[]): void {
    if (peers.length === 0) return;
    const { nodeId } = this.#parts;
    for (const peer of peers) {
      const known = this.#told.get(peer.nodeId);
      if (peer.nodeId !== nodeId && (known !== undefined || this.#told.size < limits.nodesMax))
        this.#told.set(peer.nodeId, withNewerKey(peer, known));
    }
    this.#tell();
  }
}

/** The peers that another node knows, itself included; none when it does not answer. Never rejects. */
export async function askForPeers(calls: Calls, to: number): Promise<readonly Peer[]> {
  try {
    const { head } = await calls.call({ to, verb, head: null, timeoutMs: askMs });
    return peersIn(head);
  } catch {
    return [];
  }
}

/** Asks the nodes that `whom` names, round after round, until one knows the member, or `whom` gives null. Never rejects. */
export async function askForMember(
  { world, calls }: Pick<PeerListParts, "world" | "calls">,
  nodeId: number,
  whom: () => readonly number[] | null,
): Promise<Peer | null> {
  for (let others = whom(); others !== null; others = whom()) {
    const told = await Promise.all(others.map((to) => askForPeers(calls, to)));
    const member = told.flat().find((peer) => peer.nodeId === nodeId && peer.provisional !== true);
    if (member !== undefined && whom() !== null) return member;
    await sleep(world, againMs);
  }
  return null;
}

/** Of another node's answer; none where it is something else. */
export function peersIn(answer: unknown): readonly Peer[] {
  const { peers } = (answer ?? {}) as { readonly peers?: unknown };
  return Array.isArray(peers) ? peers.slice(0, limits.nodesMax).filter(isPeer) : [];
}

function isPeer(value: unknown): value is Peer {
  const { nodeId, host, port } = (value ?? {}) as Partial<Record<keyof Peer, unknown>>;
  return (
    Number.isSafeInteger(nodeId) &&
    typeof host === "string" &&
    host.length <= limits.nodeTextCharsMax &&
    Number.isSafeInteger(port)
  );
}

const isPort = (port: number): boolean => port >= 1 && port <= 65_535;

/** Connects with the peers of any node that is reached: the leader may be one that joined while this node was away. */
export async function learnPeers(
  access: Pick<ClusterAccess, "calls" | "nodeId" | "reachable"> & {
    readonly connect?: (peers: readonly Peer[]) => void;
    readonly peerIds?: () => readonly number[];
  },
  { voters, learners }: Replica["members"],
): Promise<void> {
  const { calls, nodeId, reachable, connect, peerIds } = access;
  const others = [...voters, ...learners].map((member) => member.nodeId);
  const to = [...others, ...(peerIds?.() ?? [])].find(
    (other) => other !== nodeId && reachable(other),
  );
  const peers = to === undefined ? [] : await askForPeers(calls, to);
  if (peers.length > 0) connect?.(peers);
}
