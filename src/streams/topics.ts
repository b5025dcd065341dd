// The topics of an app, each with its serdes: records become changes here, and changes records.

import type { Change, Header, Payload } from "../dataflow/change.ts";
import { Graph, type Flow, type Named } from "../dataflow/graph.ts";
import { sink, source, type InputRecord } from "../dataflow/ports.ts";
import { recordParts, withIdInFront, withoutIds, type RecordPart } from "../records/schema-id.ts";
import { synchronous } from "../synchronous.ts";
import { forgetOrigin } from "./origins.ts";
import { anyKey, json, string, type Serde } from "./serde.ts";

export interface ReadOptions<K, V> extends Named {
  /** Default `string()`. */
  readonly key?: Serde<K>;
  /** Default `json()`. */
  readonly value?: Serde<V>;
  /** When it happened, in whole ms since the Unix epoch. Default: the record's timestamp. A tombstone keeps that, and moves no stream time. */
  readonly time?: (value: V, key: K | null) => number;
}

export interface WriteOptions<K, V> extends Named {
  /** Default: the one that it was read with; for a new key, a string as it is and all else as JSON. */
  readonly key?: Serde<NonNullable<K>>;
  /** Default `json()`. */
  readonly value?: Serde<NonNullable<V>>;
  /** Default: by the key's hash, as Kafka's producer. */
  partition?(value: V, key: K): number;
  /** Default: those of the input record, unless the result comes from several. */
  headers?(value: V, key: K): readonly Header[];
}

export interface Serdes {
  readonly key: Serde<unknown>;
  readonly value: Serde<unknown>;
}

/** What a stream or table is made of. */
export interface Pipe<V> {
  readonly topics: Topics;
  readonly flow: Flow<V>;
  /** That was named to read the key, for as long as it has not changed. */
  readonly keySerde: Serde<unknown> | undefined;
}

export class Topics {
  readonly graph = new Graph();
  readonly serdes: Serde<unknown>[] = [];
  /** Each with the serdes that were named first. */
  readonly inputs = new Map<string, Serdes>();
  readonly outputs = new Map<string, Serdes>();

  read<K, V>(topic: string, options: ReadOptions<K, V> & { global?: boolean }): Pipe<V> {
    const { key = string() as Serde<K>, value = json<V>(), time, name, global } = options;
    this.serdes.push(key, value);
    if (!this.inputs.has(topic)) this.inputs.set(topic, { key, value });
    const framed = framedParts({ key, value });
    const payloadOf = (record: InputRecord, part: RecordPart): Payload =>
      framed.includes(part) ? withIdInFront(part, record[part], record.headers) : record[part];
    const decode = (record: InputRecord): Change<V> => {
      const itsKey = decoded(key, payloadOf(record, "key"));
      const after = decoded(value, payloadOf(record, "value")) ?? undefined;
      const at = time && after !== undefined ? checked(time(after, itsKey)) : record.timestamp;
      const headers = record.headers.length === 0 ? undefined : withoutIds(framed, record.headers);
      return { key: itsKey, before: undefined, after, time: at, window: undefined, headers };
    };
    const flow = source<V>(this.graph, {
      name,
      topic,
      global,
      decode,
      timeOf: time && ((record) => toldTimeOf(decode(record))),
      ...(framed.length > 0 && {
        async prepare(records, registry) {
          const all = (part: RecordPart) =>
            records.flatMap((record) => payloadOf(record, part) ?? []);
          await key.schemas?.prepareToRead(all("key"), registry);
          await value.schemas?.prepareToRead(all("value"), registry);
        },
      }),
    });
    return { topics: this, flow, keySerde: options.key };
  }

  write<K, V>(
    topic: string,
    { flow, keySerde }: Pipe<unknown>,
    options: WriteOptions<K, V> & { readonly isCompacted?: boolean },
  ): void {
    const key: Serde<unknown> = options.key ?? keySerde ?? anyKey;
    const value: Serde<unknown> = options.value ?? json();
    this.serdes.push(key, value);
    if (!this.outputs.has(topic)) this.outputs.set(topic, { key, value });
    const framed = framedParts({ key, value });
    sink(flow, {
      name: options.name,
      topic,
      isCompacted: options.isCompacted,
      encode(change) {
        const [itsKey, after] = [keyOf(change) as K, (change.after ?? null) as V];
        if (key.schemas) forgetOrigin(itsKey);
        const headers = synchronous(options.headers?.(after, itsKey)) ?? change.headers;
        return {
          key: encoded(key, itsKey),
          value: encoded(value, after),
          partition: synchronous(options.partition?.(after, itsKey)),
          headers: headers && withoutIds(framed, headers),
        };
      },
      async prepare(registry) {
        await key.schemas?.prepareToWrite(registry);
        await value.schemas?.prepareToWrite(registry);
      },
    });
  }
}

/** A tombstone's timestamp may be today's among last year's events, and would close their windows. */
const toldTimeOf = ({ after, time }: Change): number | null => (after === undefined ? null : time);

/** Other serdes may pass bytes on as they are, which then need the header with their schema's id. */
const framedParts = (serdes: Serdes) => recordParts.filter((part) => serdes[part].schemas);

/** The key as an app's functions see it: with its window, if it has one. */
export function keyOf({ key, window }: Pick<Change, "key" | "window">): unknown {
  return window === undefined ? key : { key, start: window.start, end: window.end };
}

export const decoded = <T>(serde: Serde<T>, payload: Payload): T | null =>
  payload === null ? null : synchronous(serde.decode(payload));

export const encoded = <T>(serde: Serde<T>, value: T | null | undefined): Payload =>
  value === null || value === undefined ? null : synchronous(serde.encode(value));

/** Throws RangeError for what is no time: it would end up in keys of state. */
export function checked(time: number): number {
  if (Number.isSafeInteger(synchronous(time)) && time >= 0) return time;
  throw new RangeError(`A record's time must be whole milliseconds since 1970, got ${time}`);
}
