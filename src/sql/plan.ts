// Says what a statement comes to, and does none of it: which entries of the catalogue change, which topics and schemas
// must be made, which records written or which query run.
//
//   const plan = await planStatement(parseStatement(text), { catalogue, ... });
//   if (plan.kind === "change") catalogue = changed(catalogue, plan.changes);      // after its topics and schemas
//   const { graph } = persistentGraph(query, environment);                         // for each query among the changes
//
// Left to others: rights, sessions, and the statements that only ask or steer (SHOW, DESCRIBE, TERMINATE, SET, ...).

import { isDeepStrictEqual } from "node:util";
import type { OutputRecord, Registry } from "../dataflow/ports.ts";
import type {
  Catalogue,
  CatalogueChange,
  PersistentQuery,
  Settings,
  StreamingQuery,
} from "./catalogue.ts";
import { fail } from "./errors.ts";
import { bind, type Parameters } from "./plan/bind.ts";
import { createAs, insertSelect } from "./plan/create-as.ts";
import { alterSource, createSource } from "./plan/create-source.ts";
import { createType, dropType } from "./plan/custom-types.ts";
import { dropSource } from "./plan/drop.ts";
import { explainPlan, explainQuery } from "./plan/explain.ts";
import { insertValues } from "./plan/insert-values.ts";
import type { NewSchema } from "./plan/schemas.ts";
import type { Environment } from "./plan/steps.ts";
import { planSelect } from "./plan/transient.ts";
import { printStatement } from "./printer.ts";
import type { Query, Statement } from "./syntax.ts";
import type { Column } from "./types.ts";

export interface PlanContext {
  readonly catalogue: Catalogue;
  readonly settings?: Settings;
  readonly parameters?: Parameters;
  /** The statement as it was written, to be shown by DESCRIBE. Default: printed anew. */
  readonly text?: string;
  /** Ends the id of a new query. Never the same twice, or a new query would find an old one's state. */
  readonly sequence: number;
  /** The functions that there are, and the clock. */
  readonly environment?: Environment;
  /** undefined: there is no such topic. */
  describeTopic(name: string): Promise<TopicFacts | undefined>;
  /** Planning only reads from it. */
  readonly registry: Registry;
}

export interface TopicFacts {
  readonly partitions: number;
  readonly replicas?: number;
  readonly retentionMs?: number;
  /** What `key.schema.subject` and `value.schema.subject` name, if the caller may see configs. */
  readonly subjects?: Readonly<Record<"KEY" | "VALUE", string | undefined>>;
}

export interface NewTopic {
  readonly name: string;
  readonly partitions: number;
  /** Absent: the cluster's default. */
  readonly replicas?: number;
  readonly configs: Readonly<Record<string, string>>;
}

/** Plain JSON. With all lists empty where IF EXISTS or IF NOT EXISTS left nothing to do. */
export interface ChangePlan {
  readonly kind: "change";
  /** For the person who sent the statement. */
  readonly message: string;
  readonly changes: readonly CatalogueChange[];
  readonly createTopics: readonly NewTopic[];
  readonly registerSchemas: readonly NewSchema[];
  /** Once the queries that write them have stopped; with their subjects, `-key` and `-value`. */
  readonly deleteTopics: readonly string[];
}

export interface InsertPlan {
  readonly kind: "insert";
  readonly topic: string;
  /** Registers the schemas that it writes with. `now`, in ms, is the time of rows without ROWTIME. Throws SqlError. */
  records(now: number): Promise<OutputRecord[]>;
}

/** Plain JSON. `transientGraph(query)` runs it. */
export interface PushPlan {
  readonly kind: "push";
  readonly query: StreamingQuery;
  readonly columns: readonly ResultColumn[];
  /** Of a table, a row replaces the one before it with the same key. */
  readonly yields: "stream" | "table";
  /** Who runs it ends it after so many rows. */
  readonly limit?: number;
  /** It is a pull query over a stream, and ends where the topic ended when it began. */
  readonly untilEnd: boolean;
  /** A new run can go on from this one's positions in its streams, once it has read its tables whole. */
  readonly resumes: boolean;
}

export interface ResultColumn extends Column {
  readonly key: boolean;
}

/** A SELECT over views, with parameters and the catalogue's types put in. Its columns have not been checked. */
export interface PullPlan {
  readonly kind: "pull";
  readonly query: Query;
  /** What it reads: names of the catalogue, or of views that apps keep. */
  readonly views: readonly string[];
}

export interface ExplainPlan {
  readonly kind: "explain";
  /** Several lines. */
  readonly text: string;
  /** The names of those that are read. */
  readonly sources: readonly string[];
  /** Where a query was named by its id. */
  readonly query?: PersistentQuery;
}

export type Plan = ChangePlan | InsertPlan | PushPlan | PullPlan | ExplainPlan;

const planned = [
  "select",
  "createSource",
  "createAs",
  "insertSelect",
  "insertValues",
  "dropSource",
  "alterSource",
  "createType",
  "dropType",
  "explain",
  "explainQuery",
] as const;

export type PlannedStatement = Extract<Statement, { kind: (typeof planned)[number] }>;

export const isPlanned = (statement: Statement): statement is PlannedStatement =>
  (planned as readonly string[]).includes(statement.kind);

/** The context with its defaults, as the parts of the planner get it. */
export type Planning = Required<PlanContext>;

/** Throws SqlError, and what `describeTopic` and `registry` throw. */
export async function planStatement(written: PlannedStatement, given: PlanContext): Promise<Plan> {
  const {
    settings = {},
    parameters = [],
    environment = {},
    text = printStatement(written),
  } = given;
  const statement = bind(written, { parameters, types: given.catalogue.types });
  // The catalogue keeps the text, which must make the same again when variables, parameters and types are gone.
  const whole =
    !isDeepStrictEqual(statement, written) || text.includes("${")
      ? printStatement(statement)
      : text;
  const context: Planning = { ...given, settings, parameters, environment, text: whole };
  switch (statement.kind) {
    case "select":
      return planSelect(statement.query, context);
    case "createSource":
      return createSource(statement, context);
    case "createAs":
      return createAs(statement, context);
    case "insertSelect":
      return insertSelect(statement, context);
    case "insertValues":
      return insertValues(statement, context);
    case "dropSource":
      return dropSource(statement, context.catalogue);
    case "alterSource":
      return alterSource(statement, context);
    case "createType":
      return createType(statement, context.catalogue);
    case "dropType":
      return dropType(statement, context.catalogue);
    case "explainQuery":
      return explainQuery(statement.id, context);
    default:
      if (!isPlanned(statement.statement))
        fail(
          "invalid_statement",
          "EXPLAIN takes a query's id, or a SELECT, CREATE, INSERT, ALTER or DROP",
        );
      return explainPlan(await planStatement(statement.statement, given), context);
  }
}
