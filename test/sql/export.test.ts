import { expect, test } from "bun:test";
import { exportSource, type ExportOptions } from "../../src/sql/export.ts";
import { Sandbox } from "../../src/sql/sandbox.ts";

const sandbox = new Sandbox();
await sandbox.run(`
  CREATE STREAM orders (id BIGINT KEY, at TIMESTAMP, lines ARRAY<STRUCT<price DECIMAL(6, 2)>>, tags MAP<STRING, INT>)
    WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=1);
  CREATE TABLE hourly WITH (VALUE_FORMAT='AVRO') AS
    SELECT id, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY id;
  CREATE STREAM packed WITH (VALUE_FORMAT='PROTOBUF') AS SELECT id, at FROM orders;
  CREATE STREAM marked (ts BIGINT, trace BYTES HEADER('trace'))
    WITH (KAFKA_TOPIC='marked', VALUE_FORMAT='JSON', PARTITIONS=1, TIMESTAMP='ts');
  CREATE VIEW counts AS SELECT id, COUNT(*) AS n FROM orders GROUP BY id;`);

const exported = (name: string, to: ExportOptions["to"]) =>
  exportSource(sandbox.catalogue.sources.get(name)!, {
    to,
    kafka: "node:9092",
    registry: "http://node/schemas",
  });

test("a stream for Flink", () => {
  expect(exported("ORDERS", "flink")).toMatchInlineSnapshot(`
    "-- Write each column as the records spell it, should their case differ.
    -- Timestamps and times are milliseconds, dates are days since 1970.
    CREATE TABLE \`ORDERS\` (
      \`ID\` BIGINT,
      \`AT\` BIGINT,
      \`LINES\` ARRAY<ROW<\`PRICE\` DECIMAL(6, 2)>>,
      \`TAGS\` MAP<STRING, INT>,
      \`ROWTIME\` TIMESTAMP_LTZ(3) METADATA FROM 'timestamp' VIRTUAL
    ) WITH (
      'connector' = 'kafka',
      'topic' = 'orders',
      'properties.bootstrap.servers' = 'node:9092',
      'properties.isolation.level' = 'read_committed',
      'scan.startup.mode' = 'earliest-offset',
      'key.format' = 'raw',
      'key.fields' = 'ID',
      'value.fields-include' = 'EXCEPT_KEY',
      'value.format' = 'json'
    );"
  `);
});

test("a windowed table for Flink has its key as bytes", () => {
  expect(exported("HOURLY", "flink")).toMatchInlineSnapshot(`
    "-- Flink cannot read this key: it is taken as bytes. AS_VALUE(key) copies a key into the value.
    CREATE TABLE \`HOURLY\` (
      \`ROWKEY_BYTES\` BYTES,
      \`N\` BIGINT,
      \`ROWTIME\` TIMESTAMP_LTZ(3) METADATA FROM 'timestamp' VIRTUAL,
      PRIMARY KEY (\`ROWKEY_BYTES\`) NOT ENFORCED
    ) WITH (
      'connector' = 'upsert-kafka',
      'topic' = 'HOURLY',
      'properties.bootstrap.servers' = 'node:9092',
      'properties.isolation.level' = 'read_committed',
      'key.format' = 'raw',
      'value.fields-include' = 'EXCEPT_KEY',
      'value.format' = 'avro-confluent',
      'value.avro-confluent.url' = 'http://node/schemas'
    );"
  `);
});

test("a stream for RisingWave", () => {
  expect(exported("ORDERS", "risingwave")).toMatchInlineSnapshot(`
    "-- Write each column as the records spell it, should their case differ.
    -- Timestamps and times are milliseconds, dates are days since 1970.
    -- RisingWave takes the key as bytes. AS_VALUE(key) copies a key into the value.
    CREATE TABLE "ORDERS" (
      "AT" BIGINT,
      "LINES" STRUCT<"PRICE" NUMERIC>[],
      "TAGS" JSONB
    )
    INCLUDE key AS rowkey_bytes
    INCLUDE timestamp AS rowtime
    WITH (
      connector = 'kafka',
      topic = 'orders',
      properties.bootstrap.server = 'node:9092',
      scan.startup.mode = 'earliest'
    ) FORMAT PLAIN ENCODE JSON;"
  `);
});

test("RisingWave takes the columns of Avro and Protobuf from the registry", () => {
  expect(exported("HOURLY", "risingwave")).toContain(
    "FORMAT UPSERT ENCODE AVRO (schema.registry = 'http://node/schemas');",
  );
  expect(exported("PACKED", "risingwave")).toContain(
    "ENCODE PROTOBUF (message = 'ConnectDefault1',",
  );
});

test("what the other cannot read is refused with the way out", () => {
  expect(() => exported("PACKED", "flink")).toThrow("VALUE_FORMAT='AVRO'");
  expect(() => exported("COUNTS", "flink")).toThrow("CREATE TABLE");
});

test.each(["flink", "risingwave"] as const)("what the statement for %s lacks is said", (to) => {
  const source = sandbox.catalogue.sources.get("MARKED")!;
  const text = exportSource(source, { to, kafka: "", registry: "" });
  expect(text).toContain("-- No node has a Kafka port");
  expect(text).toContain("Rivulet takes it from TS.");
  expect(text).toContain("-- Columns that come from headers are left out: TRACE.");
});

const record = (name: string, fields: Record<string, unknown>) => ({
  type: "record",
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
});

const order = JSON.stringify(
  record("Order", {
    lines: ["null", { type: "array", items: record("Line", { sku: "string" }) }],
    tags: { type: "map", values: "int" },
    at: { type: "long", logicalType: "timestamp-micros" },
    state: { type: "enum", name: "State", symbols: ["NEW"] },
  }),
);

async function forFlink(columns: string, options: Partial<ExportOptions> = {}): Promise<string> {
  const own = new Sandbox();
  await own.registry("/subjects/t-value/versions", { schema: order });
  await own.run(
    `CREATE STREAM t ${columns} WITH (KAFKA_TOPIC='t', VALUE_FORMAT='AVRO', KEY_FORMAT='DELIMITED', PARTITIONS=1)`,
  );
  const source = own.catalogue.sources.get("T")!;
  return exportSource(source, { to: "flink", kafka: "", registry: "", ...options });
}

test.each([
  ["", undefined],
  [
    "(lines ARRAY<STRUCT<sku STRING>>, tags MAP<STRING, INT>, at TIMESTAMP, state STRING)",
    { type: "AVRO", text: order, references: [] },
  ],
] as const)("Flink gets Avro's fields as the schema has them %s", async (columns, schema) => {
  const text = await forFlink(columns, { schema });
  expect(text).toContain(
    "`lines` ARRAY<ROW<`sku` STRING>>,\n  `tags` MAP<STRING, INT>,\n  `at` BIGINT,",
  );
  expect(text).toContain("-- Flink cannot read Avro's enums");
});

test("without a schema, Flink gets the fields that SQL writes", async () => {
  expect(await forFlink("(`a.b` MAP<STRING, INT>)")).toContain(
    "`a_b` ARRAY<ROW<`key` STRING, `value` INT>>",
  );
});

test("a DECIMAL that is too wide for Flink, and a time in a key, are told of", async () => {
  const text = await forFlink("(k DATE KEY, d ARRAY<DECIMAL(50, 2)>)");
  expect(text).toContain("38 digits");
  expect(text).toContain("dates are days");
});
