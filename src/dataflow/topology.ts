// A graph at work on a store: records go in, and at the end of an epoch comes out all that is to be committed together.
//
//   for (const record of batch) { topology.advance(streamTime); topology.process(record); }
//   const { outputs, state, views } = topology.endEpoch();     // one atomic write to the log; after it, store.commit()
//
// Promise: synchronous and deterministic: the same calls give the same results. A call that throws has changed nothing.
// Left to others: reading and writing the log, the order of records, stream time, and what to do about a record that fails.

import type { Change, Payload, Receiver } from "./change.ts";
import { Clock, type TimeRule } from "./clock.ts";
import type { Context, Flow, Graph } from "./graph.ts";
import type { KeyBytes } from "./key-bytes.ts";
import type { InputRecord, Origin, OutputRecord, ViewRow } from "./ports.ts";
import { State, type StateRow } from "./state.ts";
import type { Rows, Store } from "./store/store.ts";

export interface TopologyOptions {
  /** What `emit` sends of a table: its "net" change over the epoch (default), or "every" change. */
  readonly changes?: "net" | "every" | undefined;
  /** Default "given". */
  readonly time?: TimeRule | undefined;
  /** The latest time that is no mistake by now. Default: any. */
  readonly timeMax?: (() => number) | undefined;
  /** With several shards: the topic for each of `graph.repartitions`, with a partition a shard. */
  readonly repartitionTopic?: ((name: string) => string) | undefined;
  /** Sees the key and value of each output and row of state, and throws if the log would not take them. */
  readonly check?:
    ((record: { readonly key: Payload; readonly value: Payload }) => void) | undefined;
}

export interface Epoch {
  /** In the order in which they arose. */
  readonly outputs: readonly OutputRecord[];
  /** For the changelog: each changed row once. `restoreRow` puts one back. */
  readonly state: readonly StateRow[];
  /** Each changed row once. */
  readonly views: readonly ViewChange[];
  /** How many records came after their windows had closed. */
  readonly late: number;
}

export interface ViewChange {
  readonly view: string;
  /** Names the row within its view. */
  readonly id: KeyBytes;
  /** undefined: deleted, if it was there. */
  readonly row: ViewRow | undefined;
}

/** The nodes from one repartition topic to the next, in the order of the graph; with one shard, all. */
interface Stage {
  readonly onStreamTime: ((now: number) => void)[];
  /** The highest that `advance()` was told in this epoch. */
  streamTime: number;
}

const newStage = (): Stage => ({ onStreamTime: [], streamTime: -Infinity });

export class Topology {
  readonly graph: Graph;
  readonly #options: TopologyOptions;
  readonly #state: State;
  readonly #readers = new Map<string, ((record: InputRecord) => void)[]>();
  readonly #origins = new Map<Flow, Origin>();
  /** The sources that move stream time. */
  readonly #timedOrigins: readonly Origin[];
  /** By topic: the sources that say what time its records have. */
  readonly #timeGivers: ReadonlyMap<string, readonly Origin[]>;
  // These four are in the order of the graph: what a node lets go reaches later nodes before their turn.
  readonly #stages = [newStage()];
  readonly #onWallClock: ((now: number) => void)[] = [];
  readonly #onEpochEnd: (() => void)[] = [];
  /** `owed`: a time for the end of the epoch. */
  readonly #clocks: { readonly clock: Clock; readonly isDeferred: boolean; owed: number }[] = [];
  readonly #held: Map<KeyBytes, unknown>[] = [];
  /** Nodes that hold changes until the epoch ends, and all behind them. */
  readonly #deferred = new Set<Flow>();
  /** Nodes that have a clock, and all whose changes can reach one. */
  readonly #timed = new Set<Flow>();
  #outputs: OutputRecord[] = [];
  #views: ViewChange[] = [];
  #late = 0;
  #isInStep = false;

