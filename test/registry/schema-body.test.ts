import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { converterOf } from "../../src/connect/converters/converter.ts";
import { fetchSource } from "../../src/registry/schema-body.ts";
import { MemoryRegistry } from "../../src/sql/memory-registry.ts";
import { RecordCodec } from "../../src/sql/plan/records.ts";
import { fetchSchema, register, SchemaCache } from "../../src/sql/plan/schemas.ts";
import { registryOf } from "../../src/streams/runtime/registry-calls.ts";
import { subject as serdeOf } from "../../src/streams/subject.ts";
import { startBroker } from "../../src/testing/index.ts";
import { columnsOf } from "../sql/expressions.ts";
import { sqlAt } from "../sql/node-sql.ts";
import { registryAt } from "./client.ts";

const to = (name: string) => [{ name, subject: name, version: 1 }];
const record = (name: string, type: string) =>
  JSON.stringify({ type: "record", name, fields: [{ name: "f", type }] });

test("SQL finds what a schema refers to after both were soft-deleted", async () => {
  await using broker = await startBroker();
  const client = connect(broker.url);
  const registry = registryOf(client, new AbortController().signal);
  await register(registry, { subject: "Inner", body: { schema: record("Inner", "int") } });
  const body = { schema: record("Outer", "Inner"), references: to("Inner") };
  const id = await register(registry, { subject: "Outer", body });
  for (const subject of ["Outer", "Inner"]) {
    const answer = await client.fetch(`/compat/registry/subjects/${subject}`, { method: "DELETE" });
    expect(await answer.json()).toEqual([1]);
  }
  const found = await fetchSchema(registry, `/schemas/ids/${id}`);
  expect(found?.source.references).toEqual([{ name: "Inner", text: record("Inner", "int") }]);
});

test.each(["", ":.eu:"])("a reference in context '%s' follows no alias", async (context) => {
  await using broker = await startBroker();
  const client = connect(broker.url);
  const registry = registryOf(client, new AbortController().signal);
  const text = record("Inner", "int");
  await register(registry, { subject: `${context}Inner`, body: { schema: text } });
  const body = { schema: record("Outer", "Inner"), references: to("Inner") };
  await register(registry, { subject: `${context}Outer`, body });
  const aliased = await client.fetch(`/compat/registry/config/${context}Inner`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ alias: "Other" }),
  });
  expect(aliased.status).toBe(200);
  const found = await fetchSchema(registry, `/subjects/${context}Outer/versions/1`);
  expect(found?.source.references).toEqual([{ name: "Inner", text }]);
});

/** The id 1 is a string's in the default context, and a long's in that of the topic eu. */
async function twoContexts() {
  const broker = await startBroker();
  const ask = registryAt(`${broker.url}/compat/registry`);
  await ask("POST /subjects/us-value/versions", { schema: record("R", "string") });
  await ask("POST /subjects/:.eu:orders/versions", { schema: record("R", "long") });
  await ask("PUT /config/eu-value", { alias: ":.eu:orders" });
  return broker;
}

function avroAt({ url }: { url: string }, settings: Record<string, string> = {}) {
  const own = Object.entries(settings).map(
    ([name, value]) => [`value.converter.${name}`, value] as const,
  );
  const registry = (path: string) => fetch(`${url}/compat/registry${path}`);
  return converterOf(
    "value",
    { "value.converter": "avro", ...Object.fromEntries(own) },
    { registry },
  );
}

/** The empty string, or the long 0. */
const zero = Uint8Array.of(0, 0, 0, 0, 1, 0);

test("an app reads an id in the context of its subject", async () => {
  await using broker = await twoContexts();
  const serde = serdeOf(":.eu:orders");
  const registry = registryOf(connect(broker.url), new AbortController().signal);
  await serde.schemas!.prepareToRead([zero], registry);
  expect(serde.decode(zero)).toEqual({ f: 0 });
});

test("a sink reads an id in the context of each topic's subject", async () => {
  await using broker = await twoContexts();
  const converter = await avroAt(broker);
  expect((await converter.decode("us", zero)).value).toEqual({ f: "" });
  expect((await converter.decode("eu", zero)).value).toEqual({ f: 0 });
});

