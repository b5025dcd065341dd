import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../src/node/logs.ts";
import { openRegistryPort } from "../../src/node/registry-port.ts";
import { systemWorld } from "../../src/world.ts";

const headers = { "content-type": "application/vnd.schemaregistry.v1+json" };
const door = { answer: () => ({ status: 200, headers, body: "[]" }), close: () => undefined };
const needs = {
  door,
  dir: null,
  hasSchemas: false,
  world: { ...systemWorld, setTimer: () => ({ cancel: () => undefined }) },
  log: silentLog,
};
const host = "127.0.0.1";

test("a taken port is left, unless it was chosen or clients know this node's schemas by it", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-registry-"));
  const file = join(dir, "registry-port.json");
  const other = await openRegistryPort({ host, port: 0, isMovable: false }, needs);
  const usual = { host, port: other.port, isMovable: true };
  try {
    expect(await openRegistryPort({ ...usual, isMovable: false }, needs).catch(String)).toContain(
      "is taken by",
    );
    const moved = await openRegistryPort(usual, { ...needs, dir });
    await moved.stop({ graceMs: 0 });
    expect(await Bun.file(file).json()).toBe(moved.port);
    writeFileSync(file, String(other.port));
    expect(
      await openRegistryPort(usual, { ...needs, dir, hasSchemas: true }).catch(String),
    ).toContain("another registry");
  } finally {
    await other.stop({ graceMs: 0 });
    rmSync(dir, { recursive: true });
  }
}, 60_000);
