// The search sink against OpenSearch.

import { afterAll, expect, test } from "bun:test";
import {
  oldKeyHeader,
  unavailableHeader,
  unavailableValue,
} from "../../../src/connect/change-event.ts";
import type { RawConfig } from "../../../src/connect/config.ts";
import { searchSink } from "../../../src/connect/connectors/search/search.ts";
import { structSchema } from "../../../src/connect/data.ts";
import { writeSink } from "../../../src/connect/harness.ts";
import type { SinkPartition } from "../../../src/connect/plugin.ts";
import { isFound } from "../servers/packages.ts";
import { searchPrograms, startSearch } from "../servers/search.ts";
import { failureOf, openSink, partitionOf, placed } from "./open-sink.ts";
import { typedRow } from "./typed-row.ts";

const programs = searchPrograms();
if (!isFound("the search sink", programs)) process.exit(0);
const server = await startSearch(programs);
afterAll(() => server.stop());

const connection = { "connection.url": server.url };
const set = (key: string, v: unknown) => ({ key, value: v === null ? null : { v } });

function open(
  topic: string,
  { rewinds = 0, ...more }: Partial<SinkPartition> & { rewinds?: number } = {},
  settings: RawConfig = {},
) {
  return openSink(
    searchSink,
    { ...connection, ...settings },
    { partitions: [partitionOf(topic, more)], rewinds },
  );
}

test("a schema becomes the mapping, a key of one field the id, and no key the record's place", async () => {
  const records = [{ ...typedRow, key: { id: 7 } }, typedRow].map((record) => ({
    topic: "Shop.Orders",
    ...record,
  }));
  await writeSink(searchSink, connection, records);
  const documents = await server.documents("shop.orders");
  expect(Object.keys(documents).sort()).toEqual(["7", "Shop.Orders+0+1"]);
  expect(documents["7"]).toMatchObject({
    free: 12.345,
    name: typedRow.value["name"],
    place: { x: 1 },
  });
  const properties = {
    id: { type: "long" },
    total: { type: "double" },
    zoned: { type: "date" },
    created: { type: "date" },
  };
  expect(await server.ask<object>("GET /shop.orders/_mapping")).toMatchObject({
    "shop.orders": { mappings: { properties } },
  });
});

test.each(["same", "next"])(
  "an index that a tombstone began is mapped by the %s task",
  async (topic) => {
    const log = placed({ topic }, [set("a", 1), set("a", null), { ...typedRow, key: "b" }]);
    await using same = await open(topic);
    await same.write([log[1]]);
    await using next = await open(topic);
    await (topic === "same" ? same : next).write([log[2], log[0]]);
    expect(Object.keys(await server.documents(topic))).toEqual(["b"]);
    expect(await server.ask<object>(`GET /${topic}`)).toMatchObject({
      [topic]: {
        settings: { index: { gc_deletes: "24h" } },
        mappings: { properties: { total: { type: "double" }, created: { type: "date" } } },
      },
    });
  },
);

test("a document that was deleted by hand comes back with its next record", async () => {
  const [first, next] = placed({ topic: "hand" }, [set("a", 1), set("a", 2)]);
  await using sink = await open("hand");
  await sink.write([first]);
  await server.ask("DELETE /hand/_doc/a");
  await sink.write([next]);
  expect(await server.documents("hand")).toEqual({ a: { v: 2 } });
});

test("a task that wakes late neither puts an old document back nor raises a deleted one", async () => {
  const log = placed({ topic: "late" }, [
    set("a", 1),
    set("b", 1),
    set("a", 2),
    set("b", null),
    set("c", null),
  ]);
  await using sleeper = await open("late");
  await using heir = await open("late");
  await heir.write(log);
  await sleeper.write(log.slice(0, 2));
  expect(await server.documents("late")).toEqual({ a: { v: 2 } });
});

