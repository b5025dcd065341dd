// Which node a command asks, and whom it trusts for https.
//
//   the node     --url  >  the node that holds --data, if that is given or the node speaks TLS  >  the default URL
//   trusted      --ca   >  tls/ca.pem in --data, for the node that holds it                     >  the system's authorities
//
// Promise: a data folder that nobody has named, and that a stranger may have put here, sends no command to another machine.

import { existsSync } from "node:fs";
import { hostname, networkInterfaces } from "node:os";
import { isLoopback } from "../address.ts";
import { authorityFile } from "../node/data-folder.ts";
import type { Options } from "../options/table.ts";
import type { Invocation } from "./commands.ts";
import { credentialOf, holdsFolder, urlOfFolder } from "./credential.ts";

/** The options, with what a command needs to be let in. Throws Failure or Fault for a file that cannot be read. */
export async function withTarget({ options, origins, terminal }: Invocation): Promise<Options> {
  const found = urlOfFolder(options.data);
  const isBelieved = origins.has("data") || isOfThisMachine(found);
  const own = origins.has("url") || !isBelieved ? "" : found;
  const isMeant = own.startsWith("https:") || (own !== "" && origins.has("data"));
  const aimed = isMeant ? { ...options, url: own } : options;
  const token = credentialOf(aimed, terminal.env);
  const beside = authorityFile(options.data);
  const ca = options.ca ?? (isBelieved && holdsFolder(aimed) && existsSync(beside) ? beside : null);
  if (ca === null) return { ...aimed, token };
  const { fetchTrusting } = await import("../tls/trust.ts");
  return { ...aimed, token, ca, fetch: fetchTrusting(ca) };
}

function isOfThisMachine(url: string): boolean {
  const [, bracketed, plain] = /^https?:\/\/(?:\[([\da-f:.]+)\]|([\w.-]+)):\d+$/i.exec(url) ?? [];
  const host: string | undefined = bracketed ?? plain;
  if (host === undefined) return false;
  if (isLoopback(host) || host === hostname()) return true;
  return Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === host));
}
