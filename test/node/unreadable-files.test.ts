// A file of which the disk tells nothing is not absent. A link to itself fails as a bad inode does, with ELOOP for EIO.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isThere } from "../../src/file-presence.ts";
import { hasJournal, setFormerAside } from "../../src/node/former-data.ts";
import { metadataCopyIn } from "../../src/node/metadata-copy.ts";
import { storedTopics, topicNames } from "../../src/node/topic-names.ts";
import { seal } from "../../src/sealed-secrets.ts";

let dir = "";
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "rivulet-unreadable-"))));
afterEach(() => rmSync(dir, { recursive: true }));

const spoil = (name: string): void => symlinkSync(name, join(dir, name));

test("nothing is there below a file", () => {
  writeFileSync(join(dir, "a"), "");
  expect(["a", "b", "a/b"].map((name) => isThere(join(dir, name)))).toEqual([true, false, false]);
});

test.each<[string, string, () => unknown, unknown]>([
  ["a node does not say that it holds nothing", "journal", () => hasJournal(dir), false],
  ["the metadata is not given up", "metadata-copy", () => metadataCopyIn(dir, null).read(), null],
  ["a salvage does not go on without the topics", "state.db", () => storedTopics(dir), []],
  ["a password is not stored in plain text", "seal.key", () => seal("word", dir), "word"],
])("%s where %s cannot be read", (_, name, ask, ifAbsent) => {
  expect(ask()).toEqual(ifAbsent);
  spoil(name);
  expect(ask).toThrow(join(dir, name));
});

test("a journal is not set aside without its identity", () => {
  mkdirSync(join(dir, "journal", "segments"), { recursive: true });
  spoil("identity.json");
  expect(() => setFormerAside(dir, 0)).toThrow("identity.json");
  expect(hasJournal(dir)).toBe(true);
});

test("messages do without the names of topics", () => {
  spoil("state.db");
  expect(topicNames(dir).size).toBe(0);
});
