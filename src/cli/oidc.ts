// rivulet oidc: add, list, remove.

import type { Provider } from "../security/providers.ts";
import { Client, segment } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { WrongUsage } from "./failure.ts";
import { tableLines } from "./format.ts";
import { printEach } from "./outcome.ts";
import { warnOfUnheard } from "./unheard.ts";

const path = "/v1/oidc-providers";

export async function addProvider({ options, positionals, terminal }: Invocation): Promise<number> {
  const [name] = positionals;
  const { issuer, oidcClientId, audience, claim } = options;
  if (issuer === null) throw new WrongUsage("Give --issuer URL");
  const body = {
    name,
    issuer,
    claim,
    clientId: oidcClientId ?? undefined,
    audience: audience ?? undefined,
  };
  const { json } = await new Client(options).ask(path, { method: "POST", body });
  terminal.say(`Added ${name}. Its users are User:USER@${name}, and all of them are among User:*.`);
  if (oidcClientId !== null)
    terminal.say(
      `Register this redirect URI there for each node: https://NODE${path}/${name}/callback`,
    );
  warnOfUnheard(terminal, json);
  return 0;
}

export async function listProviders({ options, terminal }: Invocation): Promise<number> {
  const { items } = (await new Client(options).ask(path)).json as { items: readonly Provider[] };
  const rows = items.map(({ name, issuer, clientId = "-", audience = "-", claim }) => [
    name,
    issuer,
    clientId,
    audience,
    claim,
  ]);
  const head = ["name", "issuer", "client id", "audience", "claim"];
  if (items.length > 0) await printEach({ options, terminal }, items, tableLines([head, ...rows]));
  else if (!options.json) terminal.say("There are no providers. See rivulet oidc add --help");
  return 0;
}

export async function removeProvider({
  options,
  positionals,
  terminal,
}: Invocation): Promise<number> {
  const { json } = await new Client(options).ask(`${path}/${segment(positionals[0])}`, {
    method: "DELETE",
  });
  terminal.say(`Removed ${positionals[0]}.`);
  warnOfUnheard(terminal, json);
  return 0;
}
