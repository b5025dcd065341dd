import { expect, test } from "bun:test";
import type { RawConfig } from "../../../src/connect/config.ts";
import { Batch } from "../../../src/connect/connectors/capture/batch.ts";
import { textType } from "../../../src/connect/connectors/capture/column-type.ts";
import { TableEvents } from "../../../src/connect/connectors/capture/table-events.ts";
import { postgres } from "../../../src/connect/connectors/postgres/postgres.ts";
import { postgresSource } from "../../../src/connect/connectors/postgres/source-block.ts";
import { contextOf } from "../../../src/connect/harness.ts";

function taskOf(settings: RawConfig = {}) {
  const raw = {
    "database.hostname": "h",
    "database.user": "u",
    "database.dbname": "d",
    "topic.prefix": "p",
    ...settings,
  };
  const warnings: string[] = [];
  const context = {
    ...contextOf(postgres, raw, new AbortController().signal),
    warn: (_: string, message: string | null) => void (message && warnings.push(message)),
    offset: () => null,
    preview: false,
  };
  /** The record of a row whose values are its columns' names. The column "odd" has no supported type. */
  const recordOf = (id: string, names: string[], primaryKey: string[]) => {
    const columns = names.map((name) => {
      const type = name === "odd" ? null : textType();
      return { name, typeName: name, type, isOptional: false };
    });
    const batch = new Batch(context.config);
    new TableEvents(context, { id, columns, primaryKey }, postgresSource).read(batch, names, {});
    return batch.take()[0];
  };
  return { warnings, recordOf };
}

test.each<RawConfig>([
  {},
  { "column.exclude.list": "s.t.odd" },
  { "message.key.columns": "s.t:n,odd" },
])("a key with a part of an unsupported type is no key, with %j", (settings) => {
  const { warnings, recordOf } = taskOf(settings);
  expect(recordOf("s.t", ["id", "odd", "n"], ["id", "odd"]).key).toBeNull();
  expect(warnings.join()).toContain("no key, for the type of its part odd");
});

test("message.key.columns gives such a table a key", () => {
  const { warnings, recordOf } = taskOf({ "message.key.columns": "s.t:n" });
  expect(recordOf("s.t", ["id", "odd", "n"], ["id", "odd"]).key).toEqual({ n: "n" });
  expect(warnings.join()).not.toContain("no key");
});

test("two columns that would be one field are refused, in a value and in a key", () => {
  const names = ["id", "имя", "код"];
  const adjusting = { "field.name.adjustment.mode": "avro" };
  const refusal = "columns имя and код would both be the field ___";
  expect(() => taskOf(adjusting).recordOf("s.t", names, ["id"])).toThrow(refusal);
  const { recordOf } = taskOf({ ...adjusting, "column.exclude.list": "s.t.код" });
  expect(() => recordOf("s.t", names, ["имя", "код"])).toThrow(refusal);
  expect(recordOf("s.t", names, ["id"]).value).toMatchObject({ after: { id: "id", ___: "имя" } });
});

test("two tables that get one topic are warned of", () => {
  const { warnings, recordOf } = taskOf();
  for (const id of ["s.订单", "s.订单", "s.t"]) recordOf(id, ["id"], ["id"]);
  expect(warnings).toEqual([]);
  expect(recordOf("s.用户", ["id"], ["id"]).topic).toBe("p.s.__");
  expect(warnings.join()).toContain("s.订单 and s.用户 share the topic p.s.__");
});