test.each([
  ["made-anew", { topicId: "new" }],
  ["rewound", { rewinds: 1 }],
  ["grown", { partition: 1, partitionCount: 2 }],
])(
  "in a topic that was %s a lower offset wins, also against a task from before",
  async (topic, change: Parameters<typeof open>[1]) => {
    await using before = await open(topic);
    await before.write(placed({ topic, offset: 100 }, [set("a", "old")]));
    await using after = await open(topic, change);
    await after.write(placed({ topic, partition: change?.partition ?? 0 }, [set("a", "new")]));
    await using reopened = change?.rewinds ? null : await open(topic);
    for (const late of [before, reopened])
      await late?.write(placed({ topic, offset: 101 }, [set("a", "late")]));
    expect(await server.documents(topic)).toEqual({ a: { v: "new" } });
  },
);

test("what an old partition held when the topic grew loses against the new one, though it is read later", async () => {
  const topic = "backlog";
  await (
    await open(topic)
  ).close!();
  const [old, added] = await Promise.all(
    [0, 1].map((partition) => open(topic, { partition, partitionCount: 2, end: 51 })),
  );
  await added.write(placed({ topic, partition: 1 }, [set("moved", "new")]));
  await old.write(
    placed({ topic, offset: 49 }, [set("stays", "old"), set("moved", "old"), set("stays", "new")]),
  );
  expect(await server.documents(topic)).toEqual({ moved: { v: "new" }, stays: { v: "new" } });
});

test("a refused document is a DataError or passed over, and as a dead letter it keeps its version", async () => {
  const topic = "poison";
  await using sink = await open(topic);
  const log = placed({ topic, offset: 10 }, [set("a", 1), set("a", "text"), set("b", 2)]);
  expect(await failureOf(sink.write(log))).toStartWith(
    "DataError: The index refuses the document: 400 mapper_parsing",
  );
  await using lenient = await open(topic, {}, { "behavior.on.malformed.documents": "ignore" });
  await lenient.write(log);
  await using retrying = await open("dead");
  await retrying.write([
    { ...placed({ topic: "dead" }, [set("a", 5)])[0], topic, first: log[1].origin },
  ]);
  expect(await server.documents(topic)).toEqual({ a: { v: 5 }, b: { v: 2 } });
});

test("upsert merges", async () => {
  const records = [{ a: 1 }, { b: 2 }].map((value) => ({ topic: "merged", key: "k", value }));
  await writeSink(searchSink, { ...connection, "write.method": "upsert" }, records);
  expect(await server.documents("merged")).toEqual({ k: { a: 1, b: 2 } });
});

test.each(["insert", "upsert"])("by %s no placeholder replaces a large value", async (method) => {
  const topic = `large-${method}`;
  const valueSchema = structSchema(undefined, [
    ["n", { type: "int32" }],
    ["text", { type: "string" }],
    ["flags", { type: "array", items: { type: "boolean" }, optional: true }],
  ]);
  const value = { n: 1, text: "large", flags: [true] };
  const partial = {
    key: "a",
    valueSchema,
    value: { n: 2, text: unavailableValue, flags: null },
    headers: [{ key: `${unavailableHeader}flags`, value: null }],
  };
  const log = placed({ topic }, [
    { key: "a", value, valueSchema },
    partial,
    { ...partial, valueSchema: undefined },
    { ...partial, key: "b", headers: [{ key: oldKeyHeader, value: "a" }] },
  ]);
  await using sink = await open(topic, {}, { "write.method": method });
  const refused: number[] = [];
  for (const record of log)
    if (/^DataError.*lacks text/.test(await failureOf(sink.write([record]))))
      refused.push(record.origin.offset);
  expect(await server.documents(topic)).toEqual({
    a: { ...value, n: method === "upsert" ? 2 : 1 },
  });
  expect(refused).toEqual(method === "upsert" ? [3] : [1, 2, 3]);
});

