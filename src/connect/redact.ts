// Takes secrets out of a text, in the spellings that messages and servers give them.
//
// Promise: against mishaps alone. A server that wants to tell a secret finds another spelling.

import { mask } from "./connector-spec.ts";

/** Shorter ones would be found in every sentence. */
const secretCharsMin = 4;

export function redactorOf(secrets: readonly string[]): (text: string) => string {
  const spellings = [...new Set(secrets.flatMap(spellingsOf))]
    .filter(({ length }) => length >= secretCharsMin)
    .toSorted((a, b) => b.length - a.length);
  return (text) => spellings.reduce((rest, secret) => rest.replaceAll(secret, mask), text);
}

function spellingsOf(secret: string): string[] {
  const bare = secret.trim().toWellFormed();
  const inJson = JSON.stringify(bare).slice(1, -1);
  const inQuery = Object.assign(new URL("http://host"), { search: bare }).search.slice(1);
  return [secret, bare, inJson, inQuery, encodeURIComponent(bare)];
}
