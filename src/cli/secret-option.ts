// A secret that a node is given: by a file, a variable or a systemd credential. Never by a flag (arguments.ts), which every
// user of the machine can read.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isThere } from "../file-presence.ts";
import { optionTable } from "../options/table.ts";
import type { Invocation } from "./commands.ts";
import { WrongUsage } from "./failure.ts";

/** null: it is not given. A systemd credential has the option's name: LoadCredential=cluster-secret:FILE. Throws WrongUsage,
 *  and Fault storage_failed where the credentials' folder does not tell. */
export function secretOption(
  { options, terminal }: Invocation,
  name: "clusterSecret" | "invite",
): string | null {
  const { flag, env } = optionTable[name];
  const [text, named] = [options[name], options[`${name}File`]];
  if (text !== null && named !== null)
    throw new WrongUsage(`${env} and --${flag}-file are both given; one is enough`);
  const folder = terminal.env["CREDENTIALS_DIRECTORY"];
  const credential =
    folder !== undefined && isThere(join(folder, flag)) ? join(folder, flag) : null;
  const file = named ?? credential;
  if (text !== null || file === null) return text;
  try {
    return readFileSync(file, "utf8").trim();
  } catch (fault) {
    throw new WrongUsage(
      `Cannot read --${flag}-file ${file}: ${(fault as NodeJS.ErrnoException).code}`,
    );
  }
}
