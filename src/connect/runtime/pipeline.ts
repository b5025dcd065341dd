// What lies between a connector and the log: transforms and converters, in the order that each direction has them.

import type {
  AtomicRecord,
  Client,
  FetchOptions,
  ReadRecord,
} from "../../../edge/client/client.ts";
import type { RawConfig } from "../config.ts";
import { converterOf, headerConverterOf } from "../converters/converter.ts";
import type { AskRegistry, Converter, HeaderConverter, Wire } from "../converters/converter.ts";
import type { ConnectRecord, SinkRecord } from "../data.ts";
import { chainOf, type Chain, type ChainContext } from "../transforms/chain.ts";

/** Kafka's names, for the headers of dead letters. */
export type Stage =
  "KEY_CONVERTER" | "VALUE_CONVERTER" | "HEADER_CONVERTER" | "TRANSFORMATION" | "TASK_PUT";

/** By name, for a plugin has its own copy of the class. */
export function isDataError(thrown: unknown): thrown is Error {
  return thrown instanceof Error && thrown.name === "DataError";
}

interface Parts {
  readonly chain: Chain;
  readonly keys: Converter;
  readonly values: Converter;
  readonly headers: HeaderConverter;
}

/** One record at a time. A promise comes only where the registry must be asked: an await for each record would cost more
 *  than its conversion. */
export class Pipeline {
  /** Where the last record was when it threw. */
  stage: Stage = "TRANSFORMATION";
  readonly #parts: Parts;

  /** Throws ConfigError. */
  static async open(
    raw: RawConfig,
    given: ChainContext & { readonly client: Pick<Client, "fetch"> },
  ) {
    const registry: AskRegistry = (path, init) =>
      given.client.fetch(`/compat/registry${path}`, init as FetchOptions);
    const context = { registry, warn: given.warn };
    return new Pipeline({
      chain: chainOf(raw, given),
      keys: await converterOf("key", raw, context),
      values: await converterOf("value", raw, context),
      headers: headerConverterOf(raw, context),
    });
  }

  private constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** null: it was dropped. */
  transform<R extends ConnectRecord>(record: R): R | null {
    this.stage = "TRANSFORMATION";
    return this.#parts.chain.apply(record);
  }

  encode(record: ConnectRecord): AtomicRecord | Promise<AtomicRecord> {
    const { keys, values, headers } = this.#parts;
    const { topic, partition, timestamp } = record;
    this.stage = "HEADER_CONVERTER";
    const pairs = record.headers?.map((header) => headers.encode(header));
    this.stage = "KEY_CONVERTER";
    return then(keys.encode(topic, record.keySchema, record.key ?? null), (key) => {
      this.stage = "VALUE_CONVERTER";
      return then(values.encode(topic, record.valueSchema, record.value ?? null), (value) => {
        return { topic, partition, key, value, timestamp, headers: pairs };
      });
    });
  }

  /** `topic`: where it was written first, which is not its origin's for a dead letter. */
  decode(
    read: Pick<ReadRecord, "key" | "headers" | "timestamp"> & { readonly value: Wire },
    { topic, origin, first }: Pick<SinkRecord, "topic" | "origin" | "first">,
  ): SinkRecord | Promise<SinkRecord> {
    const { keys, values, headers } = this.#parts;
    this.stage = "HEADER_CONVERTER";
    const decoded = read.headers.map((pair) => headers.decode(pair));
    this.stage = "KEY_CONVERTER";
    return then(keys.decode(topic, read.key, read.headers), (key) => {
      this.stage = "VALUE_CONVERTER";
      return then(values.decode(topic, read.value, read.headers), (value) => ({
        topic,
        origin,
        first,
        partition: (first ?? origin).partition,
        key: key.value,
        keySchema: key.schema,
        value: value.value,
        valueSchema: value.schema,
        timestamp: read.timestamp < 0 ? undefined : read.timestamp,
        headers: decoded,
      }));
    });
  }
}

/** With a text as a text: `value` would make bytes of it. */
export function wireOf(read: ReadRecord) {
  const { key, headers, timestamp } = read;
  return { key, headers, timestamp, value: read.toJSON().value ?? read.value };
}

function then<T, U>(value: T | Promise<T>, go: (value: T) => U | Promise<U>): U | Promise<U> {
  return value instanceof Promise ? value.then(go) : go(value);
}