test("a sink and SQL read an id in the context of the subject that their topic names", async () => {
  await using broker = await twoContexts();
  const client = connect(broker.url);
  for (const topic of ["paid", "us"])
    await client.admin.createTopic(topic, { configs: { "value.schema.subject": ":.eu:orders" } });
  const converter = await avroAt(broker);
  expect((await converter.decode("paid", zero)).value).toEqual({ f: 0 });
  // Kafka's serializers know nothing of that config.
  expect((await converter.decode("us", zero)).value).toEqual({ f: "" });

  await client.send("paid", { value: { f: 7 } });
  const { rows } = sqlAt(broker.url);
  await rows("CREATE STREAM paid (f BIGINT) WITH (kafka_topic='paid', value_format='AVRO')");
  expect(await rows("SELECT f FROM paid")).toEqual([[7]]);
}, 60_000);

test("a deleted TOPIC-value hides no id of the subject that its topic names", async () => {
  await using broker = await twoContexts();
  const ask = registryAt(`${broker.url}/compat/registry`);
  const configs = { "value.schema.subject": ":.eu:orders" };
  await connect(broker.url).admin.createTopic("us", { configs });
  const read = async () => (await (await avroAt(broker)).decode("us", zero)).value;
  await ask("DELETE /subjects/us-value");
  expect(await read()).toEqual({ f: 0 });
  await ask("DELETE /subjects/:.eu:orders");
  expect(await read()).toEqual({ f: "" });
}, 60_000);

test("SQL makes no TOPIC-value whose ids would hide those of the subject that the topic names", async () => {
  await using broker = await startBroker();
  const ask = registryAt(`${broker.url}/compat/registry`);
  await ask("POST /subjects/:.eu:orders/versions", { schema: record("R", "long") });
  const client = connect(broker.url);
  await client.admin.createTopic("paid", { configs: { "value.schema.subject": ":.eu:orders" } });
  await client.send("paid", { value: { f: 0 } });
  const { rows, refusal } = sqlAt(broker.url);
  const paid = "kafka_topic='paid', value_format='AVRO'";
  await rows(`CREATE STREAM paid (f BIGINT) WITH (${paid});
    CREATE STREAM by_id WITH (${paid}, value_schema_id=1);
    CREATE STREAM other (f BIGINT) WITH (kafka_topic='other', value_format='JSON', partitions=1)`);
  expect(await rows("SELECT f FROM paid")).toEqual([[0]]);
  for (const write of [
    "INSERT INTO paid VALUES (5)",
    "INSERT INTO paid SELECT f FROM other",
    `CREATE STREAM copy WITH (${paid}) AS SELECT f FROM other`,
  ])
    expect(await refusal(write)).toContain("Make paid-value an alias of it");
  await rows("INSERT INTO by_id VALUES (6)");
  expect(await registryOf(client, new AbortController().signal)("/subjects")).toEqual([
    ":.eu:orders",
  ]);

  await ask("PUT /config/paid-value", { alias: ":.eu:orders" });
  await rows(`CREATE STREAM aliased WITH (${paid}); INSERT INTO aliased VALUES (7)`);
  expect(await rows("SELECT f FROM paid")).toEqual([[0], [6], [7]]);
}, 60_000);

test("DELETE TOPIC spares the subject of which TOPIC-value is an alias", async () => {
  await using broker = await startBroker();
  const ask = registryAt(`${broker.url}/compat/registry`);
  await ask("POST /subjects/shared/versions", { schema: record("R", "long") });
  await ask("PUT /config/paid-value", { alias: "shared" });
  const client = connect(broker.url);
  await client.admin.createTopic("sent", { configs: { "value.schema.subject": "shared" } });
  const { rows, post } = sqlAt(broker.url);
  await rows(
    "CREATE STREAM paid (k STRING KEY) WITH (kafka_topic='paid', format='AVRO', partitions=1)",
  );
  expect((await ask("GET /subjects")).text).toBe('["paid-key","shared"]');
  const answer = await (await post({ sql: "DROP STREAM paid DELETE TOPIC" })).text();
  await client.send("sent", { value: { f: 0 } });
  expect((await ask("GET /subjects")).text).toBe('["shared"]');
  expect(answer).toContain("The subject paid-value was not deleted: it is an alias of shared");
}, 60_000);

