// All input of a task as one sequence: global tables and what is read again first, else the record with the lowest time.
//
// Promise: a record waits until every other partition has one to compare with, or has been seen at its end; for other topics,
// seen after the record came. So what was written to one topic before a record of another is never overtaken by it. Only
// a partition out of reach is passed over, by other topics after a wait, and that holds up stream time.

import type { Client } from "../../../edge/client/client.ts";
import type { Graph } from "../../dataflow/graph.ts";
import type { InputRecord } from "../../dataflow/ports.ts";
import type { World } from "../../world.ts";
import type { Positions } from "./changelog-format.ts";
import { idleMs, type InputPartition, type PartitionGroup } from "./input-partition.ts";
import { InputTopic, type Surroundings } from "./input-topic.ts";
import { registryOf } from "./registry-calls.ts";
import { isMark, type Mark } from "./stream-time.ts";
import { Bell } from "./waiting.ts";

export interface InputsOptions {
  readonly client: Client;
  readonly world: World;
  /** Ends all reading. */
  readonly signal: AbortSignal;
  readonly warn: Surroundings["warn"];
  readonly graph: Graph;
  /** Those of the graph's sources, and repartition topics. */
  readonly topics: readonly string[];
  /** Those whose records move stream time. */
  readonly timedTopics: readonly string[];
  /** See Topology.timeOf(). */
  readonly timeOf: (record: InputRecord) => number | null;
  readonly positions: Positions;
  /** Topics whose state was not kept: what lies before their positions is read again, before any other input. */
  readonly readAgain?: readonly string[] | undefined;
  /** Behind an epoch that failed: its records go before all others, also those of global tables. */
  readonly suspectsEnd?: Positions | undefined;
  /** Where a source without a position begins. */
  readonly from: (topic: string) => "earliest" | "latest";
  /** "end": the reader stops where the partitions end at their first answers. */
  readonly until?: "end" | undefined;
  readonly shard: number;
  readonly shards: number;
}

/** Of the highest time of the sources. `at`: monotonic ms. */
interface Rise {
  readonly at: number;
  readonly tick: number;
  readonly time: number;
}

/** For a partition out of reach: longer than a failover or a late page, which must not cost a join its rows. */
const awaitMsMax = 30_000;
/** A time further ahead of the clock is a mistake, and would close every window. */
export const timeMaxOf = (world: World): number => world.now() + 3_600_000;

export class Inputs {
  readonly #options: InputsOptions;
  readonly #topics: readonly InputTopic[];
  readonly #timed: readonly InputTopic[];
  readonly #bell: Bell;
  readonly #tick: () => number;
  #failure: { readonly error: unknown } | null = null;
  #isHeldUp = false;
  /** From the last that is settled. */
  readonly #rises: Rise[] = [{ at: -Infinity, tick: 0, time: -1 }];

