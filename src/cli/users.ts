// rivulet users: add, list, remove.

import { text } from "node:stream/consumers";
import { Client, segment, type Ask } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { print, tell } from "./outcome.ts";
import { warnOfUnheard } from "./unheard.ts";

interface User {
  readonly name: string;
  readonly mechanisms: readonly { readonly mechanism: string }[];
}

export async function addUser({ options, positionals, terminal }: Invocation): Promise<number> {
  const name = userNameOf(positionals[0]);
  const given = options.passwordStdin ? await text(terminal.input()) : undefined;
  const body = { name, password: given?.replace(/\r?\n$/, "") };
  const client = new Client(options);
  // Who may set passwords need not be allowed to list the users.
  const wasThere = (await usersAt(client, { accept: [403] })).some((user) => user.name === name);
  const { json } = await client.ask("/v1/users", { method: "POST", body });
  const { password } = json as { readonly password?: string };
  if (options.json) await terminal.out(`${JSON.stringify(json)}\n`);
  else if (password === undefined) terminal.say(`Set the password of User:${name}.`);
  else {
    terminal.say(`Made a password for User:${name}. It is shown only now.`);
    await terminal.out(`${password}\n`);
  }
  if (wasThere && !options.json) terminal.say("Its former password no longer logs in.");
  warnOfUnheard(terminal, json);
  return 0;
}

export async function listUsers({ options, terminal }: Invocation): Promise<number> {
  const items = await usersAt(new Client(options));
  if (items.length === 0 && !options.json)
    terminal.say("There are no users. Add one: rivulet users add NAME");
  for (const user of items) {
    const mechanisms = user.mechanisms.map(({ mechanism }) => mechanism).join();
    await print({ options, terminal }, user, [`${user.name}\t${mechanisms}`]);
  }
  return 0;
}

export async function removeUser({ options, positionals, terminal }: Invocation): Promise<number> {
  const name = userNameOf(positionals[0]);
  const { json } = await new Client(options).ask(`/v1/users/${segment(name)}`, {
    method: "DELETE",
  });
  await tell({ options, terminal }, json, `Removed the password of User:${name}.`);
  warnOfUnheard(terminal, json);
  return 0;
}

async function usersAt(client: Client, how?: Ask): Promise<readonly User[]> {
  const { status, json } = await client.ask("/v1/users", how);
  return status === 200 ? (json as { readonly items: readonly User[] }).items : [];
}

/** People also type the principal, as ACLs show it. */
export const userNameOf = (typed: string): string => typed.replace(/^User:/, "");
