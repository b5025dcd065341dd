// Blocks for CDNs: where they end, and who may keep them for how long.

import { afterAll, expect, test } from "bun:test";
import { addAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { aclOf, startSecureNode } from "../security/secure-node.ts";
import { openDoor } from "./harness.ts";

const node = await openDoor();
afterAll(() => node.close());

async function topicWith(name: string, count: number, { configs = {}, value = "x" } = {}) {
  const { json } = await node.ask(`PUT /v1/topics/${name}`, { configs });
  const record = { key: "k", value, timestamp: node.world.now() - 100_000 };
  for (let written = 0; written < count; written += 100)
    await node.ask(`POST /v1/topics/${name}/records`, {
      records: Array.from({ length: 100 }, () => record),
    });
  return async (block: string, sent = {}) => {
    const { text, headers, status } = await node.ask(
      `GET /v1/topic-ids/${String(json["topicId"])}/partitions/0/blocks/${block}`,
      undefined,
      sent,
    );
    const lines = text.trimEnd().split("\n");
    const { next } = JSON.parse(lines.pop() || "{}") as { next: string };
    return {
      status,
      count: lines.length,
      next,
      cache: headers.get("cache-control"),
      etag: headers.get("etag"),
    };
  };
}

const brief = { cache: "public, max-age=1", etag: null };

test("only a whole block is immutable, for what is left of retention", async () => {
  const get = await topicWith("t", 2_100, { configs: { "retention.ms": 1_000_000 } });
  const full = await get("1.ndjson");
  expect(full).toMatchObject({
    count: 1_000,
    next: "2.ndjson",
    cache: "public, max-age=900, immutable",
  });
  expect((await get("1.ndjson", { "if-none-match": `W/${full.etag}` })).status).toBe(304);
  expect(await get("2.ndjson")).toMatchObject({ count: 100, next: null, ...brief });
  expect(await get("3.ndjson")).toMatchObject({ count: 0, next: null, ...brief });
  await node.ask("DELETE /v1/topics/t/partitions/0/records?before=1010");
  expect(await get("0.ndjson")).toMatchObject({ status: 416, cache: "no-store" });
  expect(await get("1.ndjson")).toMatchObject({ count: 990, next: "2.ndjson", ...brief });
  for (const wrong of ["1", "01.ndjson", "1.ndjson?offset=2000"])
    expect((await get(wrong)).status).toBe(400);
  const compacted = await topicWith("c", 1_000, { configs: { "cleanup.policy": "compact" } });
  expect(await compacted("0.ndjson")).toMatchObject({ count: 1_000, ...brief });
}, 30_000);

test("a block of more than 8 MiB names its rest", async () => {
  const get = await topicWith("large", 1_000, { value: "x".repeat(9_000) });
  const first = await get("0.ndjson");
  expect(first.next).toBe(`0.ndjson?offset=${first.count}`);
  expect(await get(first.next)).toMatchObject({ count: 1_000 - first.count, next: "1.ndjson" });
}, 30_000);

test("a block is public only where anybody may read the topic", async () => {
  const secure = await startSecureNode({ kafka: null });
  await using _stop = { [Symbol.asyncDispose]: () => secure.stop() };
  const { topicId } = (await (
    await secure.send(secure.admin, "POST /v1/topics", { name: "t" })
  ).json()) as { topicId: string };
  const cache = async () =>
    (
      await secure.send(secure.admin, `GET /v1/topic-ids/${topicId}/partitions/0/blocks/0.ndjson`)
    ).headers.get("cache-control");
  expect(await cache()).toStartWith("private");
  await secure.allow("ANONYMOUS", "read", "topic", "t");
  expect(await cache()).toStartWith("public");
  const fromOneHost = { ...aclOf("ANONYMOUS", "read", "topic", "t"), host: "192.0.2.1" };
  await addAcls(secure.security, theNode, [fromOneHost]);
  expect(await cache()).toStartWith("public");
  await addAcls(secure.security, theNode, [{ ...fromOneHost, permission: "deny" }]);
  expect(await cache()).toStartWith("private");
}, 60_000);
