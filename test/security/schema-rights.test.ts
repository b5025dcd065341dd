// Records are no way round the rights on subjects, and schemas none round a token's keys.

import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Registry } from "../../src/broker/registry/registry.ts";
import { granted } from "../../src/errors.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import { app, subject as subjectSerde } from "../../src/streams/index.ts";
import { EventReader } from "../edge/events.ts";
import { recordOf } from "../registry/client.ts";
import { startShop } from "./shop.ts";

setDefaultTimeout(60_000);
const shop = await startShop();
afterAll(() => shop.stop());

const register = (subject: string, field: string) =>
  shop.ask(shop.admin, `POST /compat/registry/subjects/${subject}/versions`, {
    schema: recordOf(field),
  });
const textOf = async (...request: Parameters<typeof shop.send>) =>
  (await shop.send(...request)).text();
const secret = await register("secret-value", "salary");
await shop.allow("eve", "all", "topic", "eve.*");
await shop.allow("eve", "all", "group", "*");
const eve = await shop.keyOf("eve");

test("a record that names a foreign schema is decoded only for who may see that", async () => {
  await shop.ask(eve, "POST /v1/topics", { name: "eve.a" });
  const tails = [];
  for (const key of [shop.admin, eve])
    tails.push(new EventReader(await shop.send(key, "GET /v1/topics/eve.a/tail?decode=true")));
  const records = [`000000000${secret.id}00`, `01${secret.guid.replaceAll("-", "")}00`].map(
    (hex) => ({ valueBase64: Uint8Array.fromHex(hex).toBase64() }),
  );
  await shop.ask(eve, "POST /v1/topics/eve.a/records", { records });
  expect(JSON.stringify(await tails[0].record())).toContain("salary");
  const seen = [JSON.stringify(await tails[1].record())];
  for (const tail of tails) await tail.cancel();
  for (const query of ["", "&before=latest"])
    seen.push(await textOf(eve, `GET /v1/topics/eve.a/records?decode=true${query}`));
  for (const text of seen) {
    expect(text).not.toContain("salary");
    expect(text).toContain("valueError");
  }
});

test("an app that may not describe its subject stops, and skips no record", async () => {
  const { id } = await register("com.Pay", "pay");
  const valueBase64 = Uint8Array.of(0, 0, 0, 0, Number(id), 0).toBase64();
  await shop.ask(eve, "POST /v1/topics/eve.in/records", { records: [{ valueBase64 }] });
  await shop.allow("eve", "write", "transactional_id", "eve.*");
  const pay = app("eve.pay");
  pay
    .stream("eve.in", { value: subjectSerde("com.Pay") })
    .mapValues(() => 1)
    .to("eve.out");
  const stateFolder = mkdtempSync(join(tmpdir(), "rivulet-rights-"));
  using cleanup = new DisposableStack();
  cleanup.defer(() => rmSync(stateFolder, { recursive: true }));
  const run = async () => {
    const stop = new AbortController();
    const counts = { records: 0, failed: 0 };
    await pay.run({
      url: shop.url,
      token: eve,
      stateFolder,
      signal: stop.signal,
      onError: "skip",
      log: () => undefined,
      report({ records, failed }) {
        Object.assign(counts, { records, failed });
        if (records > 0) stop.abort();
      },
    });
    return counts;
  };
  expect(await run().catch(String)).toContain("may not describe topic com.Pay");
  await shop.allow("eve", "describe", "topic", "com.Pay");
  expect(await run()).toEqual({ records: 1, failed: 0 });
});

test("a topic's config gives no right on the subject that it names", async () => {
  await shop.ask(eve, "POST /v1/topics", {
    name: "eve.b",
    configs: { "value.schema.subject": "secret-value" },
  });
  const writes = async () => [
    await shop.status(eve, "POST /v1/topics/eve.b/records", { records: [{ valueJson: {} }] }),
    await shop.status(eve, "POST /v1/topics/eve.b/webhook?each=line", {}),
    await shop.status(eve, "POST /v1/transactions", {
      records: [{ topic: "eve.b", valueJson: {} }],
    }),
  ];
  expect(await writes()).toEqual([403, 403, 403]);
  expect(
    await textOf(eve, `GET /compat/registry/schemas/ids/${secret.id}?subject=eve.b-value`),
  ).toContain("may not describe a subject behind eve.b-value");
  await shop.allow("eve", "describe", "topic", "secret");
  expect(await writes()).toEqual([200, 200, 200]);
});

test("a token for one key writes and reads its own records as JSON, and nothing of the registry", async () => {
  await register("shared", "item");
  await shop.ask(shop.admin, "PUT /compat/registry/config/carts-value", { alias: "shared" });
  await shop.ask(shop.admin, "POST /v1/topics", {
    name: "carts",
    configs: { "value.schema.subject": "carts-value" },
  });
  const ann = await shop.tokenOf("ann", {
    may: ["read", "write"].map((action) => ({ do: action, topic: "carts", key: "ann" })),
  });
  const write = (token: string, key: string) =>
    shop.status(token, "POST /v1/topics/carts/records", {
      records: [{ key, valueJson: { item: key } }],
    });
  const tail = new EventReader(await shop.send(ann, "GET /v1/topics/carts/tail?decode=true"));
  expect([
    await write(shop.admin, "bob"),
    await write(ann, "bob"),
    await write(ann, "ann"),
  ]).toEqual([200, 403, 200]);
  expect(JSON.stringify(await tail.record())).toContain('{"item":"ann"}');
  await tail.cancel();
  for (const query of ["", "&before=latest"])
    expect(
      await shop.ask<object>(ann, `GET /v1/topics/carts/records?decode=true${query}`),
    ).toMatchObject({ records: [{ valueJson: { item: "ann" } }] });
  expect(
    await shop.status(ann, "POST /compat/registry/subjects/carts-key/versions", {
      schema: '"int"',
    }),
  ).toBe(403);
});

test("a batch of the REST Proxy registers and writes no more once its key is revoked", async () => {
  await shop.ask(eve, "POST /v1/topics", { name: "eve.late" });
  await shop.ask(shop.admin, "PUT /compat/registry/config/eve.late-value", {
    compatibility: "NONE",
  });
  const { id, key } = granted(await addApiKey(shop.security, theNode, { principal: "User:eve" }));
  using byId = spyOn(Registry.prototype, "byId");
  byId.mockImplementationOnce(async function (this: Registry, ...wanted) {
    await revokeApiKey(shop.security, theNode, id);
    return await this.byId(...wanted);
  });
  const clusters = "/compat/rest-proxy/v3/clusters";
  const [, cluster] = /"cluster_id":"(.+?)"/.exec(await textOf(shop.admin, `GET ${clusters}`))!;
  const entries = ["a", "b"].map((name) => ({
    id: name,
    value: { type: "AVRO", schema: recordOf(name) },
  }));
  const line = `POST ${clusters}/${cluster}/topics/eve.late/records:batch`;
  expect(await shop.status(key, line, { entries })).toBe(401);
  expect(await textOf(eve, "GET /compat/registry/subjects/eve.late-value/versions")).toBe("[1]");
  expect(await shop.ask(eve, "GET /v1/topics/eve.late/records")).toMatchObject({ records: [] });
});
