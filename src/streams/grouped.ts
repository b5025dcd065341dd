// Values in groups, on their way to a table of totals: of a stream, of a stream in windows, of a table, of several streams.

import { aggregate, type Aggregator } from "../dataflow/aggregate.ts";
import type { Flow, Named } from "../dataflow/graph.ts";
import { mapValues, merge } from "../dataflow/map.ts";
import { window, type Windows } from "../dataflow/window.ts";
import { synchronous } from "../synchronous.ts";
import {
  check,
  count,
  reducing,
  sideBySide,
  type Aggregate,
  type Aggregates,
  type Results,
} from "./aggregates.ts";
import { msOf, type Duration } from "./duration.ts";
import type { Windowed } from "./serde.ts";
import { Table } from "./table.ts";
import type { Pipe } from "./topics.ts";

export type WindowOptions = {
  /** How long after its end a window still takes records that come out of order. Later ones are left out. */
  readonly grace: Duration;
} & (
  | {
      /** Tumbling windows, one behind the other, counted from 1970 in UTC. */
      readonly size: Duration;
      /** Hopping windows: a new one starts so often. */
      readonly every?: Duration;
    }
  | {
      /** A window for each set of records that are at most so far apart. */
      readonly sliding: Duration;
    }
  | {
      /** Sessions: each ends when its key has been quiet for longer than this. */
      readonly gap: Duration;
    }
);

/** What can be folded. Each method gives a table with a row for each group. */
export abstract class Groups<K, V> {
  /**
   * By one aggregate, or by an object of several, whose results then stand side by side. Throws TypeError if one lacks `remove`
   * over a table, or `merge` over sessions.
   */
  aggregate<T, R = T, A extends Aggregates<V> = Aggregates<V>>(
    given: Aggregate<V, T, R> | (A & Aggregates<V>),
    options: Named = {},
  ): Table<K, string extends keyof A ? NonNullable<R> : Results<A>> {
    const isOne = typeof given.add === "function";
    const one = isOne ? (given as Aggregate<V, unknown>) : sideBySide(given as Aggregates<V>);
    return this.fold(one, options) as Table<K, never>;
  }

  count(options?: Named): Table<K, number> {
    return this.aggregate(count(), options);
  }

  protected abstract fold(aggregate: Aggregate<V, unknown>, options: Named): Table<K, unknown>;
}

export class WindowedStream<K, V> extends Groups<K, V> {
  readonly pipe: Pipe<unknown>;
  readonly #windows: Windows | undefined;

  constructor(pipe: Pipe<unknown>, windows?: Windows) {
    super();
    this.pipe = pipe;
    this.#windows = windows;
  }

  /** The first value is the first total. */
  reduce(add: (total: V, value: V) => V | null, options?: Named): Table<K, NonNullable<V>> {
    return this.aggregate(reducing(add), options);
  }

  protected fold(given: Aggregate<V, unknown>, options: Named): Table<K, unknown> {
    const { flow } = this.pipe;
    const spec = { ...aggregatorOf(given), ...options };
    const totals = this.#windows
      ? { flow: window(flow, this.#windows, spec), keySerde: undefined }
      : { flow: aggregate(flow, spec) };
    return tableOf({ ...this.pipe, ...totals }, given);
  }
}

export class GroupedStream<K, V> extends WindowedStream<K, V> {
  /** Groups by time too. Throws RangeError for a span that is none. */
  window(options: WindowOptions): WindowedStream<Windowed<K>, V> {
    return new WindowedStream(this.pipe, windowsOf(options));
  }

  /** Begins one total that several streams add to, each in its own way. */
  cogroup<T>(add: (total: T, value: V) => T): Cogroup<K, T> {
    return new Cogroup([{ pipe: this.pipe, add }]);
  }
}

export class GroupedTable<K, V> extends Groups<K, V> {
  readonly #pipe: Pipe<unknown>;

  constructor(pipe: Pipe<unknown>) {
    super();
    this.#pipe = pipe;
  }

  reduce(
    add: (total: V, value: V) => V | null,
    remove: (total: V, value: V) => V | null,
    options?: Named,
  ): Table<K, NonNullable<V>> {
    return this.aggregate(reducing(add, remove), options);
  }

  protected fold(given: Aggregate<V, unknown>, options: Named): Table<K, unknown> {
    const chosen = given.overTable ?? given;
    if (chosen.remove === undefined)
      throw new TypeError("Cannot aggregate a table: the aggregate must be able to remove a value");
    const flow = aggregate(this.#pipe.flow, {
      ...aggregatorOf(chosen),
      check: (value) => chosen[check]?.(value as V),
      ...options,
    });
    return tableOf({ ...this.#pipe, flow }, chosen);
  }
}

interface Member<T> {
  readonly pipe: Pipe<unknown>;
  add(total: T, value: unknown): T;
}

export class Cogroup<K, T> {
  readonly #members: readonly Member<T>[];
  readonly #windows: Windows | undefined;

  constructor(members: readonly Member<T>[], windows?: Windows) {
    this.#members = members;
    this.#windows = windows;
  }

  cogroup<V>(other: GroupedStream<K, V>, add: (total: T, value: V) => T): Cogroup<K, T> {
    return new Cogroup([...this.#members, { pipe: other.pipe, add }]);
  }

  window(options: WindowOptions): Omit<Cogroup<Windowed<K>, T>, "cogroup" | "window"> {
    return new Cogroup(this.#members, windowsOf(options));
  }

  aggregate(
    total: Pick<Aggregate<never, T>, "init" | "merge">,
    options?: Named,
  ): Table<K, NonNullable<T>> {
    const members = this.#members;
    const tagged = members.map(({ pipe }, index) =>
      mapValues(pipe.flow, (value) => [index, value]),
    );
    const all = new WindowedStream<K, [number, unknown]>(
      { ...members[0].pipe, flow: merge(tagged) },
      this.#windows,
    );
    const add = (sum: T, [index, value]: [number, unknown]): T => members[index].add(sum, value);
    return all.aggregate<T>({ ...total, add }, options);
  }
}

/** The core shares totals between `before`, `after` and undo, so an app's functions get copies. */
function aggregatorOf<V>(given: Aggregate<V, unknown>): Aggregator<unknown, unknown> {
  const own = (total: unknown): unknown =>
    given.pure || total === null || typeof total !== "object" ? total : structuredClone(total);
  return {
    init: () => synchronous(given.init()),
    add: (total, value) => synchronous(given.add(own(total), value as V)) ?? undefined,
    remove:
      given.remove &&
      ((total, value) => synchronous(given.remove!(own(total), value as V)) ?? undefined),
    merge: given.merge && ((earlier, later) => synchronous(given.merge!(own(earlier), own(later)))),
  };
}

function tableOf<K>(totals: Pipe<unknown>, given: Aggregate<never, unknown>): Table<K, unknown> {
  if (given.result === undefined) return new Table(totals);
  const flow: Flow = mapValues(
    totals.flow,
    (total) => synchronous(given.result!(total)) ?? undefined,
  );
  return new Table({ ...totals, flow });
}

function windowsOf(options: WindowOptions): Windows {
  const graceMs = msOf(options.grace, "grace");
  if ("gap" in options) return { type: "session", gapMs: msOf(options.gap, "gap"), graceMs };
  if ("sliding" in options)
    return { type: "sliding", sizeMs: msOf(options.sliding, "sliding"), graceMs };
  const sizeMs = msOf(options.size, "size");
  if (options.every === undefined) return { type: "tumbling", sizeMs, graceMs };
  return { type: "hopping", sizeMs, advanceMs: msOf(options.every, "every"), graceMs };
}
