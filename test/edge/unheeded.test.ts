// A request that means less than its path says destroys nothing.

import { afterAll, expect, test } from "bun:test";
import { startBroker } from "../../src/testing/index.ts";
import { openDoor } from "./harness.ts";
import { heldBody } from "./held-body.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());

const ask = (path: string, init: RequestInit = {}) =>
  fetch(broker.url + path, { method: "DELETE", ...init });
const body = '{"partitions":[0]}';
const chunked = (text: string) => new Blob([text]).stream().pipeThrough(new TransformStream());

test.each<[string, RequestInit, number, number]>([
  ["body", { body }, 400, 200],
  ["chunks", { body: chunked(body) }, 400, 200],
  ["gzip", { body: Bun.gzipSync("{}"), headers: { "content-encoding": "gzip" } }, 400, 200],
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

test.each(["token", "expected"])(
  "a fence is cleared only if the body's %s is set",
  async (name) => {
    await broker.createTopic(name);
    const status = async (method: string, value: object) => {
      const init = {
        method,
        body: JSON.stringify(value),
        headers: { "content-type": "application/json" },
      };
      return (await ask(`/v1/topics/${name}/partitions/0/fence`, init)).status;
    };
    expect(await status("PUT", { token: "new" })).toBe(200);
    expect(await status("DELETE", { [name]: "old" })).toBe(412);
    expect(await status("DELETE", { [name]: "new" })).toBe(200);
    expect(await status("PUT", { token: "next", expected: null })).toBe(200);
  },
);

const raise = (text: string) => ask("/v1/transactions/fences/f", { method: "POST", body: text });

test("a POST that takes no body refuses one, which may hold a condition", async () => {
  const refused = await raise('{"expected":7}');
  expect([refused.status, await refused.text()]).toEqual([
    400,
    expect.stringContaining("takes no body"),
  ]);
  expect((await raise("{}")).status).toBe(200);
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

test("a Content-Type alone is no body", async () => {
  const door = await openDoor();
  const acls = `/compat/rest-proxy/v3/clusters/${door.broker.status().clusterId}/acls`;
  const headers = { "content-type": "application/json" };
  const answer = await door.send(`DELETE ${acls}`, { headers });
  expect(await answer.text()).toContain("resource_type");
  await door.close();
}, 30_000);

test("a misspelt filter does not widen REST Proxy's deletion of ACLs", async () => {
  const door = await openDoor();
  const acls = `/compat/rest-proxy/v3/clusters/${door.broker.status().clusterId}/acls`;
  const all = "resource_type=ANY&pattern_type=ANY&operation=ANY&permission=ANY";
  const answer = await door.send(`DELETE ${acls}?${all}&principle=User:ann`);
  expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining("principle")]);
  await door.close();
}, 30_000);

test("a DELETE by id spares a topic that took the name while the body came", async () => {
  const door = await openDoor();
  const { json } = await door.ask("POST /v1/topics", { name: "t" });
  const { body, asked, release } = heldBody("{}");
  const path = `/v1/topic-ids/${String(json["topicId"])}/partitions/0/records?before=1`;
  const answer = door.send(`DELETE ${path}`, { body });
  await asked;
  await door.ask("DELETE /v1/topics/t");
  await door.ask("POST /v1/topics/t/records", { records: [{ value: "new", partition: 0 }] });
  release();
  expect((await answer).status).toBe(404);
  expect((await door.ask("GET /v1/topics/t/records")).json.records).toHaveLength(1);
  await door.close();
});

test("an optional body counts without a type and a length, as a web Request may bring it", async () => {
  const door = await openDoor();
  const fence = "/v1/topics/t/partitions/0/fence";
  await door.send("PUT /v1/topics/t", { body: chunked('{"partitions":7}') });
  await door.ask(`PUT ${fence}`, { token: "new" });
  const { status } = await door.send(`DELETE ${fence}`, { body: chunked('{"expected":"old"}') });
  expect([door.broker.topics.named("t")?.partitions, status]).toEqual([7, 412]);
  await door.close();
});

test.each(["", "null", '""', "{}"])("a fence's DELETE takes '%s' for no body", async (text) => {
  const door = await openDoor();
  const headers = { "content-type": "text/plain" };
  expect((await door.ask("PUT /v1/topics/t", "", headers)).status).toBe(201);
  const answer = await door.ask("DELETE /v1/topics/t/partitions/0/fence", text, headers);
  expect(answer.status).toBe(200);
  await door.close();
});
