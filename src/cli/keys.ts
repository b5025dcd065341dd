// rivulet keys: add, list, revoke, rotate.

import { keyIdOf, type ApiKey } from "../security/api-keys.ts";
import { principalOf } from "../security/principals.ts";
import type { SigningKey } from "../security/signing-keys.ts";
import { Client, segment } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { tableLines, timeText } from "./format.ts";
import { print, printEach, tell } from "./outcome.ts";
import { addSigningKey, revokeSubject } from "./signing-keys.ts";
import { warnOfUnheard } from "./unheard.ts";

export async function addKey(call: Invocation): Promise<number> {
  const { options, positionals } = call;
  if ((options.publicKey ?? options.maxTtlMs) !== null) return await addSigningKey(call);
  const body = {
    principal: principalOf(positionals[0]),
    description: options.description ?? undefined,
    ttlMs: options.ttlMs ?? undefined,
  };
  const { json } = await new Client(options).ask("/v1/api-keys", { method: "POST", body });
  return await printMade(call, json);
}

export async function listKeys(call: Invocation): Promise<number> {
  const { options, terminal } = call;
  const list = async <Key>(path: string) =>
    ((await new Client(options).ask(path)).json as { readonly items: readonly Key[] }).items;
  const items = [
    ...(await list<ApiKey>("/v1/api-keys")),
    ...(await list<SigningKey>("/v1/keys")).map(listed),
  ];
  if (items.length === 0) {
    if (!options.json) terminal.say("There are no API keys. Make one: rivulet keys add NAME");
    return 0;
  }
  const rows = items.map(({ id, principal, createdAt, expiresAt, description }) => {
    return [id, principal, dateText(createdAt), dateText(expiresAt), description];
  });
  const head = ["id", "principal", "created", "expires", "description"];
  return await printEach(call, items, tableLines([head, ...rows]));
}

function listed(key: SigningKey): ApiKey {
  const description = `signs tokens of up to ${timeText(key.maxTtlMs)}`;
  return { ...key, principal: principalOf(key.name), description, expiresAt: null };
}

export async function revokeKey(call: Invocation): Promise<number> {
  const { options, positionals, terminal } = call;
  if (options.subject !== null) return await revokeSubject(call);
  const [id] = positionals;
  const path = id.startsWith("sk-") ? `/v1/keys/${segment(id)}` : pathOf(id);
  const { json } = await new Client(options).ask(path, { method: "DELETE" });
  await tell(call, json, `Revoked the key ${idOf(positionals[0])}.`);
  warnOfUnheard(terminal, json);
  return 0;
}

export async function rotateKey(call: Invocation): Promise<number> {
  const { options, positionals } = call;
  const ask = { method: "POST", body: { graceMs: options.graceMs } } as const;
  const { json } = await new Client(options).ask(`${pathOf(positionals[0])}/rotate`, ask);
  if (!options.json)
    call.terminal.say("If the old key stored subscriptions, store them again: they stop with it.");
  return await printMade(call, json);
}

async function printMade({ options, terminal }: Invocation, json: unknown): Promise<number> {
  const { id, principal, key } = json as ApiKey & { readonly key: string };
  if (!options.json) terminal.say(`Made the key ${id} for ${principal}. It is shown only now.`);
  await print({ options, terminal }, json, [key]);
  warnOfUnheard(terminal, json);
  return 0;
}

/** Of a whole key only the id goes into a URL. */
const idOf = (text: string): string => keyIdOf(text) ?? text;
const pathOf = (text: string): string => `/v1/api-keys/${segment(idOf(text))}`;

function dateText(ms: number | null): string {
  return ms === null ? "never" : `${new Date(ms).toISOString().slice(0, 19)}Z`;
}
