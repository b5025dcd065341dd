// The disk of one simulated node and the real journal over it: outlives processes, is slow, hangs, fails, lies.
//
// Files are tiny, so that rolling, sealing and merging happen all the time. Promise: crash() leaves what such a crash
// would leave; each fault takes place once. A crash can be ordered for the moment of the next commit, before or after
// its effect. Left to others: when (nemesis.ts).

import { createSlabPool } from "../../../src/bytes/slab-pool.ts";
import type { SlabPool } from "../../../src/bytes/slab.ts";
import { openJournal } from "../../../src/journal/open-journal.ts";
import type { Journal, ReplicaState } from "../../../src/journal/journal.ts";
import { wholeHead } from "../../../src/journal/segment-file.ts";
import { isShared } from "../../../src/journal/segment-job.ts";
import { filesPerMerge, SimulatedStore, type StoreVerb } from "../../journal/simulated-store.ts";
import type { Stream } from "../../world/random.ts";
import type { ProcessWorld, VirtualTime } from "../../world/virtual-time.ts";
import type { ReplicaLog } from "../../../src/journal/replica-log.ts";
import { Violation } from "./violation.ts";

const delayMsMax: Partial<Record<StoreVerb, number>> = { read: 2, write: 30, merge: 30, space: 1 };
const otherDelayMsMax = 3;

const copiesMax = 3;

export interface DiskSettings {
  /** Multiplies every delay. */
  readonly slowness: number;
  readonly fileRowsMax: number;
  readonly durability: "full" | "os";
  /** Older copies may be put back: some are kept. */
  readonly copies: boolean;
  readonly cacheBytesMax: number;
  /** Also tiny logs are mended; else a damaged replica that has a leader is always replaced. */
  readonly mends: boolean;
}

/** Entries that a fault took from a disk for good. They excuse the replica that held them, and no other replica or entry. */
export interface Harm {
  readonly logId: string;
  readonly incarnation: number;
  /** Inclusive; Infinity: the log's end. */
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/** What a copy of the disk holds of a replica. */
export type CopiedReplica = Pick<ReplicaState, "logId" | "incarnation" | "hardState" | "lastIndex">;

/** A disk as it was after some crash. */
export interface Copy {
  readonly store: SimulatedStore;
  /** Known since a process has opened it. */
  replicas: readonly CopiedReplica[];
}

export class NodeDisk {
  /** Tells this disk from any other that ever was. */
  readonly lineage: number;
  readonly #harms: Harm[] = [];
  readonly #copies: Copy[] = [];
  /** An older copy was put in its place, and no process has seen it yet. */
  wentBack = false;
  /** Under durability "os" the power was cut, and no process has seen the disk since. */
  lostUnsynced = false;
  #powerCuts = 0;
  #wasBroken = false;
  slabs: SlabPool = createSlabPool();
  readonly #time: VirtualTime;
  readonly #random: Stream;
  readonly #settings: DiskSettings;
  #store: SimulatedStore;
  #world: ProcessWorld | null = null;
  #journal: Journal | null = null;
  /** Nothing completes before this moment. */
  #hungUntil = 0;
  #slowUntil = 0;
  #slowFactor = 1;
  /** Reads that wait for releaseReads(); null: none need to. */
  #heldReads: (() => void)[] | null = null;
  /** Called when a commit begins, once. */
  #atCommit: (() => void) | null = null;

