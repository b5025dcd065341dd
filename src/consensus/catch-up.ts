// Entries for followers that are behind what lies in memory: read from the journal, within a budget for the node.
//
//   the core asks --> "unavailable", a read begins --> entriesFetched() --> the core asks again --> page --> bulk lane
//                           over the budget: waits its turn <------------------------------------------- its bytes left
//
// Promise: at most readsMax reads are under way on this node, of 1 MiB each (one entry, should it be larger), and none
// for a node toward which bytesMax wait in the bulk lane; so catching up takes a bounded amount of memory and of the
// connection, however many replicas are behind. A page that nobody fetched, because the core changed its mind, is given
// back, and so is one of entries that the log has replaced since. A read that fails is told too, after a while: the
// core asks again then, and not at once for ever. Left to others: the bulk lane.

import type { Journal, ReadResult } from "../journal/journal.ts";
import { batchBytesOf } from "../journal/own-batches.ts";
import { logIndex, type LocalReplicaId } from "../quantities.ts";
import { Sums } from "../sums.ts";
import type { World } from "../world.ts";
import { retryMs, type AwaitedReads } from "./awaited-reads.ts";
import type { CopyThrottle } from "./copy-throttle.ts";
import { nodeOf } from "./identity.ts";
import { UrgentSnapshots } from "./urgent-snapshots.ts";

/** Disk reads for followers at a time: a few overlap reading with sending, more would only take memory. */
const readsMax = 4;
const pageBytesMax = 1024 * 1024;
/** Toward one node, read or waiting in the lane: enough to fill a connection of 1 Gbit/s and 30 ms. */
const bytesMax = 4 * pageBytesMax;

export interface EntriesWanted {
  readonly replica: LocalReplicaId;
  readonly lo: number;
  readonly end: number;
  readonly maxBytes: number;
  /** Raft id of the follower. */
  readonly to: number;
}

interface Waiting {
  readonly node: number;
  /** Must not reject. */
  readonly read: () => Promise<void>;
}

/** The node's budget. */
export class CatchUp {
  readonly urgentSnapshots = new UrgentSnapshots();
  #reading = 0;
  #begun = 0;
  /** Toward each node: bytes in the lane, and a page for each read. */
  readonly #bytes = new Sums<number>();
  #waiting: Waiting[] = [];
  readonly throttle: CopyThrottle | undefined;

  constructor(throttle?: CopyThrottle) {
    this.throttle = throttle;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  get reading(): number {
    return this.#reading;
  }

  /** While the disk holds as many reads as it may be given: a number that changes when it gives one back. Else 0. */
  get heldAt(): number {
    return this.#reading === readsMax ? this.#begun : 0;
  }

  /** Runs a read for a follower on the node when its turn has come. */
  run(node: number, read: () => Promise<void>): void {
    this.#waiting.push({ node, read });
    this.#next();
  }

  /** Bytes enter the lane toward the node; to be called once when they have left it. */
  sending(node: number, bytes: number): () => void {
    this.#bytes.add(node, bytes);
    return () => {
      this.#bytes.add(node, -bytes);
      this.#next();
    };
  }

  #next(): void {
    while (this.#reading < readsMax) {
      const at = this.#waiting.findIndex(({ node }) => this.#bytes.of(node) < bytesMax);
      if (at === -1) return;
      const [next] = this.#waiting.splice(at, 1);
      void this.#read(next);
    }
  }

  async #read({ node, read }: Waiting): Promise<void> {
    this.#reading += 1;
    this.#begun += 1;
    this.#bytes.add(node, pageBytesMax);
    await read();
    this.#reading -= 1;
    this.#bytes.add(node, -pageBytesMax);
    this.#next();
  }
}

interface Fetched {
  readonly lo: number;
  readonly page: ReadResult;
}

/** A page in place of entries that cannot be read; null: there is none. */
export type FillIn = (range: Pick<EntriesWanted, "lo" | "end">) => Promise<ReadResult | null>;

/** The reads of one replica, for the time of one core. */
export class CatchUpReads {
  readonly #catchUp: CatchUp;
  readonly #journal: Journal;
  readonly #world: World;
  /** A page for this follower is here, or the attempt is over. Called outside of any call of the core. */
  readonly #onFetched: (to: number) => void;
  readonly #fillIn: FillIn;
  /** By follower. */
  readonly #fetched = new Map<number, Fetched>();
  readonly #awaited: AwaitedReads;
  /** Reads that wait their turn. */
  #queued = 0;
  readonly #isThrottled: (to: number) => boolean;
  /** By throttled follower. Its history ends where the log did at its first page. What is written later goes at full speed, or a
   *  partition that is written faster than the limit could never be moved. */
  readonly #histories = new Map<number, { readonly lastIndex: number; nextAt: number }>();
  #ended = false;

