// Which key each of the other members has, as far as this node knows.
//
// Promise: a key is never replaced by an older one, although a node that replays its metadata hears of those. Left to
// others: who is a member (setPeers()), checking signatures (peer-auth.ts).

import type { Peer } from "./transport.ts";

export class MemberKeys {
  /** A key of accept() counts no more. Set by the transport, which ends what that key may have opened. */
  onWithdrawn: ((nodeId: number) => void) | null = null;
  #peers = new Map<number, Peer>();
  /** Keys that were accepted here and that the metadata does not have yet. */
  readonly #pending = new Map<number, string>();

  get peers(): readonly Peer[] {
    return [...this.#peers.values()];
  }

  /** These are the members now. Returns the ids of those whose key was replaced. */
  set(peers: readonly Peer[]): readonly number[] {
    const before = this.#peers;
    this.#peers = new Map(peers.map((p) => [p.nodeId, withNewerKey(p, before.get(p.nodeId))]));
    const replaced: number[] = [];
    for (const [nodeId, { key }] of before) {
      if (key === undefined || this.#peers.get(nodeId)?.key === key) continue;
      this.#pending.delete(nodeId);
      replaced.push(nodeId);
    }
    return replaced;
  }

  /** A member that lost its key may use this one until the metadata names a new key: committing that can need its vote. */
  accept(nodeId: number, key: string): void {
    if (this.#pending.get(nodeId) !== key) this.withdraw(nodeId);
    this.#pending.set(nodeId, key);
  }

  /** The metadata will not name the key of accept(). */
  withdraw(nodeId: number): void {
    if (this.#pending.delete(nodeId)) this.onWithdrawn?.(nodeId);
  }

  /** keyless: the member has not started since nodes have keys. */
  judge(nodeId: number, key: string | null): "own" | "other" | "keyless" | "unknown" {
    const peer = this.#peers.get(nodeId);
    if (peer === undefined) return "unknown";
    if (peer.key === undefined) return "keyless";
    return key === peer.key || key === this.#pending.get(nodeId) ? "own" : "other";
  }

  /** null: no member has that key. */
  ownerOf(key: string | null): number | null {
    return [...this.#peers.keys()].find((nodeId) => this.judge(nodeId, key) === "own") ?? null;
  }
}

/** The peer, with the key of `other` if that is the newer one. */
export function withNewerKey(peer: Peer, other: Peer | undefined): Peer {
  const { key, keySince = 0 } = other ?? {};
  return key !== undefined && keySince > (peer.keySince ?? 0) ? { ...peer, key, keySince } : peer;
}
