// What a leader has decided and not seen applied yet: the entries (Proposer), and the state that they will make
// (ProposedState).
//
//   decide on state.get() --> state.set() --> proposer.propose() ... committed --applied()--> whoever waits is answered
//                                                                    deposed   --lost()-----> the fate is not known
//
// They are two objects because they begin at different times: a partition decides an append at once and proposes it turns
// later, with others in one entry; a coordinator keeps its own ProposedState and proposes through its partition's Proposer.
// The controller needs the Proposer alone: its commands are decided when they are applied, alike on every node.
//
// Promise: each proposal is given back once; one that is applied is the very entry that was proposed. Left to others: what
// is decided, and the committed state.

import { assert } from "../assert.ts";
import type { Refusal } from "../errors.ts";
import type { LogEntry } from "../journal/journal.ts";
import type { LogIndex, Term } from "../quantities.ts";
import type { EntryDraft, Replica } from "./replica.ts";

export interface Proposal<Meant> {
  readonly index: LogIndex;
  readonly term: Term;
  readonly time: number;
  readonly meant: Meant;
}

export class Proposer<Meant> {
  #open: Proposal<Meant>[] = [];

  /** Oldest first. */
  get open(): readonly Proposal<Meant>[] {
    return this.#open;
  }

  /** Proposes the entry in that term and keeps what is meant by it. null: it is under way; else why the replica refused. */
  propose(
    replica: Replica,
    draft: EntryDraft,
    { term, meant }: Pick<Proposal<Meant>, "term" | "meant">,
  ): Refusal | null {
    const proposed = replica.propose(draft, term);
    if (!proposed.ok) return proposed;
    this.#open.push({ index: proposed.index, term: proposed.term, time: proposed.time, meant });
    return null;
  }

  /** The entry is committed, and the state holds it. null: it was not proposed here, or is no longer waited for. */
  applied(entry: LogEntry): Proposal<Meant> | null {
    const head = this.#open[0];
    if (head === undefined || head.index > entry.index) return null;
    assert(
      head.index === entry.index && head.term === entry.term,
      () =>
        `Entry ${head.index} of term ${head.term} was expected, got ${entry.index} of ${entry.term}`,
    );
    this.#open.shift();
    return head;
  }

  /** Takes out those at and above `index`: they may or may not come to be. */
  lost(index: LogIndex): readonly Proposal<Meant>[] {
    const lost = this.#open.filter((one) => one.index >= index);
    this.#open = this.#open.filter((one) => one.index < index);
    return lost;
  }
}

/** A committed table as it will be when all that is decided has been applied; undefined: the key has no value. Decisions
 *  are applied in the order of set(). Cost: a map look-up or two, and no map before the first decision. */
export class ProposedState<Key, Value> {
  readonly #committed: { get(key: Key): Value | undefined };
  /** The newest decision about each key. */
  #newest: Map<Key, { value: Value | undefined; readonly decision: object }> | null = null;

  constructor(committed: { get(key: Key): Value | undefined }) {
    this.#committed = committed;
  }

  get(key: Key): Value | undefined {
    const newest = this.#newest?.get(key);
    return newest === undefined ? this.#committed.get(key) : newest.value;
  }

  /** Those about which a decision is pending. */
  keys(): Iterable<Key> {
    return this.#newest?.keys() ?? [];
  }

  /** From now on get() shows the value. `decision` is any object by which applied() names it. */
  set(key: Key, value: Value | undefined, decision: object): void {
    (this.#newest ??= new Map()).set(key, { value, decision });
  }

  /** The committed table holds that decision now. A newer one about the key stays, and `revise` may change its value. */
  applied(key: Key, decision: object, revise?: (newer: Value) => Value): void {
    const newest = this.#newest?.get(key);
    if (newest?.decision === decision) this.#newest?.delete(key);
    else if (newest?.value !== undefined && revise !== undefined)
      newest.value = revise(newest.value);
  }

  /** No pending decision counts any more. */
  clear(): void {
    this.#newest = null;
  }
}
