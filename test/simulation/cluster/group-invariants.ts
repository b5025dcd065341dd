// What must hold between the participants of one group at every moment (Raft's own theorems, over the whole history).
//
//   election safety       a term has one leader                    leader append-only   a leader never cuts its own log
//   leader completeness   a new leader has all that is committed   durable quorum       committed: on a majority of disks
//   honest answers        a vote or an acknowledgement that is received is on its sender's disk
//   one identity          an identity never moves to another disk   configurations      adjacent ones intersect
//
// Promise: each is checked when a core's call returns, at a cost that does not grow with the log. Log matching, votes
// and terms on disk are durable-log.ts's, contents committed-log.ts's. Left to others: when to look (watch-core.ts).

import {
  PartedLog,
  RaftBug,
  type Configuration,
  type Message,
  type RawNode,
} from "../../../raft/index.ts";
import { observe } from "../../raft/invariants.ts";
import type { Payload } from "../../../src/consensus/payload.ts";
import type { ReplicaState } from "../../../src/journal/journal.ts";
import { everyPairMeets } from "../../raft/sim-checks.ts";
import { CommittedLog, type Lost } from "./committed-log.ts";
import { DurableLog, EntryIdentities } from "./durable-log.ts";
import { Violation } from "./violation.ts";

export type Core = RawNode<Payload>;
type Observed = ReturnType<typeof observe>;

export class GroupInvariants {
  readonly logId: string;
  readonly log: CommittedLog;
  readonly #onLost: (lost: Lost) => void;
  elections = 0;
  changes = 0;
  /** The newest change of the configuration stands at or before this index. */
  changedAt = 0;
  #highestTerm = 0;
  readonly #identities = new EntryIdentities();
  /** By Raft id. */
  readonly #disks = new Map<number, DurableLog>();
  /** By term; negative for one that led alone. */
  readonly #leaders = new Map<number, number>();

  /** `now`: the true wall clock. `onLost`: records were lost with a disk, as told. */
  constructor(
    logId: string,
    { now, onLost }: { readonly now: () => number; readonly onLost: (lost: Lost) => void },
  ) {
    this.logId = logId;
    this.#onLost = onLost;
    this.log = new CommittedLog(logId, now);
  }

