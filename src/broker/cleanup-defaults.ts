// Defaults of topic configs are each node's own (--config). One node that was started without log.retention.hours=-1 would delete
// on every replica what it leads, and one with log.cleanup.policy=compact would thin out its copy.
//
// Promise: nothing is deleted by a default for which a member, when it was last heard, had another value, nor before each member
// that can be reached was heard. One that is down and has not answered since this node's start has no say.
// Offsets and transactional ids are forgotten by the longest time of any member: holding them for good would fill their coordinators.
// Left to others: topics' own configs (retention.ts, compaction.ts).

import type { BrokerSettings } from "../cluster/broker-settings.ts";
import type { Controller } from "../cluster/controller.ts";
import { effective, type ConfigValues } from "../cluster/topic-settings.ts";
import { refusalOf } from "../errors.ts";
import type { Levels } from "../levels.ts";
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

/** The settings by which a coordinator forgets for all, ms. */
const lifetimes = {
  "offsets.retention.minutes": ({ groups }: BrokerSettings) => groups.offsetsRetentionMs,
  "transactional.id.expiration.ms": ({ transactions }: BrokerSettings) =>
    transactions.idExpirationMs,
} as const;
export type Lifetime = keyof typeof lifetimes;

interface CleanupDefaultsParts {
  readonly world: World;
  readonly controller: Controller;
  readonly calls: Calls;
  readonly levels: Pick<Levels, "writes">;
  readonly nodeId: number;
  readonly reachable: (nodeId: number) => boolean;
  readonly settings: BrokerSettings;
}

export function serveCleanupDefaults(calls: Calls, settings: BrokerSettings): void {
  calls.serve(verb, async () => ({ head: cleanupValues(settings) }));
}

export class CleanupDefaults {
  readonly #parts: CleanupDefaultsParts;
  readonly #own: ConfigValues;
  /** By node id. Empty for an older program, which tells none. */
  readonly #heard = new Map<number, ConfigValues>();
  /** The last question to each node. */
  readonly #asked = new Map<number, { readonly at: number; readonly settled: Promise<void> }>();

  constructor(parts: CleanupDefaultsParts) {
    this.#parts = parts;
    this.#own = cleanupValues(parts.settings);
  }

  /** Asks the members that can be reached. Never rejects. Cost: a call to each, once in ten seconds. */
  async compare(): Promise<void> {
    const at = this.#parts.world.monotonic();
    const answers = this.#reached().map((to) => {
      const last = this.#asked.get(to);
      if (last !== undefined && at - last.at < freshMsMax) return last.settled;
      const settled = this.#ask(to);
      this.#asked.set(to, { at, settled });
      return settled;
    });
    await Promise.all(answers);
  }

  /** After compare(): whether that cleanup of the topic, as its configs are now, goes by no default that members may differ in. */
  allows(cleanup: keyof typeof configsOf, { state }: Pick<Topic, "state">): boolean {
    const used: string[] = configsOf[cleanup].filter((name) => !Object.hasOwn(state.configs, name));
    if (used.length === 0) return true;
    return this.#hasHeardAll() && !this.#differences().some(({ name }) => used.includes(name));
  }

  /** After compare(): each has answered since this node's start, also those that are down now. */
  knowsAllMembers(): boolean {
    const { controller, nodeId } = this.#parts;
    return controller.state.nodes.keys().every((id) => id === nodeId || this.#heard.has(id));
  }

  /** The longest that a member was last heard to have, ms; Infinity before each that can be reached was heard. Asks them anew, for
   *  the next time. */
  longestMs(lifetime: Lifetime): number {
    void this.compare();
    if (!this.#hasHeardAll()) return Infinity;
    const others = this.#differences().filter(({ name }) => name === lifetime);
    return Math.max(Number(this.#own[lifetime]), ...others.map(({ value }) => Number(value)));
  }

  warnings(): readonly string[] {
    return this.#differences().map(({ nodeId, name, value }) =>
      Object.hasOwn(lifetimes, name)
        ? `${name} amounts to ${this.#own[name]} ms here and ${value} ms on node ${nodeId}: the longest counts. Give all nodes the same --config`
        : `the default of ${name} is "${this.#own[name]}" here and "${value}" on node ${nodeId}: nothing is deleted by it. Give all nodes the same --config`,
    );
  }

  #hasHeardAll(): boolean {
    return this.#reached().every((nodeId) => this.#heard.has(nodeId));
  }

  #reached(): readonly number[] {
    const { controller, nodeId, reachable } = this.#parts;
    return [...controller.state.nodes.keys()].filter((id) => id !== nodeId && reachable(id));
  }

  async #ask(to: number): Promise<void> {
    try {
      const { head } = await this.#parts.calls.call({ to, verb, head: null, timeoutMs: askMsMax });
      this.#heard.set(to, { ...(head as ConfigValues) });
    } catch (thrown) {
      // A node that is starting does not know the verb either.
      const mayBeOlder = !this.#parts.levels.writes("cleanup defaults", 4);
      if (mayBeOlder && refusalOf(thrown).code === "invalid_request") this.#heard.set(to, {});
    }
  }

  #differences(): readonly { nodeId: number; name: string; value: string }[] {
    const { nodes } = this.#parts.controller.state;
    return [...this.#heard]
      .filter(([nodeId]) => nodes.has(nodeId))
      .flatMap(([nodeId, values]) =>
        Object.keys(this.#own).map((name) => ({ nodeId, name, value: values[name] })),
      )
      .filter(({ name, value }) => value !== undefined && value !== this.#own[name]);
  }
}

/** A list's order means nothing. */
function cleanupValues(settings: BrokerSettings): ConfigValues {
  const valueOf = (name: string) =>
    effective(name, {}, settings.topicDefaults).split(",").sort().join();
  return Object.fromEntries([
    ...names.map((name) => [name, valueOf(name)] as const),
    ...Object.entries(lifetimes).map(([name, msOf]) => [name, String(msOf(settings))] as const),
  ]);
}