  constructor(options: InputsOptions) {
    const { client, world, signal, warn } = options;
    let tick = 0;
    this.#options = options;
    this.#bell = new Bell(world);
    this.#tick = () => ++tick;
    const changed = (): void => this.#bell.ring();
    const failed = (error: unknown): void => {
      this.#failure ??= { error };
      changed();
    };
    const around = { client, world, signal, warn, changed, failed, tick: this.#tick };
    this.#topics = options.topics.map((name) => this.#topicOf(name, around));
    this.#timed = this.#topics.filter(({ name }) => options.timedTopics.includes(name));
  }

  async open(): Promise<void> {
    await Promise.all(this.#topics.map((topic) => topic.open()));
  }

  /** Behind what was taken. */
  get positions(): Positions {
    return Object.fromEntries(
      this.#topics.flatMap(({ name, position }) => (position ? [[name, position]] : [])),
    );
  }

  get hasSuspects(): boolean {
    return this.partitions.some((one) => one.hasSuspects);
  }

  get partitions(): InputPartition[] {
    return this.#topics.flatMap(({ partitions }) => partitions);
  }

  /** The last peek() gave nothing though there may be more: an answer is on its way. */
  get isHeldUp(): boolean {
    return this.#isHeldUp;
  }

  /** The partition whose head comes next, for the caller to take(); null: none can yet. Throws when reading cannot go on. */
  peek(): InputPartition | null {
    if (this.#failure !== null) throw this.#failure.error;
    const first = this.#first();
    this.#isHeldUp = false;
    for (const topic of this.#topics) {
      const doubtTick = first === null || first.head!.topic === topic.name ? 0 : first.arrivedTick;
      // All are asked, so that the waits for them run side by side.
      for (const group of topic.groups) {
        if (!this.#waitsFor(group, doubtTick)) continue;
        topic.read(doubtTick, [group]);
        this.#isHeldUp = true;
      }
    }
    return this.#isHeldUp ? null : first;
  }

  /** Asks for more where a queue is empty; at once where stream time waits for a group's word. */
  readAhead(): void {
    // Also for one that is settled: a queue that has run out since may have seen its end before.
    const rise = this.#rises[1] ?? this.#rises[0];
    const isDue = this.#options.world.monotonic() - rise.at >= idleMs;
    for (const topic of this.#topics)
      topic.read(isDue && topic.groups.length > 1 && this.#timed.includes(topic) ? rise.tick : 0);
  }

  /** Resolves when something has come, or after `ms`. */
  changed(ms: number, signal: AbortSignal): Promise<void> {
    this.readAhead();
    return this.#failure === null ? this.#bell.wait(ms, signal) : Promise.resolve();
  }

  /** Of the sources, by the rule of lowestOf(); a queue's head counts as dealt with. `now`: monotonic. */
  mark(now: number): Mark {
    let lowest = Infinity;
    let highest = -1;
    let isAnyIdle = false;
    let seenTick = Infinity;
    for (const { groups } of this.#timed)
      for (const group of groups) {
        const times = group.timesAt(now);
        lowest = Math.min(lowest, times.lowest);
        highest = Math.max(highest, times.highest);
        isAnyIdle ||= times.isAnyIdle;
        // A group seems idle also while its answer is slow, and the others of its topic go on.
        if (groups.length > 1) seenTick = Math.min(seenTick, group.heads.endSeenTick);
      }
    const settled = this.#settle({ at: now, tick: this.#tick(), time: highest }, seenTick);
    if (lowest === Infinity && seenTick >= this.#rises.at(-1)!.tick)
      return { time: highest, isIdle: true };
    // One write reaches its partitions one after another: the first would make the records of the idle ones late.
    return { time: isAnyIdle ? Math.min(lowest, settled) : lowest, isIdle: false };
  }

  /** Notes the highest time, and gives what that was `idleMs` ago, and before `seenTick`. */
  #settle(now: Rise, seenTick: number): number {
    const rises = this.#rises;
    const last = rises.at(-1)!;
    if (now.time > last.time) rises[rises.length - (last.at === now.at ? 1 : 0)] = now;
    while (rises.length > 1 && now.at - rises[1].at >= idleMs && rises[1].tick <= seenTick)
      rises.shift();
    return rises[0].time;
  }

  #waitsFor({ heads, partitions }: PartitionGroup, doubtTick: number): boolean {
    let isAwaited = heads.endSeenTick < doubtTick;
    if (doubtTick === 0 || !heads.isAnyOutOfReach) return isAwaited;
    const now = this.#options.world.monotonic();
    for (const one of partitions)
      if (one.isOutOfReach && one.head === undefined && one.endSeenTick < doubtTick) {
        one.awaitedSince ??= now;
        isAwaited ||= now - one.awaitedSince < awaitMsMax;
      }
    return isAwaited;
  }

  #first(): InputPartition | null {
    let first: InputPartition | null = null;
    for (const topic of this.#topics)
      for (const group of topic.groups) {
        const one = group.heads.first;
        if (one !== null && (first === null || one.precedes(first))) first = one;
      }
    return first;
  }

  #topicOf(name: string, around: Surroundings): InputTopic {
    const { graph, positions, from, shard, shards, client, signal } = this.#options;
    const sources = graph.sources.filter(({ topic }) => topic === name);
    const isGlobal = sources.some(({ global }) => global);
    const registry = registryOf(client, signal);
    return new InputTopic(
      {
        name,
        from: sources.length === 0 || isGlobal ? "earliest" : from(name),
        position: Object.hasOwn(positions, name) ? positions[name] : undefined,
        isGlobal,
        suspectsEnds: this.#options.suspectsEnd?.[name]?.offsets,
        readsAgain: this.#options.readAgain?.includes(name) === true,
        needsFirstEnds: this.#options.until === "end",
        isOwn: (partition) => isGlobal || partition % shards === shard,
        prepare: async (records) => {
          for (const source of sources) await source.prepare?.(records, registry);
          const timeMax = timeMaxOf(this.#options.world);
          for (const record of records) {
            // By its timestamp a mark would wait for a whole backlog of the sources.
            const time = sources.length === 0 && isMark(record) ? 0 : this.#timeOf(record);
            const rank = time ?? record.timestamp;
            record.rank = rank <= timeMax ? rank : -1;
            record.time = time === null ? -1 : record.rank;
          }
        },
      },
      around,
    );
  }

  #timeOf(record: InputRecord): number | null {
    try {
      return this.#options.timeOf(record);
    } catch {
      // It fails again when it is processed, where `onError` decides.
      return -1;
    }
  }
}
