// When a damaged replica leads after all: for a moment, so that one that is whole gets the entries that it lacks.
//
//   whole, but behind: asks for votes in vain --(for a while)--> a damaged one leads, and takes no records
//        ^                                                          | the others get what it can read
//        +--- leads, once it has all <--- steps down <--------------+ nobody lacks, or gets, anything more
//
// With a damaged record on two of three disks while the third is behind, the third may lead and cannot win, and the
// others could win and may not lead. So they stand in by turns: what the one cannot read the other sends, and damage at
// different places loses nothing. An entry that all have lost stops them: they try ever more seldom, and a person decides
// (`rivulet cluster recover`).
//
// A voter that has missed its promotion does not ask. So one that cannot be mended asks what the voters know to be committed, and
// stands in for one that lacks the last change of members. Never on a guess: its no-op makes the damaged copies longer than a whole
// one that is away, which then needs a stand-in too.
//
// Promise: nothing else happens while nobody asks in vain.
// It is as safe as the vote of a damaged replica: to Raft this is a leader
// like any other, which knows its terms, its vote and where its log ends, and entries that it cannot read are never sent; it
// takes no records from callers. Left to others: that nobody outside of the group takes it for a leader (role-keeper.ts).

import { voteRequest, type RawNode } from "../../raft/index.ts";
import type { Message } from "../../raft/types.ts";
import type { World } from "../world.ts";
import type { Payload } from "./payload.ts";
import { asksForVote } from "./pending-vote-requests.ts";

/** Longer than an election among whole replicas takes, also one after a node's failure. */
const patienceMs = { first: 5_000, max: 60_000 } as const;
/** A page from a slow disk over a slow line takes less. */
const idleMsMax = 3_000;
/** MsgPreVote.context: the sender wants the answer's commit index, and not to lead. The core takes it for no rival. */
const inquiryContext = 2;

export class StandIn {
  readonly #world: World;
  /** Since when a replica that lacks entries has asked for votes, and nobody has led; null: nobody does. */
  #askedAt: number | null = null;
  #patienceMs: number = patienceMs.first;
  /** Nobody else has led since it did. The others wait half as long: with equal patience, one would often lead twice. */
  #ledLast = false;
  /** While it leads: entries that the members have, all counted, and since when no more, ms. */
  #given = { entries: -1, at: 0 };
  /** Index of the change of members that it last inquired about. */
  #change = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** A replica that is behind wants to lead. */
  get isAsked(): boolean {
    return this.#askedAt !== null;
  }

  /** It may campaign. */
  get isDue(): boolean {
    const ms = this.#ledLast ? this.#patienceMs : Math.max(this.#patienceMs / 2, patienceMs.first);
    return this.#askedAt !== null && this.#world.monotonic() - this.#askedAt >= ms;
  }

  /** The core of a damaged replica has heard the message. */
  heard({ core }: RawNode<Payload>, message: Message<Payload>): void {
    const { type, index, logTerm: term, context, reject, known } = message;
    const wantsToLead = asksForVote(message) && context !== inquiryContext;
    // One that refuses for its longer log has learned the commit index from the question.
    const hasMissedChange = type === "MsgPreVoteResp" && !reject && known < this.#change;
    if (core.lead !== 0) this.#ledLast = core.lead === core.id;
    if (core.lead !== 0) this.#askedAt = null;
    else if (hasMissedChange || (wantsToLead && !core.log.isUpToDate({ index, term })))
      this.#askedAt ??= this.#world.monotonic();
  }

  /** Whether these voters know of the committed change at that index. By a pre-vote, which changes no term and no vote. */
  inquire({ core }: RawNode<Payload>, voters: readonly number[], change: number): void {
    this.#change = change;
    for (const id of voters)
      core.sendAsIs({ ...voteRequest(core, "MsgPreVote", id), context: inquiryContext });
  }

  /** It leads, to be asked with each tick. False: it has nothing more to give; it should step down, and others come first next
   *  time. */
  gives({ core }: RawNode<Payload>): boolean {
    const now = this.#world.monotonic();
    const last = core.log.lastIndex();
    const members = [...core.tracker.members.values()];
    const entries = members.reduce((sum, { match }) => sum + match, 0);
    const sendsState = members.some(({ state }) => state === "snapshot");
    if (entries !== this.#given.entries || sendsState) this.#given = { entries, at: now };
    const lacks = members.some(({ match }) => match < last);
    if (lacks && now - this.#given.at < idleMsMax) return true;
    this.#askedAt = null;
    this.#given.entries = -1;
    this.#patienceMs = Math.min(this.#patienceMs * 2, patienceMs.max);
    return false;
  }
}
