// Change events played into a table, strictly: it notices one that is missing, comes twice or is out of order.
//
// Rows have a `version`, which each update raises by one.

import { isDeepStrictEqual } from "node:util";
import type { ChangeEvent, Row } from "./reading.ts";

export class Replay {
  /** By the JSON of their keys. */
  readonly rows = new Map<string, Row>();
  /** How many events of each `op`. */
  readonly counts: Record<string, number> = {};

  /** Throws at an event that does not follow from those before. */
  add(key: unknown, { op, after }: ChangeEvent): void {
    const id = JSON.stringify(key);
    const present = this.rows.get(id);
    const follows =
      op === "r" || op === "c"
        ? present === undefined
        : present !== undefined && (op === "d" || after!.version === Number(present.version) + 1);
    if (!follows)
      throw new Error(
        `${op} of ${id} to version ${String(after?.version)} comes at version ${String(present?.version)}`,
      );
    if (op === "d") this.rows.delete(id);
    else this.rows.set(id, after!);
    this.counts[op] = (this.counts[op] ?? 0) + 1;
  }

  /** Throws unless it holds exactly these rows. */
  mustEqual(rows: readonly Row[], keyColumns: readonly string[]): void {
    for (const row of rows) {
      const id = JSON.stringify(Object.fromEntries(keyColumns.map((name) => [name, row[name]])));
      if (!isDeepStrictEqual(this.rows.get(id), { ...row }))
        throw new Error(
          `The table has ${JSON.stringify(row)}, the events make ${JSON.stringify(this.rows.get(id))}`,
        );
    }
    if (rows.length !== this.rows.size)
      throw new Error(`The table has ${rows.length} rows, the events make ${this.rows.size}`);
  }
}
