// What SHOW, DESCRIBE and EXPLAIN have found, as rows: every client that can show a query can show them.

import { columnsOf, type Source } from "../catalogue.ts";
import { typeText, type Column } from "../types.ts";
import type { ConnectorFacts, Listing, QueryFacts, SourceFacts } from "./events.ts";

type Cell = string | number | null;

export interface ListingTable {
  readonly titles: readonly string[];
  readonly rows: readonly (readonly Cell[])[];
  /** What does not fit into rows. */
  readonly note?: string;
}

export function tableOf(listing: Listing): ListingTable {
  switch (listing.of) {
    case "sources":
      return sourcesTable(listing);
    case "source":
      return {
        ...table("COLUMN TYPE ROLE", columnRows(listing.source.source)),
        note: sourceNote(listing),
      };
    case "queries": {
      const rows = listing.queries.map((one) => [
        ...queryRow(one),
        ...(listing.extended ? [one.query.text] : []),
      ]);
      return table(
        `ID STATE SINK NODE RECORDS SKIPPED LATE LAG PROBLEM${listing.extended ? " STATEMENT" : ""}`,
        rows,
      );
    }
    case "plan":
      return table(
        "PLAN",
        listing.plan.text.split("\n").map((line) => [line]),
      );
    case "types":
      return table(
        "NAME TYPE",
        listing.types.map(({ name, type }) => [name, typeText(type)]),
      );
    case "properties":
    case "variables":
      return table("NAME VALUE", Object.entries(listing.values));
    case "topics":
      return table(
        "TOPIC PARTITIONS REPLICAS",
        listing.topics.map((one) => [one.name, one.partitions, one.replicationFactor]),
      );
    case "functions":
      return table(
        "NAME KIND DESCRIPTION",
        listing.functions.map((one) => [one.name, one.kind, one.description]),
      );
    case "function":
      return {
        ...table(
          "SIGNATURE",
          listing.function.signatures.map((one) => [one]),
        ),
        note: listing.function.description,
      };
    case "connectors":
      return table("NAME TYPE CLASS STATE", listing.connectors.map(connectorRow));
    case "connector":
      return table(
        "TASK STATE PROBLEM",
        listing.connector.status.tasks.map((one) => [one.id, one.state, firstLine(one.trace)]),
      );
    case "plugins":
      return table(
        "CLASS TYPE VERSION",
        listing.plugins.map((one) => [one.class, one.type, one.version]),
      );
    default:
      return { titles: [], rows: [] };
  }
}

const table = (titles: string, rows: ListingTable["rows"]): ListingTable => ({
  titles: titles.split(" "),
  rows,
});

function sourcesTable(listing: Listing & { of: "sources" }): ListingTable {
  const sources = listing.sources.map(({ source }) => source);
  if (!listing.extended)
    return table("NAME TOPIC KEY_FORMAT VALUE_FORMAT WINDOW", sources.map(sourceRow));
  const rows = sources.flatMap((source) => columnRows(source).map((row) => [source.name, ...row]));
  return table("NAME COLUMN TYPE ROLE", rows);
}

function sourceRow({ name, topic, window }: Source): Cell[] {
  return [
    name,
    topic?.name ?? "",
    topic?.keyFormat.name ?? "",
    topic?.valueFormat.name ?? "",
    window?.kind ?? "",
  ];
}

function columnRows(source: Source): Cell[][] {
  const key = source.kind === "stream" ? "key" : "primary key";
  const roleOf = (column: Column): string =>
    source.keys.includes(column) ? key : source.headers.includes(column) ? "header" : "";
  return columnsOf(source).map((column) => [column.name, typeText(column.type), roleOf(column)]);
}

function sourceNote({
  source: facts,
  extended,
}: {
  source: SourceFacts;
  extended: boolean;
}): string {
  const { source, topic, readers, writers } = facts;
  const place =
    source.topic &&
    `, in the topic ${source.topic.name}${topic === undefined ? ", which is gone" : ""}`;
  const lines = [
    `A ${source.window === undefined ? "" : "windowed "}${source.kind}${place ?? ""}.`,
    ...writers.map(({ query, state }) => `Written by ${query.id} (${state}).`),
    ...readers.map(({ query, state }) => `Read by ${query.id} (${state}).`),
  ];
  return [...lines, ...(extended ? [source.text] : [])].join("\n");
}

function queryRow({ query, state, nodeId, report, trace, warnings }: QueryFacts): Cell[] {
  const counts = ["records", "failed", "late", "lag"].map(
    (name) => (report[name] ?? null) as number | null,
  );
  return [
    query.id,
    state.toUpperCase(),
    query.sink.name,
    nodeId,
    ...counts,
    firstLine(trace ?? warnings.at(0)),
  ];
}

export const connectorRow = ({ info, status }: ConnectorFacts): string[] => {
  const running = status.tasks.filter(({ state }) => state === "RUNNING").length;
  const state = `${status.connector.state} (${running}/${status.tasks.length} tasks RUNNING)`;
  return [info.name, info.type, info.config["connector.class"], state];
};

const firstLine = (text = ""): string => text.split("\n")[0];
