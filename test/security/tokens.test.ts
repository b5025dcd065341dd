// Tokens, sessions and tickets at a real node whose wall clock the test moves.

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import {
  createLocalJWKSet,
  decodeJwt,
  exportJWK,
  exportSPKI,
  generateKeyPair,
  jwtVerify,
  SignJWT,
  UnsecuredJWT,
  type JSONWebKeySet,
} from "jose";
import { connect, renewing } from "../../edge/client/client.ts";
import { anonymous } from "../../src/authorize.ts";
import { newNodeKey } from "../../src/node-key.ts";
import { Freshness } from "../../src/security/freshness.ts";
import { removeSigningKey, signingKeysOf } from "../../src/security/signing-keys.ts";
import { TokenCache } from "../../src/security/token-cache.ts";
import { Tokens } from "../../src/security/tokens.ts";
import { systemWorld, withWallClock } from "../../src/world.ts";
import { EventReader } from "../edge/events.ts";
import { startShop, type Shop } from "./shop.ts";

const read = "GET /v1/topics/orders/records";
const ownPage = { "sec-fetch-site": "same-origin" };
let shop: Shop;
let aheadMs = 0;

beforeEach(async () => {
  aheadMs = 0;
  shop = await startShop({
    world: withWallClock(systemWorld, () => Date.now() + aheadMs),
    corsOrigins: ["*", "https://shop.example"],
  });
}, 60_000);
afterEach(() => shop.stop());

const revoke = (subject: string) =>
  shop.ask(shop.admin, "POST /v1/revocations", { issuer: "shop", subject });
const ticketOf = (token: string) => shop.ask(token, "POST /v1/tickets", { topic: "orders" });
const cookieOf = async (token: string) =>
  (await shop.send(token, "POST /v1/session")).headers.get("set-cookie")!.split(";")[0];
const withCookie = (cookie: string, line = read, headers: object = ownPage) =>
  shop.status(null, line, undefined, { cookie, ...headers });
const row = (fields: object) => ({ may: [{ do: "read", topic: "orders", ...fields }] });

test("a signed token with a wrong claim is told which", async () => {
  const now = Math.floor(Date.now() / 1_000);
  const cases: readonly [object, string][] = [
    [{ aud: "other" }, "aud"],
    [{ aud: undefined }, "aud"],
    [{ iat: undefined }, "iat"],
    [{ exp: undefined }, '"exp"'],
    [{ sub: undefined }, "sub"],
    [{ exp: now - 1 }, "has expired"],
    [{ iat: now + 300 }, "future"],
    [{ nbf: now + 300 }, "nbf"],
    [{ iat: now, exp: now + 3_601 }, "3600 s"],
    [{ may: undefined }, "may must"],
    [{ may: [null] }, "do must"],
    [row({ kee: "ann" }), "is unknown"],
    [row({ keyPrefix: "" }), "not empty"],
    [row({ key: null }), "not empty"],
    [row({ key: "\ud800" }), "well-formed"],
    [row({ key: "a", keyPrefix: "a" }), "only one"],
    [row({ topicPrefix: "o" }), "exactly one"],
    [row({ do: "delete", key: "a" }), "goes with"],
  ];
  for (const [claims, why] of cases) {
    const answer = await shop.send(await shop.tokenOf("ann", claims), read);
    expect(await answer.json()).toMatchObject({
      status: 401,
      detail: expect.stringContaining(why),
    });
  }
  expect(await shop.status(await shop.tokenOf("ann", { iat: now + 29 }), read)).toBe(200);
});

test("forgeries are refused", async () => {
  const token = await shop.tokenOf("ann");
  const claims = decodeJwt(token);
  const other = await generateKeyPair("EdDSA");
  for (const forged of [
    `${new UnsecuredJWT(claims).encode()}AA`,
    await new SignJWT(claims)
      .setProtectedHeader({ alg: "HS256" })
      .sign(Buffer.from(shop.publicKey)),
    await new SignJWT(claims)
      .setProtectedHeader({ alg: "EdDSA", jwk: await exportJWK(other.publicKey) })
      .sign(other.privateKey),
    (await shop.tokenOf("bob")).replace(/[^.]+$/, token.split(".")[2]),
    await shop.tokenOf("ann", { iss: "admin" }),
    await shop.tokenOf("ann", { iss: "session:1" }),
    "a.b.c",
  ])
    expect(await shop.status(forged, read)).toBe(401);
});

test("the JWKS verifies tokens; private keys and reserved names are not taken", async () => {
  await jwtVerify(
    await shop.tokenOf("ann"),
    createLocalJWKSet(await shop.ask<JSONWebKeySet>(shop.admin, "GET /v1/keys/jwks")),
  );
  for (const wrong of [
    { publicKey: shop.privateKey },
    { name: "local" },
    { name: "a@corp" },
    { name: "session:1" },
  ])
    expect(
      await shop.status(shop.admin, "POST /v1/keys", {
        name: "x",
        publicKey: shop.publicKey,
        ...wrong,
      }),
    ).toBe(400);
});

