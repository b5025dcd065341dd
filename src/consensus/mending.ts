// Damaged entries are fetched again from a peer, so that one bad block does not cost a copy of the whole log.
//
//   damage --> "entries 812 to 840?" --> a peer's blocks --> a new segment --> row `mended`
//                       nobody has them, or for too long nobody answers --> the replica is damaged, and is replaced
//
// Meanwhile the replica goes on, also as leader, as it did before anybody noticed: it never sends or serves what it cannot
// read. A small log, and one whose replay needs the entries or went on without them, is replaced at once. But only a leader
// replaces, and where every copy is damaged somewhere there is none: so a damaged replica that stays without a leader is mended
// after all, unless its replay went on without entries: it would lead with a state that lacks them.
// One that stays damaged sees to it that the others know of their votes (stand-in.ts).
//
// Promise: one attempt at a time for a log; after a failed one only that last resort. Left to others: which ranges can be
// mended, and whether the blocks are this log's (journal/log-copies.ts).

import { Fault } from "../errors.ts";
import { entriesIn, type Block } from "../journal/block.ts";
import type { IndexRange, Journal, LogEntry } from "../journal/journal.ts";
import type { LocalReplicaId } from "../quantities.ts";
import type { World } from "../world.ts";
import { nodeOf, raftIdOf } from "./identity.ts";
import { hasLostVote } from "./recollection.ts";
import { damageOf, type FoundDamage } from "./replica-faults.ts";
import type { Replica } from "./replica.ts";
import type { StandIn } from "./stand-in.ts";
import { decodeBlocks, encodeBlocks } from "./wire/block-pages.ts";
import type { MessageSender } from "./wire/message-sender.ts";
import { encodeStatePacket, type StateMark } from "./wire/state-packets.ts";

/** For an answer. Each one that comes too late doubles it for its node: on a slow line no page would ever count. */
const patienceMs = { first: 2_000, max: 16_000 } as const;
/** How often a silent peer is asked for one page: after a start it may not be connected yet. */
const roundsMax = 3;
/** Before the last resort, and between its attempts. A whole replica that runs has led or asked for votes by then. */
const leaderlessMsMax = 15_000;

/** What is needed of an open log (durable-log.ts). */
interface OpenLog {
  readonly feed: { readonly applied: number; readonly hasPassedOver: boolean };
  readonly configurations: { peersOf(raftId: number): number[] };
}

export interface MendingParts {
  readonly world: World;
  readonly journal: Journal;
  readonly sender: MessageSender;
  readonly nodeId: number;
  /** An attempt is over: what is still damaged should be looked at again. */
  readonly onEnd: (replica: LocalReplicaId) => void;
}

/** Who asks for which log, and whom, the one that answered last first; Raft ids. */
interface Asker extends Pick<StateMark, "logId" | "from">, Pick<EntriesAsked, "onAnswer"> {
  readonly peers: number[];
}

/** Entries that are asked of these peers, by Raft id. */
interface EntriesAsked extends IndexRange {
  readonly peers: readonly number[];
  readonly isOwn: (entry: LogEntry) => boolean;
  /** Hears of each that has answered. */
  readonly onAnswer?: ((peer: number) => void) | undefined;
}

export class Mending {
  readonly #parts: MendingParts;
  readonly #attempts = new WeakMap<OpenLog, "under way" | "failed">();
  /** Since when a damaged replica has heard of no whole one and made no attempt, ms. */
  readonly #leaderlessAt = new WeakMap<OpenLog, number>();
  /** The journal has named damage of these. A damaged state it never names, so of others its silence says nothing. */
  readonly #noted = new WeakSet<OpenLog>();
  /** By the number of their question. */
  readonly #waiting = new Map<number, (page: Uint8Array | null) => void>();
  /** By node id. */
  readonly #patienceMs = new Map<number, number>();
  /** Not from 0: an answer to the process before must fit no question of this one. */
  #questions: number;