test.each(["paid-value", ":.:paid-value"])(
  "DELETE TOPIC spares %s, by which another topic is written",
  async (subject) => {
    await using broker = await startBroker();
    const { rows, post } = sqlAt(broker.url);
    await rows(
      "CREATE STREAM paid (k STRING KEY, f BIGINT) WITH (kafka_topic='paid', format='AVRO', partitions=1)",
    );
    const client = connect(broker.url);
    await client.admin.createTopic("sent", { configs: { "value.schema.subject": subject } });
    const answer = await (await post({ sql: "DROP STREAM paid DELETE TOPIC" })).text();
    await client.send("sent", { value: { F: 0 } });
    const ask = registryAt(`${broker.url}/compat/registry`);
    expect((await ask("GET /subjects")).text).toBe('["paid-value"]');
    expect(answer).toContain("The subject paid-value was not deleted: the topic sent names it");
  },
  60_000,
);

test.each(["RecordNameStrategy", "TopicRecordNameStrategy"])(
  "a sink with %s is not misled by its topic's subject in another context",
  async (strategy) => {
    await using broker = await twoContexts();
    const ask = registryAt(`${broker.url}/compat/registry`);
    await ask("POST /subjects/:.eu:paid-value/versions", { schema: record("R", "long") });
    const converter = await avroAt(broker, { "value.subject.name.strategy": strategy });
    expect((await converter.decode("paid", zero)).value).toEqual({ f: "" });
  },
);

test("SQL reads an id in the context of its topic's subject", async () => {
  await using broker = await twoContexts();
  const registry = registryOf(connect(broker.url), new AbortController().signal);
  const topic = { name: "eu", keyFormat: { name: "NONE" }, valueFormat: { name: "AVRO" } };
  const codec = new RecordCodec({ keys: [], values: columnsOf("F BIGINT"), topic } as never);
  const read = { key: null, value: zero, headers: [] };
  await codec.prepareToRead([read], registry);
  expect(String(codec.decode(read).value)).toBe("0");
});

test("use.schema.id counts in the context of each topic's subject", async () => {
  await using broker = await twoContexts();
  const converter = await avroAt(broker, {
    "auto.register.schemas": "false",
    "use.schema.id": "1",
  });
  expect(await converter.encode("us", undefined, { f: "" })).toEqual(zero);
  expect(await converter.encode("eu", undefined, { f: 0 })).toEqual(zero);
});

test.each(["", "AS SELECT f AS `f` FROM numbers"])(
  "VALUE_SCHEMA_ID counts in the context of its topic's subject: CREATE STREAM %s",
  async (query) => {
    await using broker = await twoContexts();
    const { rows } = sqlAt(broker.url);
    await rows(`CREATE STREAM numbers (f BIGINT) WITH (kafka_topic='n', partitions=1, value_format='JSON');
      CREATE STREAM s WITH (kafka_topic='eu', partitions=1, value_format='AVRO', value_schema_id=1) ${query};
      INSERT INTO s VALUES (7);`);
    const read = await fetch(`${broker.url}/v1/topics/eu/records?decode=true`);
    expect(await read.json()).toMatchObject({
      records: [{ valueJson: { f: 7 }, valueSchemaId: 1 }],
    });
  },
);

test("ASSERT SCHEMA looks for an id in the context of its subject", async () => {
  await using broker = await twoContexts();
  const { refusal } = sqlAt(broker.url);
  const asserted = (what: string) => refusal(`ASSERT ${what} TIMEOUT 1 MILLISECONDS;`);
  expect(await asserted("SCHEMA SUBJECT ':.eu:orders' ID 1")).toBe("none");
  expect(await asserted("NOT EXISTS SCHEMA SUBJECT ':.eu:orders' ID 1")).toContain(
    "assertion_failed",
  );
  expect(await asserted("SCHEMA SUBJECT 'orders' ID 1")).toContain("assertion_failed");
  expect(await asserted("SCHEMA SUBJECT 'us-value' ID 1")).toBe("none");
  expect(await asserted("SCHEMA ID 1")).toBe("none");
});

test("fetchSource() follows a cycle once", async () => {
  const registry = new MemoryRegistry();
  registry.add("a", { schema: "A", references: to("b") });
  registry.add("b", { schema: "B", references: to("a") });
  let asked = 0;
  const { references } = await fetchSource({ schema: "", references: to("a") }, (path) => {
    expect(++asked).toBeLessThan(3);
    return registry.call(path);
  });
  expect(references.map(({ text }) => text)).toEqual(["B", "A"]);
});

