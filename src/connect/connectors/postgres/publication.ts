// The publication, which says of which tables PostgreSQL sends changes.

import { refuseOrWarn } from "../capture/capture.ts";
import { chosenKey } from "../capture/table-events.ts";
import type { Catalog, CatalogTable } from "./catalog.ts";
import { quoteName, quoteTable, quoteText, type Connection } from "./connection.ts";
import { isCaptured, type PostgresContext, type TableName } from "./settings.ts";

/** By their letters in skipped.operations. */
const operations = { c: "insert", u: "update", d: "delete", t: "truncate" };

/** Makes it as publication.autocreate.mode asks, and warns of tables that will not behave as the user expects.
 *  Answers what looks again for captured tables that it lacks. */
export async function preparePublication(
  context: PostgresContext,
  connection: Connection,
  catalog: Catalog,
): Promise<() => Promise<void>> {
  const { config } = context;
  const [name, mode] = [config["publication.name"], config["publication.autocreate.mode"]];
  const [found] = await connection.query(
    `SELECT * FROM pg_publication WHERE pubname = ${quoteText(name)}`,
  );
  const viaRoot =
    found === undefined ? config["publish.via.partition.root"] : found.pubviaroot === "t";
  const wanted = (await catalog.tables()).filter((table) => isSent(table, { viaRoot }));
  if (mode === "filtered" && wanted.length === 0)
    throw new Error(
      `Cannot make the publication ${name}: no table is captured. See to table.include.list, whose names have their schema: public.orders`,
    );
  if (found === undefined) {
    if (mode === "disabled")
      throw new Error(
        `The publication ${name} is not there. Run CREATE PUBLICATION ${quoteName(name)} FOR TABLE …, or change publication.autocreate.mode`,
      );
    const filtered = `FOR ${tableList(wanted)}`;
    const scope = { all_tables: "FOR ALL TABLES", filtered, no_tables: "" }[mode];
    const options = viaRoot ? "WITH (publish_via_partition_root = true)" : "";
    await connection.query(`CREATE PUBLICATION ${quoteName(name)} ${scope} ${options}`);
  } else if (mode === "filtered" && found.puballtables === "f")
    await addTables(context, connection, wanted);
  const all = await catalog.allTables();
  const sent = all.filter((table) => isSent(table, { viaRoot }));
  checkColumnLists(context, sent);
  warnOfTables(context, sent, await catalog.unlogged());
  warnOfUnpublished(context, all, { viaRoot });
  warnOfPartitions(context, all, { viaRoot });
  const lacking = Object.entries(operations)
    .filter(
      ([op, word]) => found?.[`pub${word}`] === "f" && !config["skipped.operations"].includes(op),
    )
    .map(([, word]) => word);
  context.warn(
    "operations",
    lacking.length === 0
      ? null
      : `The publication leaves out: ${lacking.join(", ")}. Run ALTER PUBLICATION ${quoteName(name)} SET (publish = …), or name them in skipped.operations`,
  );
  const hasAll = found === undefined ? mode === "all_tables" : found.puballtables === "t";
  return async () => {
    // The stream waits for this.
    const now = hasAll ? null : await catalog.allTablesUnlessBusy();
    if (now !== null) warnOfUnpublished(context, now, { viaRoot });
  };
}

/** Changes come under the name of a partition, or of its root. */
export function isSent(table: CatalogTable, { viaRoot }: { readonly viaRoot: boolean }): boolean {
  return viaRoot ? !table.isPartition : !table.isPartitioned;
}

/** Takes none out: another connector may follow the same publication, and would miss their changes without a sign. */
async function addTables(
  context: PostgresContext,
  connection: Connection,
  wanted: readonly CatalogTable[],
): Promise<void> {
  const { config } = context;
  const missing = wanted.filter(({ published }) => published === null);
  const name = quoteName(config["publication.name"]);
  if (missing.length > 0)
    await connection.query(`ALTER PUBLICATION ${name} ADD ${tableList(missing)}`);
  const hasBegun = context.offset({ server: config["topic.prefix"] }) !== null;
  context.warn(
    "published late",
    missing.length > 0 && hasBegun
      ? `Captured only from this task's start on, for the publication lacked them: ${namesOf(missing)}. Their earlier rows need a new snapshot`
      : null,
  );
}