  constructor(
    of: {
      readonly catchUp: CatchUp;
      readonly journal: Journal;
      readonly world: World;
      readonly awaited: AwaitedReads;
      readonly isThrottled?: (to: number) => boolean;
    },
    onFetched: (to: number) => void,
    fillIn: FillIn,
  ) {
    this.#catchUp = of.catchUp;
    this.#journal = of.journal;
    this.#world = of.world;
    this.#isThrottled = of.isThrottled ?? (() => false);
    this.#onFetched = onFetched;
    this.#fillIn = fillIn;
    this.#awaited = of.awaited;
  }

  /** Stays the same as long as the disk does not give what is waited for; 0: nothing is. It is the first entry that the disk was
   *  asked for, also for a snapshot, or below 0 for the other logs' reads that keep this one's from its turn. */
  get awaitedRead(): number {
    return this.#awaited.index || (this.#queued === 0 ? 0 : -this.#catchUp.heldAt);
  }

  /** The page's caller releases it. */
  entries(wanted: EntriesWanted): ReadResult | "unavailable" {
    const fetched = this.#fetched.get(wanted.to);
    if (fetched !== undefined) {
      this.#fetched.delete(wanted.to);
      if (fetched.lo === wanted.lo && this.#isCurrent(fetched.page, wanted)) {
        this.#charge(wanted, fetched.page);
        return fetched.page;
      }
      fetched.page.release();
    }
    const run = (): void => {
      this.#queued += 1;
      this.#catchUp.run(nodeOf(wanted.to), () => this.#fetch(wanted));
    };
    const waitMs = (this.#histories.get(wanted.to)?.nextAt ?? -Infinity) - this.#world.monotonic();
    if (waitMs > 0) this.#world.setTimer(waitMs, run);
    else run();
    return "unavailable";
  }

  /** The follower needs nothing of the disk any more: what was read for it is given back. */
  forget(to: number): void {
    this.#fetched.get(to)?.page.release();
    this.#fetched.delete(to);
  }

  /** The core is gone: what was read is given back. */
  end(): void {
    this.#ended = true;
    for (const { page } of this.#fetched.values()) page.release();
    this.#fetched.clear();
  }

  #charge({ replica, to, lo }: EntriesWanted, { entries }: ReadResult): void {
    const { throttle } = this.#catchUp;
    if (throttle === undefined || !this.#isThrottled(to)) return;
    const history = this.#histories.get(to) ?? {
      lastIndex: this.#journal.state(replica).lastIndex,
      nextAt: -Infinity,
    };
    this.#histories.set(to, history);
    if (lo <= history.lastIndex) history.nextAt = throttle.charge(batchBytesOf(entries));
  }

  /** The log may have been cut and written anew since the read began, by another leader whom this one has followed
   *  meanwhile: only entries that still have their index and term are this log's. */
  #isCurrent({ entries }: ReadResult, { replica, lo, end }: EntriesWanted): boolean {
    if (entries.length === 0 || entries.length > end - lo) return false;
    return entries.every(({ index, term }) => this.#journal.term(replica, index) === term);
  }

  async #fetch(wanted: EntriesWanted): Promise<void> {
    this.#queued -= 1;
    if (this.#ended) return;
    const { to, lo } = wanted;
    const page = await this.#awaited.of(lo, readForFollower(this.#journal, wanted, this.#fillIn));
    if (this.#ended) {
      page?.release();
      return;
    }
    if (page === null) {
      this.#world.setTimer(retryMs, () => {
        if (!this.#ended) this.#onFetched(to);
      });
      return;
    }
    this.forget(to);
    this.#fetched.set(to, { lo, page });
    this.#onFetched(to);
  }
}

/** A page for a follower; a sole voter fills in for what it has lost. Null: damaged, trimmed or dropped meanwhile. */
export async function readForFollower(
  journal: Journal,
  { replica, lo, end, maxBytes }: Omit<EntriesWanted, "to">,
  fillIn?: FillIn,
): Promise<ReadResult | null> {
  const range = { from: { index: logIndex(lo) }, endIndex: logIndex(end) };
  try {
    return await journal.read({ replica, ...range, maxBytes, dataOnly: false });
  } catch {
    return (await fillIn?.({ lo, end }).catch(() => null)) ?? null;
  }
}
