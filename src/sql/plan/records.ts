// Between a source's rows and the records of its topic: formats, the window in a key, headers and time.

import { Buffer } from "node:buffer";
import type { Change, Header, Payload, Window } from "../../dataflow/change.ts";
import type { InputRecord, Registry, Sink, Source as Reader } from "../../dataflow/ports.ts";
import { recordParts, withIdInFront, withoutIds } from "../../records/schema-id.ts";
import type { HeaderColumn, Source } from "../catalogue.ts";
import { fail, SqlError } from "../errors.ts";
import { createFormat, formatTraits } from "../formats/format.ts";
import { splitWindow, withWindow } from "../formats/windowed-key.ts";
import { timestampParser } from "../time-reader.ts";
import type { Row, Value } from "../types.ts";
import type { Wiring } from "./flows.ts";
import { setting } from "./properties.ts";
import { SchemaCache, subjectOf } from "./schemas.ts";
import { parts, schemasOf, specOf, type Part, type Stored } from "./storage.ts";

/** A record as the columns of its source. */
export interface Decoded {
  readonly key: Row | null;
  readonly window: Window | undefined;
  readonly value: Row | null;
}

type Encoded = Pick<InputRecord, "key" | "value" | "headers">;

/** Reads and writes the records of one source. Both throw SqlError, and need their `prepare` first. */
export class RecordCodec {
  readonly #source: Stored;
  readonly #schemas: Record<Part, SchemaCache>;
  readonly #registeredParts: readonly Part[];
  readonly #key: ReturnType<typeof createFormat>;
  readonly #value: ReturnType<typeof createFormat>;

  constructor(source: Stored) {
    this.#source = source;
    const cacheOf = (part: Part) => new SchemaCache(subjectOf(source.topic.name, part));
    this.#schemas = { KEY: cacheOf("KEY"), VALUE: cacheOf("VALUE") };
    this.#registeredParts = parts.filter((part) => formatTraits[specOf(source, part).name].infers);
    this.#key = createFormat(specOf(source, "KEY"), this.#schemas.KEY);
    this.#value = createFormat(specOf(source, "VALUE"), this.#schemas.VALUE);
  }

