// The settings that Debezium's connectors share, under its names and with its defaults.
//
// Promise: no setting of a pasted configuration is passed over in silence. One that would hide or change data is refused;
// any other that has no effect here is named in the connector's status, as for every connector.

import { bool, faultOf, int, list, oneOf, text } from "../../config.ts";
import type { ConfigErrors, ConfigOf, RawConfig, Setting } from "../../config.ts";

/** A list of regular expressions, each for a whole name, in any case. */
export function patterns(doc: string): Setting<readonly string[]> {
  return list({ doc, check: (sources) => sources.map(patternFault).find(Boolean) ?? null });
}

export const captureSettings = {
  "topic.prefix": text({
    required: true,
    aliases: ["database.server.name"],
    doc: "Names the database server, and begins the name of each topic.",
    check: (prefix) => (/^[\w.-]+$/.test(prefix) ? null : "must be of letters, digits and . _ -"),
  }),
  "snapshot.mode": oneOf(
    ["initial", "initial_only", "when_needed", "always", "no_data", "never", "schema_only"],
    {
      default: "initial",
      doc: "When existing rows are read: at the first start (initial), then and no changes after (initial_only), also after a gap (when_needed), at each start (always), or not at all (no_data, never, schema_only).",
    },
  ),
  "snapshot.include.collection.list": patterns("Of the captured tables, a snapshot reads these."),
  "skipped.operations": list({
    default: ["t"],
    doc: "Changes that make no event: c, u, d, t (truncate), or none.",
    check: (names) =>
      names.every((name) => /^([cudt]|none)$/.test(name)) ? null : "must be of c, u, d, t, none",
  }),
  "tombstones.on.delete": bool({
    default: true,
    doc: "A record without a value follows each delete, so that compaction forgets the key.",
  }),
  "heartbeat.interval.ms": int({
    default: 0,
    min: 0,
    doc: "How often a record goes to the heartbeat topic; 0: never. The position moves on without it.",
  }),
  "topic.heartbeat.prefix": text({
    default: "__debezium-heartbeat",
    aliases: ["heartbeat.topics.prefix"],
    doc: "The heartbeat topic is this, a dot, and topic.prefix.",
  }),
  "schema.name.adjustment.mode": oneOf(["none", "avro"], {
    default: "none",
    doc: "avro: what Avro does not take in the name of a schema becomes an underscore.",
  }),
  "max.batch.size": int({
    default: 950,
    min: 1,
    doc: "Records that are committed together. More than the default counts as the default.",
  }),
};

/** Of databases with tables and columns. */
export const tableSettings = {
  ...captureSettings,
  "table.include.list": patterns("Only these tables, each with its schema: public.orders."),
  "table.exclude.list": patterns("All tables but these."),
  "column.include.list": patterns("Only these columns: public.orders.total. Keys stay whole."),
  "column.exclude.list": patterns("All columns but these."),
  "message.key.columns": text({
    doc: "Other keys than the primary ones: public.orders:shop,number;public.items:sku.",
    check: (given) => {
      const rules = keyRules(given);
      if (rules.some(([, columns]) => columns.length === 0)) return "must be TABLE:COLUMN,COLUMN;…";
      return rules.flat(2).map(patternFault).find(Boolean) ?? null;
    },
  }),
  "decimal.handling.mode": oneOf(["precise", "string", "double"], {
    default: "precise",
    doc: "Decimals as Connect's Decimal (base64 in JSON), as text, or as floating point.",
  }),
  "time.precision.mode": oneOf(["adaptive", "adaptive_time_microseconds", "connect"], {
    default: "adaptive",
    doc: "Times in the column's own precision, or as Connect's types, which hold milliseconds.",
  }),
  "binary.handling.mode": oneOf(["bytes", "base64", "base64-url-safe", "hex"], {
    default: "bytes",
    doc: "Binary columns as bytes, or as text.",
  }),
  "field.name.adjustment.mode": oneOf(["none", "avro"], {
    default: "none",
    doc: "avro: what Avro does not take in the name of a field becomes an underscore.",
  }),
  "event.converting.failure.handling.mode": oneOf(["warn", "skip", "fail"], {
    default: "warn",
    doc: "A value that its field cannot hold becomes null with a warning, or without, or stops the task.",
  }),
  "skip.messages.without.change": bool({
    default: false,
    doc: "An update that changes no captured column makes no event.",
  }),
  "provide.transaction.metadata": bool({
    default: false,
    doc: "BEGIN and END go to a topic of their own, and each event names its transaction.",
  }),
  "topic.transaction": text({
    default: "transaction",
    doc: "The topic of transactions is topic.prefix, a dot, and this.",
  }),
  "database.query.timeout.ms": int({
    default: 600_000,
    min: 1_000,
    max: 2 ** 31 - 1,
    doc: "How long a query may say nothing.",
  }),
};

