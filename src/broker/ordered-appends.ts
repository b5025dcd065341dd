// Appends to one partition whose leader may be anywhere, and elsewhere in a moment: in order, never twice.
//
//   submit() --leader known, nobody waits--> sent ---answer--> settled
//        \--else--> line --leader found--> sent in order
//                     ^----------- "I do not lead" ----/
//
// Promise: an append is sent again only when nothing can have come of its last try, or when the leader would notice (an
// idempotency key, a producer's sequence); else its caller hears that its fate is unknown. A batch is held until its
// answer. Appends of one partition are sent in the order of submit(); after a refusal they go again in that order, and
// none goes to the next leader while the former one may still send earlier ones back (for drainMs at most; behind
// those of its own sender until they are answered).
// Timestamps that this node gave after a restart reach no log that needs other nodes before those have confirmed its clock.
// Left to others: who leads (leader-finder.ts), what is decided there (partition).

import type { AgreedClock } from "../consensus/liveness/agreed-clock.ts";
import { doubted, refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { int32At, int64At } from "../bytes/big-endian.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import { field, maxTimestampAt } from "../records/batch-layout.ts";
import type { World } from "../world.ts";
import type { AppendOutcome, AppendRequest, Where } from "../partition/append.ts";
import { appendInAllRegions } from "./all-regions.ts";
import type { Assignments } from "./assignments.ts";
import type { LeaderFinder } from "./leader-finder.ts";
import { appendCall, leaderIn } from "./partition-verbs.ts";
import type { Asked, PeerCalls } from "./peer-calls.ts";
import type { SecondVoter } from "./second-voter.ts";

/** The line gives up this long before the request's own time is over, so that its caller hears why. */
const answerMs = 100;
/** A request that only this node may answer waits so long for an election, ms. */
export const hereMs = 1_000;
/** How long the line waits for the answers of a former leader, ms: more than any round trip, for one may never come. */
const drainMs = 500;
/** A partition leaves so much of what it has of the budget to the others: one without a leader would keep all of it. */
const leftPart = 1 / 4;

/** Bytes of all partitions' appends that wait here or are under way to other nodes. */
export interface ForwardBudget {
  bytes: number;
}

export type LineClock = Pick<AgreedClock, "isCompared" | "defers" | "defersForOthers" | "disowns">;

export interface LineParts {
  readonly world: World;
  readonly clock: LineClock;
  readonly nodeId: number;
  readonly finder: LeaderFinder;
  readonly peers: PeerCalls;
  readonly budget: ForwardBudget;
  readonly assignments: Assignments;
  /** Left out: it is switched off. */
  readonly secondVoter?: SecondVoter;
}

export interface LogAppend extends AppendRequest {
  /** How long a leader may be waited for, ms. */
  readonly timeoutMs: number;
  /** "anywhere" when left out. */
  readonly where?: Where;
  /** It does not wait while the partition is known to be offline. */
  readonly skipsOffline?: boolean;
  /** As in ProduceRequest. */
  readonly sender?: object;
  /** Its timestamps may be from this node's clock. */
  readonly isStampedHere?: boolean;
}

interface Waiting {
  /** Of one that is in doubt a copy: its bytes may still be on their way, and whoever leads stamps them. */
  append: LogAppend;
  /** Place in the order of submit(). */
  readonly place: number;
  readonly answer: (outcome: AppendOutcome) => void;
  /** No leader is waited for beyond it, monotonic ms. */
  readonly giveUpAt: number;
  /** It was sent once at least, and may have been written. */
  isInDoubt: boolean;
  /** Its bytes are in the budget. */
  isCounted: boolean;
}

/** Appends that were sent to one node and have no answer yet. */
interface Flight {
  to: number;
  count: number;
  onEmpty: (() => void) | null;
}

/** The same of one sender, and its appends that must not pass them. */
interface SenderFlight {
  readonly to: number;
  count: number;
  readonly held: Waiting[];
}

/** The line's wait for a leader: as long as its least patient append allows. */
interface Search {
  readonly giveUpAt: number;
  readonly skipsOffline: boolean;
  readonly stop: AbortController;
}

export class OrderedAppends {
  readonly #parts: LineParts;
  /** By place. */
  #line: Waiting[] = [];
  #flight: Flight = { to: 0, count: 0, onEmpty: null };
  /** null until a sender's append goes to another node. */
  #senders: Map<object | undefined, SenderFlight> | null = null;
  #places = 0;
  #isPumping = false;
  #search: Search | null = null;
  /** Its part of the budget. */
  #bytes = 0;

  constructor(parts: LineParts) {
    this.#parts = parts;
  }

  /** Answers once, perhaps within this call. */
  submit(append: LogAppend, answer: (outcome: AppendOutcome) => void): void {
    const { world, finder } = this.#parts;
    const offline = append.skipsOffline === true ? finder.offline() : null;
    if (offline !== null) return answer(offline);
    append.batch.retain();
    const waiting: Waiting = {
      append,
      place: (this.#places += 1),
      answer,
      giveUpAt: world.monotonic() + waitMsOf(append),
      isInDoubt: false,
      isCounted: false,
    };
    const known = this.#line.length === 0 ? finder.now() : null;
    const leader = known !== null && this.#awaitsClock(append, known) ? null : known;
    const { to, count } = this.#flight;
    if (leader !== null && (leader === to || count === 0)) this.#send(waiting, leader);
    else this.#enqueue(waiting);
  }

  #send(waiting: Waiting, to: number): void {
    const { nodeId, finder, world, clock } = this.#parts;
    const { append } = waiting;
    if (append.isStampedHere === true && clock.disowns(maxTimestampAt(append.batch.bytes, 0)))
      return this.#end(waiting, wronglyStamped);
    const ahead = this.#senders?.get(append.sender);
    if (ahead !== undefined && (ahead.to !== to || ahead.held.length > 0))
      return this.#count(waiting) ? void ahead.held.push(waiting) : this.#end(waiting, tooMuch());
    const { here } = finder;
    if (to === nodeId) {
      // The replica here was dropped meanwhile.
      if (here === null) return this.#enqueue(waiting);
      const settle = this.#depart(waiting, to);
      if (append.acks !== "all-regions") return here.submit(append, settle);
      return void appendInAllRegions(this.#parts, here, append).then(settle);
    }
    if (append.where === "here") return this.#end(waiting, finder.elsewhere(to));
    if (!this.#count(waiting)) return this.#end(waiting, tooMuch());
    const left = waiting.giveUpAt + answerMs - world.monotonic();
    const asked = { to, logId: finder.logId, timeoutMs: Math.max(left, 1) };
    void ask(this.#parts, asked, append).then(this.#depart(waiting, to));
  }

  /** Counts the append as under way, until what it returns is called with the answer. */
  #depart(waiting: Waiting, to: number): (outcome: AppendOutcome) => void {
    const flight = this.#flight;
    flight.to = to;
    flight.count += 1;
    const own = this.#senderFlight(waiting.append, to);
    if (own !== null) own.count += 1;
    return (outcome) => {
      if (--flight.count === 0) flight.onEmpty?.();
      this.#settled(waiting, to, outcome);
      if (own === null || --own.count > 0) return;
      this.#senders!.delete(waiting.append.sender);
      for (const one of own.held) this.#enqueue(one);
    };
  }

  /** null: no late refusal can change the order. */
  #senderFlight(append: LogAppend, to: number): SenderFlight | null {
    const { sender } = append;
    if (sender === undefined || to === this.#parts.nodeId || wouldBeNoticed(append)) return null;
    const flight = this.#senders?.get(sender) ?? { to, count: 0, held: [] };
    (this.#senders ??= new Map()).set(sender, flight);
    return flight;
  }

  #settled(waiting: Waiting, from: number, outcome: AppendOutcome): void {
    const { finder, world } = this.#parts;
    if (outcome.ok || !finder.hasMoved(from, outcome)) return this.#end(waiting, outcome);
    finder.moved(from, leaderIn(outcome));
    const isUnknown = outcome.sideEffects === "unknown";
    if (isUnknown && !wouldBeNoticed(waiting.append)) return this.#end(waiting, outcome);
    if (isUnknown) this.#doubt(waiting);
    if (waiting.giveUpAt <= world.monotonic()) return this.#end(waiting, outcome);
    this.#enqueue(waiting);
  }

  #doubt(waiting: Waiting): void {
    const { batch } = waiting.append;
    waiting.isInDoubt = true;
    waiting.append = { ...waiting.append, batch: privateSlice(batch.bytes.slice()) };
    batch.release();
  }

  #enqueue(waiting: Waiting): void {
    if (!this.#count(waiting)) return this.#end(waiting, tooMuch());
    let at = this.#line.length;
    while (at > 0 && this.#line[at - 1].place > waiting.place) at -= 1;
    this.#line.splice(at, 0, waiting);
    if (!this.#isPumping) void this.#pump();
    else if (this.#search !== null && isLessPatient(waiting, this.#search)) {
      this.#search.stop.abort();
      this.#parts.finder.heard();
    }
  }

  async #pump(): Promise<void> {
    this.#isPumping = true;
    const { finder, world } = this.#parts;
    // A replica that refuses may be in the midst of its turn.
    await Promise.resolve();
    while (this.#line.length > 0) {
      if (this.#flight.count > 0) await this.#drain();
      const giveUpAt = this.#line.reduce((first, one) => Math.min(first, one.giveUpAt), Infinity);
      const skipsOffline = this.#line.some(({ append }) => append.skipsOffline);
      const leftMs = Math.max(0, giveUpAt - world.monotonic());
      const stop = new AbortController();
      this.#search = { giveUpAt, skipsOffline, stop };
      const found = await finder.find(leftMs, { skipsOffline, signal: stop.signal });
      this.#search = null;
      if (
        typeof found === "number" &&
        this.#line.some((one) => this.#awaitsClock(one.append, found))
      )
        await this.#clockKnown(found);
      const line = this.#line;
      this.#line = [];
      if (typeof found === "number") for (const one of line) this.#send(one, found);
      else this.#sortOut(line, found);
    }
    this.#isPumping = false;
  }

  #awaitsClock({ isStampedHere }: LogAppend, leader: number): boolean {
    const { clock, finder } = this.#parts;
    if (isStampedHere !== true || clock.isCompared) return false;
    return !this.#leadsAlone(leader) || finder.here?.replica.ready !== true;
  }

  /** Any other leader proves that there is a second clock to compare with. */
  #leadsAlone(leader: number): boolean {
    const { nodeId, finder } = this.#parts;
    return leader === nodeId && (finder.here?.replica.members.voters.length ?? 0) <= 1;
  }

  #clockKnown(leader: number): Promise<void> {
    const { clock } = this.#parts;
    const isAlone = this.#leadsAlone(leader);
    return new Promise((resume) => {
      if (!(isAlone ? clock.defers(resume) : clock.defersForOthers(resume))) resume();
    });
  }

  async #drain(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#parts.world.setTimer(drainMs, resolve);
    this.#flight.onEmpty = resolve;
    this.#flight = { to: 0, count: 0, onEmpty: null };
    await promise;
    timer.cancel();
  }

  /** There is no leader: who has waited long enough hears so. */
  #sortOut(line: readonly Waiting[], refusal: Refusal): void {
    const now = this.#parts.world.monotonic();
    const isOver = refusal.code !== "not_leader_or_follower";
    const isSkipped = ({ append }: Waiting): boolean =>
      append.skipsOffline === true && this.#parts.finder.offline() !== null;
    for (const one of line)
      if (isOver || one.giveUpAt <= now || isSkipped(one)) this.#end(one, refusal);
      else this.#line.push(one);
  }

  #end(waiting: Waiting, outcome: AppendOutcome): void {
    const { append, isInDoubt, answer } = waiting;
    if (waiting.isCounted) this.#take(-append.batch.bytes.length);
    append.batch.release();
    answer(isInDoubt ? doubted(outcome) : outcome);
  }

  /** False when there is no room. */
  #count(waiting: Waiting): boolean {
    if (waiting.isCounted) return true;
    const { length } = waiting.append.batch.bytes;
    const wanted = this.#parts.budget.bytes + length + this.#bytes * leftPart;
    if (wanted > limits.journalQueueBytesMax) return false;
    this.#take(length);
    waiting.isCounted = true;
    return true;
  }

  #take(bytes: number): void {
    this.#bytes += bytes;
    this.#parts.budget.bytes += bytes;
  }
}

