// What statements have done or found, as the entities that ksqlDB's clients read.

import type { PersistentQuery, Source } from "../../../src/sql/catalogue.ts";
import type { Description } from "../../../src/sql/functions/catalogue.ts";
import type { Done, Listing, QueryFacts, SourceFacts } from "../../../src/sql/server/events.ts";
import { connectorRow } from "../../../src/sql/server/listing-table.ts";
import type { Column, SqlType } from "../../../src/sql/types.ts";

/** null: ksqlDB has none for it, as for INSERT VALUES and SET. */
export function entityOf({ text, listing, command, message }: Done): object | null {
  const shared = { statementText: text, warnings: [] };
  if (listing !== undefined) return { ...listingEntity(listing, text), ...shared };
  if (command === undefined) return null;
  const commandStatus = { status: "SUCCESS", message, queryId: command.queryId ?? null };
  return {
    "@type": "currentStatus",
    commandId: command.id,
    commandStatus,
    commandSequenceNumber: command.sequence,
    ...shared,
  };
}

function listingEntity(listing: Listing, text: string): object {
  switch (listing.of) {
    case "sources":
      return sourcesEntity(listing);
    case "source":
      return {
        "@type": "sourceDescription",
        sourceDescription: sourceDescription(listing.source, listing),
      };
    case "queries":
      return listing.extended
        ? {
            "@type": "query_descriptions",
            queryDescriptions: listing.queries.map(queryDescription),
          }
        : { "@type": "queries", queries: listing.queries.map(runningQuery) };
    case "plan": {
      const { text: plan, sources, query } = listing.plan;
      const description = {
        ...noQuery,
        id: "",
        statementText: text,
        sources,
        ...(query && definitionOf(query)),
        executionPlan: plan,
        topology: plan,
      };
      return { "@type": "queryDescription", queryDescription: description };
    }
    case "types":
      return {
        "@type": "type_list",
        types: Object.fromEntries(listing.types.map(({ name, type }) => [name, schemaOf(type)])),
      };
    case "variables":
      return {
        "@type": "variables",
        variables: Object.entries(listing.values).map(([name, value]) => ({ name, value })),
      };
    case "properties":
      return propertiesEntity(listing);
    case "topics": {
      const topics = listing.topics.map(({ name, partitions, replicationFactor }) => ({
        name,
        replicaInfo: Array.from({ length: partitions }, () => replicationFactor),
      }));
      return { "@type": "kafka_topics", topics };
    }
    case "functions":
      return {
        "@type": "function_names",
        functions: listing.functions.map(({ name, kind, family }) => ({
          name,
          type: kind.toUpperCase(),
          category: family,
        })),
      };
    case "function":
      return functionDescription(listing.function);
    default:
      return connectEntity(listing);
  }
}

function sourcesEntity(listing: Listing & { of: "sources" }): object {
  if (listing.extended)
    return {
      "@type": "source_descriptions",
      sourceDescriptions: listing.sources.map((one) => sourceDescription(one, listing)),
    };
  const name = listing.kind === "stream" ? "streams" : "tables";
  return { "@type": name, [name]: listing.sources.map(({ source }) => sourceInfo(source)) };
}

function propertiesEntity(listing: { values: Readonly<Record<string, string>> }): object {
  const properties = Object.entries(listing.values).map(([name, value]) => ({
    name,
    value,
    scope: "KSQL",
    editable: false,
    level: "QUERY",
  }));
  return {
    "@type": "properties",
    properties,
    overwrittenProperties: [],
    defaultProperties: [],
  };
}

function connectEntity(
  listing: Extract<Listing, { of: `${string}connector${string}` | "plugins" | "outcome" }>,
): object {
  switch (listing.of) {
    case "connectors":
      return {
        "@type": "connector_list",
        connectors: listing.connectors
          .map(connectorRow)
          .map(([name, type, className, state]) => ({ name, type, className, state })),
      };
    case "connector": {
      const { info, status } = listing.connector;
      return {
        "@type": "connector_description",
        connectorClass: info.config["connector.class"],
        status,
        sources: [],
        topics: [],
      };
    }
    case "new connector":
      return { "@type": "connector_info", info: listing.connector.info };
    case "plugins":
      return {
        "@type": "connector_plugins_list",
        connectorsPlugins: listing.plugins.map(({ class: className, type, version }) => ({
          className,
          type,
          version,
        })),
      };
    default:
      return listing.entity;
  }
}

