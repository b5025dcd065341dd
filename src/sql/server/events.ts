// What running statements tell, before a door gives it a form. Plain JSON, for most of it comes from a Worker.
//
//   a query:        head, (rows | cursor)*, done
//   anything else:  done, with what was changed or listed

import type { SqlSettings } from "../../../edge/contract/sql-lines.ts";
import type { TaskStatus } from "../../jobs/job.ts";
import type { PersistentQuery, Source } from "../catalogue.ts";
import type { Description } from "../functions/catalogue.ts";
import type { ExplainPlan, ResultColumn } from "../plan.ts";
import type { Column } from "../types.ts";

export type SqlEvent = Head | Rows | Checkpoint | Done;

export interface Head {
  readonly type: "head";
  readonly text: string;
  readonly queryId: string;
  readonly columns: readonly ResultColumn[];
  /** "view": a pull query over views. "log": one over a stream. "print": the records of a topic. */
  readonly reads: "view" | "log" | "print";
  /** Absent: it ends by itself. */
  readonly live?: { readonly yields: "stream" | "table"; readonly from: Start };
}

export type Start = "earliest" | "latest" | "cursor";

export interface Rows {
  readonly type: "rows";
  readonly rows: readonly ResultRow[];
}

export interface ResultRow {
  /** Its cells, as the text of a JSON array. */
  readonly json: string;
  /** Of a table's row: equal for all its versions. */
  readonly key?: string | null;
  readonly deleted?: boolean | undefined;
}

export interface Checkpoint {
  readonly type: "cursor";
  readonly cursor: string;
  readonly warning?: string | undefined;
}

export interface Done {
  readonly type: "done";
  readonly text: string;
  readonly message?: string;
  /** A query has met its LIMIT. */
  readonly isLimited?: boolean;
  /** The catalogue was changed: `id` as ksqlDB names commands, such as stream/`ORDERS`/create. */
  readonly command?: { readonly id: string; readonly sequence: number; readonly queryId?: string };
  readonly settings?: SqlSettings;
  readonly listing?: Listing;
}

export type Outcome = Omit<Done, "type" | "text">;

export type Listing =
  | {
      readonly of: "sources";
      readonly kind: Source["kind"];
      readonly extended: boolean;
      readonly sources: readonly SourceFacts[];
    }
  | { readonly of: "source"; readonly extended: boolean; readonly source: SourceFacts }
  | { readonly of: "queries"; readonly extended: boolean; readonly queries: readonly QueryFacts[] }
  | { readonly of: "plan"; readonly plan: ExplainPlan }
  | { readonly of: "types"; readonly types: readonly Column[] }
  | { readonly of: "properties" | "variables"; readonly values: Readonly<Record<string, string>> }
  | { readonly of: "topics"; readonly topics: readonly TopicFacts[] }
  | { readonly of: "functions"; readonly functions: readonly Description[] }
  | { readonly of: "function"; readonly function: Description }
  | { readonly of: "connectors"; readonly connectors: readonly ConnectorFacts[] }
  | { readonly of: "connector" | "new connector"; readonly connector: ConnectorFacts }
  | { readonly of: "plugins"; readonly plugins: readonly PluginFacts[] }
  /** Shown by its message alone, but for ksqlDB's clients. */
  | { readonly of: "outcome"; readonly entity: Readonly<Record<string, unknown>> };

export interface SourceFacts {
  readonly source: Source;
  /** Absent for a view, and where the topic is gone. */
  readonly topic?: TopicFacts | undefined;
  readonly readers: readonly QueryFacts[];
  readonly writers: readonly QueryFacts[];
}

export interface TopicFacts {
  readonly name: string;
  readonly partitions: number;
  readonly replicationFactor: number;
}

export interface QueryFacts extends Pick<TaskStatus, "state" | "nodeId" | "trace" | "warnings"> {
  readonly query: PersistentQuery;
  /** The consumer group that shows its lag. */
  readonly group: string;
  /** Since it last started: records, late, failed, lag. */
  readonly report: TaskStatus["report"];
}

/** As Connect's REST API tells them. */
export interface ConnectorFacts {
  readonly info: {
    readonly name: string;
    readonly type: string;
    readonly config: Readonly<Record<string, string>>;
  };
  readonly status: {
    readonly connector: { readonly state: string };
    readonly tasks: readonly {
      readonly id: number;
      readonly state: string;
      readonly trace?: string;
    }[];
  };
}

export interface PluginFacts {
  readonly class: string;
  readonly type: string;
  readonly version: string;
}
