// Runs an app without a broker, in virtual time: for tests.
//
//   const test = drive(shop);
//   test.pipe("orders", { country: "NZ", total: 12 }, { key: "o-1" });
//   expect(test.read("orders-by-country")).toMatchObject([{ key: "NZ", value: 1 }]);
//
// Promise: the operators, serdes and epochs of production, and stricter than it: what goes into state is frozen and must be plain
// data, so a function that alters its input, or state that would not survive a restart, fails here. What a function throws comes
// out of the call that caused it, and that epoch is undone.

import type { Header } from "../dataflow/change.ts";
import type { OutputRecord, ViewRow } from "../dataflow/ports.ts";
import { restoreRow, type StateRow } from "../dataflow/state.ts";
import { MemoryStore } from "../dataflow/store/memory.ts";
import { strict } from "../dataflow/store/strict.ts";
import { Topology, type TopologyOptions } from "../dataflow/topology.ts";
import type { App } from "./app.ts";
import { msOf, type Duration } from "./duration.ts";
import { checked, decoded, encoded, keyOf, type Serdes } from "./topics.ts";

export interface DriveOptions extends Pick<TopologyOptions, "changes"> {
  /** "highest": each step keeps its own stream time, as in Kafka Streams. Default: one for all, the highest so far. */
  readonly time?: "highest";
  /** The virtual time at first, in ms since the Unix epoch. Default 0. */
  readonly start?: number;
}

export interface PipeOptions {
  readonly key?: unknown;
  /** ms since the Unix epoch. Default: the virtual time. A later one moves that forward. */
  readonly time?: number;
  readonly headers?: readonly Header[];
}

export interface DrivenRecord {
  /** Read by the topic's key serde; one that nobody named gives text. */
  readonly key: unknown;
  readonly value: unknown;
  readonly time: number;
  readonly headers?: readonly Header[];
}

export function drive(app: App, options: DriveOptions = {}): Driver {
  return new Driver(app, options);
}

/** Records that one call may feed back into the app, before it is taken for a loop without end. */
const feedbackMax = 100_000;

export class Driver {
  readonly #app: App;
  readonly #options: DriveOptions;
  readonly #changelog: StateRow[] = [];
  readonly #unread = new Map<string, OutputRecord[]>();
  readonly #views = new Map<string, Map<string, ViewRow>>();
  #topology: Topology;
  #now: number;
  #offset = 0;
  #late = 0;
  #isInEpoch = false;

  constructor(app: App, options: DriveOptions) {
    this.#app = app;
    this.#options = options;
    this.#now = options.start ?? 0;
    const { serdes, outputs } = app.topics;
    for (const serde of serdes) serde.schemas?.doWithout();
    for (const topic of outputs.keys()) this.#unread.set(topic, []);
    for (const { name } of app.graph.views) this.#views.set(name, new Map());
    this.#topology = this.#restored();
    this.epoch(() => this.#topology.punctuate(this.#now));
  }

  /** The virtual time, in ms since the Unix epoch. */
  get now(): number {
    return this.#now;
  }

  /** How many records came after their windows had closed. */
  get late(): number {
    return this.#late;
  }

  /** One record, in an epoch of its own unless `epoch()` is running. null is a tombstone. */
  pipe(topic: string, value: unknown, { key, time = this.#now, headers }: PipeOptions = {}): this {
    const serdes = found(this.#app.topics.inputs, topic, "topic that it reads");
    const record = {
      topic,
      key: encoded(serdes.key, key),
      value: encoded(serdes.value, value),
      headers,
    };
    return this.epoch(() => {
      this.#process({ ...record, timestamp: checked(time) });
      this.#now = Math.max(this.#now, time);
    });
  }

  /** All that `work` pipes is one epoch, as records that come together are: only net changes come out. */
  epoch(work: () => void): this {
    if (this.#isInEpoch) work();
    else this.#settle(work);
    return this;
  }

  /** Lets time pass: the time of day, and stream time too, which in production only records move. Windows close. */
  advance(duration: Duration): this {
    const now = this.#now + msOf(duration, "duration");
    return this.epoch(() => {
      this.#topology.advance(now);
      this.#topology.punctuate(now);
      this.#now = now;
    });
  }

  /** What the app wrote to a topic since the last `read` of it. */
  read(topic: string): DrivenRecord[] {
    const serdes = found(this.#app.topics.outputs, topic, "topic that it writes");
    return this.#unread
      .get(topic)!
      .splice(0)
      .map((record) => recordOf(record, serdes));
  }

  /** A view's rows as they are now, in the order of their keys' bytes. */
  view(name: string): { key: unknown; value: unknown }[] {
    const rows = [...found(this.#views, name, "view")].sort(([a], [b]) => (a < b ? -1 : 1));
    return rows.map(([, row]) => ({ key: keyOf(row), value: row.value }));
  }

  /** As after a crash: all is forgotten but the changelog. */
  restart(): this {
    this.#topology = this.#restored();
    return this;
  }

  #restored(): Topology {
    const store = strict(new MemoryStore());
    for (const row of this.#changelog) restoreRow(store, row);
    return new Topology(this.#app.graph, store, this.#options);
  }

  /** Runs an epoch, and one for each record that the app then has written to a topic that it reads. */
  #settle(work: () => void): void {
    const feedback = this.#commit(work);
    for (const record of feedback) {
      if (feedback.length > feedbackMax)
        throw new RangeError(
          `The app feeds itself without end: more than ${feedbackMax} records through ${record.topic}`,
        );
      feedback.push(...this.#commit(() => this.#process(record)));
    }
  }

  #commit(work: () => void): OutputRecord[] {
    this.#isInEpoch = true;
    try {
      work();
    } catch (error) {
      this.#topology.undoEpoch();
      throw error;
    } finally {
      this.#isInEpoch = false;
    }
    const { outputs, state, views, late } = this.#topology.endEpoch();
    for (const row of state) this.#changelog.push(row);
    for (const record of outputs) this.#unread.get(record.topic)!.push(record);
    for (const { view, id, row } of views)
      if (row === undefined) this.#views.get(view)!.delete(id);
      else this.#views.get(view)!.set(id, row);
    this.#late += late;
    return outputs.filter(({ topic }) => this.#app.topics.inputs.has(topic));
  }

  #process(written: OutputRecord): void {
    const record = {
      ...written,
      partition: 0,
      offset: this.#offset++,
      headers: written.headers ?? [],
    };
    if (this.#options.time !== "highest" && this.#topology.timedTopics.includes(record.topic))
      this.#topology.advance(this.#topology.timeOf(record) ?? -1);
    this.#topology.process(record);
  }
}

function recordOf({ key, value, timestamp, headers }: OutputRecord, serdes: Serdes): DrivenRecord {
  return {
    key: decoded(serdes.key, key),
    value: decoded(serdes.value, value),
    time: timestamp,
    ...(headers && { headers }),
  };
}

function found<T>(known: ReadonlyMap<string, T>, name: string, what: string): T {
  if (known.has(name)) return known.get(name)!;
  throw new TypeError(
    `The app has no ${what} named "${name}", only: ${[...known.keys()].join(", ") || "none"}`,
  );
}
