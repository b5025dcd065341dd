// What the disk of one replica holds for certain, as its journal told: the terms of its entries, its term, its vote.
//
// It outlives the process. Promise: a term never falls and a vote of a term never changes (Raft's own memory); what was
// told to be durable is there after a crash, unless a write that was under way may have replaced it. Each write is judged as
// if it were the last: the commit index has not fallen, and a start would find every change of members. Left to others:
// watching the journal (watch-journal.ts), comparing logs with each other (committed-log.ts).

import { decodeConfiguration } from "../../../src/consensus/configuration.ts";
import { entryKinds } from "../../../src/journal/journal.ts";
import type {
  HardState,
  LogEntry,
  ReplicaState,
  ReplicaWrite,
} from "../../../src/journal/journal.ts";
import { hashOf } from "./committed-log.ts";
import type { Harm } from "./node-disk.ts";
import { Violation } from "./violation.ts";

/** An entry is known by (index, term): wherever that pair lies, it has this content and this term before it. */
export class EntryIdentities {
  readonly #known = new Map<string, string>();

  check(who: string, entry: LogEntry, previousTerm: number | undefined): void {
    if (previousTerm === undefined) return;
    const key = `${entry.index}/${entry.term}`;
    const value = `${previousTerm}/${hashOf(entry)}`;
    const known = this.#known.get(key);
    if (known === undefined) this.#known.set(key, value);
    else if (known !== value) {
      const detail = `${who} holds another entry ${entry.index} of term ${entry.term} (${value} for ${known})`;
      throw new Violation("log matching", detail);
    }
  }
}

/** What a new process sees of a log. */
export interface Found {
  readonly termOf: (index: number) => number | null;
  /** Entries that a fault took: nothing else may be missing. */
  readonly harmed: readonly Harm[];
  /** An older copy of the disk was put in its place: it knows less than it told. */
  readonly wentBack: boolean;
  /** A power cut under durability "os": entries behind the newest vote may be gone. */
  readonly lostUnsynced: boolean;
}

interface Doubt {
  readonly number: number;
  readonly write: ReplicaWrite;
  failed: boolean;
}

export class DurableLog {
  readonly who: string;
  /** Which disk: a replica's identity never moves to another one. */
  readonly lineage: number;
  /** What it told once may be gone. */
  wentBack = false;
  readonly #identities: EntryIdentities;
  readonly #terms = new Map<number, number>();
  /** What it had before an older copy took its place: acknowledgements of that may still be on their way. */
  #lost: ReadonlyMap<number, number> = new Map();
  #last = 0;
  /** Where the log ended when a term or vote was written, which is synced under any durability. */
  #lastAtVote = 0;
  #hard: HardState | null = null;
  #configuration: ReturnType<typeof decodeConfiguration> | null = null;
  /** Indexes of the changes of members that this process wrote, and that the log still holds. */
  #changes: number[] = [];
  /** Writes whose outcome is not known: under way, or failed and perhaps there all the same. */
  readonly #doubts: Doubt[] = [];
  #writes = 0;

  constructor(who: string, lineage: number, identities: EntryIdentities) {
    this.who = who;
    this.lineage = lineage;
    this.#identities = identities;
  }

  get lastIndex(): number {
    return this.#last;
  }

  get term(): number {
    return this.#hard?.term ?? 0;
  }

  /** Voted for in `term`; 0 for nobody. */
  get vote(): number {
    return this.#hard?.vote ?? 0;
  }

  /** Undefined when it is not on the disk (or compacted away). */
  termAt(index: number): number | undefined {
    return this.#terms.get(index);
  }

  /** It has this entry, or had it until an older copy of its folder was put in its place. */
  hasHad(index: number, term: number | null): boolean {
    if (term === null) return false;
    return this.#terms.get(index) === term || this.#lost.get(index) === term;
  }

  /** The journal was asked; returns a number for done() or failed(). */
  begin(write: ReplicaWrite): number {
    this.#writes += 1;
    this.#doubts.push({ number: this.#writes, write, failed: false });
    return this.#writes;
  }

  done(number: number): void {
    const at = this.#doubts.findIndex((doubt) => doubt.number === number);
    if (at < 0) return;
    const { write } = this.#doubts[at];
    // A failed commit is overwritten by the next one that succeeds.
    const left = this.#doubts.filter((doubt) => doubt.number > number || !doubt.failed);
    this.#doubts.splice(0, this.#doubts.length, ...left.filter((doubt) => doubt.number !== number));
    if (write.reset !== undefined) this.#reset(write.reset.index - 1, write.reset.prevTerm);
    for (const entry of write.entries ?? []) this.#append(entry);
    if (write.hardState !== undefined) this.#remember(write.hardState);
    if (write.configuration !== undefined)
      this.#configuration = decodeConfiguration(write.configuration);
    this.#checkChanges(write);
  }