function isLessPatient({ giveUpAt, append }: Waiting, than: Search): boolean {
  return giveUpAt < than.giveUpAt || (append.skipsOffline === true && !than.skipsOffline);
}

function waitMsOf({ timeoutMs, where }: LogAppend): number {
  const ms = Math.max(timeoutMs - answerMs, timeoutMs / 2);
  return where === "here" ? Math.min(hereMs, ms) : ms;
}

/** The batch is held until it has left, which may be after the answer; a retry needs a copy where it is stamped. */
function ask(
  { peers, secondVoter }: LineParts,
  asked: Required<Asked>,
  append: LogAppend,
): Promise<AppendOutcome> {
  const { batch, acks, conditions, idempotency, verification, timeoutMs, caller } = append;
  const { stampTime = false, minInsyncReplicas = 1 } = append;
  const always = { acks, stampTime, minInsyncReplicas, timeoutMs };
  const plain = int64At(batch.bytes, field.producerId) < 0 ? always : { ...always, caller };
  // A field that is undefined is packed, sent and unpacked like any other.
  const isPlain = (conditions ?? idempotency ?? verification) === undefined;
  const question = isPlain ? plain : { ...plain, conditions, idempotency, verification };
  batch.retain();
  const body = { body: [batch.bytes], release: () => batch.release(), flow: asked.logId };
  return secondVoter?.append(question, asked, body) ?? peers.ask(appendCall, question, asked, body);
}

/** The leader knows a second try from a new append. */
function wouldBeNoticed({ batch, idempotency }: LogAppend): boolean {
  if (idempotency !== undefined) return true;
  const { bytes } = batch;
  return int64At(bytes, field.producerId) >= 0 && int32At(bytes, field.baseSequence) >= 0;
}

const wronglyStamped = refuse(
  "not_leader_or_follower",
  "Cannot append: this node stamped the records before the other nodes corrected its time; send them again",
  { sideEffects: "none" },
);

function tooMuch(): Refusal {
  const detail = `Cannot append: too much waits for leaders on other nodes already, of ${limits.journalQueueBytesMax} bytes at most`;
  return refuse("overloaded", detail, { retryAfterMs: 1_000 });
}