  /** The store holds the state so far, or gets it by `restoreRow` before the first record. */
  constructor(graph: Graph, store: Store, options: TopologyOptions = {}) {
    this.graph = graph;
    this.#options = options;
    this.#state = new State(store);
    const followers = new Map<Flow, Receiver<never>[]>();
    for (const node of graph.nodes) {
      if (options.repartitionTopic && node.operator.kind === "repartition")
        this.#stages.push(newStage());
      const mine: Receiver<never>[] = [];
      followers.set(node, mine);
      if (node.operator.inputs.some((input) => this.#deferred.has(input))) this.#deferred.add(node);
      const receivers = node.operator.start(this.#contextOf(node), (change) => {
        for (const receive of mine) receive(change as Change<never>);
      });
      node.operator.inputs.forEach((input, at) => followers.get(input)!.push(receivers[at]));
    }
    // The walk of a Set takes in what is added on the way.
    for (const { operator } of this.#timed)
      for (const [at, input] of operator.inputs.entries())
        if (at !== operator.silentInput) this.#timed.add(input);
    this.#timedOrigins = [...this.#origins].flatMap(([node, origin]) =>
      this.#timed.has(node) && node.placement !== "all" ? origin : [],
    );
    const ordering = [...this.#origins.values()].filter(({ timeOf }) => timeOf);
    this.#timeGivers = new Map([...byTopic(ordering), ...byTopic(this.#timedOrigins)]);
  }

  /** The topics to read: those of the sources, and repartition topics. */
  get topics(): string[] {
    return [...this.#readers.keys()];
  }

  /**
   * Those whose records are to move stream time. Not a global table, nor one that is only looked up: a customer who is changed
   * today must not close the windows of last week's orders.
   */
  get timedTopics(): string[] {
    return this.#timedOrigins.map(({ topic }) => topic);
  }

  /**
   * What a record counts for in stream time and in the order of inputs, ms; -1: nothing; null: see Source.timeOf. Of several sources of its topic, those
   * that move stream time decide, and the lowest: a later time would close the other's windows. Throws what a decoder throws.
   */
  timeOf(record: InputRecord): number | null {
    const givers = this.#timeGivers.get(record.topic);
    if (givers === undefined) return record.timestamp;
    let lowest = Infinity;
    for (const { timeOf } of givers) {
      const time = timeOf === undefined ? record.timestamp : timeOf(record);
      if (time === null) return null;
      lowest = Math.min(lowest, time);
    }
    return lowest;
  }

  /** Whether `advance()` has anything to move. */
  get needsStreamTime(): boolean {
    return this.#timed.size > 0;
  }

  /** Whether `punctuate()` has anything to call. */
  get needsWallClock(): boolean {
    return this.#onWallClock.length > 0;
  }

  /** Runs a record through the graph. Throws what a decoder, an encoder or a user's function throws. */
  process(record: InputRecord): void {
    const readers = this.#readers.get(record.topic);
    if (readers === undefined)
      throw new TypeError(`Cannot process a record of ${record.topic}: no step reads that topic`);
    this.#step(() => {
      for (const read of readers) read(record);
    });
  }

  /**
   * Moves stream time (ms) forward, which closes windows; in the stages up to `stageMax`, counted from 0. An earlier time does
   * nothing. Throws as `process()` does.
   */
  advance(streamTime: number, stageMax = this.#stages.length - 1): void {
    if (streamTime <= this.#stages[stageMax].streamTime) return;
    const behind = this.#stages.filter(
      (stage, at) => at <= stageMax && stage.streamTime < streamTime,
    );
    this.#step(() => {
      for (const stage of behind) for (const call of stage.onStreamTime) call(streamTime);
    });
    for (const stage of behind) stage.streamTime = streamTime;
  }

  /** To where each step's clock was last moved, also by what was taken back. For `catchUp()`. */
  get clockTimes(): number[] {
    return this.#clocks.map(({ clock }) => clock.movedTo);
  }

  /** Moves the clocks to the `clockTimes` of a topology of the same graph. Throws as `process()` does. */
  catchUp(times: readonly number[]): void {
    this.#step(() => {
      for (const [at, one] of this.#clocks.entries())
        if (one.isDeferred) one.owed = Math.max(one.owed, times[at]);
        else one.clock.advance(times[at]);
    });
  }

  /** Tells processors the time of day (ms). Throws as `process()` does. */
  punctuate(now: number): void {
    this.#step(() => {
      for (const call of this.#onWallClock) call(now);
    });
  }

  /**
   * Lets go what was held back, and gives the epoch's results. If that throws, the whole epoch is undone; to find the record
   * at fault, run them again in an epoch each.
   */
  endEpoch(): Epoch {
    this.#isInStep = true;
    try {
      for (const call of this.#onEpochEnd) call();
      const state = this.#state.changedRows();
      if (this.#options.check) state.forEach(this.#options.check);
      const epoch = {
        outputs: this.#outputs,
        state,
        views: lastOfEach(this.#views),
        late: this.#late,
      };
      this.#beginEpoch();
      return epoch;
    } catch (error) {
      this.undoEpoch();
      throw error;
    } finally {
      this.#isInStep = false;
    }
  }

  /** Takes back all since the last `endEpoch()`. */
  undoEpoch(): void {
    this.#state.undoEpoch();
    this.#beginEpoch();
  }

  #beginEpoch(): void {
    this.#state.beginEpoch();
    for (const changes of this.#held) changes.clear();
    for (const stage of this.#stages) stage.streamTime = -Infinity;
    this.#outputs = [];
    this.#views = [];
    this.#late = 0;
  }

  #step(work: () => void): void {
    const outputs = this.#outputs.length;
    const views = this.#views.length;
    this.#state.beginStep();
    this.#isInStep = true;
    try {
      work();
    } catch (error) {
      this.#state.undoStep();
      this.#outputs.length = outputs;
      this.#views.length = views;
      throw error;
    } finally {
      this.#isInStep = false;
    }
  }

  #contextOf(node: Flow): Context {
    const { name, operator } = node;
    const { changes = "net", time = "given", timeMax, repartitionTopic, check } = this.#options;
    const isCredible = (at: number): boolean => !(timeMax && at > timeMax());
    return {
      changes,
      time,
      isCredible,
      resultTime: ({ time: own }, stored = own) =>
        stored > own && isCredible(stored) ? stored : own,
      repartitionTopic: operator.kind === "repartition" ? repartitionTopic?.(name) : undefined,
      rows: (part) => this.#state.rows(part === undefined ? name : `${name}/${part}`),
      clock: (onAdvance, part = "time") => {
        const clock = new Clock(this.#state.rows(`${name}/${part}`), time, onAdvance);
        this.#drive(clock, node);
        return clock;
      },
      hold: (release) => this.#hold(release, node),
      onWallClock: (call) => this.#onWallClock.push(call),
      isInStep: () => this.#isInStep,
      late: () => this.#late++,
      read: (origin, read) => {
        const { topic } = origin;
        this.#readers.set(topic, [...(this.#readers.get(topic) ?? []), read]);
        if (operator.inputs.length === 0) this.#origins.set(node, origin);
      },
      write: (record) => {
        check?.(record);
        this.#outputs.push(record);
      },
      show: (view, id, row) => this.#views.push({ view, id, row }),
    };
  }

  /** Behind a node that holds changes, time too waits for the end of the epoch: or a long epoch would make them late. */
  #drive(clock: Clock, node: Flow): void {
    this.#timed.add(node);
    const stage = this.#stages.at(-1)!;
    const own = { clock, isDeferred: this.#deferred.has(node), owed: -Infinity };
    this.#clocks.push(own);
    const advance = (streamTime: number): void =>
      clock.advance(Math.max(streamTime - node.lagMs, own.owed));
    if (own.isDeferred) this.#onEpochEnd.push(() => advance(stage.streamTime));
    else stage.onStreamTime.push(advance);
  }

  #hold<V>(release: Receiver<V>, node: Flow): Pick<Rows<Change<V>>, "get" | "set"> {
    const changes = new Map<KeyBytes, Change<V> | undefined>();
    this.#held.push(changes);
    this.#deferred.add(node);
    this.#onEpochEnd.push(() => {
      for (const change of changes.values()) if (change !== undefined) release(change);
    });
    return {
      get: (key) => changes.get(key),
      set: (key, change) => {
        this.#state.noteWrite(changes, key, changes.get(key));
        changes.set(key, change);
      },
    };
  }
}

const byTopic = (origins: readonly Origin[]) => Map.groupBy(origins, ({ topic }) => topic);

function lastOfEach(changes: readonly ViewChange[]): ViewChange[] {
  return [...new Map(changes.map((change) => [`${change.view}\0${change.id}`, change])).values()];
}
