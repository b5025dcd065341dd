// Changes of topics' configs and owners, as the controller's leader sees them.
//
// Promise: a change that names the configs it was made from is applied to those, or not proposed. The state cannot see to that:
// an older program would apply what a newer one refuses. Left to others: making the change anew (broker/topic-admin.ts).

import { isDeepStrictEqual } from "node:util";
import { refuse, type Refusal } from "../errors.ts";
import type { ClusterState } from "./cluster-state.ts";
import type { Command } from "./commands.ts";
import { isMirroredConfig, refuseMirrored } from "./topic-owner.ts";
import type { TopicState } from "./topic-state.ts";

const overtaken = refuse(
  "precondition_failed",
  "Cannot change the topic: another change was faster",
  {
    members: { overtaken: true },
  },
);

export class ConfigTurns {
  /** By topic id: the last change that is proposed, and neither applied nor lost yet. */
  readonly #proposed = new Map<string, unknown>();

  /** Proposes the command at once or never. It is refused only when the faster one is over, so that the next try sees that. */
  async next<T>(
    command: Command,
    state: ClusterState,
    propose: () => Promise<T> | T,
  ): Promise<T | Refusal> {
    if (command.kind !== "alterConfigs" && command.kind !== "setTopicOwner") return await propose();
    const { topicId, expected } = command;
    const [faster, topic] = [this.#proposed.get(topicId), state.topicById(topicId)];
    if (expected && (faster !== undefined || !isDeepStrictEqual(topic?.configs, expected))) {
      await faster;
      return overtaken;
    }
    const late = command.kind === "alterConfigs" && topic && refuseLate(command, topic);
    if (late) return late;
    const own = propose();
    this.#proposed.set(topicId, own);
    try {
      return await own;
    } finally {
      if (this.#proposed.get(topicId) === own) this.#proposed.delete(topicId);
    }
  }
}

/** A switch may have overtaken it. The new owner would never hear of the change, and its mirror here would undo it. */
function refuseLate(
  { changes, ownerRevision }: Command & { kind: "alterConfigs" },
  topic: TopicState,
): Refusal | null {
  const copied = Object.keys(changes)
    .filter(isMirroredConfig)
    .find((name) => changes[name] !== (topic.configs[name] ?? null));
  return !ownerRevision && copied ? refuseMirrored(topic, `set ${copied} of`) : null;
}
