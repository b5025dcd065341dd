import { expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { fetchSource } from "../../src/registry/schema-body.ts";
import { MemoryRegistry } from "../../src/sql/memory-registry.ts";
import { fetchSchema, register } from "../../src/sql/plan/schemas.ts";
import { registryOf } from "../../src/streams/runtime/registry-calls.ts";
import { startBroker } from "../../src/testing/index.ts";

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
