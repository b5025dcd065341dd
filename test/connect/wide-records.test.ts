// What a sink does with a record grows with its fields and headers, not with their product.

import { expect, test } from "bun:test";
import { inBatches } from "../../src/connect/batches.ts";
import { unavailableHeader } from "../../src/connect/change-event.ts";
import { parseConfig } from "../../src/connect/config.ts";
import { withoutUnavailable } from "../../src/connect/connectors/search/documents.ts";
import { changeOf, reduced } from "../../src/connect/connectors/sql/changes.ts";
import {
  sinkSettings,
  type SqlSinkContext,
} from "../../src/connect/connectors/sql/sink-settings.ts";
import { decimalSchema, structSchema, type SinkRecord } from "../../src/connect/data.ts";

const names = Array.from({ length: 50_000 }, (_, at) => `f${at}`);
const value = Object.fromEntries(names.map((name) => [name, 1]));
const headers = names.slice(1).map((name) => ({ key: unavailableHeader + name, value: null }));

function upsertOf(parts: Partial<SinkRecord>) {
  const raw = { "connection.url": "sqlite:a.db", "insert.mode": "upsert", "pk.mode": "record_key" };
  const context = { raw, config: parseConfig(sinkSettings, raw) } as unknown as SqlSinkContext;
  const origin = { topic: "t", partition: 0, offset: 0 };
  return changeOf({ topic: "t", origin, key: { id: 1 }, value, ...parts }, context)!;
}

test("the SQL sink takes 50,000 fields with as many headers", () => {
  expect(upsertOf({ headers }).others).toEqual([{ name: "f0", value: 1 }]);
});

test("the SQL sink takes a key of 50,000 fields", () => {
  expect(upsertOf({ key: value }).others).toEqual([]);
});

test("the SQL sink merges changes of 50,000 fields", () => {
  const change = upsertOf({});
  expect(reduced([change, change, change])[0].others).toHaveLength(names.length);
});

test("the search sink takes 50,000 fields with as many headers", () => {
  expect(withoutUnavailable({ topic: "t", value, headers }, "upsert").value).toEqual({ f0: 1 });
});

test("a source's batches fit a commit with their schemas, and the last has the offset", () => {
  const fields = names.slice(0, 60).map((name) => [name, decimalSchema(2, 10)] as const);
  const record = { topic: "t", valueSchema: structSchema("t", fields), value: { f0: "1.00" } };
  const records = Array.from({ length: 5_000 }, () => record);
  const batches = [...inBatches(records, { offset: { at: 1 } })];
  expect(batches.map(({ offset }) => offset)).toEqual([undefined, undefined, { at: 1 }]);
  expect(batches.flatMap((batch) => batch.records)).toHaveLength(records.length);
});
