// Rows of tables or of a query, by asking again and again, with the settings of Confluent's JDBC source.
//
// Promise: each row once that is committed in the order of its incrementing or timestamp column. Left to change capture:
// deletes, and rows that a slow transaction commits behind the position (timestamp.delay.interval.ms leaves them time).

import {
  int,
  list,
  oneOf,
  text,
  type ConfigErrors,
  type ConfigOf,
  type RawConfig,
} from "../../config.ts";
import { defineSource, pause, type SourceBatch, type SourceContext } from "../../plugin.ts";
import { unsupported } from "../../remote.ts";
import { connectionSettings, openDatabase } from "./connection.ts";
import { quotedTable, select, type Database } from "./database.ts";
import { Poll } from "./poll.ts";

const settings = {
  ...connectionSettings,
  mode: oneOf(["bulk", "incrementing", "timestamp", "timestamp+incrementing"], {
    required: true,
    doc: "Which rows are new. bulk: all, each time.",
  }),
  "incrementing.column.name": text({
    importance: "HIGH",
    doc: "A whole number that rises with each row.",
  }),
  "timestamp.column.name": list({
    importance: "HIGH",
    doc: "When a row changed last; of several columns, the first that is not null.",
  }),
  "topic.prefix": text({
    default: "",
    importance: "HIGH",
    doc: "Before a table's name; with a query, the whole topic.",
  }),
  "table.whitelist": list({
    importance: "HIGH",
    doc: "If given, the only tables or views, each TABLE or SCHEMA.TABLE.",
  }),
  "table.blacklist": list({ doc: "Tables to leave out." }),
  "schema.pattern": text({
    doc: "The schema whose tables are read; default: the connection's own.",
  }),
  query: text({ doc: "A SELECT in the place of tables. It may have a WHERE of its own." }),
  "poll.interval.ms": int({
    default: 5_000,
    min: 10,
    max: 86_400_000,
    doc: "The wait between two looks.",
  }),
  "batch.max.rows": int({
    default: 1_000,
    min: 1,
    max: 10_000,
    importance: "LOW",
    doc: "Rows that are fetched at once.",
  }),
  "timestamp.delay.interval.ms": int({
    default: 0,
    min: 0,
    max: 86_400_000,
    doc: "Rows younger than this wait, for transactions that commit late.",
  }),
  "timestamp.initial": int({
    min: -1,
    max: 253e12,
    doc: "Only rows after this time, in ms since 1970; -1: when the task starts.",
  }),
  "numeric.mapping": oneOf(["none", "best_fit"], {
    default: "none",
    doc: "best_fit: decimals of up to 18 digits are int64, or float64 if they have a fraction.",
  }),
};

/** Not that of a subquery. */
const lastLimit = /\b(LIMIT\s+\d|FETCH\s+(FIRST|NEXT)\b)[^)']{0,200}$/i;

export type SqlSourceContext = SourceContext<ConfigOf<typeof settings>>;

export const sqlSource = defineSource({
  name: "sql-source",
  aliases: [
    "io.confluent.connect.jdbc.JdbcSourceConnector",
    "io.aiven.connect.jdbc.JdbcSourceConnector",
  ],
  doc: "Polls tables or a query of PostgreSQL, MySQL, MariaDB or SQLite.",
  config: settings,
  validate,
  read,
});

function validate(config: ConfigOf<typeof settings>, raw: RawConfig): ConfigErrors {
  const errors = {
    ...unsupported(raw, {
      "db.timezone": /^UTC$/,
      "query.suffix": /^$/,
      "table.include.list": /^$/,
      "table.exclude.list": /^$/,
      "timestamp.granularity": /^connect_logical$/i,
    }),
  };
  const refuse = (name: string, why: string) => (errors[name] = [`${name} ${why}`]);
  const { mode, query } = config;
  if (mode.includes("incrementing") && config["incrementing.column.name"] === null)
    refuse("incrementing.column.name", `is required for the mode ${mode}`);
  if (mode.includes("timestamp") && config["timestamp.column.name"].length === 0)
    refuse("timestamp.column.name", `is required for the mode ${mode}`);
  if (query !== null && config["topic.prefix"] === "")
    refuse("topic.prefix", "is required with a query: it is the topic");
  if (query !== null && config["table.whitelist"].length > 0)
    refuse("query", "does not go with table.whitelist");
  return errors;
}

async function* read(context: SqlSourceContext): AsyncGenerator<SourceBatch> {
  const { config, signal } = context;
  if (config.mode !== "bulk" && lastLimit.test(config.query ?? ""))
    context.warn(
      "limit",
      "New rows are looked for in the query's result, so those beyond its LIMIT are never read. Leave it out: batch.max.rows bounds a fetch",
    );
  // One time for all tables, however late their turn comes.
  const initialMs =
    config["timestamp.initial"] === -1 ? context.world.now() : config["timestamp.initial"];
  const link = {
    database: await openDatabase(context, "read"),
    async reopen() {
      close();
      link.database = await openDatabase(context, "read");
      signal.throwIfAborted();
    },
  };
  const close = (): void => link.database.close();
  signal.addEventListener("abort", close);
  const polls = new Map<string, Poll>();
  try {
    while (!signal.aborted) {
      for (const [name, from] of await sourcesOf(link.database, context)) {
        if (!polls.has(from)) polls.set(from, new Poll(context, link, { name, from, initialMs }));
        yield* polls.get(from)!.newRows();
      }
      await pause(context, config["poll.interval.ms"]);
    }
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

/** What to read now: a table's path or null for the query, and its SQL. Tables that are made later are found too. */
async function sourcesOf(
  database: Database,
  context: SqlSourceContext,
): Promise<[readonly string[] | null, string][]> {
  const {
    query,
    "table.whitelist": only,
    "table.blacklist": never,
    "schema.pattern": schema,
  } = context.config;
  if (query !== null) return [[null, `(${query.replace(/;\s*$/, "")}\n)`]];
  const { rows } = await select(database, database.dialect.tables);
  const all = rows.map(([own, name, isNear, type]) => {
    const path = [String(own), String(name)];
    const isHere = schema === null ? Number(isNear) === 1 : own === schema;
    return {
      path,
      names: [path.join("."), ...(isHere ? [path[1]] : [])],
      isUsual: isHere && String(type).endsWith("TABLE"),
    };
  });
  const absent = only.filter((name) => !all.some(({ names }) => names.includes(name)));
  const chosen = all.filter(
    ({ names, isUsual }) =>
      !names.some((name) => never.includes(name)) &&
      (only.length === 0 ? isUsual : names.some((name) => only.includes(name))),
  );
  const what = absent.length > 0 ? absent.join(", ") : chosen.length === 0 ? "to read" : null;
  context.warn(
    "tables",
    what &&
      `There is no table ${what} yet. See to table.whitelist, schema.pattern and the user's rights`,
  );
  return chosen.map(({ path }) => [path, quotedTable(database.dialect, path)]);
}
