// A stream (KStream): records, each a fact of its own. Every method adds a step and gives what leaves it.
//
// Functions get the value first, then the key. They are synchronous and alter neither. A record may run through them again after
// a crash, though its results count once.

import type { Change, Key } from "../dataflow/change.ts";
import type { Flow, Named } from "../dataflow/graph.ts";
import type { JoinType } from "../dataflow/join.ts";
import { joinStreams } from "../dataflow/join-streams.ts";
import { lookup } from "../dataflow/lookup.ts";
import { groupBy, map, merge, type MapOptions } from "../dataflow/map.ts";
import { repartition } from "../dataflow/repartition.ts";
import { toTable } from "../dataflow/to-table.ts";
import { synchronous } from "../synchronous.ts";
import { msOf, type Duration } from "./duration.ts";
import { GroupedStream } from "./grouped.ts";
import { processorOf, type Processor } from "./processor.ts";
import { joinerOf, Table, type Joiner } from "./table.ts";
import type { Pipe, WriteOptions } from "./topics.ts";

/** How far apart in time two records may lie: `within` either way, or the other `before` and `after` this one. */
export type JoinWindow = Named & {
  /** How long to wait for records that come out of order. */
  readonly grace: Duration;
} & ({ readonly within: Duration } | { readonly before: Duration; readonly after: Duration });

type Some<T> = NonNullable<T>;
type Send = (key: Key, value: unknown) => void;

export class Stream<K, V> {
  readonly pipe: Pipe<unknown>;

  constructor(pipe: Pipe<unknown>) {
    this.pipe = pipe;
  }