export type CaptureConfig = ConfigOf<typeof captureSettings>;
export type TableConfig = ConfigOf<typeof tableSettings>;

/** To go on without these would publish what was meant to be hidden, or other records than were asked for. */
const refused: readonly (readonly [name: RegExp, cure: string])[] = [
  [/^column\.(mask|truncate)\./, "leave the column out with column.exclude.list"],
  [/\.whitelist$/, "write .include.list for .whitelist"],
  [/\.blacklist$/, "write .exclude.list for .blacklist"],
  [/^snapshot\.select\.statement\.overrides/, "a snapshot reads whole tables"],
  [/^snapshot\.collection\.filter\.overrides/, "a snapshot reads whole collections"],
  [/^(converters|post\.processors|sourceinfo\.struct\.maker)$/, "use a transform"],
  [/^(topic\.naming\.strategy|topic\.delimiter)$/, "name topics with the transform RegexRouter"],
  [/^(field\.renames|cursor\.pipeline)$/, "use a transform"],
  [/^gtid\.source\./, "changes of all servers are captured"],
  [/^(capture\.start\.op\.time|filters\.match\.mode)$/, "remove it"],
  [/store(\.password|\.type)?$|\.ssl(password|factory)$/, "give certificates as PEM files"],
];

/** Settings of others, which may have any name behind these. */
const foreign = /^(transforms|predicates|(key|value|header)\.converter|schema\.history)\./;

/** What is refused, and lists that contradict each other. */
export function settingErrors(raw: RawConfig): ConfigErrors {
  const errors: Record<string, string[]> = {};
  for (const [name, value] of Object.entries(raw)) {
    if (value === "" || foreign.test(name)) continue;
    const cure = refused.find(([pattern]) => pattern.test(name))?.[1];
    if (cure !== undefined) errors[name] = [`${name} is not supported: ${cure}`];
    const opposite = name.replace(/\.exclude\.list$/, ".include.list");
    if (opposite !== name && raw[opposite])
      errors[name] = [`${name} cannot stand beside ${opposite}: keep one`];
  }
  return errors;
}

/** Whether a name is on the first list, if that has any, and not on the second. */
export function nameFilter(
  include: readonly string[],
  exclude: readonly string[] = [],
): (name: string) => boolean {
  const [included, excluded] = [include.map(wholeName), exclude.map(wholeName)];
  return (name) =>
    (included.length === 0 || included.some((pattern) => pattern.test(name))) &&
    !excluded.some((pattern) => pattern.test(name));
}

/** message.key.columns, as patterns. */
export function keyRules(given: string): (readonly [table: string, columns: string[]])[] {
  return given
    .split(";")
    .filter((rule) => rule.trim() !== "")
    .map((rule) => {
      const [table, columns = ""] = rule.split(/(?<!\(\?):/);
      return [table.trim(), columns.split(",").flatMap((column) => column.trim() || [])];
    });
}

const wholeName = (source: string): RegExp => new RegExp(`^(?:${source})$`, "i");

function patternFault(source: string): string | null {
  return (
    faultOf(() => wholeName(source)) && `must hold regular expressions, which ${source} is not`
  );
}
