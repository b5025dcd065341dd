// Runs input through a topology, an epoch at a time: what has come since the last one, up to a bound.
//
// Promise: a record is taken only when it was dealt with or put aside, so the positions at an epoch's end are exactly those
// of its results. Left to others: committing it (task.ts), or handing it to a reader (transient.ts).

import { Bug } from "../../assert.ts";
import type { Graph } from "../../dataflow/graph.ts";
import type { InputRecord, OutputRecord } from "../../dataflow/ports.ts";
import type { Store } from "../../dataflow/store/store.ts";
import { Topology, type Epoch, type TopologyOptions } from "../../dataflow/topology.ts";
import { Fault, messageOf } from "../../errors.ts";
import type { EpochEnd, Positions } from "./changelog-format.ts";
import { Inputs, timeMaxOf, type InputsOptions } from "./inputs.ts";
import { registryOf } from "./registry-calls.ts";
import type { AppSettings } from "./run-options.ts";
import { ShardMarks, type Heard, type Mark } from "./stream-time.ts";

/** What durable and transient runs have in common. */
export interface Processing extends Pick<AppSettings, "changes" | "time" | "idle"> {
  readonly graph: Graph;
  /** Where an input without a position begins; also by topic. Default "earliest". */
  readonly from?: "earliest" | "latest" | InputsOptions["from"] | undefined;
}

export interface EpochsOptions
  extends
    Processing,
    Pick<
      InputsOptions,
      "client" | "world" | "signal" | "warn" | "shard" | "shards" | "readAgain" | "until"
    > {
  readonly store: Store;
  readonly start: Pick<EpochEnd, "inputs" | "awaited" | "heard">;
  readonly repartitionTopic?: TopologyOptions["repartitionTopic"];
  /** Why the record is to fail though nothing throws; undefined: it is not. */
  readonly knownFailure?: (record: InputRecord) => unknown;
  /** Of an epoch that failed, and is run again. */
  readonly failedAt?: Reached | undefined;
  /** Gives what is written in its place, or null to stop before it. */
  readonly onFailure: (record: InputRecord, error: unknown) => readonly OutputRecord[] | null;
}

export interface Reached {
  readonly positions: Positions;
  readonly clockTimes: readonly number[];
}

export interface Gathered {
  /** How many records were taken. */
  readonly count: number;
  readonly last: InputRecord | undefined;
  /** The next record has failed, and nothing may follow this epoch. */
  readonly stop: Fault | undefined;
}

export const epochRecordsMax = 10_000;
const epochBytesMax = 4 * 1024 * 1024;
/** Processing holds the thread: a member that is silent for 6 s loses its shards, and a Worker is ended after 30 s. */
const drainMsMax = 1_000;
/** An epoch waits so long for input that is known to be on its way. */
const gatherMsMax = 50;
/** Of a result or a row of state: it must fit into a request, in base64. */
const recordBytesMax = 8 * 1024 * 1024;

export class Epochs {
  readonly inputs: Inputs;
  readonly #options: EpochsOptions;
  readonly #topology: Topology;
  readonly #marks: ShardMarks | null;
  readonly #isTimed: boolean;
  readonly #timedTopics: ReadonlySet<string>;
  #bytes = 0;
  #putAside: OutputRecord[] = [];
  /** Until the inputs are as far again. */
  #failedAt: Reached | undefined;
  /** Of a source that moves stream time, at any shard: other input would keep it still for good. Monotonic; null: in this gather(). */
  #lastInputAt: number | null;