  constructor(parts: MendingParts) {
    this.#parts = parts;
    this.#questions = Math.floor(parts.world.now());
  }

  /** Why the replica must be replaced. Null: it is whole, or being mended, which this call begins. */
  damageOf(replica: LocalReplicaId, log: OpenLog): FoundDamage | null {
    const { journal } = this.#parts;
    const found = damageOf(this.#parts, replica);
    if (found !== null) this.#noted.add(log);
    const attempt = this.#attempts.get(log);
    if (found?.votes !== true || attempt === "failed") return found;
    // The entries would come back, but not the transactions that the state has aborted for their loss.
    if (log.feed.hasPassedOver) return found;
    const { damage, snapshotIndex } = journal.state(replica);
    // A replay cannot wait for them.
    const applied = Math.max(snapshotIndex, log.feed.applied);
    if (damage.some(({ lastIndex }) => (lastIndex ?? 0) > applied)) return found;
    if (journal.copies.isSmall(replica) || !this.#isMendable(replica)) return found;
    if (attempt === undefined) void this.mend(replica, log);
    return null;
  }

  /** To be asked again and again for a replica that waits to be replaced. True: its entries are whole now. */
  async lastResort(
    { number: replica, role }: Pick<Replica, "number" | "role">,
    log: OpenLog,
    elections: { readonly standIn: StandIn; askVoters(): void },
  ): Promise<boolean> {
    const { world } = this.#parts;
    const { standIn } = elections;
    if (role.leaderId !== 0 || standIn.isAsked || this.#attempts.get(log) === "under way") {
      this.#leaderlessAt.delete(log);
      return false;
    }
    if (!this.#leaderlessAt.has(log)) this.#leaderlessAt.set(log, world.monotonic());
    if (world.monotonic() - this.#leaderlessAt.get(log)! < leaderlessMsMax) return false;
    this.#leaderlessAt.delete(log);
    if (await this.#becomesWhole(replica, log)) return true;
    elections.askVoters();
    return false;
  }

  /** A page of the first peer that has the log's own entries there; nothing is stored. Empty: each has answered without them.
   *  Null: one has not, or its page was corrupt. */
  async entriesOf(replica: LocalReplicaId, asked: EntriesAsked): Promise<LogEntry[] | null> {
    const asker = { ...this.#nameOf(replica), peers: [...asked.peers], onAnswer: asked.onAnswer };
    const fits = (blocks: Block[]) =>
      blocks[0].firstIndex === asked.index && entriesIn(blocks).every(asked.isOwn);
    try {
      const blocks = await this.#askInTurn(asker, asked, fits);
      return blocks && entriesIn(blocks);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      return null;
    }
  }

  /** A peer's answer; the bytes are borrowed. */
  take({ from, transfer }: StateMark, page: Uint8Array): void {
    const resolve = this.#waiting.get(transfer);
    if (resolve === undefined) this.#noteAnswer(from, this.#patienceWith(from));
    else resolve(new Uint8Array(page));
  }

  /** Answers a peer's question, also for a log that is not open here; with no blocks if this node lacks them. The peer may
   *  give them up for that answer, so a read that may work later gets none. */
  async answer(question: StateMark, replica: LocalReplicaId | undefined): Promise<void> {
    const { journal, sender } = this.#parts;
    const { logId, from, to, index, number } = question;
    const range = { index, endIndex: index + number };
    const mark = { ...question, from: to, to: from };
    // A former incarnation may have been left behind by a recovery, which gives the same indexes and terms to other entries.
    const isAsked = replica !== undefined && this.#nameOf(replica).from >= to;
    try {
      const blocks = isAsked ? await journal.copies.readRange(replica, range) : [];
      sender.sendState(from, encodeStatePacket(mark, encodeBlocks(logId, blocks)));
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
    }
  }

  /** False: some range is still damaged. */
  async mend(replica: LocalReplicaId, log: OpenLog): Promise<boolean> {
    const { journal, onEnd } = this.#parts;
    const { logId, from } = this.#nameOf(replica);
    const asker = { logId, from, peers: log.configurations.peersOf(from) };
    // No search for a peer that fits a guess: what a deposed leader never committed might.
    const hasGuessedTerms = hasLostVote(journal.state(replica));
    this.#attempts.set(log, "under way");
    try {
      await journal.copies.mend(replica, (range, fits) =>
        this.#fetch(asker, range, hasGuessedTerms ? () => true : fits),
      );
      this.#attempts.delete(log);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      this.#attempts.set(log, "failed");
    }
    const isMended = !this.#attempts.has(log);
    onEnd(replica);
    return isMended;
  }

  async #becomesWhole(replica: LocalReplicaId, log: OpenLog): Promise<boolean> {
    if (log.feed.hasPassedOver) return false;
    const found = damageOf(this.#parts, replica);
    // What was damaged has been overwritten or deleted since.
    if (found === null) return this.#noted.delete(log);
    return found.votes && this.#isMendable(replica) && (await this.mend(replica, log));
  }

  /** One that may have lost its vote too is rather replaced: that ends the mark. */
  #isMendable(replica: LocalReplicaId): boolean {
    const { journal } = this.#parts;
    return !hasLostVote(journal.state(replica)) && journal.copies.isMendable(replica);
  }

  #nameOf(replica: LocalReplicaId): Omit<Asker, "peers"> {
    const { journal, nodeId } = this.#parts;
    const { logId, incarnation } = journal.state(replica);
    return { logId, from: raftIdOf({ nodeId, incarnation }) };
  }

  async #fetch(asker: Asker, range: IndexRange, fits: (block: Block) => boolean): Promise<Block[]> {
    const blocks = await this.#askInTurn(asker, range, (page) => page.every(fits));
    if (blocks !== null && blocks.length > 0) return blocks;
    const detail = `Cannot mend ${asker.logId}: no peer gives entry ${range.index}`;
    throw new Fault("storage_damaged", detail);
  }

  /** The first blocks that fit. Empty: every peer has answered. Null: one is silent. */
  async #askInTurn(
    { logId, from, peers, onAnswer }: Asker,
    { index, endIndex }: IndexRange,
    fits: (blocks: Block[]) => boolean,
  ): Promise<Block[] | null> {
    const question = { of: "range", logId, from, index, number: endIndex - index } as const;
    const left = new Set(peers);
    for (let round = 0; round < roundsMax; round += 1)
      for (const to of left) {
        const page = await this.#ask({ ...question, to, transfer: ++this.#questions });
        if (page === null) continue;
        left.delete(to);
        const blocks = decodeBlocks(logId, page);
        onAnswer?.(to);
        if (blocks.length === 0 || !fits(blocks)) continue;
        peers.unshift(...peers.splice(peers.indexOf(to), 1));
        return blocks;
      }
    return left.size === 0 ? [] : null;
  }

  /** Null: no answer came. */
  async #ask(question: StateMark): Promise<Uint8Array | null> {
    const { world, sender } = this.#parts;
    const { promise, resolve } = Promise.withResolvers<Uint8Array | null>();
    const began = world.monotonic();
    const timer = world.setTimer(this.#patienceWith(question.to), () => resolve(null));
    this.#waiting.set(question.transfer, resolve);
    sender.sendAnswer(question.to, encodeStatePacket(question, null));
    const page = await promise;
    timer.cancel();
    this.#waiting.delete(question.transfer);
    if (page !== null) this.#noteAnswer(question.to, world.monotonic() - began);
    return page;
  }

  #patienceWith(peer: number): number {
    return Math.max(this.#patienceMs.get(nodeOf(peer)) ?? 0, patienceMs.first);
  }

  #noteAnswer(peer: number, tookMs: number): void {
    this.#patienceMs.set(nodeOf(peer), Math.min(2 * tookMs, patienceMs.max));
  }
}