  constructor(
    parts: { readonly lineage: number; readonly time: VirtualTime; readonly random: Stream },
    settings: DiskSettings,
  ) {
    this.lineage = parts.lineage;
    this.#time = parts.time;
    this.#random = parts.random;
    this.#settings = settings;
    this.#store = new SimulatedStore({
      random: () => this.#random.next(),
      delay: (verb) => this.#delay(verb),
    });
  }

  /** The writer has stopped for good: only a restart helps. Throws where the disk gave it no reason. */
  get failed(): boolean {
    if (this.#journal?.healthState !== "failed") return false;
    if (this.#wasBroken) return true;
    throw new Violation(
      "stopped journal",
      `disk ${this.lineage} never failed, at most it was full`,
    );
  }

  /** Ranges that the running process has mended. */
  get mended(): number {
    return this.#journal?.metrics()["ranges_mended"] ?? 0;
  }

  async open(world: ProcessWorld): Promise<Journal> {
    this.slabs = createSlabPool();
    this.#world = world;
    this.#journal = await openJournal({
      world,
      store: this.#store,
      slabs: this.slabs,
      durability: this.#settings.durability,
      fileBytesMax: 200_000,
      fileRowsMax: this.#settings.fileRowsMax,
      cacheBytesMax: this.#settings.cacheBytesMax,
      cleanedFileBytes: 500,
      mendedLogBytesMin: this.#settings.mends ? 0 : Infinity,
      freeBytesMin: 0,
    });
    const copy = this.#copies.at(-1);
    if (copy?.replicas.length === 0) copy.replicas = [...this.#journal.replicas()].map(copied);
    return this.#journal;
  }

  /** Under "os" only the first power cut reaches the disk: the oracles follow one loss a log. */
  crash(kind: "process" | "power"): void {
    if (kind === "power" && this.#settings.durability === "os") {
      if (this.#powerCuts++ > 0) return this.crash("process");
      this.lostUnsynced = true;
    }
    this.#journal = null;
    this.#atCommit = null;
    this.#heldReads = null;
    this.#store = this.#store.crash(kind);
    if (!this.#settings.copies) return;
    if (this.#copies.length === copiesMax) this.#copies.splice(this.#random.below(copiesMax), 1);
    this.#copies.push({ store: this.#store.copy(), replicas: [] });
  }

  /** The oldest copy that fits; null: none does. */
  copyThat(fits: (replicas: readonly CopiedReplica[]) => boolean): Copy | null {
    return this.#copies.find(({ replicas }) => replicas.length > 0 && fits(replicas)) ?? null;
  }

  /** Puts the copy in the place of this disk, which nobody uses now. */
  putBack({ store, replicas }: Copy): void {
    this.#store = store.copy();
    this.wentBack = true;
    for (const { logId, incarnation, lastIndex } of replicas)
      this.#harms.push({ logId, incarnation, firstIndex: lastIndex + 1, lastIndex: Infinity });
  }

  /** One at a time: each is met when the disk is tried again, a second later. */
  failNext(verb: "append" | "create", code: "storage_full" | "storage_failed"): void {
    this.#store.disk.forgetFailures();
    this.#store.disk.failNext(verb, code);
    this.#wasBroken ||= code === "storage_failed";
  }

  hang(ms: number): void {
    this.#hungUntil = Math.max(this.#hungUntil, this.#time.now + ms);
  }

  slow(ms: number, factor: number): void {
    this.#slowUntil = this.#time.now + ms;
    this.#slowFactor = factor;
  }

  /** What is read from now on comes back after releaseReads(): much may have changed until then. */
  holdReads(): void {
    this.#heldReads ??= [];
  }

  releaseReads(): void {
    for (const resolve of this.#heldReads ?? []) resolve();
    this.#heldReads = null;
  }

  /** Calls back when the next commit begins. */
  atNextCommit(fn: () => void): void {
    this.#atCommit = fn;
  }

  /** Ends slowness and hanging, and failures to come. */
  heal(): void {
    this.#store.disk.forgetFailures();
    this.#hungUntil = 0;
    this.#slowUntil = 0;
    this.releaseReads();
    this.#atCommit = null;
  }

  /** Flips a bit of some entry that its group `spares`; null when there is none, or the disk is not in use. */
  flip(spares: (logId: string, index: number) => boolean): Harm | null {
    const living = [...(this.#journal?.replicas() ?? [])];
    const replicas = new Map(living.flatMap((one) => numbersOf(one).map((n) => [n, one] as const)));
    const entries = this.#store.entries().filter(({ log, index, batchBytes }) => {
      const replica = replicas.get(log);
      return batchBytes > 0 && replica !== undefined && spares(replica.logId, index);
    });
    if (entries.length === 0) return null;
    const entry = this.#random.pick(entries);
    this.#store.flip(entry);
    const { logId, incarnation } = replicas.get(entry.log)!;
    const harm = { logId, incarnation, firstIndex: entry.index, lastIndex: entry.index };
    this.#harms.push(harm);
    return harm;
  }

  /** What was harmed here of the replica. */
  harmed(logId: string, incarnation: number): readonly Harm[] {
    return this.#harms.filter((harm) => harm.logId === logId && harm.incarnation === incarnation);
  }

  /** Throws where the journal names an entry as damaged that no fault has touched. Not of the `compacted` log: a cleaned
   *  block is lost as a whole. */
  checkDamage(compacted: string | undefined): void {
    for (const state of this.#journal?.replicas() ?? []) {
      if (state.logId === compacted) continue;
      const harms = this.harmed(state.logId, state.incarnation);
      for (const { index, lastIndex, detail } of state.damage) {
        if (index === null || lastIndex === null) continue;
        for (let at: number = index; at <= lastIndex; at += 1) {
          if (harms.some((harm) => harm.firstIndex <= at && at <= harm.lastIndex)) continue;
          const entry = `entry ${at} of ${state.logId} on disk ${this.lineage}`;
          throw new Violation("spread damage", `${entry} was not harmed, but: ${detail}`);
        }
      }
    }
  }

  /** Segments of one generation that are enough for a merge; null: there are none. Only one that holds a flipped entry is
   *  excused. */
  unmerged(): string[] | null {
    const { files } = this.#store.segments;
    const flips = this.#harms.filter(({ lastIndex }) => lastIndex !== Infinity);
    const holdsFlip = ({ logId, firstIndex, lastIndex }: Omit<Harm, "incarnation">): boolean =>
      flips.some(
        (flip) =>
          flip.logId === logId && firstIndex <= flip.firstIndex && flip.lastIndex <= lastIndex,
      );
    const heads = files
      .list()
      .filter(isShared)
      .flatMap((name) => wholeHead(files, name) ?? []);
    const whole = heads.filter(({ spans }) => !spans.some(holdsFlip));
    const generations = Map.groupBy(whole, ({ merges }) => merges).values();
    return (
      generations.find(({ length }) => length >= filesPerMerge)?.map(({ name }) => name) ?? null
    );
  }

  #delay(verb: StoreVerb): Promise<void> {
    const world = this.#world!;
    const atCommit = this.#atCommit;
    if (verb === "append" && atCommit !== null) {
      this.#atCommit = null;
      // Before, while, or after it takes effect.
      this.#time.after(this.#random.next() * otherDelayMsMax * 2, atCommit);
    }
    const slow = this.#time.now < this.#slowUntil ? this.#slowFactor : 1;
    const msMax = (delayMsMax[verb] ?? otherDelayMsMax) * this.#settings.slowness * slow;
    const ms = this.#random.next() * msMax + Math.max(0, this.#hungUntil - this.#time.now);
    return new Promise((resolve) => {
      const after = (): void => void this.#time.after(ms, resolve, world);
      if (verb === "read" && this.#heldReads !== null) this.#heldReads.push(after);
      else after();
    });
  }
}

/** The journal's own state lives on. */
function copied({ logId, incarnation, hardState, lastIndex }: ReplicaState): CopiedReplica {
  return { logId, incarnation, hardState: { ...hardState }, lastIndex };
}

/** Under which its entries lie in flat files, and in segments. */
const numbersOf = (one: ReplicaState): number[] => [one.replica, (one as ReplicaLog).sealedAs];
