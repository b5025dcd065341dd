// How long ago this node last knew that it has every committed key, ACL and revocation.
//
// A connection to the leader proves nothing, for the leader may be cut off too: a majority has to confirm it.

import type { Timer, World } from "../world.ts";

const askMsMax = 5_000;
/** Longer than an election. */
const warnAfterMs = 15_000;

export interface FreshnessParts {
  readonly world: World;
  /** Left out: no age alone makes it stale. */
  readonly staleMsMax?: number;
  /** Whether the node had caught up when it started. */
  readonly isFresh: boolean;
  /** ok: all that was committed before the call is known here. */
  readonly catchUp: () => Promise<{ readonly ok: boolean }>;
  /** Hears when warning() begins and ends. */
  readonly onWarning: (warning: string | null) => void;
}

export class Freshness {
  readonly #parts: FreshnessParts;
  /** Monotonic ms; -Infinity: not since the start. */
  #confirmedAt: number;
  #timer: Timer | null = null;
  #hasWarned = false;
  #isClosed = false;

  constructor(parts: FreshnessParts) {
    this.#parts = parts;
    this.#confirmedAt = parts.isFresh ? parts.world.monotonic() : -Infinity;
    void this.#ask();
  }

  /** One that it does not know may be new. */
  get mayLackCredentials(): boolean {
    return this.#confirmedAt === -Infinity || this.isStale;
  }

  get isStale(): boolean {
    const { staleMsMax } = this.#parts;
    return staleMsMax !== undefined && this.#ageMs > staleMsMax;
  }

  /** For a person; null: all is well. */
  warning(): string | null {
    if (!this.isStale && this.#ageMs < warnAfterMs) return null;
    const seconds = Math.round(this.#ageMs / 1_000);
    const time = Number.isFinite(seconds) ? `for ${seconds} s` : "since its start";
    const effect = this.isStale ? "it refuses all callers" : "revoked keys may still work here";
    return `this node has not heard the controller ${time}: ${effect}`;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  get #ageMs(): number {
    return this.#parts.world.monotonic() - this.#confirmedAt;
  }

  async #ask(): Promise<void> {
    const { world, catchUp, onWarning, staleMsMax = Infinity } = this.#parts;
    const askedAt = world.monotonic();
    const { ok } = await catchUp();
    if (this.#isClosed) return;
    if (ok) this.#confirmedAt = askedAt;
    const warning = this.warning();
    if (this.#hasWarned !== (warning !== null)) onWarning(warning);
    this.#hasWarned = warning !== null;
    const pauseMs = Math.min(ok ? askMsMax : 500, staleMsMax / 4);
    this.#timer = world.setTimer(pauseMs, () => void this.#ask());
  }
}
