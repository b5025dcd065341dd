// Which node a command asks, and whom it trusts for https.
//
//   the node     --url  >  --data  >  the URL of a variable or file  >  the node that holds the data folder, if a variable or file
//                names that or the node speaks TLS  >  the default URL
//   trusted      --ca   >  tls/ca.pem in --data, for the node that holds it  >  the system's authorities
//
// Promise: a data folder that nobody has named, and that a stranger may have put here, sends no command to another machine.

import { existsSync } from "node:fs";
import { hostname, networkInterfaces } from "node:os";
import { isLoopback } from "../address.ts";
import { lockFile } from "../journal/lock-file.ts";
import { authorityFile } from "../node/data-folder.ts";
import type { Options } from "../options/table.ts";
import { systemWorld, within } from "../world.ts";
import type { Invocation } from "./commands.ts";
import { holdsFolder, renewedCredential, urlOfFolder } from "./credential.ts";
import { Failure } from "./failure.ts";

const probeMsMax = 2_000;

/** The options, with what a command needs to be let in. Throws Failure or Fault for a file that cannot be read, and
 *  Failure when no node runs on --data, or a killed one has left its URL in the folder that a variable or file names. */
export async function withTarget({ options, origins, terminal }: Invocation): Promise<Options> {
  const found = urlOfFolder(options.data);
  const isFlag = (name: "data" | "url") => origins.get(name)?.at(-1)?.origin === `--${name}`;
  const isChosen = isFlag("data") && !isFlag("url");
  const isFollowed = origins.has("data") && !origins.has("url") && found !== "";
  // Any other node may belong to another cluster.
  if ((isChosen || isFollowed) && (found === "" || !(await isHeld(options.data))))
    throw new Failure(
      `No node runs on ${options.data}, or you may not read that folder. With --nodes, name one node's folder, such as DIR/1. Or give --url URL`,
    );
  const isBelieved = origins.has("data") || isOfThisMachine(found);
  const own = (origins.has("url") && !isChosen) || !isBelieved ? "" : found;
  const isMeant = own.startsWith("https:") || (own !== "" && origins.has("data"));
  const aimed = isMeant ? { ...options, url: own } : options;
  const token = renewedCredential(aimed, terminal.env);
  const beside = authorityFile(options.data);
  const ca = options.ca ?? (isBelieved && holdsFolder(aimed) && existsSync(beside) ? beside : null);
  if (ca === null) return await answeringFirst({ ...aimed, token });
  const { fetchTrusting } = await import("../tls/trust.ts");
  return await answeringFirst({ ...aimed, token, ca, fetch: fetchTrusting(ca) });
}

/** For leaving the node in front: it is tried last. */
export function nextAnswering(options: Options): Promise<Options> {
  const [first, ...others] = options.url.split(",");
  return answeringFirst({ ...options, url: [...others, first].join() });
}

/** Of several URLs, the first that answers goes in front. A request passes over a node that refuses the connection, but waits
 *  20 s for one that hangs or whose machine is off (client.ts), and a write cannot go on to the next then. */
async function answeringFirst(options: Options): Promise<Options> {
  if (!options.url.includes(",")) return options;
  const { Client, urlsOf } = await import("./client.ts");
  const urls = urlsOf(options.url);
  for (const [at, url] of urls.entries()) {
    const over = new AbortController();
    const asked = new Client({ ...options, url }).send("/readyz", { signal: over.signal });
    const answer = await within(
      systemWorld,
      probeMsMax,
      asked.catch(() => null),
    );
    over.abort();
    if (answer) return { ...options, url: [...urls.slice(at), ...urls.slice(0, at)].join() };
  }
  return options;
}

function isOfThisMachine(url: string): boolean {
  const [, bracketed, plain] = /^https?:\/\/(?:\[([\da-f:.]+)\]|([\w.-]+)):\d+$/i.exec(url) ?? [];
  const host: string | undefined = bracketed ?? plain;
  if (host === undefined) return false;
  if (isLoopback(host) || host === hostname()) return true;
  return Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === host));
}

/** A killed node leaves its URL in the folder, and another node may have that port by now. */
async function isHeld(data: string): Promise<boolean> {
  if (!existsSync(lockFile(data))) return false;
  const shared = (await import("../journal/folder-lock.ts")).shareFolder(data);
  if ("release" in shared) shared.release();
  return "heldBy" in shared;
}
