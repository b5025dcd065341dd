// A node reads `_schemas` only when it is asked. What it answers from memory must be what no later change can alter.

import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { Registry } from "../../src/broker/registry/registry.ts";
import { startCluster } from "../../src/testing/index.ts";
import { proxyAt } from "../compat/rest.ts";
import { recordOf, registryAt } from "./client.ts";

setDefaultTimeout(60_000);
const cluster = await startCluster();
afterAll(() => cluster[Symbol.asyncDispose]());
const [writer, reader] = cluster.urls.map((url) => registryAt(`${url}/compat/registry`));
const register = async (subject: string, field: string) =>
  (await writer(`POST /subjects/${subject}/versions`, { schema: recordOf(field) })).json.id;

test("an id that a subject has just got is not taken from its namesake in another context", async () => {
  const id = await register("a-value", "first");
  await register(":.staging:b-value", "first");
  expect(await register(":.staging:b-value", "staged")).toBe(Number(id) + 1);
  await reader("GET /subjects");
  const path = `/schemas/ids/${Number(await register("b-value", "own"))}?subject=b-value`;
  expect((await reader(`GET ${path}`)).json.schema).toBe(recordOf("own"));

  using current = spyOn(Registry.prototype, "current");
  expect((await reader(`GET ${path}`)).json.schema).toBe(recordOf("own"));
  expect((await reader(`GET /contexts/.staging${path}`)).json.schema).toBe(recordOf("staged"));
  expect(current).not.toHaveBeenCalled();
});

test("the REST Proxy does not write by a deleted schema whose version number another has taken", async () => {
  const { ask } = proxyAt(() => [cluster.urls[1]]);
  const clusters = await ask<{ data: { cluster_id: string }[] }>("GET /kafka/v3/clusters");
  await connect(cluster.urls[1]).admin.createTopic("c");
  await register(":.again:c", "old");
  await reader("GET /subjects");
  await writer("DELETE /subjects/:.again:c");
  await writer("DELETE /subjects/:.again:c?permanent=true");
  const id = await register(":.again:c", "new");
  const { body } = await ask(
    `POST /v3/clusters/${clusters.body.data[0].cluster_id}/topics/c/records`,
    { value: { subject: ":.again:c", schema_version: 1, data: {} } },
  );
  expect(body).toMatchObject({ value: { schema_id: id } });
});

test("a former topic's schema does not hide the same id of the subject that the config names", async () => {
  const id = await register("d-value", "former");
  await reader("GET /subjects");
  await writer("DELETE /subjects/d-value");
  const configs = { "value.schema.subject": ":.shop:d" };
  await connect(cluster.urls[1]).admin.createTopic("d", { configs });
  await writer("PUT /mode/:.shop:d", { mode: "IMPORT" });
  await writer("POST /subjects/:.shop:d/versions", { schema: recordOf("own"), id, version: 1 });
  const { json } = await reader(`GET /schemas/ids/${Number(id)}?subject=d-value`);
  expect(json.schema).toBe(recordOf("own"));
});
