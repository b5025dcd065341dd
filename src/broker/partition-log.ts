// One partition's log as this node reaches it: its replica here where that leads, else the leader's node by calls.
//
//   append         ordered-appends.ts: in order, to whoever leads
//   fetch          leader: up to where the leader's log is committed, the bytes from the replica here as far as it has them
//                  linearizable: likewise, behind a majority's word     local: the replica here, up to its own end
//                  (among regions, a node without a replica reads "local" at its region's: regions/neighbour.ts)
//   atLeader(verb) the rest (partition-verbs.ts), repeated elsewhere when the leader has moved and nothing can have come of it
//   advances       of the replica here (it follows the leader), else of the leader, while somebody waits
//
// Promise: the replica here is opened on first use, and once however many ask; while this node leads, nothing costs a
// wait or a call. What the leader's log holds is never out of range here: a replica that lags behind brings nothing
// yet. No reader is held to what another one has seen: each brings its own endMin. After the partition's end every use
// is refused with unknown_topic_or_partition, and whoever waited is woken. Nothing here rejects.
// Left to others: what the leader decides (src/partition), topics, waiting.

import { lengthOf } from "../bytes/join.ts";
import { doubted, refusalOf, type Refusal } from "../errors.ts";
import { givenUp, rememberCaller } from "../leaving.ts";
import { PageSize } from "../page-size.ts";
import {
  emptyBounds,
  goesOnAtLeader,
  readEnd,
  type Freshness,
  type Isolation,
  type AppendOutcome,
  type LogFetch,
  type PartitionBounds,
  type ReadConsistency,
  type Where,
} from "../partition/append.ts";
import type { Partition } from "../partition/partition.ts";
import {
  nothing,
  outOfRange,
  type FetchedBatches,
  type FoundRecord,
  type SoughtRecord,
} from "../partition/reader.ts";
import { AdvanceWatch } from "./advance-watch.ts";
import { LeaderFinder } from "./leader-finder.ts";
import { askLeader, hasAdvanced, isOlder, isPassedOver } from "./log-bounds.ts";
import type { LogParts } from "./log-parts.ts";
import { hereMs, OrderedAppends, type LogAppend } from "./ordered-appends.ts";
import type { FarRead, Verb } from "./partition-verbs.ts";
import { confirmCall, leaderIn, reads, runHere, verbs } from "./partition-verbs.ts";
import { Neighbour } from "./regions/neighbour.ts";
import { unknownLog } from "./unknown-names.ts";

/** How long anything but an append may take, an election included, ms. */
const requestMs = 10_000;
/** How long a local read may ask whether its offset lies within the leader's log, ms. */
const lookMs = 1_000;

type Bounds = PartitionBounds | Refusal;
type Patience = { readonly timeoutMs?: number } & Pick<Freshness, "skipsOffline">;
export type Read = (FetchedBatches & Partial<FarRead>) | Refusal;

export class PartitionLog {
  readonly logId: string;
  readonly finder: LeaderFinder;
  readonly #parts: LogParts;
  readonly #appends: OrderedAppends;
  /** Made when first needed: most partitions have a replica here, or nobody who waits. */
  #watch: AdvanceWatch | null = null;
  #neighbour: Neighbour | null = null;
  #pageSize: PageSize | null = null;
  readonly #wakes = new Set<() => void>();
  /** It was opened, also by a peer. Until then nobody is asked for advances: thousands of partitions may have no reader. */
  #isUsed = false;
  #isOver = false;
  #stopHearing: (() => void) | null = null;
  /** What a leader elsewhere told last. */
  #leaderBounds: PartitionBounds | null = null;
  /** The question for the leader's bounds that leaves at the end of this turn, and whether all who ask it skip what is offline. */
  #nextBounds: Promise<Bounds> | null = null;
  #nextSkips = false;

