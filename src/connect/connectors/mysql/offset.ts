// Where a task stands in the binary log, as it is committed with the records.
//
//   { "gtids": "3e11fa47-…:1-77", "serverId": 1, "file": "binlog.000003", "pos": 8112, "transaction": "3e11fa47-…:78", "rows": 2048 }
//
// All transactions in `gtids` are in the topics, and so are the first `rows` of `transaction`: the server sends it whole
// again. GTIDs hold on every server of a replication group. Without them, `file` and `pos` count, on that server alone.

import type { Position } from "../../plugin.ts";

export type Offset = {
  readonly gtids: string | null;
  readonly serverId: number | null;
  readonly file: string;
  readonly pos: number;
  /** Its GTID, or else its file and position. */
  readonly transaction: string | null;
  readonly rows: number;
  /** JSON: `rows` by table, since the next task may capture other tables. Older offsets lack it. */
  readonly tableRows?: string | null;
};

export function offsetOf(position: Position): Offset {
  const { gtids, serverId, file, pos, transaction, rows, tableRows } = position;
  if (typeof gtids !== "string" && (typeof file !== "string" || typeof pos !== "number"))
    throw new Error("Cannot read the offset: it needs gtids, or file and pos");
  return {
    gtids: typeof gtids === "string" ? gtids : null,
    serverId: typeof serverId === "number" ? serverId : null,
    file: String(file ?? ""),
    pos: Number(pos ?? 0),
    transaction: typeof transaction === "string" ? transaction : null,
    rows: Number(rows ?? 0),
    tableRows: typeof tableRows === "string" ? tableRows : null,
  };
}

/** Of two places in one server's log. A file's number may grow by a digit. */
export function isBefore(
  one: Pick<Offset, "file" | "pos">,
  other: Pick<Offset, "file" | "pos">,
): boolean {
  if (one.file === other.file) return one.pos < other.pos;
  return one.file.length === other.file.length
    ? one.file < other.file
    : one.file.length < other.file.length;
}
