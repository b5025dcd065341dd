// Commands that were held up between two nodes, as the controller's leader sees them.
//
// Their callers have heard "unknown", repeated them at another node, and gone on: a right that was taken since would come back.
// Promise: a security row or a topic's config is not set by a command that was sent before its last change. Left to others: a node
// that still waits sends its command anew (controller-route.ts).

import { isDeepStrictEqual } from "node:util";
import { refuse, type Refusal } from "../errors.ts";
import { RecencyMap } from "../recency-map.ts";
import type { Command } from "./commands.ts";

const changesMax = 1_000;
/** Their ids are not given again, so a removal undoes nothing. Else a thief could hold it off by renewing steadily. */
const neverAgain = /^(apiKeys|delegationTokens)\//;
const late = refuse("overloaded", "Another change came while this one was on its way");

export class LateCommands {
  #term = 0;
  /** By row or config: the last change that was proposed in this term. */
  readonly #changes = new RecencyMap<string, { readonly index: number; readonly value: unknown }>();
  /** Up to this log index anything may have changed. */
  #forgotten = 0;

  /** null: it undoes nothing. `seen`: the log index that its sender had applied. */
  refusal(
    command: Command,
    { term, seen, lastIndex }: Readonly<Record<"term" | "seen" | "lastIndex", number>>,
  ): Refusal | null {
    if (term !== this.#term) {
      this.#changes.clear();
      [this.#term, this.#forgotten] = [term, lastIndex];
    }
    const undoes = valuesOf(command).some(([key, value]) => {
      if (value === null && neverAgain.test(key)) return false;
      const last = this.#changes.get(key);
      if (last === undefined) return seen < this.#forgotten;
      return seen < last.index && !isDeepStrictEqual(last.value, value);
    });
    return undoes ? late : null;
  }

  proposed(command: Command, index: number): void {
    for (const [key, value] of valuesOf(command)) this.#changes.renew(key, { index, value });
    for (const [key, oldest] of this.#changes) {
      if (this.#changes.size <= changesMax) break;
      this.#forgotten = oldest.index;
      this.#changes.delete(key);
    }
  }
}

function valuesOf(command: Command): readonly (readonly [key: string, value: unknown])[] {
  if (command.kind === "changeSecurity")
    return command.changes.map(({ table, key, row }) => [`${table}/${key}`, row]);
  if (command.kind !== "alterConfigs") return [];
  const { topicId, changes } = command;
  return Object.entries(changes).map(([name, value]) => [`${topicId}/${name}`, value]);
}
