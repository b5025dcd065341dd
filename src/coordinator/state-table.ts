// The states of one coordinator: what its log says, and over it what is decided and not committed yet.
//
//   committed   billing: epoch 3      audit: epoch 1
//   pending     billing: epoch 5 <- of the newest decision about it; it goes when that one is committed
//
// Promise: get() shows every decision so far; dropping what is pending leaves exactly what the log's committed records
// make. Cost: a map look-up or two. Left to others: what records mean (machine.ts), the log.

import { countWhile } from "../binary-search.ts";
import { ProposedState } from "../consensus/proposer.ts";
import type { States } from "./machine.ts";

/** What the records of one decision make of the states; undefined: there is none any more. */
export type Changes<State> = ReadonlyMap<string, State | undefined>;

export class StateTable<State> implements States<State> {
  readonly #committed = new Map<string, State>();
  readonly #pending = new ProposedState(this.#committed);
  /** Every key, and some that are gone; null: to be made anew. */
  #sorted: readonly string[] | null = null;

  get(key: string): State | undefined {
    return this.#pending.get(key);
  }

  *keys(): Generator<string, void, undefined> {
    for (const key of this.#committed.keys()) if (this.get(key) !== undefined) yield key;
    for (const key of this.#pending.keys())
      if (!this.#committed.has(key) && this.get(key) !== undefined) yield key;
  }

  *keysFrom(first: string): Generator<string, void, undefined> {
    const sorted = (this.#sorted ??= [
      ...new Set([...this.#committed.keys(), ...this.#pending.keys()]),
    ].sort());
    for (let at = countWhile(sorted, (key) => key < first); at < sorted.length; at += 1)
      if (this.get(sorted[at]) !== undefined) yield sorted[at];
  }

  /** A committed record says so. */
  set(key: string, state: State | undefined): void {
    this.#notice(key);
    if (state === undefined) this.#committed.delete(key);
    else this.#committed.set(key, state);
  }

  /** What `change` makes of the states, without changing them. */
  draft(change: (states: States<State>) => void): Changes<State> {
    const changes = new Map<string, State | undefined>();
    change({
      get: (key) => (changes.has(key) ? changes.get(key) : this.get(key)),
      keys: () => this.keys(),
      keysFrom: (first) => this.keysFrom(first),
      set: (key, state) => void changes.set(key, state),
    });
    return changes;
  }

  /** From now on get() shows them. */
  propose(changes: Changes<State>): void {
    for (const [key, state] of changes) {
      this.#notice(key);
      this.#pending.set(key, state, changes);
    }
  }

  /** The oldest of what was proposed is committed. */
  commit(changes: Changes<State>): void {
    for (const [key, state] of changes) {
      this.set(key, state);
      this.#pending.applied(key, changes);
    }
  }

  /** Nothing that is pending counts any more. */
  drop(): void {
    this.#pending.clear();
  }

  /** Committed states alone, frozen. Cost: a pair for each key. */
  committed(): readonly (readonly [key: string, state: State])[] {
    return [...this.#committed];
  }

  /** The key may be new. */
  #notice(key: string): void {
    if (this.#sorted !== null && !this.#committed.has(key)) this.#sorted = null;
  }
}
