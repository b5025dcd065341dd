// The key of the cluster's authority follows the controller's voters: whoever has it gives it to each of them over the
// peer port, and a node that is no voter then deletes its own.
//
// Promise: a copy is deleted only after every voter has confirmed its own; the key is in no log and no snapshot.

import type { ClusterState } from "../cluster/cluster-state.ts";
import type { Calls } from "../transport/calls.ts";
import type { Timer, World } from "../world.ts";
import type { ClusterTls } from "./cluster-tls.ts";

export interface HandoverParts {
  readonly world: World;
  readonly nodeId: number;
  readonly calls: Calls;
  readonly tls: Pick<ClusterTls, "authorityKey" | "keepAuthorityKey" | "dropAuthorityKey">;
  readonly state: () => Pick<ClusterState, "controllerVoters">;
}

const verb = "authority-key";
const callMsMax = 2_000;
const retryMs = 500;
/** A voter may have lost its file. */
const repeatMs = 60_000;

export class AuthorityHandover {
  readonly #parts: HandoverParts;
  #timer: Timer | null = null;
  /** Only the newest round may delete. */
  #round = 0;
  #closed = false;

  constructor(parts: HandoverParts) {
    this.#parts = parts;
    // Only a voter confirms: two nodes that each take the other for the voter must not both delete.
    parts.calls.serve(verb, async ({ head: key }) => ({
      head:
        this.#isVoter &&
        (key === null
          ? parts.tls.authorityKey !== null
          : parts.tls.keepAuthorityKey(key as string)),
    }));
    this.changed();
  }

  /** The voters or their rows have changed. */
  changed(): void {
    this.#schedule(0);
  }

  close(): void {
    this.#closed = true;
    this.#schedule(0);
  }

  get #isVoter(): boolean {
    return this.#parts.state().controllerVoters.includes(this.#parts.nodeId);
  }

  #schedule(delayMs: number): void {
    const round = ++this.#round;
    this.#timer?.cancel();
    if (!this.#closed)
      this.#timer = this.#parts.world.setTimer(delayMs, () => void this.#run(round));
  }

  async #run(round: number): Promise<void> {
    const { nodeId, state, tls } = this.#parts;
    const key = tls.authorityKey;
    const others = state().controllerVoters.filter((voter) => voter !== nodeId);
    if (key === null || others.length === 0) return this.#schedule(repeatMs);
    const confirmed = await Promise.all(others.map((voter) => this.#give(voter, key)));
    if (round !== this.#round) return;
    if (confirmed.includes(false)) return this.#schedule(retryMs);
    if (!this.#isVoter) tls.dropAuthorityKey();
    this.#schedule(repeatMs);
  }

  /** Whether the voter has the key now. It is asked first, so that the key travels only when it must. */
  async #give(to: number, key: string): Promise<boolean> {
    const ask = async (head: string | null) =>
      (await this.#parts.calls.call({ to, verb, head, timeoutMs: callMsMax })).head === true;
    try {
      return (await ask(null)) || (await ask(key));
    } catch {
      return false;
    }
  }
}
