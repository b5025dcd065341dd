// An app: the topics that it reads, and all that it computes from them.
//
//   const shop = app("shop");
//   const orders = shop.stream("orders", { value: json<Order>() });
//   orders.groupBy((order) => order.country).count().to("orders-by-country");
//
// Calls only describe; nothing is read or written until the app is run, or driven by a test (drive.ts).

import type { Graph } from "../dataflow/graph.ts";
import { filter } from "../dataflow/map.ts";
import { toTable } from "../dataflow/to-table.ts";
import type { RunOptions } from "./runtime/run-options.ts";
import { Stream } from "./stream.ts";
import { Table } from "./table.ts";
import { Topics, type ReadOptions } from "./topics.ts";

/** `name`: 1 to 100 letters, digits, `.`, `_` and `-`. The app's state and positions are kept under it. Throws TypeError. */
export function app(name: string): App {
  return new App(name);
}

let taker: ((app: App, options: RunOptions) => void) | null = null;

/** @internal For who loads a deployed app: from now on `run()` only calls back. null: apps run as usual again. */
export function takeNextRun(take: typeof taker): void {
  taker = take;
}

export class App {
  readonly name: string;
  readonly topics = new Topics();

  constructor(name: string) {
    if (!/^[\w.-]{1,100}$/.test(name))
      throw new TypeError(
        `Cannot name an app "${name}": use 1 to 100 letters, digits, ".", "_" and "-"`,
      );
    this.name = name;
  }

  get graph(): Graph {
    return this.topics.graph;
  }

  /** A topic's records, each a fact of its own (KStream). Those without a value are left out, unless `tombstones` asks for them. */
  stream<K = string, V = unknown>(
    topic: string,
    options: ReadOptions<K, V> & { readonly tombstones: true },
  ): Stream<K | null, V | null>;
  stream<K = string, V = unknown>(topic: string, options?: ReadOptions<K, V>): Stream<K | null, V>;
  stream<K, V>(topic: string, options: ReadOptions<K, V> & { tombstones?: boolean } = {}): unknown {
    const pipe = this.topics.read(topic, options);
    return new Stream(options.tombstones ? pipe : { ...pipe, flow: filter(pipe.flow, () => true) });
  }

  /** The last value of each key of a topic (KTable). A record without a value deletes its key; one without a key is left out. */
  table<K = string, V = unknown>(topic: string, options: ReadOptions<K, V> = {}): Table<K, V> {
    return this.#table(topic, options);
  }

  /** A table that is read to its end before other input, and that every shard has whole (GlobalKTable). */
  globalTable<K = string, V = unknown>(
    topic: string,
    options: ReadOptions<K, V> = {},
  ): Table<K, V> {
    return this.#table(topic, { ...options, global: true });
  }

  /** A line for each step: its name, what it does, whether it keeps state, and where its input comes from. */
  describe(): string {
    return this.graph.describe();
  }

  /**
   * Runs the app against a cluster, exactly once, until `signal` or SIGINT stops it. Further processes with the same app stand by,
   * or share its shards. It waits out a cluster that is away. Rejects with TypeError for wrong options, or with an error whose
   * `code` is record_failed, state_mismatch, input_changed, view_name_taken, or a refusal of the cluster that will not pass.
   */
  async run(options: RunOptions = {}): Promise<void> {
    if (taker === null) return await (await import("./runtime/run-app.ts")).runApp(this, options);
    taker(this, options);
    await new Promise(() => undefined);
  }

  #table<K, V>(topic: string, options: ReadOptions<K, V> & { global?: boolean }): Table<K, V> {
    const pipe = this.topics.read(topic, { ...options, name: undefined });
    return new Table({ ...pipe, flow: toTable(pipe.flow, { name: options.name }) });
  }
}