  /** A core begins with this commit index. With less than the disk has it may be two changes of members behind. */
  started(commit: number): void {
    if (commit >= (this.#hard?.commit ?? 0)) return;
    const detail = `${this.who} starts a core at ${commit}, its disk has ${this.#hard?.commit}`;
    throw new Violation("durable commit", detail);
  }

  failed(number: number): void {
    const doubt = this.#doubts.find((one) => one.number === number);
    if (doubt !== undefined) doubt.failed = true;
  }

  /** A new process found this. */
  recovered(state: ReplicaState, found: Found): void {
    this.wentBack ||= found.wentBack;
    if (!found.wentBack) this.#checkRecovered(state, found);
    if (found.wentBack) this.#lost = new Map(this.#terms);
    const { termOf } = found;
    this.#doubts.splice(0);
    this.#terms.clear();
    for (let index = state.logStart.index - 1; index <= state.lastIndex; index += 1) {
      const term = termOf(index);
      if (term !== null) this.#terms.set(index, term);
    }
    this.#last = state.lastIndex;
    this.#hard = state.hardState;
    this.#configuration = state.configuration && decodeConfiguration(state.configuration);
    this.#changes = [];
  }

  #checkChanges({ reset, state }: ReplicaWrite): void {
    const wrong = (what: string) => new Violation("durable members", `${this.who} ${what}`);
    if (this.#configuration === null) {
      if (this.#last > 0 || state !== undefined) throw wrong("has rows and no configuration");
      return;
    }
    const { index, changes } = this.#configuration;
    const gone = changes.find((at) => at < (reset?.index ?? 0));
    if (gone !== undefined) throw wrong(`must apply change ${gone}, which a snapshot replaced`);
    const unknown = this.#changes.find((at) => at > index && !changes.includes(at));
    if (unknown !== undefined) throw wrong(`would not find the change at ${unknown}`);
  }

  #checkRecovered(state: ReplicaState, { termOf, harmed, lostUnsynced }: Found): void {
    const { term, vote } = state.hardState;
    if (term < this.term || (term === this.term && this.vote !== 0 && vote !== this.vote)) {
      const detail = `${this.who} voted for ${this.vote} in term ${this.term}, after a restart for ${vote} in ${term}`;
      throw new Violation("durable votes", detail);
    }
    let sure = Math.min(lostUnsynced ? this.#lastAtVote : this.#last, this.#firstInDoubt() - 1);
    while (harmed.some((harm) => harm.lastIndex === sure)) sure -= 1;
    const wanted = this.#terms.get(sure);
    if (sure <= state.logStart.index - 1 || wanted === undefined) return;
    const found = sure > state.lastIndex ? null : termOf(sure);
    if (found !== wanted) {
      const detail = `${this.who} had entry ${sure} of term ${wanted}, after a restart it is ${found ?? "gone"}`;
      throw new Violation("durable entries", detail);
    }
  }

  #firstInDoubt(): number {
    let first = Infinity;
    for (const { write } of this.#doubts) {
      if (write.reset !== undefined) return 0;
      first = Math.min(first, write.entries?.[0]?.index ?? Infinity);
    }
    return first;
  }

  #reset(index: number, term: number): void {
    this.#terms.clear();
    this.#terms.set(index, term);
    this.#last = index;
    this.#changes = [];
  }

  #append(entry: LogEntry): void {
    if (entry.index <= this.#last) this.#changes = this.#changes.filter((at) => at < entry.index);
    if (entry.kind === entryKinds.config) this.#changes.push(entry.index);
    for (let index: number = entry.index; index <= this.#last; index += 1)
      this.#terms.delete(index);
    const previous = entry.index === 1 ? 0 : this.#terms.get(entry.index - 1);
    this.#identities.check(this.who, entry, previous);
    this.#terms.set(entry.index, entry.term);
    this.#last = entry.index;
  }

  #remember(hard: HardState): void {
    if (hard.term < this.term) {
      const detail = `${this.who} wrote term ${hard.term} after term ${this.term}`;
      throw new Violation("durable terms", detail);
    }
    if (hard.term === this.term && this.vote !== 0 && hard.vote !== this.vote) {
      const detail = `${this.who} voted for ${this.vote} and then for ${hard.vote} in term ${hard.term}`;
      throw new Violation("vote uniqueness", detail);
    }
    if (hard.commit < (this.#hard?.commit ?? 0)) {
      const detail = `${this.who} wrote commit ${hard.commit} after ${this.#hard?.commit}`;
      throw new Violation("durable commit", detail);
    }
    if (hard.term !== this.term || hard.vote !== this.vote) this.#lastAtVote = this.#last;
    this.#hard = hard;
  }
}