  filter<W extends V>(matches: (value: V, key: K) => value is W, options?: Named): Stream<K, W>;
  filter(matches: (value: V, key: K) => boolean, options?: Named): Stream<K, V>;
  filter(matches: (value: V, key: K) => boolean, options?: Named): Stream<K, V> {
    return this.#step({ ...options, kind: "filter" }, (value, key, send) => {
      if (synchronous(matches(value, key))) send(key, value);
    });
  }

  mapValues<W>(to: (value: V, key: K) => W, options?: Named): Stream<K, W> {
    return this.#step({ ...options, kind: "mapValues" }, (value, key, send) =>
      send(key, to(value, key)),
    );
  }

  flatMapValues<W>(to: (value: V, key: K) => Iterable<W>, options?: Named): Stream<K, W> {
    return this.#step({ ...options, kind: "flatMapValues" }, (value, key, send) => {
      for (const next of synchronous(to(value, key))) send(key, next);
    });
  }

  selectKey<J>(keyOf: (value: V, key: K) => J, options?: Named): Stream<J, V> {
    return this.#step({ ...options, kind: "selectKey", rekeys: true }, (value, key, send) =>
      send(keyOf(value, key), value),
    );
  }

  map<J, W>(to: (value: V, key: K) => readonly [key: J, value: W], options?: Named): Stream<J, W> {
    return this.#step({ ...options, rekeys: true }, (value, key, send) =>
      send(...synchronous(to(value, key))),
    );
  }

  flatMap<J, W>(
    to: (value: V, key: K) => Iterable<readonly [key: J, value: W]>,
    options?: Named,
  ): Stream<J, W> {
    return this.#step({ ...options, kind: "flatMap", rekeys: true }, (value, key, send) => {
      for (const next of synchronous(to(value, key))) send(...next);
    });
  }

  /** Looks at each record, for logs and counters: at least once. Also Kafka's `foreach`. */
  peek(look: (value: V, key: K) => void, options?: Named): Stream<K, V> {
    return this.#step({ ...options, kind: "peek" }, (value, key, send) => {
      look(value, key);
      send(key, value);
    });
  }

  /** Each record goes to the first branch that it matches, or to `rest`. */
  split<Name extends string>(
    branches: Record<Name, (value: V, key: K) => boolean>,
    options?: Named,
  ): Record<Name | "rest", Stream<K, V>> {
    if ("rest" in branches)
      throw new TypeError('Cannot name a branch "rest": it takes what no branch matches');
    const names = Object.keys(branches) as Name[];
    const sorted = this.#step<K, readonly [string, V]>(
      { ...options, kind: "split" },
      (value, key, send) =>
        send(key, [names.find((name) => synchronous(branches[name](value, key))) ?? "rest", value]),
    );
    const branch = (name: string): Stream<K, V> =>
      sorted.#step({ kind: "branch" }, ([its, value], key, send) => {
        if (its === name) send(key, value);
      });
    const streams = [...names, "rest"].map((name) => [name, branch(name)]);
    return Object.fromEntries(streams) as Record<Name | "rest", Stream<K, V>>;
  }

  merge<J, W>(other: Stream<J, W>, options?: Named): Stream<K | J, V | W> {
    return this.#then(merge([this.pipe.flow, other.pipe.flow], options));
  }

  /** With several shards, sends each record to that of its key. Steps that need this do it by themselves. */
  repartition(options?: Named): Stream<K, V> {
    return this.#then(repartition(this.pipe.flow, options));
  }

  /** A step of your own, with stores and punctuation. */
  process<J = K, W = V>(processor: Processor<K, V, J, W>, options?: Named): Stream<J, W> {
    const flow = processorOf(this.pipe.flow, processor, options);
    return new Stream({ ...this.pipe, flow, keySerde: undefined });
  }

  /** Records without a key or a value belong to no group. */
  groupByKey(): GroupedStream<Some<K>, Some<V>> {
    return new GroupedStream(this.pipe);
  }

  groupBy<J>(
    groupOf: (value: Some<V>, key: K) => J,
    options?: Named,
  ): GroupedStream<Some<J>, Some<V>> {
    const flow = groupBy(
      this.pipe.flow,
      (value, { key }) => synchronous(groupOf(value as Some<V>, key as K)),
      options,
    );
    return new GroupedStream({ ...this.pipe, flow, keySerde: undefined });
  }

  /** The last value of each key; null deletes. */
  toTable(options?: Named): Table<Some<K>, Some<V>> {
    return new Table({ ...this.pipe, flow: toTable(this.pipe.flow, options) });
  }

  /** With the table's row that the record names, as it is at that moment. */
  join<J, R, W>(
    table: Table<J, R>,
    keyOf: (value: Some<V>, key: K) => NoInfer<J> | null | undefined,
    join: Joiner<Some<V>, R, K, W>,
    options?: Named,
  ): Stream<K, W>;
  /** With a table's row of the same key, as it is at that moment. */
  join<R, W>(
    table: Table<Some<K>, R>,
    join: Joiner<Some<V>, R, K, W>,
    options?: Named,
  ): Stream<K, W>;
  /** With each record of another stream that has the same key and is near in time. */
  join<R, W>(
    other: Stream<K | null, R>,
    join: Joiner<Some<V>, Some<R>, K, W>,
    window: JoinWindow,
  ): Stream<K, W>;
  join(other: Joinable, ...rest: unknown[]): Stream<K, unknown> {
    return this.#join("inner", other, rest);
  }

  /** As `join`; a record without a partner is joined with null. Between streams that is known when window and grace have passed. */
  leftJoin<J, R, W>(
    table: Table<J, R>,
    keyOf: (value: Some<V>, key: K) => NoInfer<J> | null | undefined,
    join: Joiner<Some<V>, R | null, K, W>,
    options?: Named,
  ): Stream<K, W>;
  leftJoin<R, W>(
    table: Table<Some<K>, R>,
    join: Joiner<Some<V>, R | null, K, W>,
    options?: Named,
  ): Stream<K, W>;
  leftJoin<R, W>(
    other: Stream<K | null, R>,
    join: Joiner<Some<V>, R | null, K, W>,
    window: JoinWindow,
  ): Stream<K, W>;
  leftJoin(other: Joinable, ...rest: unknown[]): Stream<K, unknown> {
    return this.#join("left", other, rest);
  }

  /** As `leftJoin`, for the records of both streams. */
  outerJoin<R, W>(
    other: Stream<K | null, R>,
    join: Joiner<V | null, R | null, K, W>,
    window: JoinWindow,
  ): Stream<K, W> {
    return this.#join("outer", other, [join, window]) as Stream<K, W>;
  }

  to(topic: string, options: WriteOptions<K, V> = {}): void {
    this.pipe.topics.write(topic, this.pipe, options);
  }

  #join(type: JoinType, other: Joinable, rest: unknown[]): Stream<K, unknown> {
    const keyOf =
      typeof rest[1] === "function" ? (rest.shift() as (value: unknown, key: Key) => Key) : null;
    const [joiner, options] = rest as [
      Joiner<never, never, never, unknown>,
      JoinWindow | undefined,
    ];
    const spec = { type, name: options?.name, join: joinerOf(joiner) };
    if (!(other instanceof Table))
      return this.#then(
        joinStreams(this.pipe.flow, other.pipe.flow, { ...spec, ...spansOf(options) }),
      );
    if (type === "outer") throw new TypeError("Cannot make an outer join of a stream with a table");
    const named = keyOf && {
      keyOf: (value: unknown, { key }: Change) => synchronous(keyOf(value, key)),
    };
    return this.#then(lookup(this.pipe.flow, other.byWholeKey(), { ...spec, ...named, type }));
  }

  #step<J, W>(options: MapOptions, step: (value: V, key: K, send: Send) => void): Stream<J, W> {
    const flow = map(
      this.pipe.flow,
      ({ key, after, time, headers }, send) =>
        step((after ?? null) as V, key as K, (key, value) =>
          send({
            key: synchronous(key) ?? null,
            before: undefined,
            after: synchronous(value) ?? undefined,
            time,
            window: undefined,
            headers,
          }),
        ),
      options,
    );
    return new Stream({ ...this.pipe, flow, ...(options.rekeys && { keySerde: undefined }) });
  }

  #then<J, W>(flow: Flow): Stream<J, W> {
    return new Stream({ ...this.pipe, flow });
  }
}

/** A stream or a table. */
interface Joinable {
  readonly pipe: Pipe<unknown>;
}

function spansOf(
  window: JoinWindow | undefined,
): Record<"beforeMs" | "afterMs" | "graceMs", number> {
  if (window === undefined)
    throw new TypeError(
      'Cannot join two streams without a window, such as { within: "5 min", grace: "1 min" }',
    );
  const { before, after } =
    "within" in window ? { before: window.within, after: window.within } : window;
  return {
    beforeMs: msOf(before, "before"),
    afterMs: msOf(after, "after"),
    graceMs: msOf(window.grace, "grace"),
  };
}
