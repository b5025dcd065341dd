// The settings of the MySQL and MariaDB source: those of Debezium's two connectors that it honours.

import { int, oneOf, password, text, type ConfigOf } from "../../config.ts";
import type { SourceContext } from "../../plugin.ts";
import { nameFilter, patterns, tableSettings } from "../capture/settings.ts";

export const mysqlSettings = {
  "database.hostname": text({ required: true, doc: "The server's name or address." }),
  "database.port": int({ default: 3_306, min: 1, max: 65_535, doc: "The server's port." }),
  "database.user": text({
    required: true,
    doc: "A user with SELECT, RELOAD, REPLICATION SLAVE and REPLICATION CLIENT.",
  }),
  "database.password": password({ doc: "The user's password." }),
  "database.server.id": int({
    required: true,
    min: 1,
    max: 2 ** 32 - 1,
    doc: "A number that no other server, replica or connector of this database has.",
  }),
  "database.ssl.mode": oneOf(
    [
      "disabled",
      "preferred",
      "required",
      "verify_ca",
      "verify_identity",
      "disable",
      "trust",
      "verify-ca",
      "verify-full",
    ],
    {
      default: "preferred",
      doc: "TLS in MySQL's words or in MariaDB's; only those with verify look at the server's certificate.",
    },
  ),
  "database.ssl.ca": text({ doc: "A PEM file of the authorities to trust." }),
  "database.ssl.cert": text({ doc: "A PEM file of the client's certificate." }),
  "database.ssl.key": text({ doc: "A PEM file of the client's key." }),
  "connect.timeout.ms": int({
    default: 30_000,
    min: 1,
    max: 600_000,
    doc: "How long connecting may take.",
  }),
  ...tableSettings,
  "time.precision.mode": oneOf(["adaptive_time_microseconds", "connect"], {
    default: "adaptive_time_microseconds",
    doc: "Times in the column's own precision, or as Connect's types, which hold milliseconds.",
  }),
  "database.include.list": patterns("Only the tables of these databases."),
  "database.exclude.list": patterns("The tables of all databases but these."),
  "bigint.unsigned.handling.mode": oneOf(["long", "precise"], {
    default: "long",
    doc: "BIGINT UNSIGNED as int64, which turns negative from 2^63 on, or as a decimal.",
  }),
  "snapshot.lock.timeout.ms": int({
    default: 10_000,
    min: 1_000,
    doc: "How long a snapshot of MySQL waits for the lock that it holds for a moment. Writers wait with it.",
  }),
};

export type MysqlConfig = ConfigOf<typeof mysqlSettings>;
export type MysqlContext = SourceContext<MysqlConfig>;

export interface TableName {
  readonly database: string;
  readonly name: string;
}

const serversOwn = new Set(["mysql", "sys", "information_schema", "performance_schema"]);

/** Whether a table is captured. */
export function tableFilter(config: MysqlConfig): (table: TableName) => boolean {
  const hasDatabase = nameFilter(config["database.include.list"], config["database.exclude.list"]);
  const hasTable = nameFilter(config["table.include.list"], config["table.exclude.list"]);
  return ({ database, name }) =>
    !serversOwn.has(database) && hasDatabase(database) && hasTable(`${database}.${name}`);
}
