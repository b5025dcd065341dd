// Bearer tokens and logins against a real OpenID provider.

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { refusedLoginPage } from "../../edge/server/refused-login-page.ts";
import { OidcClient } from "../../src/security/oidc-client.ts";
import { systemWorld } from "../../src/world.ts";
import { clientSecret, startProvider } from "./provider.ts";
import { startShop, type Shop } from "./shop.ts";

let shop: Shop;
let provider: Awaited<ReturnType<typeof startProvider>>;

beforeEach(async () => {
  shop = await startShop();
  provider = await startProvider(shop.url);
}, 60_000);
afterEach(async () => {
  delete process.env["RIVULET_OIDC_SECRET_CORP"];
  provider[Symbol.dispose]();
  await shop.stop();
});

const trust = (more: object) =>
  shop.status(shop.admin, "POST /v1/oidc-providers", {
    name: "corp",
    issuer: provider.issuer,
    ...more,
  });

async function whoIs(token: string | null, cookie = ""): Promise<string | number> {
  const answer = await shop.send(token, "GET /v1/session", undefined, { cookie, origin: shop.url });
  return ((await answer.json()) as { principal?: string }).principal ?? answer.status;
}

/** Follows redirects as a browser does, up to the way back. */
async function begin(next = "/console/groups") {
  const jar = new Map<string, string>();
  const cookies = () => [...jar.values()].join("; ");
  let url = new URL(`${shop.url}/v1/session/oidc?provider=corp&next=${encodeURIComponent(next)}`);
  while (!url.pathname.endsWith("/callback")) {
    const { headers, status } = await fetch(url, {
      redirect: "manual",
      headers: { cookie: cookies() },
    });
    expect(status).toBe(303);
    for (const line of headers.getSetCookie()) jar.set(line.split("=")[0], line.split(";")[0]);
    url = new URL(headers.get("location")!, url);
  }
  return { url, cookie: cookies() };
}

const finish = ({ url, cookie }: { url: URL; cookie: string }) =>
  fetch(url, { redirect: "manual", headers: { cookie } });

test("a bearer token is its user's at the provider, until the provider is removed", async () => {
  for (const issuer of ["http://corp.example", `${provider.issuer}/`])
    expect(await trust({ audience: "rivulet", issuer })).toBe(400);
  await trust({ audience: "rivulet" });
  const token = await provider.accessToken();
  expect(await whoIs(token)).toBe("User:confidential@corp");
  expect(await shop.status(await provider.sign({ sub: "admin" }), "GET /v1/keys")).toBe(403);
  expect(await whoIs(await provider.sign({ aud: "another-service" }))).toBe(401);
  await shop.ask(shop.admin, "DELETE /v1/oidc-providers/corp");
  expect(await whoIs(token)).toBe(401);
});

test.each([
  { cnf: { jkt: "0ZcOCORZNYy-DWpqq30jZyJGHTN0d2HglBV3uiguA4I" } },
  { events: { "http://schemas.openid.net/event/backchannel-logout": {} } },
])("a provider's token that is not for whoever bears it is refused: %j", async (claims) => {
  await trust({ audience: "rivulet" });
  expect(await whoIs(await provider.sign(claims))).toBe(401);
});

test.each([
  ["no kid", undefined, [{ kid: "a" }, { kid: "b" }], 200],
  ["a kid that two keys have", "a", [{ kid: "a" }, { kid: "a" }], 200],
  ["the kid of another key", "a", [{ kid: "a" }, { kid: "b" }], 401],
  ["no kid, of a key that is not listed", undefined, [{ kid: "a" }, null, { kid: "c" }], 401],
  ["a key that also signs", "b", [null, { kid: "b", key_ops: ["sign", "verify"] }], 200],
  ["a key that only encrypts", "b", [null, { kid: "b", key_ops: ["encrypt"] }], 401],
])("a token with %s", async (_, kid, listed, status) => {
  const pairs = await Promise.all(listed.map(() => generateKeyPair("ES256")));
  const jwks = await Promise.all(pairs.map(({ publicKey }) => exportJWK(publicKey)));
  const keys = listed.flatMap((more, at) => (more === null ? [] : { ...jwks[at], ...more }));
  using other = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch: ({ url }) => Response.json({ issuer: new URL(url).origin, jwks_uri: url, keys }),
  });
  await trust({ audience: "rivulet", issuer: other.url.origin });
  const token = await new SignJWT({ iss: other.url.origin, aud: "rivulet", sub: "ann" })
    .setIssuedAt()
    .setExpirationTime("1h")
    .setProtectedHeader({ alg: "ES256", kid })
    .sign(pairs[1].privateKey);
  expect(await shop.status(token, "GET /v1/session")).toBe(status);
});