  /** The disk of a replica; an identity that shows up on another disk than before is a violation. */
  disk(raftId: number, lineage: number): DurableLog {
    const who = `${this.logId} #${raftId}`;
    const known = this.#disks.get(raftId);
    if (known === undefined) {
      const disk = new DurableLog(who, lineage, this.#identities);
      this.#disks.set(raftId, disk);
      return disk;
    }
    if (known.lineage !== lineage) {
      throw new Violation(
        "one identity",
        `${who} lives on disk ${lineage}, was on ${known.lineage}`,
      );
    }
    return known;
  }

  /** The replica's log ends in what the group has lost: it may have to step aside, and perhaps does not know yet. */
  holdsLost(raftId: number): boolean {
    const disk = this.#disks.get(raftId);
    const term = disk?.termAt(disk.lastIndex);
    return term !== undefined && this.log.isVoid(disk!.lastIndex, term);
  }

  became(raw: Core, before: Observed | null, now: Observed): void {
    if (now.role === "leader" && before?.role !== "leader") this.#elected(raw, now);
    // One that is alone commits its tail as it starts. From then on the group is held to that too.
    const startsAlone = before === null && raw.core.tracker.ids.length === 1;
    const from = startsAlone ? this.log.last : (before?.committed ?? now.committed);
    if (now.committed <= from) return;
    this.#committed(raw, { from, to: now.committed });
    if (startsAlone) this.#checkQuorum(raw, now.committed);
  }

  /** `last` and its term, before and after something that this leader did within one term. */
  appendOnly(raw: Core, last: { readonly index: number; readonly term: number | null }): void {
    const { log, id, term } = raw.core;
    if (log.lastIndex() < last.index || log.term(last.index) !== last.term) {
      const detail = `leader ${id} of term ${term} in ${this.logId} cut its log at ${last.index}`;
      throw new Violation("leader append-only", detail);
    }
  }

  /** Before a core takes it. */
  received(message: Message<Payload>): void {
    const { type, reject, from, to, term, index } = message;
    const disk = this.#disks.get(from);
    // What was on its way when a disk went back is not borne out by it any more.
    if (disk === undefined || reject || disk.wentBack) return;
    if (type === "MsgVoteResp") {
      const stands = disk.term > term || (disk.term === term && disk.vote === to);
      if (stands) return;
      const detail = `${disk.who} granted ${to} its vote in term ${term}; its disk says ${disk.vote} in ${disk.term}`;
      throw new Violation("honest answers", detail);
    }
    if (type !== "MsgAppResp" || disk.term > term) return;
    if (disk.term < term) {
      const detail = `${disk.who} acknowledged ${index} in term ${term}; its disk knows term ${disk.term}`;
      throw new Violation("honest answers", detail);
    }
    if (index <= disk.lastIndex) return;
    const detail = `${disk.who} acknowledged ${index} in term ${term}; its disk ends at ${disk.lastIndex}`;
    throw new Violation("honest answers", detail);
  }

  /** A core refuses to go on: it has found out that its disk went back, or that the group lost what it holds. */
  stopsRightly({ core }: Core, error: unknown): boolean {
    if (error instanceof PartedLog) return this.log.isParted;
    return error instanceof RaftBug && this.#disks.get(core.id)?.wentBack === true;
  }

  /** The only replica is back from a power cut under durability "os" with this much. */
  lostUnsynced({ lastIndex, hardState }: ReplicaState): void {
    if (lastIndex >= this.log.last) return;
    const from = { index: lastIndex + 1, term: hardState.term + 1 };
    this.#onLost(this.log.goOnFrom({ cause: "power cut", ...from }));
  }

  reconfigured(raw: Core, before: Configuration, now: Configuration): void {
    this.changes += 1;
    this.changedAt = Math.max(this.changedAt, raw.core.log.committed);
    const lists = [before.voters, now.voters].map((v) => [v.incoming, v.outgoing]);
    if (lists[0][0].length === 0 || everyPairMeets(lists[0], lists[1])) return;
    const detail = `${this.logId} on ${raw.core.id}: ${JSON.stringify(lists[0])} to ${JSON.stringify(lists[1])}`;
    throw new Violation("configurations", detail);
  }

  #elected(raw: Core, { term }: Observed): void {
    const { id, log, tracker } = raw.core;
    this.elections += 1;
    const other = this.#leaders.get(term);
    // An only member that forgot, in a crash, a term which nobody else had heard of may lead it again.
    const alone = tracker.ids.length === 1;
    if (other !== undefined && !(alone && other === -id)) {
      const detail = `term ${term} of ${this.logId} has leaders ${Math.abs(other)} and ${id}`;
      throw new Violation("election safety", detail);
    }
    this.#leaders.set(term, alone ? -id : id);
    if (!alone) this.#checkVotes(raw);
    // One that slept hears late that it was elected: those of later terms have committed without it.
    if (this.#highestTerm > term) return;
    this.#highestTerm = term;
    const { last } = this.log;
    const found = last > log.lastIndex() ? "nothing" : log.term(last);
    if (last >= log.firstIndex() - 1 && found !== this.log.termAt(last)) {
      if (this.#goesOnWithout(raw)) return;
      const detail = `leader ${id} of term ${term} in ${this.logId} holds ${found} at ${last}, committed is term ${this.log.termAt(last)}`;
      throw new Violation("leader completeness", detail);
    }
  }

  /** The leader lacks entries that were committed. True: a disk that went back took them from a majority, and the group
   *  goes on without them. */
  #goesOnWithout({ core }: Core): boolean {
    if (![...this.#disks.values()].some(({ wentBack }) => wentBack)) return false;
    const { log, term } = core;
    let first = this.log.last;
    const agrees = (index: number): boolean =>
      index <= log.lastIndex() && log.term(index) === this.log.termAt(index);
    while (first > log.firstIndex() && !agrees(first - 1)) first -= 1;
    const { incoming, outgoing } = core.tracker.configuration.voters;
    const has = (id: number): boolean =>
      this.#disks.get(id)?.termAt(first) === this.log.termAt(first);
    const isKept = [incoming, outgoing].some(
      (half) => half.length > 0 && 2 * half.filter(has).length > half.length,
    );
    if (isKept) return false;
    this.#onLost(this.log.goOnFrom({ cause: "older folder", index: first, term }));
    return true;
  }

  /** Votes that elect are on disks, the leader's own among them. */
  #checkVotes(raw: Core): void {
    const { id, term, tracker } = raw.core;
    const voted = (voter: number): boolean => {
      const disk = this.#disks.get(voter);
      return disk !== undefined && (disk.term > term || (disk.term === term && disk.vote === id));
    };
    const { incoming, outgoing } = tracker.configuration.voters;
    for (const half of [incoming, outgoing]) {
      const have = half.filter(voted);
      if (voted(id) && (half.length === 0 || 2 * have.length > half.length)) continue;
      const detail = `${id} leads ${this.logId} in term ${term}; of ${half.join()} only ${have.join() || "none"} voted so on disk`;
      throw new Violation("durable votes", detail);
    }
  }

  #committed(raw: Core, range: { readonly from: number; readonly to: number }): void {
    const { id, log, role } = raw.core;
    const who = `#${id}`;
    for (let index = range.from + 1; index <= range.to; index += 1) {
      const term = index < log.firstIndex() - 1 ? null : log.term(index);
      if (term !== null) this.log.committed(who, index, term);
    }
    if (role === "leader") this.#checkQuorum(raw, range.to);
  }

  /** Only the newest need be looked at: a disk that has it has all before it. */
  #checkQuorum(raw: Core, index: number): void {
    const { core } = raw;
    const term = core.log.term(index);
    const { incoming, outgoing } = core.tracker.configuration.voters;
    for (const half of [incoming, outgoing]) {
      const have = half.filter((id) => this.#disks.get(id)?.hasHad(index, term));
      if (half.length === 0 || 2 * have.length > half.length) continue;
      const detail = `leader ${core.id} commits ${index} of ${this.logId}; of ${half.join(",")} only ${have.join(",") || "none"} have it on disk`;
      throw new Violation("durable quorum", detail);
    }
  }
}