test("a token cannot outgrow the ACLs of its key, nor use all of them", async () => {
  for (const name of ["poor", "admin"])
    await shop.ask(shop.admin, "POST /v1/keys", { name, publicKey: shop.publicKey });
  expect(await shop.status(await shop.tokenOf("ann", { iss: "poor" }), read)).toBe(403);
  const token = await shop.tokenOf("ann", { iss: "admin", ...row({}) });
  const lines = ["GET /v1/topics/orders", "DELETE /v1/topics/orders", "POST /v1/keys"];
  expect(await Promise.all(lines.map((line) => shop.status(token, line)))).toEqual([200, 403, 403]);
});

test.each<[string, () => unknown]>([
  ["its time", () => (aheadMs = 601_000)],
  ["its subject", () => revoke("ann")],
  ["its signing key", () => shop.ask(shop.admin, `DELETE /v1/keys/${shop.keyId}`)],
])("a token, its session, its ticket and their open tail end with %s", async (_, end) => {
  const token = await shop.tokenOf("ann");
  const [cookie, { path }] = [await cookieOf(token), await ticketOf(token)];
  const statuses = () =>
    Promise.all([shop.status(token, read), withCookie(cookie), shop.status(null, `GET ${path}`)]);
  expect(await statuses()).toEqual([200, 200, 200]);
  const tail = await shop.send(null, `GET ${path}`);
  await end();
  expect(await tail.text()).toContain("authentication_failed");
  expect(await statuses()).toEqual([401, 401, 401]);
});

test("a revocation spares other subjects and later tokens, but not an issuer's fast clock", async () => {
  const early = await shop.tokenOf("ann", { iat: Math.floor(Date.now() / 1_000) + 25 });
  await revoke("ann");
  expect(await shop.status(await shop.tokenOf("bob"), read)).toBe(200);
  aheadMs = 32_000;
  expect([
    await shop.status(early, read),
    await shop.status(await shop.tokenOf("ann"), read),
  ]).toEqual([401, 200]);
});

test("the client's tail goes on over the end of its token, and ends when there is no other", async () => {
  let minted = 0;
  const token = renewing(() => shop.tokenOf("ann", { jti: String(++minted) }));
  const tail = connect(shop.url, {
    token,
    onRetry: () => void (minted === 1 && shop.order("bob", "ann")),
  }).consume("orders");
  await tail.open();
  aheadMs = 601_000;
  expect([(await tail.next()).value?.key, minted]).toEqual(["ann", 2]);
  await revoke("ann");
  expect(await tail.next().catch((error: unknown) => error)).toMatchObject({
    status: 401,
    retryable: false,
  });
});

test("an address that fails too often has few tokens verified, and its known ones pass", async () => {
  const [known, fresh, host] = [
    await shop.tokenOf("neighbour"),
    await shop.tokenOf("late"),
    "192.0.2.1",
  ];
  const { security } = shop;
  const now = security.world.monotonic();
  using _clock = spyOn(security.world, "monotonic").mockReturnValue(now);
  const fail = async (times: number) => {
    for (let i = 0; i < times; i += 1) await security.authenticate("a.b.c", host);
  };
  await fail(100);
  expect(await security.authenticate("a.b.c", host)).toMatchObject({
    code: "too_many_failed_logins",
  });
  expect(await security.authenticate(known, host)).toMatchObject({ subject: "neighbour" });
  await fail(300);
  expect(security.authenticate(fresh, host)).toMatchObject({ code: "too_many_failed_logins" });
  expect(security.authenticate(known, host)).toMatchObject({ subject: "neighbour" });
});

test("of long tokens, which take milliseconds each, fewer are verified", async () => {
  const { security } = shop;
  const later = security.world.monotonic() + 1_000;
  using _clock = spyOn(security.world, "monotonic").mockReturnValue(later);
  const check = () => security.authenticate(`${"a".repeat(16_000)}.b.c`, "192.0.2.2");
  for (let i = 0; i < 70; i += 1) await check();
  expect(check()).not.toBeInstanceOf(Promise);
});

test("the cache drops its oldest tokens", () => {
  const cache = new TokenCache();
  for (let i = 0; i <= 100_000; i++) cache.add(String(i), anonymous, 0);
  expect([cache.get("0", 0), cache.get("100000", 0)]).toEqual([undefined, anonymous]);
});

test("a session counts on the node's own pages alone, and does not renew itself", async () => {
  const set = (await shop.send(shop.admin, "POST /v1/session")).headers.get("set-cookie")!;
  expect(set).toMatch(/^__Host-rivulet-[\w-]+=.*; Path=\/; .*HttpOnly; Secure; SameSite=Strict$/);
  const [cookie] = set.split(";");
  const pages = [
    ownPage,
    { origin: shop.url },
    {},
    { "sec-fetch-site": "same-site" },
    { origin: "https://shop.example" },
  ];
  expect(await Promise.all(pages.map((page) => withCookie(cookie, read, page)))).toEqual([
    200, 200, 401, 401, 401,
  ]);
  expect(await withCookie(cookie, "POST /v1/session")).toBe(400);
  await shop.ask(shop.admin, `DELETE /v1/api-keys/${shop.admin.split("_")[1]}`);
  expect([await withCookie(cookie), await withCookie(cookie, "GET /v1/session")]).toEqual([
    401, 200,
  ]);
});

