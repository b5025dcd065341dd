// The field `source` of PostgreSQL's events, and the event of pg_logical_emit_message().

import { optional, structSchema, type ConnectRecord, type Struct } from "../../data.ts";
import { binaryType } from "../capture/column-type.ts";
import {
  int64Schema,
  sourceSchema,
  sourceVersion,
  string,
  topicOf,
  transactionBlock,
  type Moment,
  type SnapshotMark,
} from "../capture/envelope.ts";
import type { PostgresConfig, TableName } from "./settings.ts";

export const postgresSource = sourceSchema("postgresql", {
  schema: string,
  table: string,
  txId: optional(int64Schema),
  lsn: optional(int64Schema),
  xmin: optional(int64Schema),
  origin: optional(string),
  origin_lsn: optional(int64Schema),
});

/** What the events of one transaction, or of one snapshot, share. */
export interface Circumstances {
  readonly config: PostgresConfig;
  readonly time: Moment;
  readonly snapshot: SnapshotMark;
  readonly xid: number | null;
  /** The end of the transaction before. */
  readonly lastCommitLsn: number | null;
  readonly origin: { readonly name: string; readonly originLsn: number } | null;
}

export function sourceBlock(shared: Circumstances, table: TableName, lsn: number): Struct {
  const { config, time, lastCommitLsn, origin } = shared;
  return {
    version: sourceVersion,
    connector: "postgresql",
    name: config["topic.prefix"],
    ts_ms: time.ms,
    snapshot: shared.snapshot,
    db: config["database.dbname"],
    sequence: lastCommitLsn === null ? `[null,"${lsn}"]` : `["${lastCommitLsn}","${lsn}"]`,
    ts_us: time.us,
    ts_ns: time.ns,
    schema: table.schema,
    table: table.name,
    txId: shared.xid,
    lsn,
    xmin: null,
    origin: origin?.name ?? null,
    origin_lsn: origin?.originLsn ?? null,
  };
}

export interface MessageEvent {
  readonly prefix: string;
  readonly content: Uint8Array;
  readonly source: Struct;
  readonly transaction: Struct | null;
  readonly nowMs: number;
}

const struct = (name: string, fields: Parameters<typeof structSchema>[1]) => ({
  ...structSchema(`io.debezium.connector.postgresql.${name}`, fields),
  version: 1,
});

export function messageRecords(config: PostgresConfig): (event: MessageEvent) => ConnectRecord {
  const binary = binaryType(config);
  const keySchema = struct("MessageKey", [["prefix", optional(string)]]);
  const valueSchema = struct("MessageValue", [
    ["op", string],
    ["ts_ms", optional(int64Schema)],
    ["source", postgresSource],
    ["transaction", transactionBlock],
    [
      "message",
      struct("Message", [
        ["prefix", optional(string)],
        ["content", optional(binary.schema)],
      ]),
    ],
  ]);
  return ({ prefix, content, source, transaction, nowMs }) => {
    const message = { prefix, content: binary.convert(content) };
    const value = { op: "m", ts_ms: nowMs, source, message, transaction };
    return { topic: topicOf(config, "message"), key: { prefix }, keySchema, value, valueSchema };
  };
}
