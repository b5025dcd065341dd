import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mayShareAuthority } from "../../src/tls/certificate.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { chainedTls, tlsOf } from "../transport/certificates.ts";

for (const [flags, words] of [
  ["--http 0.0.0.0:1", /with --secure\n.*with --insecure/],
  ["--kafka 0.0.0.0:1", /--kafka 0.0.0.0:1 can be reached/],
  ["--http 0.0.0.0:1 --secure --auth observe", /--insecure/],
  ["--http 0.0.0.0:1 --tls-cert a --tls-key b", /could read, write/],
  ["--behind-proxy 127.0.0.1", /add --auth on/],
  ["--http 0.0.0.0:1 --auth on", /plain text/],
  ["--http 0.0.0.0:1 --auth on --insecure", /does not go with/],
  ["--secure --auth none", /does not go with/],
  ["--auth on --behind-proxy 10.0.0.1/33", /must be like/],
  ["--auth on --client-ca a", /needs TLS/],
  ["--auth on --peer 127.0.0.1:1", /every user of this machine/],
  ["--tls-key a", /together/],
  ["--invite planted", /--invite-file FILE or RIVULET_INVITE/],
  ["--cluster-secret=planted", /--cluster-secret-file FILE/],
] as const)
  test(`${flags} is refused by start and by config`, async () => {
    for (const command of ["config", "start"]) {
      const { code, err } = await runLine(`${command} ${flags}`);
      expect(err).toMatch(words);
      expect(err).not.toContain("planted");
      expect(code).toBe(2);
    }
  });

for (const [flags, row] of [
  ["--http 127.0.0.1:1", /loopback +any +any +yes +--http/],
  ["--http 0.0.0.0:1 --insecure", /only with --insecure +--http/],
  ["--http 0.0.0.0:1 --auth on --behind-proxy 10.0.0.0/8", /only with --behind-proxy +--http/],
  ["--http 0.0.0.0:1 --secure", /on +on +yes +--http/],
] as const)
  test(`config ${flags} shows its row`, async () => {
    expect((await runLine(`config ${flags}`)).out).toMatch(row);
  });

test("clients are apart from nodes only under a root of their own", () => {
  const { ca: root, linkCert } = chainedTls({ link: "authority" });
  for (const clients of [root, linkCert + root, linkCert])
    expect(mayShareAuthority({ clients, nodes: root })).toBe(true);
  expect(mayShareAuthority({ clients: linkCert + root, nodes: tlsOf("nodes").ca })).toBe(false);
  expect(mayShareAuthority({ clients: linkCert })).toBe(false);
  expect(mayShareAuthority({ nodes: root })).toBe(false);
});

test("a secret may be a systemd credential", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-credentials-"));
  writeFileSync(join(folder, "cluster-secret"), "short\n");
  const env = { CREDENTIALS_DIRECTORY: folder };
  expect((await runLine("config --peer 10.0.0.1:1", { env })).err).toContain("it has 5");
  rmSync(folder, { recursive: true });
});
