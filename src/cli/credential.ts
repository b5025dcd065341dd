// The API key or token that a command sends. The first that is there:
//
//   --token-file  >  RIVULET_TOKEN  >  the systemd credential rivulet-token  >  local.key of the node at --url
//
// Promise: never taken from a flag, which other users can see; local.key goes to no node but the one that wrote it.

import { join } from "node:path";
import { readHint } from "../file-presence.ts";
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

/** Whether it is a local.key, which only the node that wrote it takes. */
export const isLocalKey = (token = ""): boolean => keyIdOf(token) === "local";

/** With the local.key of now, if they have one: its node writes another at each start. */
export function withNewLocalKey<T extends Options & { readonly token?: string | undefined }>(
  options: T,
  env: Terminal["env"],
): T {
  if (!isLocalKey(options.token)) return options;
  return { ...options, token: credentialOf(options, env) || options.token };
}

/** For a command that outlasts a restart of its node. A door opens before the folder names it: until then nothing is sent. */
export function renewedCredential(options: Options, env: Terminal["env"]) {
  if (!isLocalKey(options.token)) return options.token;
  const isOfFolder = holdsFolder(options);
  return (): string => {
    if (isOfFolder && !holdsFolder(options)) throw new Error(`no node of ${options.data} is there`);
    return withNewLocalKey(options, env).token!;
  };
}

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