test("a blocked index and a hanging cluster are waited for, and a dead server is left for the next", async () => {
  const topic = "away";
  await using sink = await open(
    topic,
    {},
    { "connection.url": `http://127.0.0.1:1,${server.url}`, "read.timeout.ms": "10000" },
  );
  await sink.write(placed({ topic }, [set("a", 1)]));
  const batch = placed({ topic, offset: 1 }, [set("a", 2)]);
  await server.ask(`PUT /${topic}/_settings`, { "blocks.write": true });
  expect(await failureOf(sink.write(batch))).toStartWith(
    "RetriableError: The index cannot be written now",
  );
  await server.ask(`PUT /${topic}/_settings`, { "blocks.write": false });
  server.pause();
  const told = await failureOf(open(topic, {}, { "read.timeout.ms": "500" }));
  server.resume();
  expect(told).toMatch(/^RetriableError.*did not answer within 500 ms.*raise read\.timeout\.ms/);
  await sink.write(batch);
  expect(await server.documents(topic)).toEqual({ a: { v: 2 } });
});

async function watched(topic: string) {
  const warnings: Record<string, string | null> = {};
  const sink = await openSink(searchSink, connection, {
    partitions: [0, 1].map((partition) =>
      partitionOf(topic, { partition, partitionCount: 2, end: 2 }),
    ),
    warn: (name, message) => void (warnings[name] = message),
    log: (_level, message) => void (warnings["log"] = message),
  });
  return Object.assign(sink, { warnings });
}

test("a record that loses to another partition leaves a warning, and a replay none", async () => {
  const topic = "shared";
  await using sink = await watched(topic);
  const log = placed({ topic, offset: 9 }, [set("a", 1), set("b", 1), set("a", 2), set("b", null)]);
  for (const batch of [log, log.slice(0, 2), log.slice(2)]) await sink.write(batch);
  expect(Object.values(sink.warnings).filter(Boolean)).toEqual([]);
  await sink.write(placed({ topic, partition: 1 }, [set("c", 1), set("a", 3)]));
  await sink.write(log);
  expect(sink.warnings["versions"]).toContain("shared-1 at offset 1");
});

test("a record from before the topic grew loses without a warning", async () => {
  const topic = "doubled";
  await (await open(topic)).close?.();
  await using sink = await watched(topic);
  await sink.write(placed({ topic, partition: 1, offset: 9 }, [set("a", 2)]));
  await sink.write(placed({ topic, offset: 1 }, [set("a", 1), set("a", 3)]));
  expect(sink.warnings["versions"]).toContain("doubled-0 at offset 2");
});

test("days and microseconds in fields of dates leave a warning", async () => {
  const date = { type: "date" };
  await server.ask("PUT /days", {
    mappings: { properties: { day: date, created: date, changed: date } },
  });
  await using sink = await watched("days");
  await sink.write(placed({ topic: "days" }, [typedRow]));
  expect(sink.warnings["dates"]).toContain("of day, changed for ms");
});

test("what an index template maps is kept, and the schema adds the rest", async () => {
  const place = { type: "nested", include_in_parent: true, properties: { x: { type: "keyword" } } };
  const mappings = { properties: { name: { type: "keyword" }, place } };
  await server.ask("PUT /_index_template/shaped", {
    index_patterns: ["shaped"],
    template: { mappings },
  });
  await writeSink(searchSink, connection, [{ topic: "shaped", ...typedRow }]);
  const properties = { ...mappings.properties, total: { type: "double" } };
  expect(await server.ask<object>("GET /shaped/_mapping")).toMatchObject({
    shaped: { mappings: { properties } },
  });
});

test("an index template's rules for new fields go before the schema", async () => {
  const texts = { match_mapping_type: "string", mapping: { type: "keyword" } };
  await server.ask("PUT /_index_template/ruled", {
    index_patterns: ["ruled"],
    template: { mappings: { dynamic_templates: [{ texts }] } },
  });
  await writeSink(searchSink, connection, [{ topic: "ruled", ...typedRow }]);
  expect(await server.ask<object>("GET /ruled/_mapping")).toMatchObject({
    ruled: { mappings: { properties: { name: { type: "keyword" } } } },
  });
});