function sourceInfo({ name, kind, topic, window }: Source) {
  return {
    type: kind === "stream" ? "STREAM" : "TABLE",
    name,
    topic: topic?.name ?? "",
    keyFormat: topic?.keyFormat.name ?? "NONE",
    valueFormat: topic?.valueFormat.name ?? "NONE",
    isWindowed: window !== undefined,
  };
}

function sourceDescription(
  { source, topic, readers, writers }: SourceFacts,
  { extended }: { extended: boolean },
) {
  const { isWindowed: _, ...info } = sourceInfo(source);
  return {
    ...info,
    windowType: source.window?.kind.toUpperCase() ?? null,
    readQueries: readers.map(runningQuery),
    writeQueries: writers.map(runningQuery),
    fields: fieldsOf(source),
    timestamp: source.topic?.timestamp?.column ?? "",
    statistics: "",
    errorStats: "",
    extended,
    partitions: topic?.partitions ?? 0,
    replication: topic?.replicationFactor ?? 0,
    statement: source.text,
    queryOffsetSummaries: [],
    sourceConstraints: readers.map(({ query }) => query.sink.name),
    clusterStatistics: [],
    clusterErrorStats: [],
  };
}

function fieldsOf({ keys, values, headers }: Source): object[] {
  return [
    ...keys.map((column) => ({ ...fieldOf(column), type: "KEY" })),
    ...values.map(fieldOf),
    ...headers.map((column) => ({ ...fieldOf(column), type: "HEADER", headerKey: column.header })),
  ];
}

const fieldOf = ({ name, type }: Column): object => ({ name, schema: schemaOf(type) });

function schemaOf(type: SqlType): object {
  const member = type.kind === "ARRAY" ? type.item : type.kind === "MAP" ? type.value : null;
  return {
    type: type.kind,
    fields: type.kind === "STRUCT" ? type.fields.map(fieldOf) : null,
    memberSchema: member && schemaOf(member),
    ...(type.kind === "DECIMAL" && {
      parameters: { precision: type.precision, scale: type.scale },
    }),
  };
}

const states = {
  running: "RUNNING",
  paused: "PAUSED",
  stopped: "PAUSED",
  unassigned: "UNRESPONSIVE",
  restarting: "ERROR",
  failed: "ERROR",
} as const;

function runningQuery({ query: { id, text, sink }, state }: QueryFacts): object {
  return {
    id,
    queryString: text,
    sinks: [sink.name],
    // A view has none, but ksqlDB's Java client refuses the whole answer unless there is exactly one.
    sinkKafkaTopics: [sink.topic?.name ?? ""],
    statusCount: { [states[state]]: 1 },
    queryType: "PERSISTENT",
    state: states[state],
  };
}

const noQuery = {
  windowType: null,
  fields: [],
  sinks: [],
  overriddenProperties: {},
  ksqlHostQueryStatus: {},
  queryType: "PERSISTENT",
  queryErrors: [],
  tasksMetadata: [],
};

function definitionOf({ id, text, reads, sink, settings }: PersistentQuery): object {
  return {
    id,
    statementText: text,
    fields: fieldsOf(sink),
    sources: reads.map(({ name }) => name),
    sinks: [sink.name],
    overriddenProperties: settings,
  };
}

function queryDescription({ query, state, nodeId, trace, group }: QueryFacts): object {
  return {
    ...noQuery,
    ...definitionOf(query),
    executionPlan: `See EXPLAIN ${query.id};`,
    topology: "",
    ksqlHostQueryStatus: nodeId === null ? {} : { [`node-${nodeId}:0`]: states[state] },
    queryErrors: trace === null ? [] : [{ errorMessage: trace, type: "UNKNOWN", timestamp: 0 }],
    consumerGroupId: group,
    state: states[state],
  };
}

function functionDescription({ name, kind, description, signatures }: Description): object {
  const functions = signatures.map((signature) => ({
    arguments: [],
    returnType: signature.split(" -> ").at(-1),
    description: signature,
  }));
  return {
    "@type": "describe_function",
    name,
    description,
    author: "",
    version: "",
    path: "internal",
    functions,
    type: kind.toUpperCase(),
  };
}
