// Passwords and keys that the cluster must keep readable: `${sealed:...}` is AES-GCM under seal.key in the --secrets folder.
//
// Promise: what is stored, and lives on in segments and backups, tells nothing without that file. Left to others: giving every node
// the same one.

import { Buffer } from "node:buffer";
import { createCipheriv, createDecipheriv, createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isThere } from "./file-presence.ts";

export const keyFile = "seal.key";
const sealedForm = /^\$\{sealed:([\w-]+)\}$/;

export const isSealed = (value: string): boolean => sealedForm.test(value);

/** The value as it is, where there is no key. Equal values give equal texts, so that an unchanged configuration is seen as such. */
export function seal(value: string, folder: string | null): string {
  const key = sealKey(folder);
  if (key === null || isSealed(value)) return value;
  const nonce = createHmac("sha256", key.forNonces).update(value).digest().subarray(0, 12);
  const cipher = createCipheriv("aes-256-gcm", key.forTexts, nonce);
  const text = Buffer.concat([cipher.update(value), cipher.final()]);
  return `\${sealed:${Buffer.concat([nonce, cipher.getAuthTag(), text]).toString("base64url")}}`;
}

/** A value that is not sealed comes back as it is. Throws where the key is another one, or missing. */
export function unseal(value: string, folder: string | null): string {
  const sealed = sealedForm.exec(value);
  if (sealed === null) return value;
  const bytes = Buffer.from(sealed[1], "base64url");
  try {
    const decipher = createDecipheriv(
      "aes-256-gcm",
      sealKey(folder)!.forTexts,
      bytes.subarray(0, 12),
    );
    decipher.setAuthTag(bytes.subarray(12, 28));
    return Buffer.concat([decipher.update(bytes.subarray(28)), decipher.final()]).toString();
  } catch {
    throw new Error(`it was sealed with another ${keyFile} than this node has in --secrets`);
  }
}

function sealKey(folder: string | null) {
  if (folder === null || !isThere(join(folder, keyFile))) return null;
  const text = readFileSync(join(folder, keyFile), "latin1").trim();
  if (text.length < 32) throw new Error(`${keyFile} must have at least 32 random characters`);
  const derive = (use: string) => createHmac("sha256", text).update(use).digest();
  return { forTexts: derive("texts"), forNonces: derive("nonces") };
}
