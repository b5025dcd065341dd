// Secrets in a connector's settings, and the folders that a connector may reach.
//
//   ${env:RIVULET_SECRET_X}   a variable of the node; no other, or whoever may create a connector could send its keys out
//   ${file:db.properties:K}   a line K=value of a file below --secrets
//   ${sealed:...}             a password that was given in plain text: AES-GCM under seal.key in that folder
//
// Old versions of a spec live on in segments and backups, which is why passwords are sealed before they are stored.

import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { messageOf } from "../../errors.ts";
import { isBelow, realOf } from "../../jobs/folders.ts";
import { isSealed, keyFile, unseal } from "../../sealed-secrets.ts";
import { ConfigError, type ConfigTable, type RawConfig } from "../config.ts";
import { redactorOf } from "../redact.ts";

const reference = /\$\{(env|file):([^{}]*)\}/g;
/** For settings that no table has: pasted configurations hold all sorts. */
const secretName =
  /(pass(word|wd|phrase)|secret|token|credentials(\.json)?|(secret|access|api|private|keystore|account)[._-]?key|user\.info|jaas\.config)$/i;
/** Within any setting: a URL's password, a parameter or a header that is named as a secret. The group is the secret. */
const secretsWithin = [
  /:\/\/[^/@:\s]*:([^/@\s]+)@/g,
  /[?&;][\w-]{0,30}(?:password|secret|auth_?token|access_token|api[_-]?key)=([^&;\s]+)/gi,
  /[?&](?:token|sig|signature)=([^&$][^&]*)/gi,
  /(?:authorization|api-?key|-token) ?: ?(?:(?:basic|bearer) )?(?!basic|bearer)([^\s|,]+)/gi,
];

/** Settings whose values must not be shown. One that only names a secret may be. */
export function hiddenIn(table: ConfigTable, settings: RawConfig): string[] {
  const passwords = Object.entries(table).flatMap(([name, { type, aliases }]) =>
    type === "PASSWORD" ? [name, ...aliases] : [],
  );
  return Object.keys(settings).filter((name) => {
    const literal = settings[name].replaceAll(reference, "");
    const isSecret = passwords.includes(name) || (!(name in table) && secretName.test(name));
    return literal !== "" && (isSecret || secretsIn(literal).length > 0 || isSealed(literal));
  });
}

export interface Revealed {
  readonly raw: RawConfig;
  /** The text without any of the secrets. */
  readonly redact: (text: string) => string;
}

/** The settings with all secrets filled in. Throws ConfigError. */
export function reveal(
  { settings, hidden }: { readonly settings: RawConfig; readonly hidden: readonly string[] },
  folder: string | null,
): Revealed {
  const secrets: string[] = [];
  const entries = Object.entries(settings).map(([name, stored]) => {
    try {
      const value = unseal(stored, folder).replaceAll(reference, (_, kind, where: string) => {
        secrets.push(kind === "env" ? variable(where) : property(where, folder));
        return secrets.at(-1)!;
      });
      if (hidden.includes(name)) secrets.push(value, ...secretsIn(value));
      return [name, value] as const;
    } catch (thrown) {
      throw new ConfigError({ [name]: [`${name}: ${messageOf(thrown)}`] });
    }
  });
  return { raw: Object.fromEntries(entries), redact: redactorOf(secrets) };
}

const secretsIn = (value: string): string[] =>
  secretsWithin.flatMap((form) => Array.from(value.matchAll(form), ([, secret]) => secret));

/** The real path, of a file that need not be there yet. Throws unless it lies below the folder, links followed. */
export function pathBelow(folder: string | null, path: string, flag: string): string {
  if (folder === null)
    throw new Error(`Cannot use the file ${path}: start the node with ${flag} DIR`);
  const real = realOf(resolve(folder, path));
  if (isBelow(folder, real)) return real;
  throw new Error(`Cannot use the file ${path}: it is not below the node's ${flag} folder`);
}

function variable(name: string): string {
  if (!name.startsWith("RIVULET_SECRET_"))
    throw new Error(`only variables that begin with RIVULET_SECRET_ may be named, got ${name}`);
  const value = process.env[name];
  if (value === undefined) throw new Error(`the node has no variable ${name}`);
  return value;
}

/** "PATH:KEY" is a line of a properties file; "PATH" alone is all of the file, as container platforms mount secrets. */
function property(where: string, folder: string | null): string {
  const [path, name] = where.split(/:(?=[^:]*$)/) as [string, string?];
  const file = pathBelow(folder, path, "--secrets");
  if (!existsSync(file) || file === realOf(join(folder!, keyFile)))
    throw new Error(`there is no file ${path} with secrets in the node's --secrets folder`);
  const text = readFileSync(file, "utf8");
  if (name === undefined) return text.replace(/\r?\n$/, "");
  for (const [, key, value] of text.matchAll(/^[ \t]*([^\s=:#!]+)[ \t]*[=:][ \t]*(.*)$/gm))
    if (key === name) return value;
  throw new Error(`the file ${path} has no line ${name}=`);
}
