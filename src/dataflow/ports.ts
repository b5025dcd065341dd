// Where a graph meets the world: topics that it reads, topics that it writes, and views that it keeps.
//
// Decoding and encoding are synchronous. What they need from the schema registry is fetched beforehand, by `prepare`, which
// the runtime awaits and the core never calls.

import type { Change, Header, Key, Payload, Window } from "./change.ts";
import { Deadlines } from "./clock.ts";
import type { Context, Flow, Graph, Named } from "./graph.ts";
import { rowBytes, type KeyBytes } from "./key-bytes.ts";

export interface InputRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** ms since the Unix epoch. */
  readonly timestamp: number;
  readonly key: Payload;
  readonly value: Payload;
  readonly headers: readonly Header[];
}

export interface OutputRecord {
  readonly topic: string;
  readonly timestamp: number;
  readonly key: Payload;
  readonly value: Payload;
  readonly headers?: readonly Header[] | undefined;
  /** Absent: by the key's hash. */
  readonly partition?: number | undefined;
}

/** Calls the schema registry's REST API, such as "/schemas/ids/7": GET, or POST with a body. Gives the answer's JSON, or rejects. */
export type Registry = (path: string, body?: unknown) => Promise<unknown>;

export interface Source<V> extends Named {
  readonly topic: string;
  /** Every shard reads all of it, before other input, and it does not move stream time. */
  readonly global?: boolean | undefined;
  /** Fetches the schemas that these records of the topic name. */
  prepare?(records: readonly InputRecord[], registry: Registry): Promise<void>;
  /** A stream's change: `after` is undefined for a null value. undefined leaves the record out. */
  decode(record: InputRecord): Change<V> | undefined;
  /** Present if the time that `decode` gives is not the record's timestamp: stream time is to follow this one. -1: it tells none;
   *  null: it deletes a row. */
  timeOf?: ((record: InputRecord) => number | null) | undefined;
}

/** Where a step's records come from, and what time they have. */
export type Origin = Pick<Source<unknown>, "topic" | "timeOf">;

export function source<V>(graph: Graph, spec: Source<V>): Flow<V> {
  graph.sources.push(spec);
  return graph.add<V>({
    kind: "source",
    name: spec.name,
    detail: `topic ${spec.topic}`,
    inputs: [],
    placement: spec.global ? "all" : "partition",
    start(context, send) {
      context.read(spec, (record) => {
        const change = spec.decode(record);
        if (change !== undefined) send(change);
      });
      return [];
    },
  });
}

export interface Sink<V> extends Named {
  readonly topic: string;
  /** Its records are rows that must not expire: a missing topic is made compacted. */
  readonly isCompacted?: boolean | undefined;
  /** Fetches or registers the schemas to write with; once, before the first record. */
  prepare?(registry: Registry): Promise<void>;
  /** `timestamp` defaults to the change's time. */
  encode(change: Change<V>): Omit<OutputRecord, "topic" | "timestamp"> & { timestamp?: number };
}

/**
 * Of a topic that is made for a table's changes. A join that is behind, after a pause or a failover, needs each row as it was at its
 * record's time. Kafka's active segment keeps those versions; here they would be gone in a minute.
 */
export const tableTopicConfigs = {
  "cleanup.policy": "compact",
  "min.compaction.lag.ms": "3600000",
} as const;

/** Writes every change that reaches it: a table goes through `emit` first. */
export function sink<V>(input: Flow<V>, spec: Sink<V>): void {
  const { topic } = spec;
  input.graph.sinks.push(spec);
  input.graph.add({
    kind: "sink",
    name: spec.name,
    detail: `topic ${topic}`,
    inputs: [input],
    needsOneShard:
      input.placement === "all" ? "each shard would write the global table" : undefined,
    start: (context) => [
      (change: Change<V>) => {
        const { key, value, headers, partition, timestamp = change.time } = spec.encode(change);
        context.write({
          topic,
          timestamp,
          key: wellFormed(key),
          value: wellFormed(value),
          headers,
          partition,
        });
      },
    ],
  });
}

/** A text that was cut inside an emoji has no UTF-8, and the log would refuse it for ever. */
const wellFormed = (payload: Payload): Payload =>
  typeof payload === "string" ? payload.toWellFormed() : payload;

export interface View {
  readonly name: string;
  /** Members of the value to make an index on, each alone or several together. */
  readonly index?: readonly (string | readonly string[])[] | undefined;
  /** A window's row is deleted when stream time is so far past its end. Default: never. */
  readonly retentionMs?: number | undefined;
}

export interface ViewRow {
  readonly key: Key;
  readonly window?: Window | undefined;
  readonly value: unknown;
  readonly time: number;
}

/** Hands a table's changed rows to the runtime, which keeps them: they are no part of the state. */
export function view<V>(table: Flow<V>, spec: View): void {
  const { graph } = table;
  const { name, retentionMs } = spec;
  if (graph.views.some((other) => other.name.toLowerCase() === name.toLowerCase()))
    throw new TypeError(`Cannot name a view "${name}": another has that name`);
  graph.views.push(spec);
  graph.add({
    kind: "view",
    detail: name,
    inputs: [table],
    ...(retentionMs !== undefined && { layout: name }),
    start(context) {
      const keeps = retentionMs === undefined ? null : retaining(context, { name, retentionMs });
      const receive = (change: Change<V>): void => {
        const { key, window, after: value, time } = change;
        const id = rowBytes(change);
        const isKept =
          keeps === null || window === undefined ? value !== undefined : keeps(change, id);
        context.show(name, id, isKept ? { key, window, value, time } : undefined);
      };
      return [receive];
    },
  });
}

/** Deletes a view's rows as their time comes. Gives what tells whether a window's changed row is to be there until then. */
function retaining(context: Context, { name, retentionMs }: { name: string; retentionMs: number }) {
  const expiring = new Deadlines(context.rows<true>());
  const clock = context.clock((now) => {
    for (const [id] of expiring.takeDue(now)) context.show(name, id, undefined);
  });
  return ({ window, after, time }: Change, id: KeyBytes): boolean => {
    const due = window!.end + retentionMs;
    const isKept = after !== undefined && clock.observe(time) < due;
    expiring.set(due, id, isKept || undefined);
    return isKept;
  };
}
