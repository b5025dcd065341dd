// What the PostgreSQL source writes in place of a value, as the SQL sink takes it.

import { expect, test } from "bun:test";
import { Batch } from "../../../src/connect/connectors/capture/batch.ts";
import {
  TableEvents,
  unchanged,
  type Row,
} from "../../../src/connect/connectors/capture/table-events.ts";
import { postgres } from "../../../src/connect/connectors/postgres/postgres.ts";
import { postgresSource } from "../../../src/connect/connectors/postgres/source-block.ts";
import {
  columnType,
  placeholderOf,
  type PostgresType,
} from "../../../src/connect/connectors/postgres/types.ts";
import { cellOf } from "../../../src/connect/connectors/sql/cells.ts";
import { changeOf } from "../../../src/connect/connectors/sql/changes.ts";
import type { Dialect } from "../../../src/connect/connectors/sql/database.ts";
import { sqlSink } from "../../../src/connect/connectors/sql/sink.ts";
import { converterOf } from "../../../src/connect/converters/converter.ts";
import { structSchema } from "../../../src/connect/data.ts";
import { contextOf } from "../../../src/connect/harness.ts";
import { chainOf } from "../../../src/connect/transforms/chain.ts";

const { signal } = new AbortController();
const source = contextOf(
  postgres,
  {
    "database.hostname": "db",
    "database.user": "u",
    "database.dbname": "shop",
    "topic.prefix": "shop",
    "hstore.handling.mode": "map",
  },
  signal,
);
const sink = contextOf(
  sqlSink,
  { "connection.url": "file:x", "insert.mode": "upsert", "pk.mode": "record_key" },
  signal,
);

function typeOf(name: string): PostgresType {
  const element = name.endsWith("[]") ? typeOf(name.slice(0, -2)) : null;
  return { name, modifier: -1, labels: null, element };
}

interface Update {
  readonly before?: Row;
  readonly cell?: Row[number];
  readonly transforms?: Record<string, string>;
  readonly settings?: Partial<typeof sink.config>;
}

/** What the sink does for an update of the row 1, which by default does not touch its large value. */
function updated(
  large: string,
  { before, cell = unchanged, transforms = {}, settings }: Update = {},
) {
  const warnings: string[] = [];
  const warn = (_: string, message: string | null) => void (message && warnings.push(message));
  const columns = Object.entries({ id: "int4", note: "text", large }).map(([name, typeName]) => {
    const type = columnType(source.config, typeOf(typeName))!;
    return {
      name,
      typeName,
      type,
      isOptional: true,
      placeholder: placeholderOf(source.config, type.schema),
    };
  });
  const context = { ...source, warn, offset: () => null, preview: false };
  const events = new TableEvents(context, { id: "t", columns, primaryKey: ["id"] }, postgresSource);
  const batch = new Batch(source.config);
  events.change(batch, {
    op: "u",
    before: before ?? null,
    after: ["1", "new", cell],
    source: {},
    transaction: null,
  });
  const origin = { topic: "t", partition: 0, offset: 0 };
  const record = chainOf(transforms).apply({ ...batch.take().at(-1)!, origin })!;
  const config = { ...sink.config, ...settings };
  const { kind, others } = changeOf(record, { ...sink, config, warn, partitions: [], rewinds: 0 })!;
  return { kind, written: others.map(({ name }) => name), warnings };
}

const cure = [expect.stringContaining("REPLICA IDENTITY FULL")];

test.each(
  "text bytea text[] int2[] int4[] int8[] date[] float4[] float8[] vector hstore".split(" "),
)("a large %s that an update did not touch stays as it is", (type) => {
  expect(updated(type)).toEqual({ kind: "update", written: ["note"], warnings: [] });
});

test.each(["numeric[]", "bool[]", "numeric", "varbit"])(
  "a large %s, which holds no placeholder, is warned of and stays as it is",
  (type) => {
    expect(updated(type)).toEqual({ kind: "update", written: ["note"], warnings: cure });
  },
);

test.each<Record<string, string>>([
  {},
  { transforms: "row", "transforms.row.type": "ExtractNewRecordState" },
])("a row whose key changes is not written without its large value (%j)", (transforms) => {
  for (const type of ["text", "bool[]"])
    expect(() => updated(type, { before: ["0"], transforms })).toThrow(
      /lacks large.*IDENTITY FULL/,
    );
  const settings = { "field.exclude.list": ["large"] };
  expect(updated("text", { before: ["0"], transforms, settings }).kind).toBe("upsert");
});

test.each([{ "insert.mode": "insert" }, { "pk.mode": "kafka" }] as const)(
  "by %j an update is a new row, which is not written without its large value",
  (settings) => {
    expect(() => updated("text", { settings })).toThrow("lacks large");
  },
);

test.each([
  ["numeric", "NaN"],
  ["int4[]", "{{1},{2}}"],
])("the %s %s does not become null in silence", (type, cell) => {
  expect(updated(type, { cell }).warnings.join()).toContain("It became null");
});

test.each(["date", "timestamp"])("an infinite %s keeps its sign", (name) => {
  const type = columnType(source.config, typeOf(name))!;
  for (const text of ["infinity", "-infinity"])
    expect(cellOf({} as Dialect, type.schema, type.convert(text))).toBe(text);
});

test("the statement that a warning suggests holds no name that a table's owner chose", () => {
  const { warnings } = updated("int4", { before: [undefined, "old", unchanged] });
  const statements = warnings.flatMap((warning) => /Run (.*FULL)/.exec(warning)?.[1] ?? []);
  expect([...new Set(statements)]).toEqual(["ALTER TABLE … REPLICA IDENTITY FULL"]);
});

test.each([
  ["date", "5874897-12-31"],
  ["date", "4713-01-01 BC"],
  ["timestamp", "294246-12-31 23:59:59.999999"],
  ["timestamp", "1684-07-28 00:12:25.259009"],
])("the %s %s stays what it is", (name, text) => {
  const type = columnType(source.config, typeOf(name))!;
  expect(cellOf({} as Dialect, type.schema, type.convert(text))).toBe(text);
});

test.each([
  ["0044-03-15 10:00:00.000001+00 BC", "0044-03-15T10:00:00.000001Z BC"],
  ["0001-02-29 10:00:00+00 BC", "0001-02-29T10:00:00.000000Z BC"],
  ["0001-01-01 10:00:00+00", "0001-01-01T10:00:00.000000Z"],
  ["12000-01-01 00:00:00+00", "12000-01-01T00:00:00.000000Z"],
  ["-infinity", "-infinity"],
])("the timestamptz %s is written as PostgreSQL reads it", (text, cell) => {
  const type = columnType(source.config, typeOf("timestamptz"))!;
  expect(cellOf({ hasEras: true } as Dialect, type.schema, type.convert(text))).toBe(cell);
});

test.each([
  ["00:00:08.2", 8_200_000],
  ["-00:00:01.000001", -1_000_001],
  ["200000 days 00:00:00.000001", 17_280_000_000_000_001n],
])("the interval %s loses no microsecond", (text, micros) => {
  expect(columnType(source.config, typeOf("interval"))!.convert(text)).toBe(micros);
});

test("where no converter is named, a null does not become its column's default", async () => {
  const schema = structSchema(undefined, [["n", { type: "int32", optional: true, default: 5 }]]);
  expect((await converterOf("value", {})).encode("t", schema, { n: null })).toBe('{"n":null}');
});
