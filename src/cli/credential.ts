// The API key or token that a command sends. The first that is there:
//
//   --token-file  >  RIVULET_TOKEN  >  the systemd credential rivulet-token  >  local.key of the node at --url
//
// Promise: never taken from a flag, which other users can see; local.key goes to no node but the one that wrote it.

import { dirname, join } from "node:path";
import { isThere, readHint } from "../file-presence.ts";
import { lockFile } from "../journal/lock-file.ts";
import { readOrNull } from "../node/data-folder.ts";
import { localKeyFile } from "../node/local-key.ts";
import type { Options } from "../options/table.ts";
import { keyIdOf } from "../security/api-keys.ts";
import type { Terminal } from "./terminal.ts";
import { readSecretFile } from "./text-file.ts";

/** undefined: there is none. Throws Failure when --token-file cannot be read, and Fault for systemd's credential. */
export function credentialOf(options: Options, env: Terminal["env"]): string | undefined {
  if (options.tokenFile !== null) return readSecretFile(options.tokenFile, "--token-file");
  const { RIVULET_TOKEN: token = "", CREDENTIALS_DIRECTORY: folder } = env;
  if (token !== "") return token.trim();
  return (folder && readOrNull(join(folder, "rivulet-token"))?.trim()) || localKeyOf(options);
}

/** credentialOf(), where a local.key is read again once it is refused: its node writes another at each start. */
export function renewedCredential(options: Options, env: Terminal["env"]): Options["token"] {
  const first = credentialOf(options, env);
  if (first === undefined || !isLocalKey(first)) return first;
  const folder = options.tokenFile === null ? options.data : dirname(options.tokenFile);
  // A stopped node has no address, and is expected at --url. A copy of the key lies in no node's folder, and is just read again.
  const isOfNode = options.tokenFile !== null && isThere(lockFile(folder));
  const home = originOf(urlOfFolder(folder) || (isOfNode ? options.url : ""));
  let key = first;
  return (refused) => {
    if (refused !== key) return key;
    // Thrown, so that it is tried again: the node may have moved, but a door also opens before the folder names it.
    if (originOf(urlOfFolder(folder)) !== home) throw new Error(`no node of ${folder} is there`);
    return (key = credentialOf(options, env) || key);
  };
}

/** What is sent now; "": nothing. */
export const textOf = (token: Options["token"] = ""): string =>
  typeof token === "string" ? token : token();

/** Whether it is a local.key, which only the node that wrote it takes. */
export const isLocalKey = (token: Options["token"]): boolean => keyIdOf(textOf(token)) === "local";

function localKeyOf(options: Options): string | undefined {
  return holdsFolder(options) ? readHint(localKeyFile(options.data))?.trim() : undefined;
}

/** Whether --url is the node that runs on --data. */
export function holdsFolder({ data, url }: Options): boolean {
  const own = urlOfFolder(data);
  return own !== "" && originOf(own) === originOf(url);
}

/** Of the node that runs on the folder; "": none does. */
export function urlOfFolder(data: string): string {
  return /"url":"([^"]+)"/.exec(readHint(join(data, "lock.json")) ?? "")?.[1] ?? "";
}

function originOf(url: string): string {
  const whole = url.includes("://") ? url : `http://${url}`;
  return whole.replace("://localhost:", "://127.0.0.1:").replace(/\/+$/, "");
}
