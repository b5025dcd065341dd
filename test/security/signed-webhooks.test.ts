import { afterAll, expect, test } from "bun:test";
import { createHmac } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { claimOf, isSigned, keyOf } from "../../edge/server/webhook-schemes.ts";
import { table } from "../../src/cluster/security-state.ts";
import { addAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { startBroker } from "../../src/testing/index.ts";
import { aclOf } from "./secure-node.ts";
import { startShop } from "./shop.ts";

test.each([
  [
    "github",
    "It's a Secret to Everybody",
    "Hello, World!",
    {
      "x-hub-signature-256":
        "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17",
    },
  ],
  [
    "standard",
    "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
    '{"test": 2432232314}',
    {
      "svix-id": "msg_p5jXN8AQM9LWM0D4loKWxJek",
      "svix-timestamp": "1614265330",
      "svix-signature": "v1,other v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
    },
  ],
] as const)("the example that %s publishes is signed", (scheme, secret, text, headers) => {
  const [claim, key] = [claimOf(scheme, headers), keyOf(scheme, secret)!];
  expect(isSigned(scheme, { claim, body: Buffer.from(text) }, key)).toBe(true);
  expect(isSigned(scheme, { claim, body: Buffer.from(`${text} `) }, key)).toBe(false);
});

const secrets = mkdtempSync(join(tmpdir(), "rivulet-secrets-"));
writeFileSync(join(secrets, "seal.key"), "k".repeat(32));
const node = await startShop({ jobs: { secrets } });
afterAll(async () => {
  await node.stop();
  rmSync(secrets, { recursive: true });
});

const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const hex = (text: string) => createHmac("sha256", secret).update(text).digest("hex");
const signers = {
  github: (id: string, body: string) => ({
    "x-github-delivery": id,
    "x-hub-signature-256": `sha256=${hex(body)}`,
  }),
  stripe: (_: string, body: string, at: number) => ({
    "stripe-signature": `t=${at},v1=00,v1=${hex(`${at}.${body}`)},v0=00`,
  }),
  slack: (_: string, body: string, at: number) => ({
    "x-slack-request-timestamp": String(at),
    "x-slack-signature": `v0=${hex(`v0:${at}:${body}`)}`,
  }),
  standard: (id: string, body: string, at: number) => ({
    "webhook-id": id,
    "webhook-timestamp": String(at),
    "webhook-signature": `v1,${createHmac("sha256", Buffer.from(secret.slice(6), "base64"))
      .update(`${id}.${at}.${body}`)
      .digest("base64")}`,
  }),
};
const now = () => Math.floor(Date.now() / 1_000);
const deliver = (name: string, body: string, headers: Record<string, string>) =>
  fetch(`${node.url}/v1/webhooks/${name}?acks=0`, { method: "POST", body, headers });
const bodyOf = (id: string, tries = 0) => JSON.stringify({ id, event_id: id, tries });

test.each(["github", "stripe", "slack", "standard"] as const)(
  "%s: each signed event is written once, and nothing else",
  async (scheme) => {
    await node.ask(node.admin, "POST /v1/topics", { name: scheme, partitions: 5 });
    const settings = { topic: scheme, scheme, secrets: [`whsec_${"A".repeat(32)}`, secret] };
    await node.ask(node.admin, `PUT /v1/webhooks/${scheme}`, settings);
    const status = async (id: string, body: string, { at = now(), sent = body } = {}) =>
      (await deliver(scheme, sent, signers[scheme](id, body, at))).status;
    for (const tries of [0, 1, 2]) expect(await status("a", bodyOf("a", tries))).toBe(200);
    expect(await status("b", bodyOf("b"))).toBe(200);
    const named = { ...signers[scheme]("b", bodyOf("b"), now()), origin: "https://sender.example" };
    const fromOrigin = await deliver(scheme, bodyOf("b"), named);
    expect(fromOrigin.status).toBe(200);
    expect(fromOrigin.headers.has("access-control-allow-origin")).toBe(false);
    expect(await status("c", bodyOf("c"), { sent: bodyOf("d") })).toBe(401);
    expect((await deliver(scheme, bodyOf("c"), {})).status).toBe(401);
    for (const at of scheme === "github" ? [] : [now() - 400, now() + 400, Number.NaN])
      expect(await status("c", bodyOf("c"), { at })).toBe(401);
    const read = `GET /v1/topics/${scheme}/records`;
    const { records } = await node.ask<{ records: { value: string }[] }>(node.admin, read);
    expect(records.map(({ value }) => value).sort()).toEqual([bodyOf("a"), bodyOf("b")]);
  },
);

test.each([
  ["identity", 200],
  ["UTF-8", 200],
  ["gzip", 415],
  ["br", 415],
])("a delivery with Content-Encoding %s is answered %d", async (coding, status) => {
  const headers = { ...signers.github("a", bodyOf("a")), "content-encoding": coding };
  expect((await deliver("github", bodyOf("a"), headers)).status).toBe(status);
});

const send = (body: string) => deliver("chat", body, signers.slack("", body, now()));

test("secrets are neither shown nor stored, and the rights are the owner's", async () => {
  await node.allow("ops", "alter", "cluster");
  const ops = await node.keyOf("ops");
  const settings = { topic: "orders", scheme: "slack", secrets: [secret] };
  expect(await node.status(ops, "PUT /v1/webhooks/chat", settings)).toBe(403);
  await node.allow("ops", "write", "topic", "orders");
  for (const slip of [
    { secrets: [`${secret}\n`] },
    { scheme: "stripe", secrets: ["sk_not_this_one"] },
  ])
    expect(await node.status(ops, "PUT /v1/webhooks/chat", { ...settings, ...slip })).toBe(400);
  const made = await node.ask(ops, "PUT /v1/webhooks/chat", settings);
  expect(made).toMatchObject({ path: "/v1/webhooks/chat", principal: "User:ops", sealed: true });
  const stored = [...node.security.rows(table("webhooks"))];
  const listed = await node.ask(ops, "GET /v1/webhooks");
  expect(JSON.stringify([made, stored, listed])).not.toContain(secret.slice(6));

  expect(await (await send('{"type":"url_verification","challenge":"abc"}')).text()).toBe("abc");
  const deny = { ...aclOf("ops", "write", "topic", "orders"), permission: "deny" } as const;
  await addAcls(node.security, theNode, [deny]);
  expect((await send("{}")).status).toBe(403);
  await node.ask(ops, "DELETE /v1/webhooks/chat");
  expect((await send("{}")).status).toBe(404);
});

test("Firehose gives its key in a header of its own, which counts only at a webhook", async () => {
  const post = async (path: string, key: string) => {
    const headers = { "x-amz-firehose-access-key": key };
    return (
      await fetch(`${node.url}/v1/topics/hose/${path}`, { method: "POST", body: "1", headers })
    ).status;
  };
  expect(await post("webhook", node.admin)).toBe(200);
  expect(await post("webhook", `${node.admin}x`)).toBe(401);
  expect(await post("records", node.admin)).toBe(401);
});

test("a sender that has only a URL for its credentials gives its key as a password, when it is asked for one", async () => {
  const post = (path: string, key?: string) =>
    fetch(`${node.url}/v1/topics/basic/${path}`, {
      method: "POST",
      body: "event",
      headers: key === undefined ? {} : { authorization: `Basic ${btoa(`any:${key}`)}` },
    });
  expect((await post("webhook")).headers.get("www-authenticate")).toStartWith("Basic ");
  const put = await fetch(`${node.url}/v1/topics/basic/webhook`, { method: "PUT", body: "event" });
  expect(put.headers.get("www-authenticate")).toStartWith("Basic ");
  expect((await post("webhook", `${node.admin}x`)).status).toBe(401);
  expect((await post("webhook", await node.keyOf("nobody"))).status).toBe(403);
  expect((await post("webhook", node.admin)).status).toBe(200);
  // A browser would remember the password, and send it unasked.
  const ofPage = await fetch(`${node.url}/v1/topics/basic/webhook`, {
    method: "POST",
    body: "event",
    headers: { origin: node.url, authorization: `Basic ${btoa(`any:${node.admin}`)}` },
  });
  expect(ofPage.status).toBe(401);
  expect(ofPage.headers.get("www-authenticate")).toStartWith("Bearer ");
  const elsewhere = await post("records", node.admin);
  expect(elsewhere.status).toBe(401);
  expect(elsewhere.headers.get("www-authenticate")).toStartWith("Bearer ");
});

test("a sender with a key may name any origin, unless a browser could have added the key unasked", async () => {
  const status = async (headers: Record<string, string>, path = "webhook", method = "POST") => {
    const answer = await fetch(`${node.url}/v1/topics/origins/${path}`, {
      method,
      body: "{}",
      headers: { origin: "https://sender.example", ...headers },
    });
    expect(answer.headers.has("access-control-allow-origin")).toBe(false);
    return answer.status;
  };
  const bearer = { authorization: `Bearer ${node.admin}` };
  const basic = { authorization: `Basic ${btoa(`any:${node.admin}`)}` };
  const json = { "content-type": "application/json; charset=utf-8" };
  const named = { origin: "eventgrid.azure.net" };
  for (const headers of [bearer, { ...basic, ...json }, { ...basic, ...named }])
    for (const method of ["POST", "PUT"])
      expect(await status(headers, "webhook", method)).toBe(200);
  for (const headers of [named, { authorization: "Bearer wrong" }])
    expect(await status(headers)).toBe(401);
  for (const headers of [
    json,
    basic,
    { ...basic, origin: "null" },
    { ...basic, "content-type": "text/plain; application/json" },
    { ...bearer, "sec-fetch-site": "cross-site" },
  ])
    expect(await status(headers)).toBe(403);
  expect(await status(bearer, "records")).toBe(403);
});

test("an open node takes a webhook from a bare host name, and from no page whatever it sends", async () => {
  await using open = await startBroker();
  const status = async (method: string, origin: string) => {
    const headers = { origin, authorization: "Bearer any" };
    return (await open.fetch("/v1/topics/t/webhook", { method, headers })).status;
  };
  expect(await status("OPTIONS", "eventgrid.azure.net")).toBe(204);
  expect(await status("POST", "eventgrid.azure.net")).toBe(200);
  for (const origin of ["https://evil.example", "null"])
    for (const method of ["OPTIONS", "POST"]) expect(await status(method, origin)).toBe(403);
});
