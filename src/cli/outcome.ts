// How a command tells what it has done: JSON for a program, a sentence for a person.

import type { Invocation } from "./commands.ts";

/** Resolves to the exit code. */
export async function tell(
  { options, terminal }: Pick<Invocation, "options" | "terminal">,
  json: unknown,
  words: string,
): Promise<0> {
  if (options.json) await terminal.out(`${JSON.stringify(json)}\n`);
  else terminal.say(words);
  return 0;
}
