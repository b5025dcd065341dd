// Behind a proxy that strips a prefix and says so.

import { afterAll, expect, test } from "bun:test";
import { Sessions } from "../../edge/client/sessions.ts";
import { startBroker } from "../../src/testing/index.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());

const headers = { "x-forwarded-prefix": "/log" };

test.each([
  ["/", '"console":"/log/console/","docs":"/log/docs","openapi":"/log/v1/openapi.json"'],
  ["/v1/openapi.json", '"servers":[{"url":"/log"}]'],
  ["/docs", "/log/v1/topics/docs-example/records"],
  ["/v1/topics/none/records", "/log/v1/topics"],
  ["/compat/rest-proxy/v3/clusters", "/log/compat/rest-proxy/v3/clusters"],
])("what %s names has the prefix, for this caller alone", async (path, named) => {
  expect(await (await broker.fetch(path, { headers })).text()).toContain(named);
  expect(await (await broker.fetch(path)).text()).not.toContain(named);
});

test("a new topic's Location has it, and the client still knows the topic", async () => {
  const answer = await broker.fetch("/v1/topics/t", { method: "PUT", headers });
  expect(answer.headers.get("location")).toBe("/log/v1/topics/t");
  const sessions = new Sessions(new Map());
  sessions.heard({ method: "POST", path: "/v1/topics" }, answer);
  expect(sessions.headers("/v1/topics/t/records")).not.toEqual({});
});

test("the registry's address in exported SQL has it", async () => {
  const sql = "CREATE STREAM s (a INT) WITH (kafka_topic='s', partitions=1, value_format='AVRO');";
  await (
    await broker.fetch("/v1/sql", {
      method: "POST",
      body: JSON.stringify({ sql }),
      headers: { "content-type": "application/json" },
    })
  ).text();
  const exported = await broker.fetch("/v1/sql/export", { headers });
  expect(await exported.text()).toContain("/log/compat/registry");
}, 60_000);

test("the node's own pages are still known by their origin", async () => {
  const answer = await broker.fetch("/v1/topics/own", {
    method: "PUT",
    headers: { ...headers, origin: broker.url },
  });
  expect(answer.status).toBe(201);
});

const rootOf = async (prefix: string): Promise<unknown> =>
  await (await broker.fetch("/", { headers: { "x-forwarded-prefix": prefix } })).json();

test("only a short, plain path is a prefix", async () => {
  expect(await rootOf("/a/v1.2/")).toMatchObject({ docs: "/a/v1.2/docs" });
  for (const prefix of ["/", "//evil", "/\\evil", "@evil", "/..", "/$(id)", '/"', "/a".repeat(200)])
    expect(await rootOf(prefix)).toMatchObject({ docs: "/docs" });
});

// Over plain HTTP a browser sends no Sec-Fetch-Site, but an Origin even for a page's own script.
test("where the proxy replaces Host, the console loads, and a refused write says why", async () => {
  const ofPage = { origin: "http://log.internal:8080" };
  const page = await (await broker.fetch("/console/")).text();
  const script = await broker.fetch(/\/console\/[\w-]+\.js/.exec(page)![0], { headers: ofPage });
  expect(script.status).toBe(200);
  expect(script.headers.has("access-control-allow-origin")).toBe(false);
  const write = await broker.fetch("/v1/topics/other", { method: "PUT", headers: ofPage });
  expect(write.status).toBe(403);
  expect(await write.text()).toContain("pass Host on");
}, 60_000);
