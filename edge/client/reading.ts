// Reading a page: where it starts, and what comes back.

import { consistencyPattern, clientHeaders } from "../contract/names.ts";
import { isDate } from "./built-ins.ts";
import { badAnswer } from "./errors.ts";
import { refuseOption, refuseUnknown } from "./options.ts";
import { queryOf } from "./query.ts";
import { ReadRecord, type RecordJson } from "./read-record.ts";
import { get, topicPath, type Answer, type Ask } from "./transport.ts";

/** Where reading begins. An offset is of one partition; `last` counts back in each. */
export type Start =
  | "earliest"
  | "latest"
  | { readonly cursor: string }
  | { readonly offset: number }
  | { readonly last: number }
  /** First record at or after it: ms since the Unix epoch, a Date, or RFC 3339. */
  | { readonly timestamp: number | Date | string };

/** What every reader may choose. */
export interface Showing {
  /** "uncommitted" shows records of open and aborted transactions too. Default: committed. */
  readonly isolation?: "committed" | "uncommitted" | undefined;
  /** true: the node decodes Avro, Protobuf and JSON Schema records, for json() and text(). */
  readonly schema?: boolean | undefined;
  /** Only these members of JSON values, cut out at the node: `["id", "address.city"]`. */
  readonly fields?: readonly string[] | undefined;
}

/** Options that reads, tails and groups all have. */
export const readerOptions = ["from", "isolation", "schema", "fields", "signal"] as const;

export interface ReadOptions extends Showing {
  /** Default: earliest. */
  readonly from?: Start;
  /** Default: all. */
  readonly partitions?: readonly number[];
  /** Only records that match, chosen at the node: `state:paid total>100`. A page may then be empty before the end. */
  readonly where?: string | undefined;
  /** What counts as the end of the log. "leader" (default): the leader's word. "local": what the node has. "bounded=5s": that, if
   *  it is no older, else as "linearizable". "linearizable": all that was acknowledged before. */
  readonly consistency?:
    "local" | `bounded=${number}${"s" | "m" | "h"}` | "leader" | "linearizable";
  /** 1 to 10,000; default 500. */
  readonly maxRecords?: number;
  /** Default 1 MiB; one record always comes, and the last may pass this. */
  readonly maxBytes?: number;
  /** How long an empty answer waits for a record, 0 (default) to 30,000 ms. */
  readonly waitMs?: number;
  readonly signal?: AbortSignal;
}

export interface Page {
  readonly records: readonly ReadRecord[];
  /** Only where the leader has not confirmed the end: what was written in the last so many ms may be missing. Infinity: the
   *  node does not know. */
  readonly ageMs?: number;
  /** Where to go on. */
  readonly cursor: string;
  readonly partitions: readonly {
    readonly partition: number;
    readonly nextOffset: number;
    readonly highWatermark: number;
    /** Only while an open transaction holds up the read: where it ends instead. */
    readonly lastStableOffset?: number;
    readonly logStartOffset: number;
  }[];
}

export interface BackwardOptions extends Omit<ReadOptions, "from" | "waitMs"> {
  /** "latest" (default), a cursor, a Date, or an offset of one partition. */
  readonly before?: string | number | Date;
}

/** Newest first. Its cursor is the next `before`. */
export interface BackwardPage extends Page {
  /** false: the log start is reached. */
  readonly more: boolean;
  /** Where the page began: `from: {cursor}` gives what is newer. */
  readonly endCursor: string;
}

type Place = Start | { readonly before: string | number };

/** The query of a start, shared by read and tail. Throws RivuletError `invalid_option` for an empty start or list of
 *  partitions, which the node would take for its default. */
export function startQuery(from: Place, options: Omit<ReadOptions, "from">): URLSearchParams {
  const { partitions, where, isolation, maxRecords, maxBytes } = options;
  // The node refuses a bare number or Date; spread, it would vanish.
  const start = typeof from !== "object" || isDate(from) ? { from } : from;
  if (!Object.values(start).some((value) => value !== undefined && value !== null))
    refuseOption("from is empty", from);
  return queryOf({
    ...start,
    partition: partitions,
    where,
    isolation,
    ...decoding(options),
    maxRecords,
    maxBytes,
  });
}

/** As text, so that a long keeps its digits. */
export const decoding = ({ schema, fields }: Pick<ReadOptions, "schema" | "fields">) =>
  (schema || fields) && { decode: schema, fields: fields?.join(), as: "auto" };

export function readAsk(
  topic: string,
  options: Omit<ReadOptions, "from"> & { readonly from?: Place },
): Ask {
  const { from, signal, consistency, waitMs = 0 } = options;
  refuseUnknown(options, [
    ...readerOptions,
    "partitions",
    "where",
    "consistency",
    "maxRecords",
    "maxBytes",
    "waitMs",
  ]);
  if (consistency && !consistencyPattern.test(consistency))
    refuseOption(
      "consistency must be one of local, bounded=5s (whole s, m or h), leader, linearizable",
      consistency,
    );
  const query = startQuery(from ?? "earliest", options);
  if (waitMs > 0) query.set("waitMs", String(waitMs));
  return {
    ...get(`${topicPath(topic)}/records`, signal, query),
    headers: consistency ? { [clientHeaders.consistency]: consistency } : {},
    hedgeable: !waitMs,
    waitMs,
  };
}

/** Throws RivuletError `bad_answer` when it is no page. */
export function pageOf({ status, json, headers }: Answer): Page {
  const page = json as Omit<Page, "records"> & { readonly records: readonly RecordJson[] };
  if (!Array.isArray(page.records) || typeof page.cursor !== "string") {
    throw badAnswer(status, "records");
  }
  const records = page.records.map((record) => new ReadRecord(record));
  const age = headers.get(clientHeaders.ageMs);
  return {
    ...page,
    records,
    ...(age !== null && { ageMs: age === "unknown" ? Infinity : Number(age) }),
  };
}
