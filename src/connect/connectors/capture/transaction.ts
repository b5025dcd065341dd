// One transaction as provide.transaction.metadata tells it: a BEGIN record, a number on each event, an END record.

import { optional, structSchema, type ConnectRecord, type Struct } from "../../data.ts";
import { int64Schema, string, topicOf } from "./envelope.ts";
import type { TableConfig } from "./settings.ts";

const count = structSchema("event.collection", [
  ["data_collection", string],
  ["event_count", int64Schema],
]);
const key = structSchema("io.debezium.connector.common.TransactionMetadataKey", [["id", string]]);
const value = structSchema("io.debezium.connector.common.TransactionMetadataValue", [
  ["status", string],
  ["id", string],
  ["event_count", optional(int64Schema)],
  [
    "data_collections",
    { type: "array", optional: true, items: { ...count, optional: true, version: 1 } },
  ],
  ["ts_ms", int64Schema],
]);
const schemas = { keySchema: { ...key, version: 1 }, valueSchema: { ...value, version: 1 } };

export class TransactionEvents {
  /** PostgreSQL's changes with each event: it holds the event's place in the log. */
  id: string;
  readonly #topic: string;
  readonly #timeMs: number;
  readonly #counts = new Map<string, number>();
  #total = 0;

  constructor(config: TableConfig, id: string, timeMs: number) {
    this.id = id;
    this.#topic = topicOf(config, config["topic.transaction"]);
    this.#timeMs = timeMs;
  }

  begin(): ConnectRecord {
    return this.#record({ status: "BEGIN", event_count: null, data_collections: null });
  }

  /** Counts an event of this table; its field `transaction`. */
  next(table: string): Struct {
    const order = (this.#counts.get(table) ?? 0) + 1;
    this.#counts.set(table, order);
    this.#total += 1;
    return { id: this.id, total_order: this.#total, data_collection_order: order };
  }

  end(): ConnectRecord {
    const counts = Array.from(this.#counts, ([data_collection, event_count]) => ({
      data_collection,
      event_count,
    }));
    return this.#record({ status: "END", event_count: this.#total, data_collections: counts });
  }

  #record(fields: Struct): ConnectRecord {
    const { id } = this;
    return {
      topic: this.#topic,
      key: { id },
      value: { ...fields, id, ts_ms: this.#timeMs },
      ...schemas,
    };
  }
}
