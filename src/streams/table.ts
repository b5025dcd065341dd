// A table (KTable): a value for each key, which changes. Every method adds a step and gives what leaves it.
//
// Functions get the value first, then the key. They alter neither, and give the same for the same row whenever they are asked: to
// take back a row's old result, they are called with its old value again. A result of null is no row.

import type { Change, Key } from "../dataflow/change.ts";
import { emit } from "../dataflow/emit.ts";
import type { Flow, Named } from "../dataflow/graph.ts";
import { joinForeign } from "../dataflow/join-foreign.ts";
import { joinTables } from "../dataflow/join-tables.ts";
import type { Join, JoinType } from "../dataflow/join.ts";
import { filter, groupBy, map, mapValues } from "../dataflow/map.ts";
import { view } from "../dataflow/ports.ts";
import { synchronous } from "../synchronous.ts";
import { msOf, type Duration } from "./duration.ts";
import { GroupedTable } from "./grouped.ts";
import { Stream } from "./stream.ts";
import { keyOf, type Pipe, type WriteOptions } from "./topics.ts";

export type Joiner<L, R, K, W> = (left: L, right: R, key: K) => W;

export interface ChangesOptions {
  /** "net": a row's last value in each epoch. "every": also those in between. Default: as the app is run, "net". */
  readonly changes?: "net" | "every";
}

export interface ViewOptions<V> {
  /** Members of the value to make an index on, each alone or several together. */
  readonly index?: readonly (Member<V> | readonly Member<V>[])[];
  /** How long after its end a window's row stays. Default: for ever. */
  readonly retention?: Duration;
}

type Member<V> = V extends object ? keyof V & string : "value";
type Some<T> = NonNullable<T>;

export class Table<K, V> {
  readonly pipe: Pipe<unknown>;

  constructor(pipe: Pipe<unknown>) {
    this.pipe = pipe;
  }

  /** A row that stops matching is deleted. */
  filter<W extends V>(matches: (value: V, key: K) => value is W, options?: Named): Table<K, W>;
  filter(matches: (value: V, key: K) => boolean, options?: Named): Table<K, V>;
  filter(matches: (value: V, key: K) => boolean, options?: Named): Table<K, V> {
    return this.#then(filter(this.pipe.flow, ofRow(matches), options));
  }

  mapValues<W>(to: (value: V, key: K) => W, options?: Named): Table<K, Some<W>> {
    const mapped = ofRow((value: V, key: K) => to(value, key) ?? undefined);
    return this.#then(mapValues(this.pipe.flow, mapped, options));
  }

  /** A row that changes leaves its old group and enters its new one. null is no group. */
  groupBy<J>(groupOf: (value: V, key: K) => J, options?: Named): GroupedTable<Some<J>, V> {
    const flow = groupBy(this.pipe.flow, ofRow(groupOf), options);
    return new GroupedTable({ ...this.pipe, flow, keySerde: undefined });
  }

  /** With the other table's row that this one names (a foreign key). A change of either row changes the result. */
  join<J, R, W>(
    other: Table<J, R>,
    foreignKey: (value: V, key: K) => NoInfer<J> | null | undefined,
    join: Joiner<V, R, K, W>,
    options?: Named,
  ): Table<K, Some<W>>;
  /** With the other table's row of the same key. */
  join<R, W>(other: Table<K, R>, join: Joiner<V, R, K, W>, options?: Named): Table<K, Some<W>>;
  join(other: Joinable, ...rest: unknown[]): unknown {
    return this.#join("inner", other, rest);
  }

  /** As `join`; a row without a partner is joined with null. */
  leftJoin<J, R, W>(
    other: Table<J, R>,
    foreignKey: (value: V, key: K) => NoInfer<J> | null | undefined,
    join: Joiner<V, R | null, K, W>,
    options?: Named,
  ): Table<K, Some<W>>;
  leftJoin<R, W>(
    other: Table<K, R>,
    join: Joiner<V, R | null, K, W>,
    options?: Named,
  ): Table<K, Some<W>>;
  leftJoin(other: Joinable, ...rest: unknown[]): unknown {
    return this.#join("left", other, rest);
  }

