// Credentials of a forged backup that nobody could have made, or could remove again.

import { expect, test } from "bun:test";
import { restoreAccess } from "../../src/backup/access.ts";
import type { Asked } from "../../src/mirror/source.ts";

const asked = {
  broker: { cluster: { catchUp: () => Promise.resolve({ ok: true }) } },
  security: { mode: "on", rows: () => new Map() },
} as unknown as Asked;

const id = "0123456789abcdef";
const made = { createdAt: 1, expiresAt: null, ttlMs: null, description: "", sha256: "" };
const password = { mechanism: "SCRAM-SHA-256", iterations: 4_096, salt: "", serverKey: "" };
const saved = {
  user: (name: string) => ({
    table: "scramUsers",
    key: "",
    row: { ...password, name, storedKey: "" },
  }),
  "principal of a key": (principal: string) => ({
    table: "apiKeys",
    key: id,
    row: { ...made, principal },
  }),
  "id of a key": (key: string) => ({
    table: "apiKeys",
    key,
    row: { ...made, principal: "User:a" },
  }),
  signer: (name: string) => ({
    table: "signingKeys",
    key: name,
    row: [{ id: `sk-${id}`, name, x: "", maxTtlMs: 1, createdAt: 1 }],
  }),
  "id of a signing key": (of: string) => ({
    table: "signingKeys",
    key: "admin",
    row: [{ id: of, name: "admin", x: "", maxTtlMs: 1, createdAt: 1 }],
  }),
  provider: (name: string) => ({
    table: "providers",
    key: name,
    row: { id, name, issuer: "https://example.com", claim: "sub" },
  }),
};

test.each<[keyof typeof saved, string, string]>([
  ["user", "local", "CN=Jörg: a/b"],
  ["user", "ann@corp", "admin"],
  ["principal of a key", "User:local", "User:admin"],
  ["id of a key", "..", id],
  ["signer", "local", "shop"],
  ["id of a signing key", "", `sk-${id}`],
  ["provider", "..", "corp-2"],
])("a restore refuses as %s %p, and takes %p", async (kind, forged, real) => {
  const restore = (word: string) =>
    restoreAccess(asked, { rows: [saved[kind](word)], isDryRun: true });
  expect((await restore(real)).added).toHaveLength(1);
  expect(await restore(forged).catch((thrown: unknown) => thrown)).toMatchObject({
    code: "invalid_request",
  });
});
