// rivulet keys, about signing keys: pair, add --public, mint, revoke --subject.
//
// Promise: a private key never leaves this machine.

import { generateKeyPairSync } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { mintToken, type Right } from "../../edge/client/client.ts";
import { messageOf } from "../errors.ts";
import type { Subject } from "../security/revocations.ts";
import { rightsFault } from "../security/rights.ts";
import { word } from "../shell-word.ts";
import { Client } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { print, tell } from "./outcome.ts";
import type { Terminal } from "./terminal.ts";
import { readTextFile } from "./text-file.ts";
import { warnOfUnheard } from "./unheard.ts";

export function makePair({ positionals: [name], terminal }: Invocation): Promise<number> {
  const taken = [`${name}.key`, `${name}.pub`].find((file) => existsSync(file));
  if (taken !== undefined) throw new Failure(`Cannot make the pair: ${taken} exists`);
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  orFail("write the pair", () => {
    writeFileSync(`${name}.key`, privateKey.export({ type: "pkcs8", format: "pem" }), {
      mode: 0o600,
      flag: "wx",
    });
    writeFileSync(`${name}.pub`, publicKey.export({ type: "spki", format: "pem" }), { flag: "wx" });
  });
  terminal.say(
    `Wrote ${name}.key (keep it secret) and ${name}.pub. Next: rivulet keys add ${basename(name)} --public ${name}.pub`,
  );
  return Promise.resolve(0);
}

export async function addSigningKey({
  options,
  positionals: [name],
  terminal,
}: Invocation): Promise<number> {
  if (options.publicKey === null)
    throw new WrongUsage("--max-ttl is for a signing key: give --public FILE");
  if ((options.ttlMs ?? options.description) !== null)
    throw new WrongUsage("--ttl and --description are for API keys; a signing key has --max-ttl");
  const publicKey = await readTextFile(terminal, options.publicKey);
  if (!publicKey.includes("BEGIN PUBLIC KEY") || publicKey.includes("PRIVATE"))
    throw new Failure(`${options.publicKey} must hold a public key as PEM, and no private one`);
  const body = { name, publicKey, maxTtlMs: options.maxTtlMs ?? undefined };
  const { json } = await new Client(options).ask("/v1/keys", { method: "POST", body });
  const { id, audience } = json as { readonly id: string; readonly audience: string };
  if (!options.json)
    terminal.say(
      `Added the signing key ${id}. Its tokens may do at most what the ACLs allow User:${name}. Their audience:`,
    );
  await print({ options, terminal }, json, [audience]);
  warnOfUnheard(terminal, json);
  return 0;
}

export async function mint({
  options,
  positionals: [issuer],
  terminal,
}: Invocation): Promise<number> {
  const { subject, tokenTtlMs } = options;
  if (subject === null || options.may.length === 0)
    throw new WrongUsage("Give --subject TEXT and --may JSON");
  const may = orFail("read --may", () => options.may.flatMap((text) => JSON.parse(text) as Right));
  const fault = rightsFault(may);
  if (fault !== null) throw new Failure(`Cannot mint a token: ${fault}`);
  const privateKey = await readTextFile(terminal, options.privateKey ?? `${issuer}.key`);
  const audience =
    options.audience ??
    ((await new Client(options).ask("/v1/session")).json as { audience: string | null }).audience;
  if (audience === null)
    throw new Failure("Give --audience CLUSTER_ID: the node does not tell it without a credential");
  const wanted = { issuer, audience, subject, may, ttlMinutes: Math.floor(tokenTtlMs / 60_000) };
  const token = await mintToken(privateKey, wanted).catch((cause: unknown) => {
    throw new Failure("Cannot mint a token: the key must be a private Ed25519 key as PEM", {
      cause,
    });
  });
  await terminal.out(`${token}\n`);
  // Only a node knows the key's --max-ttl, and whether it has the key at all.
  if (options.audience === null)
    await new Client({ ...options, token }).ask("/v1/session").catch((fault: unknown) => {
      const [why] = messageOf(fault).split("\n");
      terminal.say(`Warning: a request with this token fails. ${why}`);
    });
  return 0;
}

export async function revokeSubject({
  options,
  positionals: [issuer],
  terminal,
}: Invocation): Promise<number> {
  const { subject } = options;
  const { json } = await new Client(options).ask("/v1/revocations", {
    method: "POST",
    body: { issuer, subject },
  });
  const until = new Date((json as { readonly issuedUntil: number }).issuedUntil).toISOString();
  const words = `Revoked the tokens of ${subject} that ${issuer} issues until ${until}. Later ones work.`;
  await tell({ options, terminal }, json, words);
  warnOfPrincipal(terminal, { issuer, subject: subject ?? "" });
  warnOfUnheard(terminal, json);
  return 0;
}

/** ACLs and the audit log show User:ann@corp, whose subject is ann. No refusal: a subject may look like that too. */
function warnOfPrincipal(terminal: Terminal, { issuer, subject }: Subject): void {
  const name = subject.replace(/^User:/, "");
  const bare = name.endsWith(`@${issuer}`) ? name.slice(0, name.lastIndexOf("@")) : name;
  if (bare === subject) return;
  terminal.say(
    `This ends no token of ${bare}. If ${subject} is the name from an ACL or the audit log, give --subject ${word(bare)}`,
  );
}

function orFail<T>(action: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw new Failure(`Cannot ${action}: ${messageOf(cause)}`, { cause });
  }
}
