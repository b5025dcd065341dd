// Which node a command asks, and whom it trusts for https.
//
//   the node     --url  >  the node that holds --data, if that is given or the node speaks TLS  >  the default URL
//   trusted      --ca   >  tls/ca.pem in --data, for the node that holds it                     >  the system's authorities

import { existsSync } from "node:fs";
import { authorityFile } from "../node/data-folder.ts";
import type { Options } from "../options.ts";
import type { Invocation } from "./commands.ts";
import { credentialOf, holdsFolder, urlOfFolder } from "./credential.ts";

/** The options, with what a command needs to be let in. Throws Failure or Fault for a file that cannot be read. */
export async function withTarget({ options, origins, terminal }: Invocation): Promise<Options> {
  const own = origins.has("url") ? "" : urlOfFolder(options.data);
  const isMeant = own.startsWith("https:") || (own !== "" && origins.has("data"));
  const aimed = isMeant ? { ...options, url: own } : options;
  const token = credentialOf(aimed, terminal.env);
  const beside = authorityFile(options.data);
  const ca = options.ca ?? (holdsFolder(aimed) && existsSync(beside) ? beside : null);
  if (ca === null) return { ...aimed, token };
  const { fetchTrusting } = await import("../tls/trust.ts");
  return { ...aimed, token, ca, fetch: fetchTrusting(ca) };
}