function warnOfUnpublished(
  context: PostgresContext,
  tables: readonly CatalogTable[],
  how: { readonly viaRoot: boolean },
): void {
  const { config } = context;
  const missing = tables.filter(
    (table) => table.published === null && isSent(table, how) && isCaptured(config, table),
  );
  context.warn(
    "unpublished",
    missing.length === 0
      ? null
      : `Not captured, for the publication lacks them: ${namesOf(missing)}. Run ALTER PUBLICATION ${quoteName(config["publication.name"])} ADD TABLE …`,
  );
}

/** The lists name a table whose changes come under another name, and no such name. */
function warnOfPartitions(
  context: PostgresContext,
  all: readonly CatalogTable[],
  { viaRoot }: { readonly viaRoot: boolean },
): void {
  const { config } = context;
  const sent = all.filter((table) => isSent(table, { viaRoot }));
  const unheard = new Set(sent.map(({ root }) => root));
  for (const table of sent) if (isCaptured(config, table)) unheard.delete(table.root);
  const misnamed = all.filter(
    (table) => table.published === null && unheard.has(table.root) && isCaptured(config, table),
  );
  const cure = viaRoot
    ? "their root's name. Name that in table.include.list"
    : `their partitions' names. Name those in table.include.list, or run ALTER PUBLICATION ${quoteName(config["publication.name"])} SET (publish_via_partition_root = true)`;
  context.warn(
    "partitions",
    misnamed.length === 0 ? null : `Not captured: ${namesOf(misnamed)}. Changes come under ${cure}`,
  );
}

/** The log marks the part of a key that a list holds as if it were the whole. */
function checkColumnLists(context: PostgresContext, tables: readonly CatalogTable[]): void {
  const { config } = context;
  const lacking = tables
    .filter((table) => isCaptured(config, table))
    .flatMap(({ schema, name, keyNames, published }) => {
      const id = `${schema}.${name}`;
      const unsent = keyNames.filter((part) => published?.attnames?.includes(part) === false);
      const isHarmless = unsent.length === keyNames.length || chosenKey(config, id).length > 0;
      return isHarmless ? [] : unsent.map((part) => `${id}.${part}`);
    });
  const fault = `Different rows get one key, for the publication lacks a part of it: ${lacking.slice(0, 10).join(", ")}. Add that to its column list, or set message.key.columns`;
  refuseOrWarn(context, "column lists", lacking.length === 0 ? null : fault);
}

/** Of all tables: a publication also hurts those that are not captured. */
function warnOfTables(
  context: PostgresContext,
  tables: readonly CatalogTable[],
  unlogged: readonly TableName[],
): void {
  const warn = (
    name: string,
    concerned: readonly TableName[],
    sentence: (names: string) => string,
  ): void => {
    context.warn(name, concerned.length === 0 ? null : sentence(namesOf(concerned)));
  };
  warn(
    "unlogged",
    unlogged,
    (names) =>
      `No changes come from unlogged tables or partitions: ${names}. Run ALTER TABLE … SET LOGGED`,
  );
  const { config } = context;
  warn(
    "deferrable",
    tables
      .filter((table) => table.isDeferrable && isCaptured(config, table))
      .filter(({ schema, name }) => chosenKey(config, `${schema}.${name}`).length === 0),
    (names) =>
      `Where rows take each other's DEFERRABLE keys, sinks and compaction lose rows of: ${names}. Name columns that are always unique in message.key.columns`,
  );
  warn(
    "unidentified",
    tables.filter(({ published, isIdentified }) => published !== null && !isIdentified),
    (names) =>
      `PostgreSQL refuses UPDATE and DELETE on published tables without a key: ${names}. Run ALTER TABLE … REPLICA IDENTITY FULL, or publish fewer tables`,
  );
}

const tableList = (tables: readonly TableName[]): string =>
  `TABLE ${tables.map((table) => `ONLY ${quoteTable(table)}`).join(", ")}`;

const namesOf = (tables: readonly TableName[]): string =>
  tables
    .slice(0, 10)
    .map(({ schema, name }) => `${schema}.${name}`)
    .join(", ");