test("a token that is too long is told so", async () => {
  await trust({ audience: "rivulet" });
  const token = await provider.sign({ groups: "g".repeat(13_000) });
  const answer = await shop.send(token, "GET /v1/session");
  expect(await answer.text()).toContain("it may have 16384 characters");
});

test("a token that was seen before ends when the provider withdraws its key", async () => {
  await trust({ audience: "rivulet" });
  const token = await provider.accessToken();
  expect(await whoIs(token)).toBe("User:confidential@corp");
  await provider.rotate();
  const { world } = shop.security;
  const monotonic = world.monotonic.bind(world);
  using _later = spyOn(world, "monotonic").mockImplementation(() => monotonic() + 600_000);
  const check = () => shop.security.tokens!.check(token, "127.0.0.1", "bearer");
  while (!("ok" in (await check()))) await Bun.sleep(1);
}, 30_000);

test("a token of an unknown key may be tried again, until keys are fetched that are newer than it", async () => {
  await trust({ audience: "rivulet" });
  const old = await provider.sign({});
  expect(await whoIs(old)).toBe("User:admin@corp");
  await provider.rotate();
  const [fresh, forged] = [await provider.sign({}), await provider.sign({}, "nobody's")];
  expect([await whoIs(fresh), await whoIs(forged)]).toEqual([503, 503]);
  const { world, audit } = shop.security;
  expect(audit.counts.failedLogins).toBe(2);
  const [monotonic, now] = [world.monotonic.bind(world), world.now.bind(world)];
  using _later = spyOn(world, "monotonic").mockImplementation(() => monotonic() + 31_000);
  using _laterDate = spyOn(world, "now").mockImplementation(() => now() + 31_000);
  expect(await whoIs(fresh)).toBe("User:admin@corp");
  expect([await whoIs(old), await whoIs(forged)]).toEqual([401, 401]);
});

test("an email names a user only when it is verified", async () => {
  await trust({ audience: "rivulet", claim: "email" });
  expect(await whoIs(await provider.sign({ email: "a@b.example" }))).toBe(401);
  expect(await whoIs(await provider.sign({ email: "a@b.example", email_verified: true }))).toBe(
    "User:a@b.example@corp",
  );
});

test("a login whose ID token lacks the claim says that the provider must put it there", async () => {
  await trust({ clientId: "public", claim: "name" });
  const answer = await finish(await begin());
  expect(await answer.json()).toMatchObject({
    status: 401,
    detail: expect.stringContaining(
      "it has no name: set corp up to put that claim into its tokens",
    ),
  });
});

test.each([
  [undefined, "it may want a client secret, and this node has no RIVULET_OIDC_SECRET_CORP"],
  ["wrong", "check the client id, and this node's RIVULET_OIDC_SECRET_CORP"],
])(
  "a provider that refuses the client secret %p is told with the variable",
  async (secret, hint) => {
    if (secret !== undefined) process.env["RIVULET_OIDC_SECRET_CORP"] = secret;
    await trust({ clientId: "confidential" });
    expect(await (await finish(await begin())).json()).toMatchObject({
      code: "identity_provider_unavailable",
      detail: expect.stringContaining(`answered 401: ${hint}`),
    });
  },
);

test("a browser whose login is refused gets a page with the reason and a way back", async () => {
  await trust({ clientId: "public", claim: "name" });
  const { url, cookie } = await begin();
  const refusals = [
    [url, "", 401, "not begun in this browser"],
    [url, cookie, 401, "it has no name"],
    [`${shop.url}/v1/session/oidc?provider=other`, "", 404, "No OIDC provider of this name"],
  ] as const;
  for (const [address, cookie, status, why] of refusals) {
    const answer = await fetch(address, { headers: { cookie, accept: "text/html,*/*" } });
    expect([answer.status, answer.headers.get("content-type")]).toEqual([
      status,
      "text/html; charset=utf-8",
    ]);
    expect(answer.headers.get("content-security-policy")).toStartWith("default-src 'none'");
    expect(await answer.text()).toMatch(new RegExp(`${why}.*href="/console/login"`, "s"));
  }
});

