// What a person is told when not every node has confirmed a change of keys or rights.

import type { Terminal } from "./terminal.ts";

/** `answer`: the JSON of the change. */
export function warnOfUnheard(terminal: Terminal, answer: unknown): void {
  const { unheard } = answer as { readonly unheard: readonly number[] };
  if (unheard.length === 0) return;
  const nodes = unheard.map((nodeId) => `node ${nodeId}`).join(", ");
  terminal.say(
    `Not confirmed by ${nodes}. A node that runs but is cut off decides as before until it hears the others.`,
  );
}