function inMemory() {
  const registry = new MemoryRegistry();
  return { registry, ask: (path: string) => registry.call(path), cache: new SchemaCache("a") };
}

function heldBytes(): number {
  Bun.gc(true);
  return heapStats().heapSize;
}

const away = () => Promise.reject(new Error("away"));

/** The Avro int 1. */
const naming = (id: number) => Uint8Array.of(0, 0, 0, id >> 8, id, 2);

test("a reference is in the context of the schema that has it", async () => {
  const { registry, ask } = inMemory();
  registry.add("b", { schema: "a namesake" });
  registry.add(":.eu:b", { schema: "B" });
  registry.add(":.eu:a", { schema: "A", references: to("b") });
  const { references } = await fetchSource({ schema: "", references: to(":.eu:a") }, ask);
  expect(references.map(({ text }) => text)).toEqual(["B", "A"]);
});

test("SQL keeps the schema of a record that waits, whatever later pages name", async () => {
  const { registry, ask, cache } = inMemory();
  const id = registry.add("a", { schema: "A" });
  const junk = Array.from({ length: 1_001 }, (_, at) => naming(100 + at));
  for (const page of [[naming(id)], junk, [null]]) await cache.learn(page, ask);
  expect(cache.sourceOf(id)?.text).toBe("A");
});

test("SQL follows as many references as the registry takes", async () => {
  const { registry, ask, cache } = inMemory();
  registry.add("a", { schema: "A" });
  const references = Array.from({ length: 1_000 }, (_, at) => ({ ...to("a")[0], name: `${at}` }));
  const id = registry.add("b", { schema: "B", references });
  await cache.learn([naming(id)], ask);
  expect(cache.sourceOf(id)?.references).toHaveLength(1_000);
});

test("SQL holds a text once, however many schemas refer to it", async () => {
  const { registry, ask, cache } = inMemory();
  registry.add("a", { schema: "A".repeat(500_000) });
  const ids = Array.from({ length: 60 }, (_, at) =>
    registry.add("b", { schema: `${at}`, references: to("a") }),
  );
  const before = heldBytes();
  await cache.learn(ids.map(naming), async (path) => Response.json(await ask(path)).json());
  expect(heldBytes() - before).toBeLessThan(15_000_000);
  expect(cache.sourceOf(ids[0])?.references[0].text).toHaveLength(500_000);
});

test("a reference that is gone spoils its records; a registry that is away spoils none", async () => {
  const { registry, ask, cache } = inMemory();
  const id = registry.add("a", { schema: "A", references: to("gone") });
  await cache.learn([naming(id)], ask);
  expect(cache.sourceOf(id)).toBeUndefined();
  expect(await cache.learn([naming(id)], away).catch(String)).toContain("away");
});

test("an app reads by a schema whose id a record has named before it was given", async () => {
  const { registry, ask } = inMemory();
  const serde = serdeOf("a");
  await serde.schemas!.prepareToRead([naming(1)], ask);
  registry.add("a", { schema: '"int"' });
  await serde.schemas!.prepareToRead([naming(1)], ask);
  expect(serde.decode(naming(1))).toBe(1);
});

test("an app does not hold a model of one reference for each schema", async () => {
  const { registry, ask } = inMemory();
  const note = "x".repeat(100_000);
  registry.add("Big", {
    schema: JSON.stringify({ type: "enum", name: "Big", symbols: ["A"], note }),
  });
  const payloads = Array.from({ length: 100 }, (_, at) => {
    const id = registry.add(`s${at}`, { schema: record(`R${at}`, "Big"), references: to("Big") });
    return Uint8Array.of(0, 0, 0, 0, id, 0);
  });
  const serde = serdeOf("s0");
  await serde.schemas!.prepareToRead(payloads.slice(0, 1), ask);
  const before = heldBytes();
  await serde.schemas!.prepareToRead(payloads, ask);
  // A weak reference holds until the end of its turn.
  await new Promise((resolve) => setImmediate(resolve));
  expect(heldBytes() - before).toBeLessThan(5_000_000);
  for (const payload of payloads) expect(serde.decode(payload)).toEqual({ f: "A" });
});
