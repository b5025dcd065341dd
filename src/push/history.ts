// What the node that drives a subscription remembers of it, for people to look at. Another node begins anew.

import type { Attempt } from "./target.ts";
import type { Verdict } from "./verdict.ts";

const attemptsMax = 32;

export interface Report {
  /** What keeps records from being leased; null: nothing. */
  readonly problem: string | null;
  /** Records. */
  readonly acknowledged: number;
  readonly givenUp: number;
  /** The newest first. */
  readonly attempts: readonly Attempt[];
}

export class History implements Report {
  acknowledged = 0;
  givenUp = 0;
  readonly attempts: Attempt[] = [];

  #fault: { readonly problem: string; readonly since: number } | null = null;
  #refusedSince: number | null = null;

  get problem(): string | null {
    return this.#fault?.problem ?? null;
  }

  /** Since when it cannot lease, or its requests fail without an acknowledgement; ms since the Unix epoch. */
  get failingSince(): number | null {
    return this.#refusedSince ?? this.#fault?.since ?? null;
  }

  cannotLease(problem: string, now: number): void {
    this.#fault = { problem, since: this.#fault?.since ?? now };
  }

  leased(): void {
    this.#fault = null;
  }

  add(attempt: Attempt): void {
    this.#refusedSince ??= attempt.time;
    if (this.attempts.unshift(attempt) > attemptsMax) this.attempts.pop();
  }

  count({ acknowledged, givenUp, again }: Verdict<unknown>): void {
    if (acknowledged.length > 0 || again.length === 0) this.#refusedSince = null;
    this.acknowledged += acknowledged.length;
    this.givenUp += givenUp.length;
  }
}