test("what a provider says is no markup on that page", () => {
  expect(refusedLoginPage("<a href=x>")).toContain("&lt;a href=x&gt;");
});

test.each(["public", "confidential"])(
  "a %s client logs in by code and PKCE, until the user is revoked",
  async (clientId) => {
    if (clientId === "confidential") process.env["RIVULET_OIDC_SECRET_CORP"] = clientSecret;
    await trust({ clientId });
    const login = await begin();
    const { headers } = await finish(login);
    const [cookie] = headers.get("set-cookie")!.split(";");
    expect([headers.get("location"), await whoIs(null, cookie)]).toEqual([
      "/console/groups",
      "User:admin@corp",
    ]);
    expect((await finish(login)).headers.has("set-cookie")).toBe(false);
    expect(await whoIs(await provider.sign({ aud: clientId }))).toBe(401);
    await shop.ask(shop.admin, "POST /v1/revocations", { issuer: "corp", subject: "admin" });
    expect(await whoIs(null, cookie)).toBe("User:ANONYMOUS");
  },
);

test("a login cannot be finished by another browser, or lead elsewhere", async () => {
  await trust({ clientId: "public" });
  const [one, other] = [await begin(), await begin()];
  for (const cookie of ["", other.cookie])
    expect((await finish({ ...one, cookie })).status).toBe(401);
  other.url.searchParams.set("code", one.url.searchParams.get("code")!);
  expect((await finish(other)).headers.has("set-cookie")).toBe(false);
  for (const next of ["//evil.example/console/", "/console/../v1/keys"])
    expect((await finish(await begin(next))).headers.get("location")).toBe("/console/");
});

test("keys are fetched for an unknown kid once in 30 s, and kept while the provider is away", async () => {
  let now = 0;
  const client = new OidcClient(provider.issuer, { ...systemWorld, monotonic: () => now });
  const keyIds = async (kid?: string) => {
    const found = await client.discover(kid);
    return found.ok ? [...found.keyIds] : found;
  };
  const first = await keyIds();
  await provider.rotate();
  expect(await keyIds("new")).toEqual(first);
  now = 30_000;
  const [second] = await Promise.all([keyIds("new"), keyIds("newer")]);
  expect(second).not.toEqual(first);
  expect(provider.asked.filter((path) => path === "/jwks")).toHaveLength(2);
  provider[Symbol.dispose]();
  now = 86_400_000;
  expect(await keyIds()).toEqual(second);
});

test("who adds a provider again is told how to change it", async () => {
  await trust({ clientId: "public" });
  const changed = { name: "corp", issuer: provider.issuer, clientId: "confidential" };
  const answer = await shop.send(shop.admin, "POST /v1/oidc-providers", changed);
  expect(await answer.json()).toMatchObject({ detail: expect.stringContaining("remove it") });
});

test("a provider that is away is told with the reason, which Deno has in the cause", async () => {
  const thrown = new TypeError("fetch failed", { cause: new Error("Connection refused") });
  using _ = spyOn(globalThis, "fetch").mockRejectedValue(thrown);
  expect(await new OidcClient(provider.issuer, systemWorld).discover()).toMatchObject({
    detail: expect.stringContaining("Connection refused"),
  });
});

test("the code of one provider is not sent to another, also without iss", async () => {
  using evil = await startProvider(shop.url);
  await trust({ clientId: "public" });
  await trust({ clientId: "public", name: "evil", issuer: evil.issuer });
  const { headers } = await fetch(`${shop.url}/v1/session/oidc?provider=evil`, {
    redirect: "manual",
  });
  // It sends the browser on to the honest provider, with the state of this login.
  const { url } = await begin();
  url.searchParams.set("state", new URL(headers.get("location")!).searchParams.get("state")!);
  url.searchParams.delete("iss");
  const { status } = await finish({ url, cookie: headers.get("set-cookie")!.split(";")[0] });
  expect(evil.asked).not.toContain("/token");
  expect(status).toBe(401);
}, 30_000);

test.each([
  ["invalid_scope", "invalid_scope"],
  ["Call 555-0100", "1"],
])("the provider's error %j reaches the login page as %j", async (error, shown) => {
  await trust({ clientId: "public" });
  const { url, cookie } = await begin();
  url.searchParams.delete("code");
  url.searchParams.set("error", error);
  const { headers } = await finish({ url, cookie });
  expect(headers.get("location")).toBe(`/console/login?refused=${shown}`);
});
