// Where a task stands in PostgreSQL's log, as it is committed with the records.
//
//   { "systemId": "7421…", "timeline": 1, "lsn": "0/17A8FF0", "lastCommit": "0/17A8FF0", "commit": "0/19B0010", "changes": 2048 }
//
// All transactions that committed before `lsn` are in the topics, and so are the first `changes` of the one that commits
// at `commit`. The server sends a transaction whole, so those are passed over when it comes again. An offset that a
// person writes needs `lsn` alone, also as Debezium's number.

import type { Position } from "../../plugin.ts";
import { lsnOf, lsnText } from "./pgoutput.ts";

export interface Offset {
  /** With the timeline: the history in which the LSNs mean something. */
  readonly systemId: string | null;
  readonly timeline: number | null;
  readonly lsn: number;
  /** The end of the last transaction, for `source.sequence`. */
  readonly lastCommit: number | null;
  readonly commit: number | null;
  readonly changes: number;
}

export function offsetOf(position: Position): Offset {
  const place = (name: string): number | null => {
    const value = position[name] ?? null;
    if (value === null || typeof value === "number") return value;
    if (/^[\da-f]{1,8}\/[\da-f]{1,8}$/i.test(String(value))) return lsnOf(String(value));
    throw new Error(
      `Cannot read the offset: ${name} must be like "0/17A8FF0", got ${JSON.stringify(value)}`,
    );
  };
  const lsn = place("lsn");
  if (lsn === null) throw new Error('Cannot read the offset: it needs an lsn like "0/17A8FF0"');
  return {
    systemId: typeof position.systemId === "string" ? position.systemId : null,
    timeline: typeof position.timeline === "number" ? position.timeline : null,
    lsn,
    lastCommit: place("lastCommit"),
    commit: place("commit"),
    changes: Number(position.changes ?? 0),
  };
}

export function positionOf({
  systemId,
  timeline,
  lsn,
  lastCommit,
  commit,
  changes,
}: Offset): Position {
  const partial: Position = commit === null ? {} : { commit: lsnText(commit), changes };
  return {
    systemId,
    timeline,
    lsn: lsnText(lsn),
    lastCommit: lastCommit === null ? null : lsnText(lastCommit),
    ...partial,
  };
}
