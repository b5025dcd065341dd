// rivulet auth: whoami, set.

import { Client } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { print } from "./outcome.ts";
import { warnOfUnheard } from "./unheard.ts";

export async function whoAmI(call: Invocation): Promise<number> {
  const { json } = await new Client(call.options).ask("/v1/whoami");
  const { principal, mechanism, auth } = json as Readonly<Record<string, string>>;
  return await print(call, json, [`${principal} (credential: ${mechanism}, auth: ${auth})`]);
}

export async function setAuth({ options, positionals, terminal }: Invocation): Promise<number> {
  const [mode] = positionals;
  const body = { mode: mode === "none" ? "off" : mode };
  const { json } = await new Client(options).ask("/v1/auth", { method: "PUT", body });
  terminal.say(
    `The cluster's auth mode is ${mode}. Start each node with --auth ${mode} from now on: a running node never checks less than its own --auth says.`,
  );
  warnOfUnheard(terminal, json);
  return 0;
}
