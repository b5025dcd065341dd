// A request that means less than its path says destroys nothing.

import { afterAll, expect, test } from "bun:test";
import { startBroker } from "../../src/testing/index.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());

const ask = (path: string, init: RequestInit = {}) =>
  fetch(broker.url + path, { method: "DELETE", ...init });
const body = '{"partitions":[0]}';
const chunked = (text: string) => new Blob([text]).stream().pipeThrough(new TransformStream());

test.each<[string, RequestInit, number, number]>([
  ["body", { body }, 400, 200],
  ["chunks", { body: chunked(body) }, 400, 200],
  ["if-match", { headers: { "if-match": '"other"' } }, 400, 200],
  [
    "if-unmodified-since",
    { headers: { "if-unmodified-since": new Date(0).toUTCString() } },
    400,
    200,
  ],
  ["put-if-none-match", { method: "PUT", headers: { "if-none-match": "*" } }, 400, 200],
  ["if-match-any", { headers: { "if-match": "*" } }, 200, 404],
  ["empty-object", { body: "{}" }, 200, 404],
  ["empty-chunks", { body: chunked("") }, 200, 404],
])("a change of a topic with %s", async (name, init, status, after) => {
  await broker.createTopic(name);
  expect((await ask(`/v1/topics/${name}`, init)).status).toBe(status);
  expect((await ask(`/v1/topics/${name}`, { method: "GET" })).status).toBe(after);
});

test("other products' deletions of many things take no body either", async () => {
  const clusters = "/compat/rest-proxy/v3/clusters";
  const { data } = (await (await ask(clusters, { method: "GET" })).json()) as {
    data: { cluster_id: string }[];
  };
  for (const path of [
    "/compat/connect/connectors/c/offsets",
    `${clusters}/${data[0].cluster_id}/acls`,
  ]) {
    const answer = await ask(path, { body, headers: { "content-type": "application/json" } });
    expect(await answer.text()).toContain("takes no body");
  }
}, 30_000);