  /** As `leftJoin`, for the rows of both tables. */
  outerJoin<R, W>(
    other: Table<K, R>,
    join: Joiner<V | null, R | null, K, W>,
    options?: Named,
  ): Table<K, Some<W>> {
    const spec = { ...options, type: "outer", join: joinerOf(join) } as const;
    return this.#then(joinTables(this.byWholeKey(), other.byWholeKey(), spec));
  }

  /**
   * Holds changes back: each window's until it has closed, so that it gives one final result; or with `for`, each row's until
   * stream time is so far past the first of them. Throws TypeError without `for` on a table that has no windows.
   */
  suppress(options: Named & { readonly for?: Duration } = {}): Table<K, V> {
    const when = options.for === undefined ? "final" : { waitMs: msOf(options.for, "for") };
    return this.#then(emit(this.pipe.flow, { name: options.name, when }));
  }

  /** A record for each change; null for a row that was deleted. */
  toStream({ name, changes }: Named & ChangesOptions = {}): Stream<K, V | null> {
    const flow = map(
      emit(this.pipe.flow, { when: changes }),
      (change, send) => send(withWholeKey(change, undefined)),
      { name, kind: "toStream", rekeys: this.#hasWindows, closing: null },
    );
    return new Stream({ ...this.pipe, flow });
  }

  /** Writes each change; a tombstone for a row that was deleted. A missing topic is made compacted, unless the table has windows. */
  to(topic: string, options: WriteOptions<K, V | null> & ChangesOptions = {}): void {
    const flow = emit(this.pipe.flow, { when: options.changes });
    const isCompacted = !this.#hasWindows;
    this.pipe.topics.write(topic, { ...this.pipe, flow }, { ...options, isCompacted });
  }

  /** Keeps the table where SQL can ask it and browsers can watch it. Throws TypeError for `retention` without windows. */
  view(name: string, { index, retention }: ViewOptions<V> = {}): void {
    if (retention !== undefined && !this.#hasWindows)
      throw new TypeError(`Cannot give the view ${name} a retention: its table must have windows`);
    const retentionMs = retention === undefined ? undefined : msOf(retention, "retention");
    view(emit(this.pipe.flow, { when: "net" }), { name, index, retentionMs });
  }

  /** For joins: the flow with keys as an app's functions see them, so that a window is part of the key. */
  byWholeKey(): Flow {
    if (!this.#hasWindows) return this.pipe.flow;
    return map(this.pipe.flow, (change, send) => send(withWholeKey(change, change.before)), {
      rekeys: true,
    });
  }

  get #hasWindows(): boolean {
    return this.pipe.flow.closing !== null;
  }

  #join(type: Exclude<JoinType, "outer">, other: Joinable, rest: unknown[]): Table<K, unknown> {
    const foreignKey =
      typeof rest[1] === "function" ? (rest.shift() as (value: V, key: K) => Key) : null;
    const [joiner, options] = rest as [Joiner<never, never, never, unknown>, Named | undefined];
    const spec = { ...options, type, join: joinerOf(joiner) };
    const sides = [this.byWholeKey(), other.byWholeKey()] as const;
    if (foreignKey === null) return this.#then(joinTables(...sides, spec));
    return this.#then(joinForeign(...sides, { ...spec, foreignKey: ofRow(foreignKey) }));
  }

  #then<W>(flow: Flow): Table<K, W> {
    return new Table({ ...this.pipe, flow });
  }
}

interface Joinable {
  byWholeKey(): Flow;
}

/** An app's joiner as the core calls it: here nothing is null, there undefined. */
export function joinerOf(
  joiner: Joiner<never, never, never, unknown>,
): Join<unknown, unknown, unknown>["join"] {
  const join = joiner as Joiner<unknown, unknown, unknown, unknown>;
  return (left, right, { key }) => synchronous(join(left ?? null, right ?? null, key)) ?? undefined;
}

function withWholeKey(change: Change, before: unknown): Change {
  const { after, time, headers } = change;
  return { key: keyOf(change), before, after, time, window: undefined, headers };
}

/** An app's function of value and key as the core calls it. */
function ofRow<T>(call: (value: never, key: never) => T): (value: unknown, change: Change) => T {
  return (value, change) => synchronous(call(value as never, keyOf(change) as never));
}
