// The settings of the PostgreSQL source: those of Debezium's PostgresConnector that it honours.

import { unavailableValue } from "../../change-event.ts";
import { bool, int, oneOf, password, text, type ConfigOf } from "../../config.ts";
import type { SourceContext } from "../../plugin.ts";
import { nameFilter, patterns, tableSettings } from "../capture/settings.ts";

export const postgresSettings = {
  "database.hostname": text({
    required: true,
    doc: "The server's name or address.",
    // At a Unix socket the caller would be known as the node's own user.
    check: (host) => (host.startsWith("/") ? "must be a name or an address, not a socket" : null),
  }),
  "database.port": int({ default: 5_432, min: 1, max: 65_535, doc: "The server's port." }),
  "database.user": text({
    required: true,
    doc: "A role with REPLICATION, and SELECT on the tables.",
  }),
  "database.password": password({ doc: "The role's password." }),
  "database.dbname": text({ required: true, doc: "The database whose changes are captured." }),
  "database.sslmode": oneOf(["disable", "prefer", "require", "verify-ca", "verify-full"], {
    default: "prefer",
    doc: "TLS as libpq means it; only verify-ca and verify-full look at the server's certificate.",
  }),
  "database.sslrootcert": text({ doc: "A PEM file of the authorities to trust." }),
  "database.sslcert": text({ doc: "A PEM file of the client's certificate." }),
  "database.sslkey": text({ doc: "A PEM file of the client's key." }),
  ...tableSettings,
  "schema.include.list": patterns("Only the tables of these schemas."),
  "schema.exclude.list": patterns("The tables of all schemas but these."),
  "plugin.name": oneOf(["pgoutput"], { default: "pgoutput", doc: "PostgreSQL's own decoder." }),
  "slot.name": text({
    default: "debezium",
    doc: "The replication slot, which is made if it is not there. One for each connector.",
    check: (name) => (/^[a-z0-9_]{1,63}$/.test(name) ? null : "must be 1 to 63 of a-z, 0-9 and _"),
  }),
  "slot.failover": bool({
    default: true,
    doc: "From PostgreSQL 17 on, a new slot is one that standbys can keep in step.",
  }),
  "slot.warning.bytes": int({
    default: 2 ** 30,
    min: 0,
    doc: "The status warns when the slot holds back more of the server's log than this.",
  }),
  "publication.name": text({ default: "dbz_publication", doc: "The publication to follow." }),
  "publication.autocreate.mode": oneOf(["all_tables", "filtered", "no_tables", "disabled"], {
    default: "all_tables",
    doc: "What a missing publication is made for; filtered also adds the captured tables that it lacks at each start.",
  }),
  "publish.via.partition.root": bool({
    default: false,
    doc: "A new publication names the partitioned table in place of its partitions.",
  }),
  "status.update.interval.ms": int({
    default: 10_000,
    min: 100,
    max: 30_000,
    doc: "How often the server hears of the position, also while no captured table changes.",
  }),
  "heartbeat.action.query": text({ doc: "A statement to run with each heartbeat." }),
  "interval.handling.mode": oneOf(["numeric", "string"], {
    default: "numeric",
    doc: "Intervals as microseconds, or as ISO 8601.",
  }),
  "hstore.handling.mode": oneOf(["json", "map"], {
    default: "json",
    doc: "hstore as JSON text, or as a map.",
  }),
  "include.unknown.datatypes": bool({
    default: false,
    doc: "A column of a type that is not supported comes as the bytes of its text, instead of being left out.",
  }),
  "unavailable.value.placeholder": text({
    default: unavailableValue,
    doc: "Stands for a large value that an update did not touch, unless the replica identity is FULL.",
  }),
  "message.prefix.include.list": patterns("Only these prefixes of pg_logical_emit_message()."),
  "message.prefix.exclude.list": patterns("All prefixes but these."),
};

export type PostgresConfig = ConfigOf<typeof postgresSettings>;
export type PostgresContext = SourceContext<PostgresConfig>;

export interface TableName {
  readonly schema: string;
  readonly name: string;
}

export function isCaptured(config: PostgresConfig, { schema, name }: TableName): boolean {
  return (
    nameFilter(config["schema.include.list"], config["schema.exclude.list"])(schema) &&
    nameFilter(config["table.include.list"], config["table.exclude.list"])(`${schema}.${name}`)
  );
}
