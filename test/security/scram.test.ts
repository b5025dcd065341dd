import { expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import {
  credentialOf,
  decoyCredential,
  parseClientFirst,
  saltPassword,
  serverFinal,
  serverFirst,
} from "../../src/security/scram.ts";
import { clientFinal } from "../kafka/sasl-client.ts";

const how = {
  mechanism: "SCRAM-SHA-256",
  salt: "W22ZaJ0SNY7soEsUEjb6gQ==",
  iterations: 4_096,
} as const;
const [clientNonce, serverNonce] = ["rOprNGfwEbeRWgbNEkqO", "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"];
const first = `n,,n=user,r=${clientNonce}`;
const credential = credentialOf(await saltPassword("pencil", how), how);
const exchange = { first: parseClientFirst(first)!, credential, serverNonce };
const login = { first, challenge: serverFirst(exchange), password: "pencil" };

test("the example of RFC 7677", () => {
  const nonce = `r=${clientNonce}${serverNonce}`;
  expect(login.challenge).toBe(`${nonce},s=${how.salt},i=4096`);
  const final = `c=biws,${nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`;
  expect(serverFinal(exchange, final)).toBe("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
});

test.each([
  ["another password", clientFinal({ ...login, password: "pen" })],
  ["another nonce, rightly signed", clientFinal(login, (text) => `${text}x`)],
  ["another binding, rightly signed", clientFinal(login, (text) => text.replace("biws", "eSws"))],
  ["a short proof", clientFinal(login).slice(0, -8)],
  ["nothing", ""],
])("a final message with %s proves nothing", (_, final) => {
  expect(serverFinal(exchange, final)).toBeNull();
});

test("older librdkafka may repeat its nonce", () => {
  expect(
    serverFinal(
      exchange,
      clientFinal(login, (text) => text.replace("r=", `r=${clientNonce}`)),
    ),
  ).toStartWith("v=");
});

test.each([
  ["n,,n=a=2Cb=3D2C,r=x", "a,b=2C"],
  ["y,a=ann,n=ann,r=x,tokenauth=true", "ann"],
  ["n,a=admin,n=ann,r=x", null],
  ["p=tls-unique,,n=ann,r=x", null],
  ["n,,m=must,n=ann,r=x", null],
  ["n,,n=a=b,r=x", null],
  ["n,,n=,r=x", null],
])("%s is from %p", (message, user) => {
  expect(parseClientFirst(message)?.user ?? null).toBe(user);
});

const salt = (user: string, secret: string) => decoyCredential(user, how.mechanism, secret).salt;

test("a decoy's salt looks like one of Kafka's tools, and depends on name and secret alone", () => {
  expect(Buffer.from(salt("a", "s"), "base64").toString()).toMatch(/^[\da-z]{24,26}$/);
  expect(new Set([salt("a", "s"), salt("a", "s"), salt("b", "s"), salt("a", "t")]).size).toBe(3);
});
