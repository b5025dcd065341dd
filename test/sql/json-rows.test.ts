import { expect, test } from "bun:test";
import { parseExact } from "../../src/registry/exact-json.ts";
import { Sandbox } from "../../src/sql/sandbox.ts";
import { insertOf } from "../../src/sql/server/json-rows.ts";

async function inserted(type: string, json: string): Promise<string> {
  const sandbox = new Sandbox();
  await sandbox.run(
    `CREATE STREAM s (x ${type}) WITH (kafka_topic='s', value_format='JSON', partitions=1);`,
  );
  const pushed = await sandbox.push("SELECT x FROM s EMIT CHANGES");
  await sandbox.execute(insertOf(sandbox.catalogue.sources.get("S")!, parseExact(`{"x":${json}}`)));
  return pushed[0].json.slice(1, -1);
}

test.each([
  ["ARRAY<ARRAY<INT>>", "[[],[null],[1]]"],
  ["ARRAY<MAP<STRING, INT>>", '[{},{"a":null}]'],
  ["ARRAY<STRUCT<p DATE, q DOUBLE>>", '[{"P":1,"Q":null},null,{"P":null,"Q":1.5}]'],
  ["ARRAY<TIMESTAMP>", "[1700000000123,null]"],
  ["STRUCT<p INT, q INT>", '{"P":1,"Q":null}'],
  ["STRUCT<a TIMESTAMP, b DATE, c TIME>", '{"A":5,"B":-6,"C":7}'],
  [
    "STRUCT<a BYTES, b DECIMAL(30, 2), c BIGINT, d BOOLEAN, e DOUBLE>",
    '{"A":"AAE=","B":12345678901234567890.10,"C":-9007199254740993,"D":true,"E":1.5}',
  ],
])("a JSON row's %s takes %s, as a query gives it", async (type, json) => {
  expect(await inserted(type, json)).toBe(json);
});

test.each([
  ["INT", "1.5", "type_mismatch"],
  ["INT", "3000000000", "type_mismatch"],
  ["TIME", "-1", "invalid_value"],
  ["TIMESTAMP", "1e30", "invalid_value"],
  ["STRING", "[]", "type_mismatch"],
  ["STRUCT<p INT>", '{"q":1}', "unknown_column"],
  ["DECIMAL(3, 1)", "1.25", "invalid_value"],
  ["DECIMAL(3, 1)", '"1.25"', "invalid_value"],
  ["DECIMAL(3, 1)", '"1,5"', "type_mismatch"],
  ["DECIMAL(3, 1)", '""', "type_mismatch"],
  ["INT", '"1"', "type_mismatch"],
])("a JSON row's %s refuses %s", async (type, json, code) => {
  expect(await inserted(type, json).catch((error: unknown) => error)).toMatchObject({ code });
});

test("a JSON row's DECIMAL takes an exponent, as JSON.stringify() writes one", async () => {
  expect(await inserted("ARRAY<DECIMAL(16, 8)>", "[1e-8,-1.5E7]")).toBe(
    "[0.00000001,-15000000.00000000]",
  );
  for (const json of ["1e-9", "1e999999999", "1e-999999999"])
    expect(await inserted("DECIMAL(16, 8)", json).catch(({ name }: Error) => name)).toBe(
      "SqlError",
    );
});

test("a JSON row's DECIMAL takes a text, as ksqlDB's Java client writes a BigDecimal", async () => {
  const texts = '["12345678901234567890.13","-007","1E-8","1.5E+3","0E-8"]';
  expect(await inserted("ARRAY<DECIMAL(28, 8)>", texts)).toBe(
    "[12345678901234567890.13000000,-7.00000000,0.00000001,1500.00000000,0.00000000]",
  );
});

test("a JSON row's names are not looked for among all columns and fields", () => {
  const [few, many] = [1, 100].map((rows) => {
    let looks = 0;
    const other = {
      get name() {
        looks += 1;
        return "OTHER";
      },
    };
    const type = { kind: "STRUCT", fields: [other, { name: "Z", type: { kind: "INTEGER" } }] };
    const source = { keys: [other], values: [{ name: "X", type }] };
    for (let row = 0; row < rows; row++) insertOf(source as never, { x: { z: 1 } });
    return looks;
  });
  expect(many).toBe(few);
});