  constructor(parts: LogParts, logId: string) {
    this.logId = logId;
    this.#parts = parts;
    const { world, nodeId, shutdown, peers, reachable, assignments, budget, secondVoter } = parts;
    const open = (): Promise<Refusal | null> | null => this.open();
    const cutOff = (): Refusal | null => this.cutOff;
    const { hasStorageFailed } = parts;
    this.finder = new LeaderFinder(
      { world, shutdown, peers, reachable, assignments, open, cutOff, hasStorageFailed },
      logId,
    );
    this.#appends = new OrderedAppends({
      world,
      clock: parts.clock,
      nodeId,
      peers,
      budget,
      assignments,
      secondVoter,
      finder: this.finder,
    });
  }

  /** The replica on this node, when there is one and it is open. */
  get here(): Partition | null {
    return this.finder.here;
  }

  /** This node leads, and has everything that was committed before. */
  get isLedHere(): boolean {
    return this.here?.isConfirmedLeader === true;
  }

  /** Where local reads go instead of to the leader; null: the replica is here, or this region has none. */
  get neighbour(): Neighbour | null {
    if (this.here !== null || this.#parts.regions?.map.areSeveral !== true) return null;
    this.#neighbour ??= new Neighbour(this.#parts, this.logId, () => this.#wake());
    return this.#neighbour.nodeId === null ? null : this.#neighbour;
  }

  /** A local read asks no leader. */
  get isAtHome(): boolean {
    return this.here !== null || this.neighbour !== null;
  }

  /** region_cut_off, or null. */
  get cutOff(): Refusal | null {
    const { regions, assignments } = this.#parts;
    if (regions?.cutOff.isAnyLost !== true) return null;
    const voters = this.here?.replica.members.voters ?? [];
    return regions.cutOff.refusal({
      voters: voters.length > 0 ? voters : assignments.settled(this.logId),
      leaderId: this.finder.known() ?? 0,
      isAtHome: this.isAtHome,
    });
  }

  /** The topic was deleted. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** A call waits at the leader for what comes next. */
  get watching(): boolean {
    return this.#watch?.running === true;
  }

  /** The replica here was opened; null: it was dropped. */
  host(partition: Partition | null): void {
    this.#stopHearing?.();
    // A read that is under way must not take the log for empty, and end early.
    if (partition === null && this.here !== null) this.#leaderBounds = this.bounds();
    if (partition === null) this.finder.forget();
    this.finder.here = partition;
    this.#stopHearing = partition?.onAdvance(() => this.#hear()) ?? null;
    this.#use();
    this.#wake();
  }

  /** The partition is no more. */
  end(): void {
    this.#isOver = true;
    this.host(null);
  }

  /** The node stops: no leader is waited for or asked for advances any more. */
  stop(): void {
    this.finder.heard();
    this.#watch?.stop();
  }

  /** null when there is nothing to open: the replica here is open, or none belongs here. Else settles when it is, with
   *  a refusal when the only replica cannot be opened: what is damaged here is whole elsewhere. */
  open(): Promise<Refusal | null> | null {
    if (this.here !== null) return null;
    const hosting = this.#parts.host(this.logId);
    if (hosting instanceof Promise) return this.#opened(hosting);
    this.#use();
    return null;
  }

  /** As this node knows them, with "local" its own replica's; no wait, and nothing is opened. */
  bounds(consistency?: ReadConsistency): PartitionBounds {
    const { here } = this;
    const told = this.#leaderBounds;
    if (here?.lacksLogStart === true) return told ?? { ...here.bounds(), logStartOffset: 0 };
    const own = here?.bounds() ?? this.neighbour?.bounds ?? null;
    if (own === null) return told ?? this.#parts.peek(this.logId)?.bounds ?? emptyBounds;
    if (told === null || consistency === "local" || this.isLedHere) return own;
    const isAhead =
      told.highWatermark > own.highWatermark || told.lastStableOffset > own.lastStableOffset;
    return isAhead ? told : own;
  }

  /** As the leader tells them (with "local": as bounds()); the value itself when that is known here. Who asks
   *  "uncommitted" has no use for the last stable offset. */
  currentBounds(wanted: Freshness = {}, isolation?: Isolation): Bounds | Promise<Bounds> {
    // Alone: a partition that was never touched is as new as its first append will find it.
    if (this.here === null && this.#parts.assignments.leadsAlone(this.logId) && !this.#isOver) {
      const known = this.bounds();
      if (readEnd(known, isolation) === known.highWatermark) return known;
    }
    const opening = this.open();
    if (opening === null) return this.#currentBounds(wanted);
    return opening.then((refusal) => refusal ?? this.#currentBounds(wanted));
  }

  /** Answers once, perhaps within this call. */
  append(append: LogAppend, answer: (outcome: AppendOutcome) => void): void {
    if (this.#parts.regions?.map.areSeveral !== true) return this.#appends.submit(append, answer);
    const submit = () => new Promise<AppendOutcome>((end) => this.#appends.submit(append, end));
    void this.#unlessCutOff(submit, "unknown").then(answer);
  }

  /** Batches from the one that holds `offset` on, up to readEnd(); at least one when there is one, more
   *  within maxBytes. Below the log start or above the log end: offset_out_of_range. */
  fetch(from: LogFetch): Read | Promise<Read> {
    if (this.#isOver) return unknownLog(this.logId);
    // No log has it, and no peer would read the question.
    if (from.offset < 0 || from.offset > Number.MAX_SAFE_INTEGER)
      return Promise.resolve(this.currentBounds(from)).then((bounds) =>
        "ok" in bounds ? bounds : outOfRange(from.offset, bounds),
      );
    const opening = this.open();
    if (opening === null) return this.#fetch(from);
    return opening.then((refusal) => refusal ?? this.#fetch(from));
  }

  /** offset -1: there is none. */
  async findRecord(
    sought: SoughtRecord,
    { consistency, endMin = 0 }: Freshness,
  ): Promise<(FoundRecord & { readonly ok: true }) | Refusal> {
    const refusal = await this.open();
    if (refusal !== null) return refusal;
    const { here } = this;
    const verb = verbs.findRecord;
    if (consistency === "local" && (await this.#boundsAtHome(endMin)) !== null) {
      const found = await (here ? verb.run(here, sought) : this.neighbour?.ask(verb, sought));
      if (found && this.here === here) return found;
    }
    if (consistency !== "linearizable") {
      const found = await this.atLeader(verb, sought);
      if (!found.ok || found.offset >= 0 || endMin === 0) return found;
    }
    // "There is none" counts from a leader that has it all. Not #boundsLed(): a second voter's word leaves the leader behind.
    const bounds = await askLeader({ consistency, endMin }, async (level) => {
      const told = await this.atLeader(verbs.bounds, { consistency: level });
      return told.ok ? told.bounds : told;
    });
    return "ok" in bounds ? bounds : await this.atLeader(verb, sought);
  }

  /** Whether a request may go on that only `where` may answer: null, or a refusal that names the leader. */
  admits(where: Where | undefined): Promise<Refusal | null> | null {
    return where !== "here" || this.isLedHere ? null : this.#findHere();
  }

  /** Does what the verb says where the partition is led. At a leader here, the time limit holds only for what commits. */
  atLeader<Question extends object, Answer extends { readonly ok: true }>(
    verb: Verb<Question, Answer>,
    question: Question,
    { timeoutMs = requestMs, skipsOffline }: Patience = {},
  ): Promise<Answer | Refusal> {
    const ask = () => this.#atLeader(verb, question, { timeoutMs, skipsOffline });
    return this.#unlessCutOff(ask, reads.has(verb) ? "none" : "unknown");
  }

  /** A local read shows everything below the offset. */
  has(offset: number): boolean {
    if (this.here?.lacksLogStart === true) return false;
    return ((this.here?.replica ?? this.neighbour?.bounds)?.highWatermark ?? -1) >= offset;
  }

  /** has(), after waiting for it for at most `ms`. */
  reaches(offset: number, ms: number): Promise<boolean> {
    if (this.has(offset)) return Promise.resolve(true);
    return new Promise((resolve) => {
      const over = (): void => {
        timer.cancel();
        this.removeWaiter(look);
        resolve(this.has(offset));
      };
      const look = (): void => {
        if (this.#isOver || this.has(offset)) over();
      };
      this.addWaiter(look);
      const timer = this.#parts.world.setTimer(ms, over);
    });
  }

  #unlessCutOff<T extends object>(
    work: () => Promise<T>,
    sideEffects: Refusal["sideEffects"],
  ): Promise<T | Refusal> {
    const check = (): Refusal | null => {
      const { cutOff } = this;
      // What still searches for a leader must not be sent long after its caller was refused.
      if (cutOff !== null) this.finder.heard();
      return cutOff;
    };
    return this.#parts.regions?.cutOff.guard(work, { check, sideEffects }) ?? work();
  }

  async #atLeader<Question extends object, Answer extends { readonly ok: true }>(
    verb: Verb<Question, Answer>,
    question: Question,
    { timeoutMs, skipsOffline }: Patience & { readonly timeoutMs: number },
  ): Promise<Answer | Refusal> {
    const { world } = this.#parts;
    const { finder } = this;
    const until = world.monotonic() + timeoutMs;
    const mayUndo = verb.mayUndo?.(question) ?? !verb.repeatable(question);
    const hasLeft = mayUndo ? rememberCaller() : null;
    /** A try may have had its effect, whatever the later ones hear. */
    let isInDoubt = false;
    const refused = (refusal: Refusal): Refusal => (isInDoubt ? doubted(refusal) : refusal);
    for (;;) {
      const left = Math.max(1, until - world.monotonic());
      const leader = finder.now() ?? (await finder.find(left, { skipsOffline }));
      if (typeof leader !== "number") return refused(leader);
      if (hasLeft?.(world.monotonic()) === true) return refused(givenUp);
      const answerMs = left + (verb.answerMs?.(question) ?? 0);
      const outcome = await this.#askAt(leader, verb, question, { timeoutMs: answerMs, mayUndo });
      // The replica here was dropped meanwhile.
      if (outcome === null) continue;
      if (outcome.ok) return outcome;
      if (!finder.hasMoved(leader, outcome)) return refused(outcome);
      finder.moved(leader, leaderIn(outcome));
      if (outcome.sideEffects === "unknown" && !verb.repeatable(question)) return outcome;
      if (world.monotonic() >= until) return refused(outcome);
      isInDoubt ||= outcome.sideEffects === "unknown" && !reads.has(verb);
    }
  }

  /** Calls wake after each advance of the high watermark or of the log start, and at the partition's end, until
   *  removeWaiter(). It returns no closure: a fetch waits for thousands of logs. */
  addWaiter(wake: () => void): void {
    this.#wakes.add(wake);
    this.#follow();
  }

  removeWaiter(wake: () => void): void {
    this.#wakes.delete(wake);
    this.#follow();
  }

  async #opened(hosting: Promise<Partition | null>): Promise<Refusal | null> {
    try {
      await hosting;
    } catch (thrown) {
      const { assignments } = this.#parts;
      if (assignments.of(this.logId).length < 2) return refusalOf(thrown);
    }
    this.#use();
    return null;
  }

  #currentBounds(wanted: Freshness): Bounds | Promise<Bounds> {
    const { here } = this;
    const { consistency = "leader", endMin = 0 } = wanted;
    if (consistency === "linearizable") return this.#boundsLed(wanted);
    if (consistency === "leader")
      return (
        this.cutOff ??
        (this.isLedHere && this.has(endMin) ? here!.leaderBounds() : this.#boundsLed(wanted))
      );
    const home = this.#boundsAtHome(endMin);
    if (home instanceof Promise) return home.then((late) => late ?? this.#boundsLed(wanted));
    return home ?? this.#boundsLed(wanted);
  }

  /** Of the replica that a local read uses; null: there is none that has so much. */
  #boundsAtHome(endMin: number): PartitionBounds | null | Promise<Bounds | null> {
    const own = this.has(endMin) ? this.here?.leaderBounds() : null;
    // Its state may turn out damaged.
    if (own instanceof Promise) return own.then((late) => (this.has(endMin) ? late : null));
    if (this.here !== null) return own ?? null;
    const asking = this.neighbour?.ask(verbs.bounds, { consistency: "local" });
    return Promise.resolve(asking).then((near) =>
      near?.ok === true && near.bounds.highWatermark >= endMin ? near.bounds : null,
    );
  }

  /** A read that a move overtakes begins again: a replica that has left refuses it, and one that has come is empty. */
  #fetch(from: LogFetch): Read | Promise<Read> {
    const { here } = this;
    if (here === null)
      return from.consistency === "local" ? this.#fetchNear(from) : this.#fetchLed(from);
    const reading = this.#fetchWith(here, from);
    if (!(reading instanceof Promise)) return reading;
    return reading.then((read) => {
      if (this.here === here) return read;
      if (read.ok) read.release();
      return this.fetch(from);
    });
  }

  #fetchWith(here: Partition, from: LogFetch): Read | Promise<Read> {
    if (!this.has(from.endMin ?? 0)) return this.#fetchLed(from);
    if (from.consistency === "local") return this.#fetchLocal(here, from);
    if (here.isConfirmedLeader)
      return from.consistency === "linearizable"
        ? this.#fetchLinearizable(here, from)
        : here.fetch(from);
    const voting = from.consistency === "linearizable" ? this.#boundsAsVoter(requestMs) : null;
    if (voting !== null) return voting.then((bounds) => this.#fetchVoted(from, bounds));
    const isHere = from.offset < readEnd(here.bounds(), from.isolation);
    return isHere ? this.#fetchCopy(from) : this.#fetchLed(from);
  }

  /** The leader may move while the barrier is waited for. */
  async #fetchLinearizable(here: Partition, from: LogFetch): Promise<Read> {
    const read = await here.fetch(from);
    return !read.ok && this.finder.hasMoved(this.#parts.nodeId, read) ? this.#fetchLed(from) : read;
  }

  /** Beyond this replica's log end may lie what it has not got yet: then nothing comes, and a wait goes on. */
  #fetchLocal(here: Partition, from: LogFetch): Read | Promise<Read> {
    if (here.leads || from.offset <= here.bounds().logEndOffset) return this.#read(here, from);
    return this.#refuseBeyond(from).then((refusal) => refusal ?? this.here?.fetch(from) ?? nothing);
  }

  /** Of the replica here; what is damaged in it, or its disk does not give, is whole elsewhere. */
  #read(here: Partition, from: LogFetch): Read | Promise<Read> {
    const mended = (read: Read): Read | Promise<Read> =>
      !read.ok && goesOnAtLeader(read, from) && !here.leads ? this.#fetchLed(from) : read;
    const { offset, maxBytes, isolation } = from;
    const read = here.fetch({ offset, maxBytes, isolation, consistency: "local" });
    return read instanceof Promise ? read.then(mended) : mended(read);
  }

  async #fetchNear(from: LogFetch): Promise<Read> {
    const { endMin = 0, ...question } = from;
    const read = await this.neighbour?.ask(verbs.fetch, question);
    if (!read || isPassedOver(read, endMin)) return await this.#fetchLed(from);
    const isBeyond = read.ok && from.offset > read.bounds.logEndOffset;
    return (isBeyond ? await this.#refuseBeyond(from) : null) ?? read;
  }

  async #refuseBeyond({ offset }: LogFetch): Promise<Refusal | null> {
    if (offset <= (this.#leaderBounds?.logEndOffset ?? -1)) return null;
    let bounds = await this.#askBounds("leader", { timeoutMs: lookMs });
    // A refusal resets a group's position, so the word of a leader that may be deposed is not enough.
    if (!("ok" in bounds) && offset > bounds.logEndOffset)
      bounds = await this.#askBounds("linearizable", { timeoutMs: lookMs });
    // A leader that cannot be asked cannot say that the offset is wrong.
    return "ok" in bounds || offset <= bounds.logEndOffset ? null : outOfRange(offset, bounds);
  }

  /** The leader says how far its log reaches; what this replica has of it is read here, and the rest by the next read.
   *  So readers at every node cost their leader a few bytes a turn. */
  async #fetchCopy(from: LogFetch): Promise<Read> {
    const bounds = await this.#currentBounds({ ...from, endMin: 0 });
    if ("ok" in bounds) return bounds;
    const here = from.compacted === true && !this.has(bounds.highWatermark) ? null : this.here;
    if (from.offset < bounds.logStartOffset) return outOfRange(from.offset, bounds);
    return here === null ? await this.#fetchLed(from) : await this.#read(here, from);
  }

  #fetchLed(from: LogFetch): Promise<Read> {
    const { offset, batchBytesMax, isolation, skipsOffline } = from;
    const { world } = this.#parts;
    const size = (this.#pageSize ??= new PageSize({ min: 256 * 1024, max: Infinity }));
    return askLeader(from, async (consistency) => {
      const askedAt = world.monotonic();
      const maxBytes = Math.min(from.maxBytes, size.bytes);
      const question = { offset, maxBytes, batchBytesMax, isolation, consistency };
      const read = await this.atLeader(verbs.fetch, question, { skipsOffline });
      const bytes = read.ok ? (read.carriedBytes ?? lengthOf(read.batches)) : 0;
      size.fit({ bytes, ms: world.monotonic() - askedAt });
      if (read.ok && !this.isLedHere) this.#heard(read.bounds);
      return read;
    });
  }

  #boundsLed(wanted: Freshness): Promise<Bounds> {
    return askLeader(wanted, (consistency) =>
      consistency === "leader"
        ? this.#askBoundsTogether(wanted)
        : this.#askBounds(consistency, wanted),
    );
  }

  /** All readers of one turn of the event loop share one call. Nobody joins a call that has left: its answer may be
   *  older than a write that was acknowledged before the reader came. */
  #askBoundsTogether({ skipsOffline }: Patience): Promise<Bounds> {
    this.#nextSkips = (this.#nextBounds === null || this.#nextSkips) && skipsOffline === true;
    return (this.#nextBounds ??= new Promise((resolve) => {
      this.#parts.world.defer(() => {
        this.#nextBounds = null;
        resolve(this.#askBounds("leader", { skipsOffline: this.#nextSkips }));
      });
    }));
  }

  async #askBounds(consistency: ReadConsistency, patience: Patience): Promise<Bounds> {
    const { timeoutMs = requestMs } = patience;
    const voting = consistency === "linearizable" ? this.#boundsAsVoter(timeoutMs) : null;
    const voted = voting && (await voting);
    if (voted !== null) return voted;
    const told = await this.atLeader(verbs.bounds, { consistency }, patience);
    if (!told.ok) return told;
    if (!this.isLedHere) this.#heard(told.bounds);
    return told.bounds;
  }

  /** For a linearizable read, in one trip. Null, at once or later: neither this node nor its neighbour can be the second voter now. */
  #boundsAsVoter(timeoutMs: number): Promise<PartitionBounds | null> | null {
    const { secondVoter, nodeId } = this.#parts;
    const asked = { to: this.finder.now() ?? nodeId, logId: this.logId, timeoutMs };
    const here = secondVoter?.voterHere(asked) ?? null;
    const near = secondVoter && this.neighbour?.nodeId;
    if (here === null && !near) return null;
    // Not Neighbour.ask(): it would pass over a replica that only lacks a majority.
    const asking =
      here !== null
        ? secondVoter!.bounds(here, asked)
        : this.#parts.peers
            .ask(confirmCall, {}, { ...asked, to: near! })
            .then((told) => (told.ok ? told.confirmed : null));
    return asking.then((bounds) => {
      if (bounds !== null) this.#heard(bounds);
      return bounds;
    });
  }

  #fetchVoted(from: LogFetch, bounds: PartitionBounds | null): Read | Promise<Read> {
    const { here } = this;
    if (bounds === null || here === null || !this.has(bounds.highWatermark))
      return this.#fetchLed(from);
    const isOutside = from.offset < bounds.logStartOffset || from.offset > bounds.logEndOffset;
    return isOutside ? outOfRange(from.offset, bounds) : this.#read(here, from);
  }

  async #findHere(): Promise<Refusal | null> {
    const leader = await this.finder.find(hereMs);
    if (typeof leader !== "number") return leader;
    return leader === this.#parts.nodeId ? null : this.finder.elsewhere(leader);
  }

  /** null: this node should lead, and has no replica any more. */
  #askAt<Question extends object, Answer extends { readonly ok: true }>(
    leader: number,
    verb: Verb<Question, Answer>,
    question: Question,
    { timeoutMs, mayUndo }: { readonly timeoutMs: number; readonly mayUndo: boolean },
  ): Promise<Answer | Refusal> | null {
    const [parts, { logId, here }] = [this.#parts, this];
    if (leader === parts.nodeId) return here && runHere(verb, question, { parts, here, timeoutMs });
    // A batch comes whole: one that is too late once would be so at every try.
    const how = { isPatient: verb.name === verbs.fetch.name, expires: mayUndo };
    return parts.peers.ask(verb, question, { to: leader, logId, timeoutMs }, how);
  }

  #use(): void {
    this.#isUsed = true;
    this.#follow();
  }

  /** No replica here tells of every advance: a damaged one may take no entries, or apply none. */
  get #needsWatch(): boolean {
    return this.here === null || this.here.replica.damaged;
  }

  #follow(): void {
    const isWanted = this.#wakes.size > 0 && this.#isUsed && this.#needsWatch && !this.#isOver;
    if (!isWanted) return this.#watch?.stop();
    this.#watch ??= new AdvanceWatch({
      ...this.#parts,
      finder: this.finder,
      neighbour: () => this.neighbour,
      known: () => this.#leaderBounds,
      told: (bounds) => this.#heard(bounds),
    });
    this.#watch.start();
  }

  /** Without a whole replica here, whichever answer tells of an advance first must wake: the next one brings no news. */
  #heard(bounds: PartitionBounds): void {
    const before = this.#leaderBounds;
    if (before !== null && isOlder(bounds, before)) return;
    this.#leaderBounds = bounds;
    if (hasAdvanced(bounds, before) && this.#needsWatch) this.#wake();
  }

  /** The replica here has moved on, or its role has changed. */
  #hear(): void {
    this.finder.heard();
    this.#follow();
    this.#wake();
  }

  #wake(): void {
    for (const wake of this.#wakes) wake();
  }
}
