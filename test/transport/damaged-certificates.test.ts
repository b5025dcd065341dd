import { expect, spyOn, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { trustedLeaf } from "../../src/certificate-chain.ts";
import { tlsOf } from "./certificates.ts";

test("a stranger's chain is refused without a throw, whichever byte of its issuer is damaged", () => {
  const [own, { cert, ca }] = [tlsOf("cluster"), tlsOf("other")];
  const { raw } = new X509Certificate(ca);
  for (const [at, byte] of raw.entries()) {
    const issuer = raw.with(at, byte ^ 128).toBase64();
    const chain = `${cert}\n-----BEGIN CERTIFICATE-----\n${issuer}\n-----END CERTIFICATE-----`;
    expect(trustedLeaf(chain, own.ca, Date.now())).toBeString();
  }
}, 30_000);

test("no key of a stranger's choice is used, also where its chain ends with the real authority", () => {
  const [own, { cert, ca }] = [tlsOf("cluster"), tlsOf("other")];
  const verify = spyOn(X509Certificate.prototype, "verify");
  for (const end of ["", own.ca])
    expect(trustedLeaf(cert + ca.repeat(14) + end, own.ca, Date.now())).toBeString();
  const keys = verify.mock.calls.flat();
  verify.mockRestore();
  expect(keys.map((key) => key.equals(new X509Certificate(own.ca).publicKey))).toEqual([true]);
});

test("the search for a certificate's end stops at the next beginning, or it takes quadratic time", () => {
  const begin = "-----BEGIN CERTIFICATE-----";
  const text = `${begin.repeat(3)}-----END CERTIFICATE-----`;
  expect(trustedLeaf(text, tlsOf("cluster").ca, Date.now())).toEndWith("got none");
});

test("every authority of a long bundle is trusted: only a stranger's chain is bounded", () => {
  const { cert, ca } = tlsOf("cluster");
  expect(trustedLeaf(cert, tlsOf("other").ca.repeat(40) + ca, Date.now())).toBeObject();
});

test("a bundle is parsed once, and anew when it has changed", () => {
  const { cert, ca } = tlsOf("cluster");
  using check = spyOn(X509Certificate.prototype, "checkIssued");
  for (let i = 0; i < 2; i++) expect(trustedLeaf(cert, ca, Date.now())).toBeObject();
  expect(new Set(check.mock.calls.flat()).size).toBe(1);
  expect(trustedLeaf(cert, tlsOf("other").ca, Date.now())).toEndWith("of another authority");
});