test.each([
  ["rules", { dynamic_templates: [{ ips: { match: "*_ip", mapping: { type: "ip" } } }] }],
  ["object", { properties: { inner: { properties: { sku: { type: "keyword" } } } } }],
  ["strict", { dynamic: "strict" }],
  ["static", { dynamic: false }],
])("the schema maps what an index template leaves open: %s", async (kind, mappings) => {
  const topic = `open-${kind}`;
  await server.ask(`PUT /_index_template/${topic}`, {
    index_patterns: [topic],
    template: { mappings },
  });
  const inner = structSchema("inner", [
    ["price", { type: "float64" }],
    ["at", { type: "int64", name: "org.apache.kafka.connect.data.Timestamp" }],
    ["note", { type: "string" }],
  ]);
  const valueSchema = structSchema("outer", [["inner", inner]]);
  const records = ["2020-01-01", "no date"].map((note) => ({
    topic,
    valueSchema,
    value: { inner: { price: 10, at: 1, note } },
  }));
  await writeSink(searchSink, connection, records);
  const properties = { price: { type: "double" }, at: { type: "date" }, note: { type: "text" } };
  expect(await server.ask<object>(`GET /${topic}/_mapping`)).toMatchObject({
    [topic]: { mappings: { properties: { inner: { properties } } } },
  });
});

test("an index whose template maps nothing, by enabled=false, takes documents", async () => {
  await server.ask("PUT /_index_template/stored", {
    index_patterns: ["stored"],
    template: { mappings: { enabled: false } },
  });
  await using sink = await open("stored");
  await sink.write(placed({ topic: "stored" }, [{ ...typedRow, key: "a" }]));
  expect(Object.keys(await server.documents("stored"))).toEqual(["a"]);
});

test("a mapping that is refused leaves a warning, and the index still remembers deletes", async () => {
  const text = { type: "string", optional: true } as const;
  const names = Array.from({ length: 600 }, (_, at) => `f${at}`);
  const valueSchema = structSchema(
    "wide",
    names.map((name) => [name, text]),
  );
  const value = Object.fromEntries(names.map((name) => [name, null]));
  await using sink = await watched("wide");
  await sink.write(placed({ topic: "wide" }, [{ key: "a", value, valueSchema }]));
  expect(sink.warnings["mapping"]).toContain("Limit of total fields");
  expect(await server.ask<object>("GET /wide")).toMatchObject({
    wide: { settings: { index: { gc_deletes: "24h" } } },
  });
});

test.each(["new", "made"])(
  "a %s data stream fails the task, though malformed documents are passed over",
  async (age) => {
    const topic = `stream-${age}`;
    await server.ask(`PUT /_index_template/${topic}`, { index_patterns: [topic], data_stream: {} });
    if (age === "made") await server.ask(`PUT /_data_stream/${topic}`);
    await using sink = await open(topic, {}, { "behavior.on.malformed.documents": "ignore" });
    const records = placed({ topic }, [{ key: "a", value: { "@timestamp": 1 } }]);
    expect(await failureOf(sink.write(records))).toMatch(/^Error: .*data stream/);
  },
);

test.each(["GET", "PUT"])("a user who may not %s mappings gets the schema's", async (method) => {
  using guard = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      if (request.method === method && pathname.endsWith("/_mapping"))
        return Response.json({ error: { type: "security_exception" } }, { status: 403 });
      const headers = { "content-type": request.headers.get("content-type")! };
      const body = (await request.text()) || null;
      const answer = await fetch(server.url + pathname + search, {
        method: request.method,
        headers,
        body,
      });
      return new Response(await answer.text(), { status: answer.status });
    },
  });
  const topic = `guarded-${method.toLowerCase()}`;
  await writeSink(searchSink, { "connection.url": guard.url.origin }, [{ topic, ...typedRow }]);
  expect(await server.ask<object>(`GET /${topic}/_mapping`)).toMatchObject({
    [topic]: { mappings: { properties: { total: { type: "double" } } } },
  });
});
