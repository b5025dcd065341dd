// Views in a file of their own, laid out by the code that lays them out on a node.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { cellOf, viewColumnOf } from "../../src/sql/cells.ts";
import { jsonTextWriter } from "../../src/sql/formats/json-values.ts";
import { parseType } from "../../src/sql/parser.ts";
import { resolveType } from "../../src/sql/resolve-type.ts";
import type { Row, StructType } from "../../src/sql/types.ts";
import { ViewRows } from "../../src/views/rows.ts";
import type { ViewTable } from "../../src/views/table.ts";

export class ViewFile {
  readonly tables: ViewTable[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), "rivulet-pull-"));
  readonly #db = openSqlite(join(this.#folder, "views.db"), "rw");

  constructor() {
    this.#db.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF");
  }

  /** `columns` as in CREATE TABLE; the first is the key. */
  add(
    name: string,
    view: { columns: string; rows: Iterable<Row>; indexes?: string[][] },
  ): ViewTable {
    const type = resolveType(parseType(`STRUCT<${view.columns}>`)) as StructType;
    const columns = type.fields.map((field, at) => viewColumnOf(field, at === 0));
    const cells = type.fields.map((field) => cellOf(field.type));
    const rows = Iterator.from(view.rows).map((row) => ({
      json: jsonTextWriter(type)(row),
      cells: cells.map((cell, at) => cell(row[at])),
    }));
    return this.addStored({ name, columns, indexes: view.indexes ?? [] }, rows);
  }

  /** As an app's view, whose columns are those of its rows. */
  addInferred(name: string, rows: readonly object[]): ViewTable {
    return this.addStored(
      { name, indexes: [] },
      rows.map((row) => ({ json: JSON.stringify(row) })),
    );
  }

  addStored(
    definition: Parameters<typeof ViewRows.create>[2],
    rows: Iterable<Parameters<ViewRows["apply"]>[0]["row"]>,
  ): ViewTable {
    this.#db.exec("BEGIN");
    const view = ViewRows.create(this.#db, `v${this.tables.length}`, definition);
    let offset = 0;
    for (const row of rows) {
      for (const column of view.lacking(row!)) view.add(column);
      view.apply({ key: Buffer.from(String(offset)), row, shard: 0, offset: offset++ });
    }
    this.#db.exec("COMMIT");
    this.tables.push({ ...view.shape, path: this.#db.path, asOf: { time: null, offsets: {} } });
    return this.tables.at(-1)!;
  }

  close(): void {
    this.#db.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
