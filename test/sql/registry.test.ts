// SQL as a client of the schema registry.

import { expect, test } from "bun:test";
import { register } from "../../src/sql/plan/schemas.ts";
import { Sandbox } from "../../src/sql/sandbox.ts";
import { registryOf } from "../../src/streams/runtime/registry-calls.ts";
import { orders } from "./node-sql.ts";

test("after ALTER, a stream whose columns came from the registry writes by the latest version, or not at all", async () => {
  const theirs =
    "CREATE OR REPLACE STREAM theirs WITH (value_format='AVRO') AS SELECT customer, total";
  const sandbox = new Sandbox();
  await sandbox.run(`${orders} ${theirs} FROM orders;
      CREATE STREAM s WITH (kafka_topic='THEIRS', value_format='AVRO'); ${theirs}, 1 AS \`b\`, 1 AS c FROM orders;
      ALTER STREAM s ADD COLUMN b INT; INSERT INTO s (b) VALUES (2);`);
  const schema = () => sandbox.catalogue.sources.get("S")!.topic!.valueFormat.schema;
  expect(schema()?.source.text).toContain('"b"');
  await sandbox.run("ALTER STREAM s ADD COLUMN `d` INT");
  for (const rest of [
    "(b) VALUES (3)",
    "SELECT total, 1 AS b, 1 AS `d` FROM orders PARTITION BY null",
  ])
    expect(await sandbox.run(`INSERT INTO s ${rest}`).catch(String)).toContain("no field for `d`");
  await sandbox.run(`${theirs}, 1 AS \`b\`, 1 AS c, 1 AS \`d\` FROM orders;
      INSERT INTO s (b) VALUES (3); ALTER STREAM s ADD COLUMN \`c\` INT`);
  expect(await sandbox.run("INSERT INTO s (b) VALUES (4)").catch(String)).toContain(
    "no field for `c`",
  );
});

test.each([
  [403, "topic_authorization_failed"],
  [422, "invalid_format"],
  [429, "throttling_quota_exceeded"],
])("the registry's %d is told as %s", async (status, code) => {
  const client = { fetch: () => Promise.resolve(Response.json({}, { status })) };
  const registry = registryOf(client, new AbortController().signal);
  expect(
    await register(registry, { subject: "s", body: { schema: "" } }).catch(
      (error: unknown) => error,
    ),
  ).toMatchObject({
    code,
  });
});

test("ALTER does not tie a stream to a version that it cannot write by", async () => {
  const sandbox = new Sandbox();
  const add = (message: string) =>
    register(sandbox.registry, {
      subject: "t-value",
      body: { schemaType: "PROTOBUF", schema: `syntax = "proto3"; message ${message}` },
    });
  await add("A { int32 a = 1; }");
  await sandbox.run(`CREATE STREAM s
    WITH (kafka_topic='t', partitions=1, value_format='PROTOBUF', value_schema_full_name='A')`);
  await add("B { int32 a = 1; }");
  const alter = "ALTER STREAM s ADD COLUMN b INT";
  expect(await sandbox.run(alter).catch(String)).toContain("has no message A");
  await add("A { int32 a = 1; int32 b = 2; }");
  await sandbox.run(`${alter}; INSERT INTO s VALUES (1, 2)`);
});

test("two columns or fields are never written to one field of a registered schema", async () => {
  const sandbox = new Sandbox();
  const theirs =
    "CREATE OR REPLACE STREAM theirs WITH (value_format='AVRO') AS SELECT customer, total AS `id`";
  await sandbox.run(`${orders} ${theirs} FROM orders;
    CREATE STREAM s WITH (kafka_topic='THEIRS', value_format='AVRO', value_schema_id=1);
    ALTER STREAM s ADD COLUMN id INT`);
  const insert = () => sandbox.run("INSERT INTO s (`id`) VALUES (7)").then(() => "written", String);
  expect(await insert()).toContain("no field for ID");
  await sandbox.run(`${theirs}, 1 AS id, STRUCT(\`a\` := 1) AS n FROM orders`);
  expect(await insert()).toBe("written");
  await sandbox.run("ALTER STREAM s ADD COLUMN n STRUCT<`a` INT, a INT>");
  expect(await sandbox.run("INSERT INTO s (n) VALUES (STRUCT(`a` := 1))").catch(String)).toContain(
    "no field A",
  );
});

test("a name in the schemas of both key and value, as a captured row has it, is refused with the way out", async () => {
  const sandbox = new Sandbox();
  const schema = 'syntax = "proto3"; message Row { int32 id = 1; }';
  for (const subject of ["t-key", "t-value"])
    await register(sandbox.registry, { subject, body: { schemaType: "PROTOBUF", schema } });
  const create = "CREATE TABLE t WITH (kafka_topic='t', partitions=1, format='PROTOBUF')";
  expect(await sandbox.run(create).catch(String)).toContain("List the columns");
});

test.each([
  ["CREATE TABLE t WITH (kafka_topic='t', partitions=1, value_format='AVRO')", "FORMAT='AVRO'"],
  ["CREATE STREAM c AS SELECT after->totl FROM s", "'S.AFTER': there are ID, `total`"],
])("over change events, the refusal of %s tells a way on", async (statement, way) => {
  const sandbox = new Sandbox();
  await sandbox.run(`CREATE STREAM s (after STRUCT<id INT, \`total\` INT>)
    WITH (kafka_topic='t', partitions=1, value_format='AVRO')`);
  expect(await sandbox.run(statement).catch(String)).toContain(way);
});
