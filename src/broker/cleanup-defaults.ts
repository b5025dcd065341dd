// Defaults of topic configs are each node's own (--config). One node that was started without log.retention.hours=-1 would delete
// on every replica what it leads, and one with log.cleanup.policy=compact would thin out its copy.
//
// Promise: nothing is deleted by a default for which a member, when it was last heard, had another value. Not promised: a member
// that has been silent since this node's start has no say. Left to others: topics' own configs (retention.ts, compaction.ts).

import type { Controller } from "../cluster/controller.ts";
import { effective, type ConfigValues } from "../cluster/topic-settings.ts";
import { refusalOf } from "../errors.ts";
import type { Calls } from "../transport/calls.ts";
import type { World } from "../world.ts";
import type { Topic } from "./topics.ts";

const verb = "cleanup-defaults";
const askMsMax = 3_000;
/** Defaults change only with a restart, so one comparison serves many partitions. */
const freshMsMax = 10_000;

/** The configs by which each kind of cleanup removes records. */
const configsOf = {
  retention: ["cleanup.policy", "retention.ms", "retention.bytes"],
  compaction: ["cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms"],
} as const;
const names = [...new Set(Object.values(configsOf).flat())];

interface CleanupDefaultsParts {
  readonly world: World;
  readonly controller: Controller;
  readonly calls: Calls;
  readonly nodeId: number;
  readonly reachable: (nodeId: number) => boolean;
  readonly topicDefaults: ConfigValues;
}

/** Before the node is heard as a member: one that does not know the verb yet would pass for an older program. */
export function serveCleanupDefaults(calls: Calls, topicDefaults: ConfigValues): void {
  calls.serve(verb, async () => ({ head: cleanupValues(topicDefaults) }));
}

export class CleanupDefaults {
  readonly #parts: CleanupDefaultsParts;
  readonly #own: ConfigValues;
  /** By node id. Empty for an older program, which tells none. */
  readonly #heard = new Map<number, ConfigValues>();
  #comparison = { at: -Infinity, isValid: Promise.resolve(false) };

  constructor(parts: CleanupDefaultsParts) {
    this.#parts = parts;
    this.#own = cleanupValues(parts.topicDefaults);
  }

  /** Whether that cleanup of the topic goes by no default that members differ in. Never rejects. Cost: a call to each member,
   *  once in ten seconds. */
  async allow(cleanup: keyof typeof configsOf, { state }: Topic): Promise<boolean> {
    const used: string[] = configsOf[cleanup].filter((name) => !Object.hasOwn(state.configs, name));
    if (used.length === 0) return true;
    return (await this.#compare()) && !this.#differences().some(({ name }) => used.includes(name));
  }

  /** Asks again while there is a difference, so that its warning ends though nothing is due. Never rejects. */
  async refresh(): Promise<void> {
    if (this.#differences().length > 0) await this.#compare();
  }

  warnings(): readonly string[] {
    return this.#differences().map(
      ({ nodeId, name, value }) =>
        `the default of ${name} is "${this.#own[name]}" here and "${value}" on node ${nodeId}: nothing is deleted by it. Give all nodes the same --config`,
    );
  }

  #compare(): Promise<boolean> {
    const at = this.#parts.world.monotonic();
    if (at - this.#comparison.at >= freshMsMax) this.#comparison = { at, isValid: this.#askAll() };
    return this.#comparison.isValid;
  }

  /** False: members are connected, but none has answered yet. */
  async #askAll(): Promise<boolean> {
    const { controller, nodeId, reachable } = this.#parts;
    const others = [...controller.state.nodes.keys()].filter(
      (id) => id !== nodeId && reachable(id),
    );
    await Promise.all(others.map((other) => this.#ask(other)));
    return others.length === 0 || this.#heard.size > 0;
  }

  async #ask(to: number): Promise<void> {
    try {
      const { head } = await this.#parts.calls.call({ to, verb, head: null, timeoutMs: askMsMax });
      this.#heard.set(to, { ...(head as ConfigValues) });
    } catch (thrown) {
      if (refusalOf(thrown).code === "invalid_request") this.#heard.set(to, {});
    }
  }

  #differences(): readonly { nodeId: number; name: string; value: string }[] {
    const { nodes } = this.#parts.controller.state;
    return [...this.#heard]
      .filter(([nodeId]) => nodes.has(nodeId))
      .flatMap(([nodeId, values]) => names.map((name) => ({ nodeId, name, value: values[name] })))
      .filter(({ name, value }) => value !== undefined && value !== this.#own[name]);
  }
}

/** A list's order means nothing. */
function cleanupValues(topicDefaults: ConfigValues): ConfigValues {
  const valueOf = (name: string) => effective(name, {}, topicDefaults).split(",").sort().join();
  return Object.fromEntries(names.map((name) => [name, valueOf(name)]));
}