test("a ticket opens one topic's tail with its token's keys; no kind passes for another", async () => {
  await shop.order("bob", "cy", "ann");
  const token = await shop.tokenOf("ann");
  const tail = new EventReader(
    await shop.send(null, `GET ${(await ticketOf(token))["path"]}&from=earliest`),
  );
  expect((await tail.record()).json["key"]).toBe("ann");
  await tail.cancel();
  const { ticket } = await ticketOf(shop.admin);
  const [name, session] = (await cookieOf(shop.admin)).split("=");
  expect(await shop.status(null, `GET /v1/topics/other/tail?ticket=${ticket}`)).toBe(403);
  expect(await shop.status(null, `${read}?ticket=${ticket}`)).toBeOneOf([400, 401]);
  for (const text of [ticket, session]) expect(await shop.status(text, read)).toBe(401);
  for (const text of [ticket, token, shop.admin])
    expect(await withCookie(`${name}=${text}`)).toBe(401);
  for (const text of [session, token, shop.admin])
    expect(await shop.status(null, `GET /v1/topics/orders/tail?ticket=${text}`)).toBe(401);
});

test("another node takes a session until its signer is removed", async () => {
  const keys = new Map([1, 2].map((id) => [id, newNodeKey()]));
  const cluster = {
    clusterId: () => "c",
    publicKeyOf: (id: number) => keys.get(id)?.publicKey ?? null,
    clientSecretOf: () => undefined,
  };
  const [one, two] = [...keys].map(
    ([nodeId, key]) => new Tokens(shop.security, { ...cluster, nodeId, key }),
  );
  const admin = await shop.security.authenticate(shop.admin, "");
  const issued = "ok" in admin ? admin : await one.issue("session", admin, 600_000);
  if (!issued.ok) throw new Error(issued.detail);
  expect(await two.check(issued.text, "", "session")).toMatchObject({ principal: "User:admin" });
  keys.delete(1);
  expect(await two.check(issued.text, "", "session")).toMatchObject({ ok: false });
});

test("--cors-origin '*' opens the reading of public topics, and nothing else", async () => {
  const stranger = { origin: "https://anybody.example" };
  expect(await shop.status(null, read, undefined, stranger)).toBe(403);
  await shop.allow("ANONYMOUS", "all", "topic", "orders");
  const { headers } = await shop.send(null, read, undefined, stranger);
  expect(
    ["origin", "credentials"].map((name) => headers.get(`access-control-allow-${name}`)),
  ).toEqual(["*", null]);
  expect(await shop.status(shop.admin, read, undefined, stranger)).toBe(403);
  for (const line of ["POST /v1/topics/orders/records", "GET /v1/topics/orders", "GET /v1/session"])
    expect(await shop.status(null, line, undefined, stranger)).toBe(403);
});

test("a denial says when the token, not an ACL, is the reason", async () => {
  await using own = await startShop();
  const answer = await own.send(await own.tokenOf("c-1"), "GET /v1/topics/other/records");
  expect(await answer.text()).toContain("the token's rights do not cover it");
});

test("a node that has not caught up does not refuse an unknown key or signer for good", async () => {
  const { security } = shop;
  const { world, audit } = security;
  const heard = Promise.withResolvers<{ ok: boolean }>();
  const catchUp = () => heard.promise;
  security.freshness = new Freshness({ world, isFresh: false, catchUp, onWarning: () => null });
  const known = await shop.tokenOf("ann");
  const statuses = () =>
    Promise.all(["rv_new", "a.b.c", known].map((one) => shop.status(one, read)));
  expect(await statuses()).toEqual([503, 503, 200]);
  expect(audit.counts.failedLogins).toBe(2);

  const cookie = await cookieOf(known);
  expect(await withCookie(`${cookie}x`)).toBe(401);
  aheadMs = 3_600_000;
  expect(await statuses()).toEqual([503, 503, 401]);

  const early = security.authenticate("a.b.c", "");
  heard.resolve({ ok: true });
  expect(await early).toMatchObject({ code: "security_metadata_stale" });
  expect(await statuses()).toEqual([401, 401, 401]);
});

test("two signing keys of one name can be revoked at once", async () => {
  const publicKey = await exportSPKI((await generateKeyPair("Ed25519")).publicKey);
  const { id } = await shop.ask(shop.admin, "POST /v1/keys", { name: "shop", publicKey });
  await Promise.all([id, shop.keyId].map((one) => removeSigningKey(shop.security, anonymous, one)));
  expect(signingKeysOf(shop.security, "shop")).toEqual([]);
});
