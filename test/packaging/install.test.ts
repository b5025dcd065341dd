// edge/deploy/install.sh, against a release whose executable is a script; and the scripts that make a release.

import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { packageRoot, thisPlatform } from "../../edge/deploy/platforms.ts";

const name = `rivulet-${thisPlatform()}.gz`;
const good = "#!/bin/sh\necho 9.9.9\n";
const sumOf = (text: string): string => Bun.SHA256.hash(Bun.gzipSync(text), "hex");

type Release = Partial<Record<"program" | "sums" | "scheme", string>>;

/** Over an older one. */
function install({ program = good, scheme = "file", sums }: Release) {
  const release = mkdtempSync(join(tmpdir(), "rivulet-install-"));
  using _ = { [Symbol.dispose]: () => rmSync(release, { recursive: true }) };
  const bin = join(release, "my bin");
  mkdirSync(bin);
  writeFileSync(join(bin, "rivulet"), "older");
  writeFileSync(join(release, name), Bun.gzipSync(program));
  writeFileSync(join(release, "SHA256SUMS"), sums ?? `${sumOf(program)}  ${name}\n`);
  const script = join(packageRoot, "edge/deploy/install.sh");
  const { exitCode, stderr } = Bun.spawnSync(["sh", script, `${scheme}://${release}/`, bin]);
  expect(readdirSync(bin)).toEqual(["rivulet"]);
  return { exitCode, err: String(stderr), installed: readFileSync(join(bin, "rivulet"), "utf8") };
}

test.each(["executable.ts", "release.ts"])("%s --help says how it is used", (file) => {
  const script = join(packageRoot, "edge/deploy", file);
  const { stderr } = Bun.spawnSync([process.execPath, script, "--help"]);
  expect(String(stderr)).toMatch(/^Usage: .*\nPLATFORM is one of linux-x64, .*\n$/);
});

test("it installs this machine's executable", () => {
  expect(install({})).toEqual({ exitCode: 0, err: "", installed: good });
});

test.each([
  ["must have the SHA-256", { sums: `${sumOf("another")}  ${name}\n` }],
  ["does not list", { sums: `${sumOf(good)}  x${name}\n` }],
  ["does not run here", { program: "#!/bin/sh\nexit 1\n" }],
  ["must begin with https://", { scheme: "http" }],
])("it leaves what is there, and says: %s", (why, release) => {
  const { exitCode, err, installed } = install(release);
  expect({ exitCode, installed }).toEqual({ exitCode: 1, installed: "older" });
  expect(err).toContain(why);
});

test("without curl nothing is downloaded: wget would follow a redirect to plain http", () => {
  const path = mkdtempSync(join(tmpdir(), "rivulet-install-"));
  using _ = { [Symbol.dispose]: () => rmSync(path, { recursive: true }) };
  const script = join(packageRoot, "edge/deploy/install.sh");
  const command = ["/bin/sh", script, "https://127.0.0.1:1", path];
  expect(String(Bun.spawnSync(command, { env: { PATH: path } }).stderr)).toContain("needs curl");
});
