// How a command tells what it has done or found: JSON for a program, words for a person. All resolve to the exit code.

import { isObject } from "../parsed-json.ts";
import { Client } from "./client.ts";
import type { Invocation } from "./commands.ts";

type Output = Pick<Invocation, "options" | "terminal">;

/** What was done; the words go to standard error. */
export async function tell(
  { options, terminal }: Output,
  json: unknown,
  words: string,
): Promise<0> {
  if (options.json) await terminal.out(`${JSON.stringify(json)}\n`);
  else terminal.say(words);
  return 0;
}

/** What was found; the lines go to standard output. */
export function print(call: Output, json: unknown, lines: readonly string[]): Promise<0> {
  return printEach(call, [json], lines);
}

/** As print(), with a line of JSON for each item. */
export async function printEach(
  { options, terminal }: Output,
  items: readonly unknown[],
  lines: readonly string[],
): Promise<0> {
  const shown = options.json ? items.map((item) => JSON.stringify(item)) : lines;
  if (shown.length > 0) await terminal.out(`${shown.join("\n")}\n`);
  return 0;
}

/** Words that limit a claim about all to what the caller is shown; none where the node hides nothing, or no person reads. */
export async function seenPart(options: Invocation["options"], before = ""): Promise<string> {
  if (options.json) return "";
  // What the command has done stands, also if this is not answered.
  const told = await new Client(options).ask("/v1/session").catch(() => null);
  const session = told?.json;
  const seesAll = isObject(session) && (session.auth !== "on" || session.superUser === true);
  return seesAll ? "" : `${before} that you may see`;
}
