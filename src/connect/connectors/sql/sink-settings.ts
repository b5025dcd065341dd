// The SQL sink's settings, by the names of Confluent's JDBC sink and of Debezium's.

import {
  bool,
  int,
  list,
  oneOf,
  text,
  type ConfigErrors,
  type ConfigOf,
  type RawConfig,
} from "../../config.ts";
import type { SinkContext } from "../../plugin.ts";
import { unsupported } from "../../remote.ts";
import { connectionSettings } from "./connection.ts";

export const confluentClass = "io.confluent.connect.jdbc.JdbcSinkConnector";

export const sinkSettings = {
  ...connectionSettings,
  "insert.mode": oneOf(["insert", "upsert", "update"], {
    default: "insert",
    importance: "HIGH",
    doc: "What a record does. upsert and update need a key.",
  }),
  "pk.mode": oneOf(["none", "kafka", "record_key", "record_value"], {
    default: "none",
    importance: "HIGH",
    aliases: ["primary.key.mode"],
    doc: "Where a row's key is from; kafka: topic, partition and offset.",
  }),
  "pk.fields": list({
    aliases: ["primary.key.fields"],
    doc: "The key's fields; left out: all. For a key that is one value, and for kafka, the names of the columns.",
  }),
  "delete.enabled": bool({
    default: false,
    doc: "A tombstone or a delete event deletes its row; else it is passed over.",
  }),
  "truncate.enabled": bool({ default: false, doc: "A truncate event deletes all rows." }),
  "table.name.format": text({
    default: "${topic}",
    aliases: ["collection.name.format"],
    doc: "The table, or SCHEMA.TABLE.",
  }),
  "auto.create": bool({ default: false, importance: "HIGH", doc: "A missing table is made." }),
  "auto.evolve": bool({ default: false, importance: "HIGH", doc: "A missing column is added." }),
  "schema.evolution": oneOf(["none", "basic"], {
    default: "none",
    importance: "LOW",
    doc: "basic: both of these.",
  }),
  "fields.whitelist": list({
    aliases: ["field.include.list"],
    doc: "If given, the only fields that are written beside the key; each FIELD or TOPIC:FIELD.",
  }),
  "field.exclude.list": list({ doc: "Fields that are not written." }),
  "quote.sql.identifiers": oneOf(["always", "never"], {
    default: "always",
    importance: "LOW",
    doc: "never: new tables and columns are named in lower case.",
  }),
  "batch.size": int({
    default: 1_000,
    min: 1,
    max: 100_000,
    importance: "LOW",
    doc: "Rows in one statement, at most.",
  }),
  "use.reduction.buffer": bool({
    default: false,
    doc: "For upsert: of a batch, only each key's last state is written. Much faster where rows change often, but not in order, which foreign keys and second unique keys may mind.",
  }),
  "offsets.table": text({
    default: "rivulet_offsets",
    importance: "LOW",
    doc: "Holds the positions, in the rows' own transaction; it is made if it is missing. Empty: none, and at least once.",
  }),
};

export type SinkSettings = ConfigOf<typeof sinkSettings>;
export type SqlSinkContext = SinkContext<SinkSettings>;

export function validateSink(config: SinkSettings, raw: RawConfig): ConfigErrors {
  const errors = {
    ...unsupported(raw, {
      "db.timezone": /^UTC$/,
      "use.time.zone": /^UTC$/,
      "column.naming.strategy": /Default/,
      "collection.naming.strategy": /Default/,
      "table.naming.strategy": /Default/,
    }),
  };
  const refuse = (name: string, why: string) => (errors[name] = [`${name} ${why}`]);
  const { "pk.mode": keys, "insert.mode": mode } = config;
  if (keys === "none" && mode !== "insert")
    refuse("pk.mode", `must name a key for insert.mode=${mode}, such as record_key`);
  if (config["delete.enabled"] && keys !== "record_key")
    refuse("delete.enabled", "needs pk.mode=record_key");
  if (keys === "kafka" && ![0, 3].includes(config["pk.fields"].length))
    refuse("pk.fields", "must be three names for pk.mode=kafka");
  if (config["use.reduction.buffer"] && mode !== "upsert")
    refuse("use.reduction.buffer", "needs insert.mode=upsert");
  if (/\$\{(?!topic\})/.test(config["table.name.format"]))
    refuse("table.name.format", "knows only ${topic}");
  return errors;
}
