// A file of which the disk tells nothing is not absent. A link to itself fails as a bad inode does, with ELOOP for EIO.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseAddress } from "../../src/address.ts";
import { credentialOf } from "../../src/cli/credential.ts";
import type { Invocation } from "../../src/cli/commands.ts";
import { protectionOf } from "../../src/cli/safe-defaults.ts";
import { secretOption } from "../../src/cli/secret-option.ts";
import { isThere } from "../../src/file-presence.ts";
import { hasJournal, setFormerAside } from "../../src/node/former-data.ts";
import { readLevel } from "../../src/node/known-level.ts";
import { metadataCopyIn } from "../../src/node/metadata-copy.ts";
import { startNode } from "../../src/node/node.ts";
import { storedTopics, topicNames } from "../../src/node/topic-names.ts";
import { optionTable, type Options } from "../../src/options/table.ts";
import { functionFiles } from "../../src/plugin-files.ts";
import { seal } from "../../src/sealed-secrets.ts";

let dir = "";
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "rivulet-unreadable-"))));
afterEach(() => rmSync(dir, { recursive: true }));

const spoil = (name: string): void => symlinkSync(name, join(dir, name));

/** Without a flag, and with the folder for data and for systemd's credentials. */
function call(): Invocation {
  const defaults = Object.entries(optionTable).map(([name, row]) => [
    name,
    row.kind === "list" ? [] : row.default,
  ]);
  const options = { ...Object.fromEntries(defaults), data: dir } as Options;
  return { options, terminal: { env: { CREDENTIALS_DIRECTORY: dir } } } as unknown as Invocation;
}
const token = () => credentialOf(call().options, call().terminal.env);

test("nothing is there below a file", () => {
  writeFileSync(join(dir, "a"), "");
  expect(["a", "b", "a/b"].map((name) => isThere(join(dir, name)))).toEqual([true, false, false]);
});

test.each<[string, string, () => unknown, unknown]>([
  ["a node does not say that it holds nothing", "journal", () => hasJournal(dir), false],
  ["the metadata is not given up", "metadata-copy", () => metadataCopyIn(dir, null).read(), null],
  ["a salvage does not go on without the topics", "state.db", () => storedTopics(dir), []],
  ["a password is not stored in plain text", "seal.key", () => seal("word", dir), "word"],
  ["a secured node does not start open", "tls", () => protectionOf(call()).isSecure, false],
  ["an invited node founds no cluster", "invite", () => secretOption(call(), "invite"), null],
  ["a command does not go on with another key", "rivulet-token", token, undefined],
  ["SQL's functions are not left out", "functions", () => functionFiles(dir), []],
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

test("a level that cannot be read is told again by the metadata", async () => {
  const levelAfterStart = async (newest: number): Promise<number> => {
    const [http, program] = [parseAddress("127.0.0.1:0")!, { levels: [2, newest] } as const];
    const node = await startNode({ storage: { dir }, http, version: "0.1.0", program });
    if ("heldBy" in node) throw new Error("The folder is held");
    await node.stop({ graceMs: 0 });
    return readLevel(dir).level;
  };
  expect(await levelAfterStart(3)).toBe(3);
  rmSync(join(dir, "level.json"));
  spoil("level.json");
  expect(await levelAfterStart(4)).toBe(3);
}, 60_000);
