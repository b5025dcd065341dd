// The field `source` of the events of MySQL and MariaDB.

import { optional, type Schema, type Struct } from "../../data.ts";
import {
  int32,
  int64Schema,
  sourceSchema,
  sourceVersion,
  string,
  type Moment,
  type SnapshotMark,
} from "../capture/envelope.ts";
import type { MysqlConfig, TableName } from "./settings.ts";

export type Flavor = "mysql" | "mariadb";

const fields = {
  table: optional(string),
  server_id: int64Schema,
  gtid: optional(string),
  file: string,
  pos: int64Schema,
  row: int32,
  thread: optional(int64Schema),
  query: optional(string),
};

export const sourceSchemas: Readonly<Record<Flavor, Schema>> = {
  mysql: sourceSchema("mysql", fields),
  mariadb: sourceSchema("mariadb", fields),
};

/** What the rows of one event of the log, or of one snapshot, share. */
export interface Circumstances {
  readonly config: MysqlConfig;
  readonly flavor: Flavor;
  readonly time: Moment;
  readonly snapshot: SnapshotMark;
  readonly serverId: number;
  readonly gtid: string | null;
  readonly file: string;
  readonly pos: number;
  readonly thread: number | null;
}

/** `row`: its number in the log's event. */
export function sourceBlock(shared: Circumstances, table: TableName, row: number): Struct {
  const { time } = shared;
  return {
    version: sourceVersion,
    connector: shared.flavor,
    name: shared.config["topic.prefix"],
    ts_ms: time.ms,
    snapshot: shared.snapshot,
    db: table.database,
    sequence: null,
    ts_us: time.us,
    ts_ns: time.ns,
    table: table.name,
    server_id: shared.serverId,
    gtid: shared.gtid,
    file: shared.file,
    pos: shared.pos,
    row,
    thread: shared.thread,
    query: null,
  };
}
