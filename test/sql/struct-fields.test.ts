import { expect, test } from "bun:test";
import { Sandbox } from "../../src/sql/sandbox.ts";

test("a dot behind a column is answered with the arrow, and one behind another name is not", async () => {
  const sandbox = new Sandbox({});
  await sandbox.run(
    "CREATE STREAM s (after STRUCT<total INT>) WITH (kafka_topic='s', format='JSON', partitions=1);",
  );
  const refusal = (name: string) =>
    sandbox.run(`CREATE STREAM t AS SELECT ${name} FROM s;`).then(() => "none", String);
  expect(await refusal("after.total")).toEndWith("write AFTER->TOTAL");
  expect(await refusal("other.total")).toEndWith("in FROM");
});
