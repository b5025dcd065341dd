// What the node that drives a subscription remembers of it, for people to look at. Another node begins anew.

import type { Attempt } from "./target.ts";
import type { Verdict } from "./verdict.ts";

const attemptsMax = 32;
/** Without more records nobody learns whether the target is back, and one bad record must not be an alert for ever. */
const toldAfterGivingUpMs = 300_000;

export interface Report {
  /** What keeps records from being leased; null: nothing. */
  readonly problem: string | null;
  /** Records. */
  readonly acknowledged: number;
  readonly givenUp: number;
  /** The newest first. */
  readonly attempts: readonly Attempt[];
}

interface Trouble {
  readonly problem: string;
  readonly since: number;
}

export class History implements Report {
  acknowledged = 0;
  givenUp = 0;
  readonly attempts: Attempt[] = [];

  #fault: Trouble | null = null;
  /** By log id, the oldest first: partitions that give nothing, while leases wait or bring the records of others. */
  readonly #stuck = new Map<string, Trouble>();
  #refusedSince: number | null = null;
  /** When all records of the last request were given up; null: they were not. */
  #gaveUpAt: number | null = null;
  /** When requests began again long after that. The quiet time counts only if their records are given up too. */
  #resumedAt: number | null = null;

  get problem(): string | null {
    return this.#trouble?.problem ?? null;
  }

  get hasFault(): boolean {
    return this.#fault !== null;
  }

  get #trouble(): Trouble | null {
    return this.#fault ?? this.#stuck.values().next().value ?? null;
  }

  /** For how long its requests have failed without an acknowledgement, or it cannot lease; null: neither. */
  failingMs(now: number): number | null {
    const until = this.#gaveUpAt ?? now;
    if (this.#refusedSince !== null && now - until < toldAfterGivingUpMs)
      return until - (this.#resumedAt ?? this.#refusedSince);
    return this.#trouble && now - this.#trouble.since;
  }

  cannotLease(problem: string, now: number): void {
    this.#fault = { problem, since: this.#trouble?.since ?? now };
    this.forgetPartitions();
  }

  /** `problem` null: the partition has answered. */
  asked(logId: string, problem: string | null, now: number): void {
    if (problem === null) this.#stuck.delete(logId);
    else this.#stuck.set(logId, { problem, since: this.#stuck.get(logId)?.since ?? now });
  }

  /** The next lease may be of others. */
  forgetPartitions(stays: (logId: string) => boolean = () => false): void {
    for (const logId of this.#stuck.keys()) if (!stays(logId)) this.#stuck.delete(logId);
  }

  leased(): void {
    this.#fault = null;
  }

  add(attempt: Attempt): void {
    this.#refusedSince ??= attempt.time;
    if (attempt.time - (this.#gaveUpAt ?? Infinity) >= toldAfterGivingUpMs)
      this.#resumedAt = attempt.time;
    if (this.attempts.unshift(attempt) > attemptsMax) this.attempts.pop();
  }

  count({ acknowledged, givenUp, again }: Verdict<unknown>, now: number): void {
    if (acknowledged.length > 0) this.#refusedSince = null;
    this.#gaveUpAt = acknowledged.length + again.length === 0 ? now : null;
    if (acknowledged.length > 0 || again.length === 0) this.#resumedAt = null;
    this.acknowledged += acknowledged.length;
    this.givenUp += givenUp.length;
  }
}
