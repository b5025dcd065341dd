// Files that only give hints cannot be read. A folder in a file's place fails as a bad sector does.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { becomeMember } from "../../src/node/data-folder.ts";
import { readPort } from "../../src/node/known-kafka-port.ts";
import { startNode } from "../../src/node/node.ts";
import { peek } from "../../src/node/storage.ts";

let dir = "";
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "rivulet-hints-"));
  for (const name of ["peers.json", "kafka-port.json"]) mkdirSync(join(dir, name));
});
afterEach(() => rmSync(dir, { recursive: true }));

test("a port that cannot be read is not known", () => {
  expect(readPort(join(dir, "kafka-port.json"))).toBeNull();
});

test("a member does without its peers' addresses, but not without --peer", async () => {
  becomeMember(dir, { nodeId: 2, clusterId: crypto.randomUUID(), controllerIncarnation: 1 });
  expect(peek({ dir })).toMatchObject({ identity: { nodeId: 2 }, peers: [] });
  const http = { host: "127.0.0.1", port: 0, loopback: true };
  expect(startNode({ storage: { dir }, http, version: "0" })).rejects.toThrow("with --peer");
});

test("a folder without an identity does not start as a new cluster", () => {
  expect(() => peek({ dir })).toThrow("peers.json");
});
