import { expect, test } from "bun:test";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newAuthority, newKeyPair } from "../../src/tls/x509.ts";

test("without descriptors the search for peers goes on, and parts and threads wait until they can start or are closed", async () => {
  const child = join(import.meta.dir, "no-descriptors-child.ts");
  using folder = mkdtempDisposableSync(join(tmpdir(), "rivulet-descriptors-"));
  const given = { ...(await newAuthority(Date.now())), ...newKeyPair(), dir: folder.path };
  const line = [process.execPath, child, JSON.stringify(given)];
  const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$@"', ...line]);
  expect(await run.exited).toBe(0);
  expect(await new Response(run.stdout).json()).toEqual({
    discovered: [],
    thread: "answered",
    certified: true,
    token: "authentication_failed",
    loaded: expect.arrayContaining(["S2"]),
  });
});
