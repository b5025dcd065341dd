// The dates of the operator's certificates.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { doorTls } from "../../src/node/door-tls.ts";
import { silentLog } from "../../src/node/logs.ts";
import { CertificateFiles } from "../../src/tls/certificate-files.ts";
import type { PeerTls } from "../../src/transport/peer-auth.ts";
import { systemWorld } from "../../src/world.ts";
import { chainedTls, tlsOf } from "../transport/certificates.ts";

const dir = mkdtempSync(join(tmpdir(), "rivulet-own-certificates-"));
afterAll(() => rmSync(dir, { recursive: true }));
const dayMs = 86_400_000;
const link = "authority";

const daysLeft = (options: object): number =>
  Math.round((doorTls({ options } as never, null as never).expiresAt() - Date.now()) / dayMs);

test("the time left is that of the issuer that ends first, and of no other authority", () => {
  const [short, other] = [chainedTls({ link, rootDays: 3 }), tlsOf("other")];
  const damaged = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  expect([
    daysLeft({ tls: { cert: chainedTls({ link, linkDays: 2 }).cert } }),
    daysLeft({ peer: { tls: { ...short, ca: other.ca + short.ca } } }),
    daysLeft({ peer: { tls: { ...other, ca: short.ca + other.ca } } }),
    daysLeft({ tls: { cert: other.cert + damaged } }),
  ]).toEqual([2, 3, 30, 30]);
});

test("an expired certificate replaces only one that has expired too", () => {
  const paths = { cert: join(dir, "cert"), key: join(dir, "key") };
  const write = ({ cert, key }: PeerTls): void => {
    writeFileSync(paths.cert, cert);
    writeFileSync(paths.key, key);
  };
  const [long, short] = [30, 2].map((days) => chainedTls({ link, days }));
  write(long);
  const files = new CertificateFiles(paths);
  write(short);
  const isReplacedAfter = (days: number): boolean => {
    const now = () => Date.now() + days * dayMs;
    files.watch({ ...systemWorld, now, setTimer: () => ({ cancel() {} }) }, silentLog);
    return files.cert === short.cert;
  };
  expect([3, 31].map(isReplacedAfter)).toEqual([false, true]);
});