  readonly prepareToRead = async (
    records: readonly Encoded[],
    registry: Registry,
  ): Promise<void> => {
    for (const part of this.#registeredParts)
      await this.#schemas[part].learn(
        records.map((record) => this.#bytesIn(record, part)),
        registry,
      );
  };

  readonly prepareToWrite = async (registry: Registry): Promise<void> => {
    for (const part of this.#registeredParts)
      if (specOf(this.#source, part).schema === undefined)
        for (const schema of schemasOf(this.#source, part, undefined))
          await this.#schemas[part].register(schema, registry);
  };

  #bytesIn({ key, value, headers }: Encoded, part: Part): Uint8Array | null {
    const [name, payload] = part === "KEY" ? (["key", key] as const) : (["value", value] as const);
    const isFramed = this.#registeredParts.includes(part);
    return bytesOf(isFramed ? withIdInFront(name, payload, headers) : payload);
  }

  decode(record: Encoded): Decoded {
    const { keys, window: kind } = this.#source;
    let bytes = keys.length === 0 ? null : this.#bytesIn(record, "KEY");
    let window: Window | undefined;
    if (kind !== undefined && bytes !== null) ({ key: bytes, window } = splitWindow(bytes, kind));
    return {
      key: bytes && this.#key.decode(bytes),
      window,
      value: this.#value.decode(this.#bytesIn(record, "VALUE")),
    };
  }

  encode({ key, window, value }: Decoded): { key: Payload; value: Payload } {
    const { keys, window: kind } = this.#source;
    const plain = key === null || keys.length === 0 ? null : this.#key.payloadOf(key);
    return {
      key: plain !== null && kind && window ? withWindow(bytesOf(plain)!, window, kind) : plain,
      value: this.#value.payloadOf(value),
    };
  }
}

const bytesOf = (payload: Payload): Uint8Array | null =>
  typeof payload === "string" ? Buffer.from(payload) : payload;

/** Gives rows with the columns of `rowColumnsOf()`. */
export function topicReader(source: Stored, wiring: Wiring): Reader<Row> {
  const codec = new RecordCodec(source);
  const timeOf = rowTimeOf(source, wiring.environment);
  const quietTimeOf = rowTimeOf(source, {});
  const noKey = source.keys.map(() => null);
  const rowOf = (record: InputRecord, { key, window, value }: Decoded, time: number): Row => {
    const row: Value[] = [time, record.partition, record.offset];
    if (source.window !== undefined) row.push(window?.start ?? null, window?.end ?? null);
    for (const part of key ?? noKey) row.push(part);
    for (const column of source.headers) row.push(headerValue(column, record.headers));
    for (const part of value!) row.push(part);
    return row;
  };
  return {
    topic: source.topic.name,
    prepare: codec.prepareToRead,
    decode(record) {
      const decoded = decodedOrLogged(codec, record, wiring);
      if (decoded === undefined) return undefined;
      const { key, window, value } = decoded;
      const time = timeOf === undefined || value === null ? record.timestamp : timeOf(key, value);
      if (time === undefined || time < 0) return undefined;
      wiring.current.headers = passedOn(record.headers);
      const isKeyless = key === null || (key.length === 1 && key[0] === null);
      const after = value === null ? undefined : rowOf(record, decoded, time);
      return {
        key: isKeyless ? null : key,
        before: undefined,
        after,
        time,
        window,
        headers: undefined,
      };
    },
    timeOf:
      quietTimeOf &&
      ((record) => {
        const { key, value } = codec.decode(record);
        return value === null ? null : (quietTimeOf(key, value) ?? -1);
      }),
  };
}

function decodedOrLogged(
  codec: RecordCodec,
  record: InputRecord,
  { environment }: Wiring,
): Decoded | undefined {
  try {
    return codec.decode(record);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    environment.log?.(
      new SqlError(
        error.code,
        `${record.topic}-${record.partition} at offset ${record.offset}: ${error.message}`,
      ),
    );
    return undefined;
  }
}

function headerValue({ header }: HeaderColumn, headers: readonly Header[]): Value {
  if (header === undefined) return headers.map(([name, value]) => [name, bytesOf(value)]);
  return bytesOf(headers.findLast(([name]) => name === header)?.[1] ?? null);
}

/** Those that name a schema are true of the input alone. */
function passedOn(headers: readonly Header[]): readonly Header[] | undefined {
  if (headers.length === 0) return undefined;
  return withoutIds(recordParts, headers);
}

/** What WITH (TIMESTAMP=..) says a row's time is; undefined for a row that has none, which is logged. */
export function rowTimeOf(
  { topic, keys, values }: Source,
  environment: Wiring["environment"],
): ((key: Row | null, value: Row) => number | undefined) | undefined {
  if (topic?.timestamp === undefined) return undefined;
  const { column, pattern } = topic.timestamp;
  const [inKey, inValue] = [keys, values].map((columns) =>
    columns.findIndex(({ name }) => name === column),
  );
  const parse = pattern === undefined ? undefined : timestampParser(pattern);
  const isFatal = setting(environment.properties ?? {}, "ksql.timestamp.throw.on.invalid");
  return (key, value) => {
    try {
      const found = (inKey >= 0 ? key?.[inKey] : value[inValue]) ?? null;
      const time = typeof found === "string" ? parse!(found) : found;
      if (typeof time === "number" && time >= 0) return time;
      return fail(
        "invalid_value",
        `The TIMESTAMP column ${column} must hold a time from 1970 on, found ${String(time)}`,
      );
    } catch (error) {
      if (isFatal || !(error instanceof SqlError)) throw error;
      environment.log?.(error);
      return undefined;
    }
  };
}

/** Takes rows of the source's value columns. */
export function topicWriter(source: Stored): Sink<Row> {
  const codec = new RecordCodec(source);
  return {
    topic: source.topic.name,
    prepare: codec.prepareToWrite,
    encode(change: Change<Row>) {
      const { key, value } = codec.encode({
        key: change.key as Row | null,
        window: change.window,
        value: change.after ?? null,
      });
      return { key, value, headers: change.headers };
    },
  };
}
