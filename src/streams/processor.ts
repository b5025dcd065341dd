// A step of one's own, with stores and punctuation: Kafka's Processor API.
//
//   payments.process(({ store, forward }) => {
//     const seen = store<string, true>("seen");
//     return (record) => {
//       if (!seen.get(record.value.id)) forward(record);
//       seen.set(record.value.id, true);
//     };
//   });
//
// Promise: what lies in a store is committed with the results, restored with them, and put back when a function throws. What lies
// in a variable is not.

import type { Change, Header, Receiver } from "../dataflow/change.ts";
import type { Context, Flow, Named } from "../dataflow/graph.ts";
import { keyBytes } from "../dataflow/key-bytes.ts";
import { byKey } from "../dataflow/repartition.ts";
import type { Rows } from "../dataflow/store/store.ts";
import { synchronous } from "../synchronous.ts";
import { msOf, type Duration } from "./duration.ts";
import { checked } from "./topics.ts";

/** Called at each start of the app: it opens stores and schedules punctuation, and gives what is to take each record. */
export type Processor<K, V, J, W> = (
  context: ProcessorContext<J, W>,
) => (record: StreamRecord<K, V>) => void;

export interface StreamRecord<K, V> {
  readonly key: K;
  readonly value: V;
  /** Whole ms since the Unix epoch. */
  readonly time: number;
  readonly headers?: readonly Header[] | undefined;
}

export interface ProcessorContext<J, W> {
  readonly forward: (record: StreamRecord<J, W>) => void;
  /** This step's store of that name: letters, digits, `.`, `_` and `-`. With shards, each has its own. */
  readonly store: <K, V>(name: string) => KeyValueStore<K, V>;
  /**
   * Calls back when stream time, or with `clock: "wall"` the time of day, has passed another multiple of the interval: once,
   * however many it has passed. Only while the processor is being made.
   */
  readonly every: (
    interval: Duration,
    call: (now: number) => void,
    options?: { readonly clock?: "stream" | "wall" },
  ) => void;
}

/** Keys and values are plain data. Values are copied in and out. */
export interface KeyValueStore<K, V> {
  get(key: K): V | undefined;
  set(key: K, value: V): void;
  delete(key: K): void;
  /** All entries, or those whose key is a string with that prefix; strings in order. Reads them all before it returns. */
  entries(options?: { readonly prefix?: string; readonly limit?: number }): [K, V][];
}

export function processorOf<K, V, J, W>(
  input: Flow,
  processor: Processor<K, V, J, W>,
  { name }: Named = {},
): Flow {
  return input.graph.add({
    kind: "process",
    name,
    inputs: [byKey(input)],
    layout: "",
    ...(input.placement !== "all" && { placement: "any" }),
    start: (context, send) => [started(processor, context, send)],
  });
}

function started<K, V, J, W>(
  processor: Processor<K, V, J, W>,
  context: Context,
  send: Receiver<unknown>,
): Receiver<unknown> {
  const schedules: { clock: "stream" | "wall"; tick: (now: number) => void }[] = [];
  let isMade = false;
  // What a promise or a timer does later would be committed with some other record, also if its own has failed.
  const checkInStep = (): void => {
    if (isMade && !context.isInStep())
      throw new TypeError(
        "Cannot forward or store after the call: a processor must be synchronous",
      );
  };
  const process = processor({
    forward({ key, value, time, headers }) {
      checkInStep();
      send({
        key: synchronous(key) ?? null,
        after: synchronous(value) ?? undefined,
        time: checked(time),
        headers,
      });
    },
    store(name) {
      if (!/^[\w.-]{1,100}$/.test(name))
        throw new TypeError(`Cannot name a store "${name}": use letters, digits, ".", "_" and "-"`);
      return storeOn(context.rows(`store/${name}`), checkInStep);
    },
    every(interval, call, { clock = "stream" } = {}) {
      if (isMade)
        throw new TypeError("Cannot schedule from a record: it would not be there after a restart");
      const intervalMs = Math.max(1, msOf(interval, "interval"));
      const passed = context.rows<number>(`every/${clock}/${intervalMs}/${schedules.length}`);
      schedules.push({ clock, tick: ticker({ intervalMs, clock }, passed, call) });
    },
  });
  isMade = true;
  synchronous(process);

  for (const { clock, tick } of schedules) if (clock === "wall") context.onWallClock(tick);
  const ticks = schedules.filter(({ clock }) => clock === "stream").map(({ tick }) => tick);
  const clock =
    ticks.length === 0 ? null : context.clock((now) => ticks.forEach((tick) => tick(now)));
  return ({ key, after, time, headers }: Change) => {
    clock?.observe(time);
    synchronous(process({ key: key as K, value: (after ?? null) as V, time, headers }));
  };
}

/** `passed` holds how many intervals had passed at the last tick. */
function ticker(
  { intervalMs, clock }: { readonly intervalMs: number; readonly clock: "stream" | "wall" },
  passed: Rows<number>,
  call: (now: number) => void,
): (now: number) => void {
  return (now) => {
    const [before, after] = [passed.get(""), Math.floor(now / intervalMs)];
    // By a clock that was wrong for a moment it would be silent until that time comes.
    const beginsAnew =
      before === undefined || (clock === "wall" && before * intervalMs - now > setBackMsMax);
    if (!beginsAnew && after <= before) return;
    passed.set("", after);
    if (!beginsAnew) synchronous(call(now));
  };
}

/** How far the time of day may be behind the last tick, ms: the clock of a shard's next owner may differ. */
const setBackMsMax = 3_600_000;

function storeOn<K, V>(rows: Rows<[K, V]>, checkInStep: () => void): KeyValueStore<K, V> {
  const write = (key: K, entry: [K, V] | undefined): void => {
    checkInStep();
    rows.set(keyBytes(key), entry);
  };
  return {
    get: (key) => copy(rows.get(keyBytes(key))?.[1]),
    set: (key, value) => write(key, [copy(key), copy(synchronous(value))]),
    delete: (key) => write(key, undefined),
    entries({ prefix, limit } = {}) {
      const from = prefix === undefined ? "" : keyBytes(prefix).slice(0, -1);
      return rows.range(from, `${from}\xff`, limit).map(([, entry]) => copy(entry));
    },
  };
}

const copy = <T>(value: T): T => (typeof value === "object" ? structuredClone(value) : value);