  constructor(options: EpochsOptions) {
    const {
      graph,
      store,
      changes,
      time,
      repartitionTopic,
      start,
      from = "earliest",
      world,
    } = options;
    this.#options = options;
    this.#failedAt = options.failedAt;
    this.#lastInputAt = world.monotonic();
    const rule = time === "highest" ? time : "given";
    this.#topology = new Topology(graph, store, {
      changes,
      time: rule,
      timeMax: rule === "given" ? () => timeMaxOf(world) : undefined,
      repartitionTopic,
      check: (one) => this.#check(one),
    });
    const { topics, timedTopics, needsStreamTime } = this.#topology;
    this.inputs = new Inputs({
      ...options,
      topics,
      timedTopics,
      timeOf: (record) => this.#topology.timeOf(record),
      positions: start.inputs,
      suspectsEnd: options.failedAt?.positions,
      from(topic) {
        if (start.awaited?.includes(topic)) return "earliest";
        return typeof from === "string" ? from : from(topic);
      },
    });
    this.#isTimed = needsStreamTime && time !== "highest";
    this.#timedTopics = new Set(timedTopics);
    const through = repartitionTopic === undefined ? [] : graph.repartitions.map(repartitionTopic);
    this.#marks =
      through.length > 0
        ? new ShardMarks({ ...options, topics: through, heard: start.heard })
        : null;
  }

  get heard(): Heard | undefined {
    return this.#marks?.heard;
  }

  get reached(): Reached {
    return { positions: this.inputs.positions, clockTimes: this.#topology.clockTimes };
  }

  async open(): Promise<void> {
    const { graph, client, signal } = this.#options;
    for (const sink of graph.sinks) await sink.prepare?.(registryOf(client, signal));
    await this.inputs.open();
  }

  /** Processes what there is, after a short wait if there is nothing. `stopping` ends the wait. */
  async gather(countMax: number, stopping: AbortSignal): Promise<Gathered> {
    const { world } = this.#options;
    if (this.inputs.peek() === null)
      await this.inputs.changed(this.#topology.needsWallClock ? 100 : 250, stopping);
    const until = world.monotonic() + gatherMsMax;
    let gathered = this.#drain({ count: 0, last: undefined, stop: undefined }, countMax);
    const mayGrow = (): boolean =>
      gathered.stop === undefined && world.monotonic() < until && !stopping.aborted;
    while (this.inputs.isHeldUp && mayGrow()) {
      await this.inputs.changed(gatherMsMax, stopping);
      gathered = this.#drain(gathered, countMax);
    }
    this.inputs.readAhead();
    if (this.#lastInputAt === null || this.#marks?.isAnyBusy) this.#lastInputAt = world.monotonic();
    if (this.inputs.partitions.every(({ head }) => head === undefined))
      this.#advance(world.monotonic());
    if (this.#failedAt !== undefined && this.#isAsFarAgain(gathered)) {
      this.#catchUp(this.#failedAt.clockTimes);
      this.#failedAt = undefined;
    }
    if (this.#topology.needsWallClock) byTime(() => this.#topology.punctuate(world.now()));
    return gathered;
  }

  /** Throws what an encoder throws on a change that was held back; the epochs cannot go on then. */
  end(): Epoch {
    const { world } = this.#options;
    const epoch = this.#topology.endEpoch();
    const marks = this.#isTimed
      ? this.#marks?.tell(this.#ownMark(world.monotonic()), world.now())
      : undefined;
    const outputs = [...epoch.outputs, ...this.#putAside, ...(marks ?? [])];
    [this.#bytes, this.#putAside] = [0, []];
    return { ...epoch, outputs };
  }

  #drain(before: Gathered, countMax: number): Gathered {
    const { world } = this.#options;
    const now = world.monotonic();
    let { count, last } = before;
    while (count < countMax && this.#bytes < epochBytesMax) {
      const partition = this.inputs.peek();
      if (partition === null) break;
      const record = partition.head!;
      const isMark = this.#marks?.hear(record) === true;
      // Also for a mark: the queues may never be empty, and all shards wait for the time of this one.
      this.#advance(now);
      if (!isMark) {
        const stop = this.#process(record);
        if (stop !== undefined) return { count, last, stop };
      }
      partition.take(now);
      if (this.#timedTopics.has(record.topic)) this.#lastInputAt = null;
      [count, last] = [count + 1, record];
      if (world.monotonic() - now >= drainMsMax) break;
    }
    return { count, last, stop: undefined };
  }

  #process(record: InputRecord): Fault | undefined {
    try {
      const known = this.#options.knownFailure?.(record);
      if (known !== undefined) throw known;
      this.#topology.process(record);
      return undefined;
    } catch (error) {
      if (isOurs(error)) throw error;
      const instead = this.#options.onFailure(record, error);
      if (instead === null) return recordFault(record, error);
      if (this.#options.time === "highest") this.#catchUp(this.#topology.clockTimes);
      for (const output of instead) this.#bytes += output.value?.length ?? 0;
      this.#putAside.push(...instead);
      return undefined;
    }
  }

  #advance(now: number): void {
    if (!this.#isTimed) return;
    const own = this.#ownMark(now);
    const times = this.#marks?.advance(own) ?? [own.time];
    times.forEach((time, stage) => {
      if (time >= 0) byTime(() => this.#topology.advance(time, stage));
    });
  }

  /** Also behind the record that was found, its epoch's only one: a partition out of reach may still lack offsets without records. */
  #isAsFarAgain({ last }: Gathered): boolean {
    const isFound = last !== undefined && this.#options.knownFailure?.(last) !== undefined;
    return isFound || !this.inputs.hasSuspects;
  }

  /** Time passes again as it did in what has failed. Else, if that was the cause, record after record would be blamed for it. */
  #catchUp(clockTimes: readonly number[]): void {
    const timeMax = timeMaxOf(this.#options.world);
    const credible = clockTimes.map((time) => (time <= timeMax ? time : -Infinity));
    byTime(() => this.#topology.catchUp(credible));
  }

  #ownMark(now: number): Mark {
    const mark = this.inputs.mark(now);
    if (!mark.isIdle || mark.time < 0 || this.#options.idle !== "advance") return mark;
    // In whole seconds: each step is a commit.
    return {
      time: mark.time + Math.floor((now - (this.#lastInputAt ?? now)) / 1_000) * 1_000,
      isIdle: true,
    };
  }

  #check({ key, value }: Pick<OutputRecord, "key" | "value">): void {
    const bytes = (key?.length ?? 0) + (value?.length ?? 0);
    if (bytes > recordBytesMax)
      throw new RangeError(
        `Cannot write a result or a row of state of ${bytes} bytes: at most ${recordBytesMax}`,
      );
    this.#bytes += bytes + 128;
  }
}

/** No record's fault, so none may be skipped for it. */
export const isOurs = (error: unknown): boolean =>
  error instanceof Bug ||
  (error instanceof Fault && /^(storage_|overloaded$|state_mismatch$)/.test(error.code));

export const placeOf = ({ topic, partition, offset }: InputRecord): string =>
  `offset ${offset} of ${topic}-${partition}`;

export function recordFault(record: InputRecord | undefined, cause: unknown): Fault {
  const what = record === undefined ? "what fell due by time" : `the record at ${placeOf(record)}`;
  return new Fault("record_failed", `Cannot process ${what}: ${messageOf(cause)}`, { cause });
}

/** There is no record to put aside: it would fail again at every step. */
function byTime(step: () => void): void {
  try {
    step();
  } catch (error) {
    throw isOurs(error) ? error : recordFault(undefined, error);
  }
}
