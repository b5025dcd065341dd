// What this node remembers of share groups, so that a lease asks no coordinator: their configs, and which topics they have
// begun.
//
// Promise: a change is told to every node that can be reached; the others learn of it within seconds, or at their next lease.
// While a coordinator is away, what is remembered goes on.

import { codes, granted, refusalOf, type Refusal } from "../../errors.ts";
import type { ShareConfigs } from "../../groups/share/share-configs.ts";
import { RecencyMap } from "../../recency-map.ts";
import { within } from "../../world.ts";
import type { CoordinatorsParts } from "../coordinators.ts";
import type { GroupVerbs } from "../groups.ts";
import type { Offsets } from "../offsets.ts";
import type { Topic } from "../topics.ts";
import type { LeaseRequest } from "../shares.ts";
import { askState, begunTopics } from "./saved-state.ts";

/** Configs are asked for again when they are so old, ms. */
const freshMs = 10_000;
/** The first lease after a pause waits so long for them, ms: it may have been a day, and a change was missed. */
const refreshMs = 1_000;
/** Beyond it the oldest are forgotten. */
const groupsMax = 50_000;

export interface KnownParts extends CoordinatorsParts {
  readonly groups: GroupVerbs;
  readonly offsets: Offsets;
}

/** Beyond every log, so the leader that first opens the share partition puts its end there. */
export const endAtFirstLease = Number.MAX_SAFE_INTEGER;

/** "latestOfOnline": offline partitions are not waited for. */
type Start = NonNullable<ShareConfigs["from"]> | "latestOfOnline";

type Beginning = Pick<ShareConfigs, "isolation"> & { readonly from: Start };

interface Known {
  configs: Promise<ShareConfigs | Refusal>;
  /** Monotonic, ms. */
  askedAt: number;
  /** By topic id. */
  readonly begun: Map<string, Promise<Refusal | null>>;
}

export class KnownGroups {
  readonly #parts: KnownParts;
  readonly #groups = new RecencyMap<string, Known>();

  constructor(parts: KnownParts) {
    this.#parts = parts;
  }

  /** The group's configs, once it is there and has begun the topics. `from`: in place of its config. */
  async use(
    groupId: string,
    topics: Iterable<Topic>,
    from?: LeaseRequest["from"],
  ): Promise<ShareConfigs | Refusal> {
    const known = this.#known(groupId);
    const configs = await known.configs;
    if ("ok" in configs) {
      if (this.#groups.get(groupId) === known) this.forget(groupId);
      return configs;
    }
    const beginning = Array.from(topics, async (topic) => {
      const { topicId } = topic.state;
      const begun =
        known.begun.get(topicId) ??
        this.#begin(groupId, topic, { ...configs, from: startOf(from, configs) });
      known.begun.set(topicId, begun);
      const refusal = await begun;
      if (refusal !== null) known.begun.delete(topicId);
      return refusal;
    });
    return (await Promise.all(beginning)).find((refusal) => refusal !== null) ?? configs;
  }

  forget(groupId: string): void {
    this.#groups.delete(groupId);
  }

  #known(groupId: string): Known {
    const askedAt = this.#parts.world.monotonic();
    const known = this.#groups.get(groupId);
    if (known === undefined) {
      const made = { configs: this.#configs(groupId), askedAt, begun: new Map() };
      this.#groups.set(groupId, made);
      this.#groups.keepNewest(groupsMax);
      return made;
    }
    const ageMs = askedAt - known.askedAt;
    if (ageMs < freshMs) return known;
    known.askedAt = askedAt;
    const [former, fresh] = [known.configs, this.#refresh(groupId, known)];
    if (ageMs >= 2 * freshMs)
      known.configs = within(this.#parts.world, refreshMs, fresh).then((got) => got ?? former);
    return known;
  }

  /** null: the coordinator is away. */
  async #refresh(groupId: string, known: Known): Promise<ShareConfigs | Refusal | null> {
    const configs = await this.#configs(groupId);
    if ("ok" in configs && codes[configs.code].retryable) return null;
    known.configs = Promise.resolve(configs);
    return configs;
  }

  async #configs(groupId: string): Promise<ShareConfigs | Refusal> {
    const request = { kind: "useShareGroup", groupId } as const;
    const used = await this.#parts.groups.ask(request, { where: "anywhere" });
    return used.ok ? used.configs : used;
  }

  /** In all partitions at once: with "latest", what is written behind the first lease is not missed in any of them. */
  async #begin(groupId: string, topic: Topic, beginning: Beginning) {
    const { topicId } = topic.state;
    try {
      if ((await begunTopics(this.#parts, groupId)).has(topicId)) return null;
      const startOffsets = await this.startOffsets(topic, beginning);
      granted(await askState(this.#parts, { kind: "begin", groupId, topicId, startOffsets }));
      return null;
    } catch (thrown) {
      return refusalOf(thrown);
    }
  }

  /** Throws where a partition's leader does not tell. */
  async startOffsets({ name, partitions: length }: Topic, beginning: Beginning) {
    const { offsets, world } = this.#parts;
    const { from } = beginning;
    // From the high watermark, a committed reader would get only the rest of a transaction that is open.
    const isolation = typeof from === "string" ? beginning.isolation : "uncommitted";
    const at = async (spec: "latest" | { readonly timestamp: number }) => {
      const wanted = Array.from({ length }, (_, partition) => ({
        topic: name,
        partition,
        at: spec,
      }));
      const skipsOffline = from === "latestOfOnline";
      const found = await offsets.list(wanted, { isolation, skipsOffline });
      return found.map((one) => {
        const isSkipped = skipsOffline && !one.ok && offsets.isOffline(name, one.partition);
        return isSkipped ? endAtFirstLease : granted(one).offset;
      });
    };
    if (from === "earliest") return Array.from({ length }, () => 0);
    const ends = await at("latest");
    if (typeof from === "string") return ends;
    const firsts = await at({ timestamp: Math.max(0, world.now() - from) });
    return firsts.map((offset, partition) => (offset < 0 ? ends[partition] : offset));
  }
}

/** Kafka's consumers ask for no start. They would hear of no refusal, and miss what the other partitions get meanwhile. */
function startOf(asked: LeaseRequest["from"], { from }: ShareConfigs): Start {
  if (asked === "earliestUnlessSet") return from ?? "earliest";
  return asked ?? (from === undefined || from === "latest" ? "latestOfOnline" : from);
}
