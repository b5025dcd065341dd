import { expect, setSystemTime, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { jwtVerify, UnsecuredJWT } from "jose";
import { mintToken, renewing, type Right } from "../../../edge/client/client.ts";
import { scripted } from "./scripted-node.ts";

const pair = generateKeyPairSync("ed25519");
const pem = pair.privateKey.export({ type: "pkcs8", format: "pem" });
const refused = () => new Response(null, { status: 401 });
const names = { issuer: "shop", audience: "cluster", subject: "Zoë" };

test("mintToken() makes a JWT that jose verifies, in whole minutes", async () => {
  const may = [{ do: "read", topic: "orders", key: "x&keyPrefix=" }] as const;
  const { payload } = await jwtVerify(
    await mintToken(pem, { ...names, may }),
    pair.publicKey,
    names,
  );
  expect([payload["may"], payload.iat! % 60, payload.exp! - payload.iat!]).toEqual([may, 0, 900]);
});

test.each([[undefined], [null], [""], [7]])(
  "a key that is %p does not become a right to all keys",
  async (key) => {
    const may = [{ do: "read", topic: "orders", key } as Right];
    expect(await mintToken(pem, { ...names, may }).catch(String)).toContain("key must be a text");
  },
);

test.each([
  ["with escaped line breaks", pem.replaceAll("\n", "\\n")],
  ["that is cut off", pem.slice(0, 60)],
  ["that is public", pair.publicKey.export({ type: "spki", format: "pem" })],
])("mintToken() says what it wants instead of a key %s", async (_, key) => {
  const said = await mintToken(key, { ...names, may: [] }).catch(String);
  expect(said).toStartWith("TypeError: Cannot mint a token: the key must be");
});

test.each([
  ["10m", 1],
  ["10s", 2],
])("renewing() with tokens of %s asks %d times", async (life, wanted) => {
  let calls = 0;
  const token = renewing(() => new UnsecuredJWT({ n: ++calls }).setExpirationTime(life).encode());
  await Promise.all([1, 2].map(async () => await token()));
  await token();
  expect(calls).toBe(wanted);
});

test("renewing() asks again when a call has not answered for ten seconds", async () => {
  const answers = [new Promise<string>(() => undefined), "second"];
  const token = renewing(() => answers.shift()!);
  const hung = token();
  expect(token()).toBe(hung);
  setSystemTime(Date.now() + 10_000);
  const later = token();
  setSystemTime();
  expect(later).not.toBe(hung);
  expect(await later).toBe("second");
});

test("a request whose token never comes ends with its signal", async () => {
  const leaving = new AbortController();
  const token = () => new Promise<string>(() => queueMicrotask(() => leaving.abort("left")));
  const { client } = scripted([], { token, signal: leaving.signal });
  expect(await client.fetch("/v1/topics").catch(String)).toBe("left");
});

test("a refused token is renewed once", async () => {
  let calls = 0;
  const { client, asked } = scripted([refused, refused], { token: renewing(() => `t${++calls}`) });
  expect((await client.fetch("/v1/topics")).status).toBe(401);
  expect(asked.map(({ headers }) => headers["authorization"])).toEqual(["Bearer t1", "Bearer t2"]);
});

test.each([
  [{ location: "https://b/x", "rivulet-leader": "2" }, "https://b/x"],
  [{ location: "http://b/x", "rivulet-leader": "2" }, "https://a/x"],
  [{ location: "https://elsewhere/x" }, "https://a/x"],
])("after a 307 with %j the token goes to %s", async (headers, url) => {
  const { client, asked } = scripted(
    [new Response(null, { status: 307, headers }), Response.json({})],
    {
      urls: ["https://a"],
      token: "t",
      headers: { "Rivulet-Forward": "false" },
    },
  );
  await client.fetch("/x");
  expect(asked[1]).toMatchObject({
    url,
    headers: { authorization: "Bearer t", "Rivulet-Forward": "true" },
  });
});
