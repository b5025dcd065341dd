// API keys: the credential of a service, the same at both doors.
//
//   rv_<id>_<secret>      id: 16 hexadecimal digits, or "local"; secret: 256 random bits in hexadecimal
//
// Promise: a key is shown once, when it is made; the cluster keeps its SHA-256. A slow hash would add nothing to 256
// random bits. Left to others: whether the caller may manage keys (each door asks before).

import { hash } from "node:crypto";
import type { Caller, Credential } from "../authorize.ts";
import { table, type RowChange } from "../cluster/security-state.ts";
import { refuse, type Refusal } from "../errors.ts";
import type { World } from "../world.ts";
import { principalFault } from "./principals.ts";
import type { Security } from "./security.ts";
import type { Changed } from "./store.ts";

interface KeyRow {
  readonly principal: string;
  readonly description: string;
  readonly sha256: string;
  /** Ms since the Unix epoch. */
  readonly createdAt: number;
  /** null: never. */
  readonly expiresAt: number | null;
  /** The lifetime that it was made with, which its successor gets; a rotation changes only expiresAt. */
  readonly ttlMs: number | null;
}

/** What may be shown of a key. */
export type ApiKey = Omit<KeyRow, "sha256" | "ttlMs"> & { readonly id: string };

export interface WantedKey {
  /** "User:billing" */
  readonly principal: string;
  readonly description?: string;
  /** Left out: it does not expire. */
  readonly ttlMs?: number | null;
}

export type MadeKey = (Changed & ApiKey & { readonly ok: true; readonly key: string }) | Refusal;

export const apiKeyPrefix = "rv_";
const idBytes = 8;
const keys = table<KeyRow>("apiKeys");

export function newKeyText(world: World, id: string): string {
  return `${apiKeyPrefix}${id}_${world.randomBytes(32).toHex()}`;
}

const keyForm = `${apiKeyPrefix}([\\da-z]{1,${2 * idBytes}})_[\\da-f]{64}`;
const [wholeKey, anyKey] = [new RegExp(`^${keyForm}$`), new RegExp(keyForm, "g")];

/** Also of a key that was cut short; null: it does not begin like one. */
export const keyIdOf = (text: string): string | null =>
  text.startsWith(apiKeyPrefix) ? text.split("_")[1] : null;

/** Whether it has the form of a key; a password may begin like one. */
export const isKeyText = (text: string): boolean => wholeKey.test(text);

/** For logs: each key in the text ends after its id. */
export const withoutKeySecrets = (text: string): string =>
  text.replaceAll(anyKey, `${apiKeyPrefix}$1_`);

/** Digests may be compared with ===: how much of one matches tells nothing of the key. */
export const digestOf = (key: string): string => hash("sha256", key, "base64");

/** What the key proves; null: it is unknown, wrong or expired. */
export function checkApiKey(security: Security, key: string, digest: string): Credential | null {
  const id = key.slice(apiKeyPrefix.length, apiKeyPrefix.length + 2 * idBytes);
  return security.rows(keys).get(id)?.sha256 === digest ? apiKeyCredential(security, id) : null;
}

/** What the key of this id proves; null: it is revoked or expired. */
export function apiKeyCredential(security: Security, id: string): Credential | null {
  const row = liveRow(security, id);
  if (row === null) return null;
  return {
    principal: row.principal,
    subject: null,
    clientId: id,
    mechanism: "api_key",
    narrowed: null,
    expiresAt: row.expiresAt ?? Infinity,
    isRevoked: () => liveRow(security, id) === null,
  };
}

/** The oldest first. */
export function listApiKeys(security: Security): readonly ApiKey[] {
  const all = [...security.rows(keys)].map(([id, row]) => shown(id, row));
  return all.sort((a, b) => a.createdAt - b.createdAt || (a.id < b.id ? -1 : 1));
}

/** `alongside` is committed with it. Refuses invalid_request, and as Security.change() does. */
export async function addApiKey(
  security: Security,
  by: Caller,
  { principal, description = "", ttlMs = null }: WantedKey,
  alongside: readonly RowChange[] = [],
): Promise<MadeKey> {
  const fault = principalFault(principal);
  if (fault !== null) return refuse("invalid_request", `Cannot add the key: ${fault}`);
  const { world } = security;
  const id = world.randomBytes(idBytes).toHex();
  const key = newKeyText(world, id);
  const createdAt = world.now();
  const expiresAt = ttlMs === null ? null : createdAt + ttlMs;
  const row = { principal, description, sha256: digestOf(key), createdAt, expiresAt, ttlMs };
  const changes = [...longExpired(security), ...alongside, keys.replace(id, null, row)];
  const changed = await security.change(changes);
  if (!changed.ok) return changed;
  security.audit.changed(by, "api_key.add", shown(id, row));
  return { ...shown(id, row), key, ...changed };
}

/** Refuses resource_not_found. */
export async function revokeApiKey(security: Security, by: Caller, id: string): Promise<Changed> {
  const behind = await security.catchUp();
  if (behind !== null) return behind;
  const row = security.rows(keys).get(id);
  if (row === undefined) return unknownKey;
  const changed = await security.change([keys.remove(id)]);
  if (changed.ok) security.audit.changed(by, "api_key.revoke", shown(id, row));
  return changed;
}

/** A new key with the same principal and lifetime; the old one works for at most graceMs more. */
export async function rotateApiKey(
  security: Security,
  by: Caller,
  { id, graceMs }: { readonly id: string; readonly graceMs: number },
): Promise<MadeKey> {
  const behind = await security.catchUp();
  if (behind !== null) return behind;
  const old = security.rows(keys).get(id);
  if (old === undefined) return unknownKey;
  const expiresAt = Math.min(old.expiresAt ?? Infinity, security.world.now() + graceMs);
  const ending = keys.replace(id, old, graceMs === 0 ? null : { ...old, expiresAt });
  const made = await addApiKey(security, by, old, [ending]);
  if (made.ok) security.audit.changed(by, "api_key.rotate", { id, expiresAt, successor: made.id });
  return made;
}

// The id is not repeated: somebody may have given the whole key in its place.
const unknownKey = refuse("resource_not_found", "No API key has this id: see rivulet keys list");

/** An expired key is listed for so long, for whoever wonders why a service stopped. */
const expiredListedMs = 7 * 24 * 3_600_000;

function longExpired(security: Security): readonly RowChange[] {
  if (security.isClockOff()) return [];
  const before = security.world.now() - expiredListedMs;
  return [...security.rows(keys)]
    .filter(([, { expiresAt }]) => expiresAt !== null && expiresAt < before)
    .slice(0, 100)
    .map(([id]) => keys.remove(id));
}

function liveRow(security: Security, id: string): KeyRow | null {
  const row = security.rows(keys).get(id);
  if (row === undefined) return null;
  return row.expiresAt === null || security.world.now() < row.expiresAt ? row : null;
}

function shown(id: string, { principal, description, createdAt, expiresAt }: KeyRow): ApiKey {
  return { id, principal, description, createdAt, expiresAt };
}
