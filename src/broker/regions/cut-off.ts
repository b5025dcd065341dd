// Refusing at once what cannot succeed: a log is cut off when the regions that this node reaches hold no majority of its voters.
//
// Promise: whoever waits hears region_cut_off within 100 ms of the heartbeats' verdict. In one region nothing is refused.
// Left to others: safety. This only shortens waits; Raft decides what is committed.

import type { Replica, ReplicaHost } from "../../consensus/replica.ts";
import { refuse, type Refusal } from "../../errors.ts";
import { majorityOf } from "../../majority.ts";
import type { Timer, World } from "../../world.ts";
import type { RegionMap } from "./region-map.ts";

const checkMs = 50;
/** A node that has just started has not heard anybody yet. */
const startMs = 3_000;

interface CutOffParts {
  readonly world: World;
  readonly host: Pick<ReplicaHost, "peers">;
  readonly map: RegionMap;
}

interface Log {
  readonly voters: readonly { readonly nodeId: number }[];
  /** 0: none is known. */
  readonly leaderId: number;
  /** This region has a replica. */
  readonly isAtHome: boolean;
}

/** One wait for a majority. */
interface Wait {
  readonly check: () => Refusal | null;
  readonly end: (refusal: Refusal) => void;
}

export class CutOff {
  readonly #parts: CutOffParts;
  readonly #startedAt: number;
  readonly #waits = new Set<Wait>();
  #timer: Timer | null = null;
  /** Regions of which no node hears this one, and for how many ms. */
  readonly #lost = new Map<string | null, number>();
  #checkedAt = -Infinity;

  constructor(parts: CutOffParts) {
    this.#parts = parts;
    this.#startedAt = parts.world.monotonic();
  }

  /** Some region cannot be reached. Cost: the clock. */
  get isAnyLost(): boolean {
    const { map, world, host } = this.#parts;
    if (!map.areSeveral) return false;
    const now = world.monotonic();
    const upMs = now - this.#startedAt;
    if (now - this.#checkedAt < checkMs) return this.#lost.size > 0;
    this.#checkedAt = now;
    this.#lost.clear();
    for (const [region, peers] of Map.groupBy(host.peers(), ({ nodeId }) => map.of(nodeId))) {
      if (region === null || region === map.own || peers.some(({ hearsUs }) => hearsUs)) continue;
      const ms = Math.min(...peers.map(({ unheardMs }) => unheardMs));
      if (ms < Infinity || upMs >= startMs) this.#lost.set(region, Math.min(ms, upMs));
    }
    return this.#lost.size > 0;
  }

  /** How many regions cannot be reached. */
  get lostCount(): number {
    return this.isAnyLost ? this.#lost.size : 0;
  }

  /** null: a majority of the voters may be reached, or a leader in another region, which may reach more than this node. */
  refusal({ voters, leaderId, isAtHome }: Log): Refusal | null {
    if (!this.isAnyLost) return null;
    const { map } = this.#parts;
    const leading = map.of(leaderId) ?? map.own;
    if (leading !== map.own && !this.#lost.has(leading)) return null;
    const lost = voters.map(({ nodeId }) => map.of(nodeId)).filter((one) => this.#lost.has(one));
    if (lost.length === 0 || voters.length - lost.length >= majorityOf(voters.length)) return null;
    const sinceMs = Math.round(Math.min(...lost.map((region) => this.#lost.get(region)!)));
    const names = [...new Set(lost.map(String))].sort().join(" and ");
    // Silence does not tell a cut from a death, nor whether the other side goes on.
    const detail =
      `Region ${map.own} has not reached ${names} for ${Math.round(sinceMs / 1_000)} s, and ` +
      (lost.length === voters.length
        ? "all voters of this log are there. "
        : "too few replicas are left for a majority. ") +
      "If the line is cut, ask in another region; if nodes are down (rivulet cluster status), start them" +
      (isAtHome ? ". Rivulet-Consistency: local, without a session, reads what is here" : "");
    return refuse("region_cut_off", detail, {
      retryAfterMs: 1_000,
      members: { region: map.own, sinceMs },
    });
  }

  of({ members, role }: Replica): Refusal | null {
    return this.refusal({ voters: members.voters, leaderId: role.leaderId, isAtHome: true });
  }

  /** The work's result, or the refusal of `check` before or during it. Work that has begun goes on, so its `sideEffects`
   *  are told, and a late result is released. */
  guard<T extends object>(
    work: () => Promise<T>,
    { check, sideEffects }: Pick<Wait, "check"> & Pick<Refusal, "sideEffects">,
  ): Promise<T | Refusal> {
    if (!this.#parts.map.areSeveral) return work();
    const refusal = check();
    if (refusal !== null) return Promise.resolve(refusal);
    return new Promise((resolve, reject) => {
      const wait: Wait = { check, end: (why) => resolve({ ...why, sideEffects }) };
      this.#waits.add(wait);
      this.#arm();
      work().then(
        (result: T & { release?(): void; code?: string }) => {
          if (!this.#waits.delete(wait)) return result.release?.();
          if (result.code !== "node_unreachable") return resolve(result);
          // The same silence ends calls, perhaps before the timer has looked.
          this.#checkedAt = -Infinity;
          const why = check();
          return why === null ? resolve(result) : wait.end(why);
        },
        (thrown: Error) => this.#waits.delete(wait) && reject(thrown),
      );
    });
  }

  #arm(): void {
    if (this.#timer !== null) return;
    this.#timer = this.#parts.world.setTimer(checkMs, () => {
      this.#timer = null;
      for (const wait of this.isAnyLost ? this.#waits : []) {
        const refusal = wait.check();
        if (refusal !== null && this.#waits.delete(wait)) wait.end(refusal);
      }
      if (this.#waits.size > 0) this.#arm();
    });
  }
}
