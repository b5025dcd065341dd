import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { trustedLeaf } from "../../src/transport/peer-auth.ts";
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
