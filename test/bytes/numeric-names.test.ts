import { heapSize } from "bun:jsc";
import { expect, spyOn, test } from "bun:test";
import * as fc from "fast-check";
import { CompactSign, generateKeyPair } from "jose";
import { pack } from "msgpackr/pack";
import { parseHead } from "../../edge/http/request-head.ts";
import { parseStrictJson } from "../../edge/server/json-reader.ts";
import { valuesAtOnce } from "../../edge/server/json-values.ts";
import { unpackFromStranger } from "../../src/bytes/message-pack.ts";
import { hasNumericNames, parseAnyNames, parseKnownNames } from "../../src/bytes/numeric-names.ts";
import { parseJson, readerOf } from "../../src/connect/converters/json-reader.ts";
import { parseExact } from "../../src/registry/exact-json.ts";
import { peekJwt, verifyJwt } from "../../src/security/jwt.ts";
import { jsonTextReader } from "../../src/sql/formats/json-values.ts";
import { fromPlain, mapShape } from "../../src/sql/formats/shape.ts";
import { parseStatement } from "../../src/sql/parser.ts";
import { INTEGER } from "../../src/sql/types.ts";
import { parseJson as parseAppJson } from "../../src/streams/serde.ts";
import { readFault } from "../../src/transport/call-message.ts";
import { systemWorld, withWallClock } from "../../src/world.ts";

/** Each lies just behind the array that those before it have made. */
const names = [999, 1003, 1506, 2260, 3391, 5088, 7633, 11451, 17178, 25768, 38653, 57981, 86973];
const json = `{${names.map((name) => `"${name}":0`).join()}}`;

function bytesKeptBy(read: () => unknown): number {
  Bun.gc(true);
  const before = heapSize();
  const kept = Array.from({ length: 50 }, read);
  Bun.gc(true);
  return (heapSize() - before) / kept.length;
}

test.each<[string, () => unknown]>([
  ["known names", () => parseKnownNames(json)],
  ["escaped names", () => parseAnyNames(json.replaceAll(/"(\d)/g, ' "\\u003$1'))],
  ["exact JSON", () => parseExact(json)],
  ["a connector's JSON", () => parseJson(json)],
  [
    "a query's JSON",
    () => {
      const parsed: unknown[] = [];
      jsonTextReader(INTEGER, (one) => parsed.push(one))(json);
      return parsed;
    },
  ],
  [
    "a connector's map",
    () =>
      readerOf(
        { type: "map", keys: { type: "string" }, values: { type: "int32" } },
        { defaults: false },
      )(parseJson(json)),
  ],
  ["a query's map", () => fromPlain(mapShape({ type: INTEGER }), parseJson(json))],
  ["an app's JSON", () => parseAppJson(json)],
  ["strict JSON", () => parseStrictJson(json)],
  ["JSON in steps", () => valuesAtOnce(json, { valuesMax: 100 })],
  ["MessagePack", () => unpackFromStranger(pack(new Map(names.map((name) => [name, 0]))))],
  [
    "the refusal of a hello",
    () => readFault(pack(["wrong_node", "", "none", new Map(names.map((name) => [name, 0]))])),
  ],
  ["headers", () => parseHead(`GET / HTTP/1.0${names.map((name) => `\r\n${name}: a`).join("")}`)],
  [
    "SQL",
    () => parseStatement(`CREATE STREAM s WITH (${names.map((name) => `"${name}"=1`).join()})`),
  ],
])("numeric names take no more memory than others: %s", (_, read) => {
  expect(bytesKeptBy(read)).toBeLessThan(100_000);
});

test("values are those of the plain parsers", () => {
  const key = fc.constantFrom("0", "7", "007", "4294967294", "", "a", ',"1', '{"1":');
  const values = fc.anything({ key, values: [key, fc.integer()], maxDepth: 3 });
  fc.assert(
    fc.property(values, (value) => {
      expect(JSON.stringify(parseAnyNames(JSON.stringify(value, null, 1)))).toBe(
        JSON.stringify(value),
      );
      expect(unpackFromStranger(pack(value))).toEqual({ ok: true, value });
    }),
    { numRuns: 500, seed: 1 },
  );
  const exact = '{"1":9007199254740993,"__proto__":{"a":1}}';
  expect(JSON.stringify(parseExact(exact))).toBe(exact);
});

test("a token may have numeric names among its claims, but not in its header", () => {
  const claims = btoa(`{"iss":"shop","a":${json}}`);
  expect(peekJwt(`${btoa('{"kid":"k"}')}.${claims}.x`)).toEqual({ issuer: "shop", keyId: "k" });
  expect(peekJwt(`${btoa(json)}.${claims}.x`)).toEqual({});
});

async function verifySigned(claims: string) {
  const { publicKey, privateKey } = await generateKeyPair("EdDSA");
  const token = await new CompactSign(Buffer.from(claims))
    .setProtectedHeader({ alg: "EdDSA" })
    .sign(privateKey);
  const world = withWallClock(systemWorld, () => 1e3);
  const wanted = { key: () => publicKey, issuer: "shop", audience: "c", ttlMsMax: 1e3, world };
  return await verifyJwt(token, wanted);
}

test("numeric names among signed claims never reach JSON.parse()", async () => {
  const claims = `{"iss":"shop","aud":"c","iat":1,"exp":2,"a":${json}}`;
  using parse = spyOn(JSON, "parse");
  const verified = await verifySigned(claims);
  expect(verified.ok && JSON.stringify(verified.claims)).toBe(claims);
  expect(parse.mock.calls.filter(([text]) => hasNumericNames(text))).toEqual([]);
});

test("a claim whose name begins with a lone surrogate does not replace another", async () => {
  const registered = { iss: "shop", aud: "c", iat: 1, exp: 2, sub: "guest" };
  const custom = { 0: 0, "\udfffsub": "admin", "\udfffexp": "never" };
  const verified = await verifySigned(JSON.stringify({ ...registered, ...custom }));
  expect(verified).toMatchObject({ claims: registered, expiresAt: 2_000 });
});
