// Brings a mirror's topics in line with the source's, a step a round, at the node that leads the controller.
//
// Promise: a topic that fails does not stop the others, and the mirror's report says why. A deletion is never copied. Left to
// others: records (puller.ts), the steps between owners (ownership.ts).

import { isMirrored, isMirroredConfig } from "../cluster/topic-owner.ts";
import { effective } from "../cluster/topic-settings.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault, refusalOf, granted } from "../errors.ts";
import { copyClients } from "./clients.ts";
import { sampleBefore, sourceHasLost } from "./divergence.ts";
import { isSameTakeover, lagOf } from "./history.ts";
import { askRelease, createCopy, follow, takeOver, type Link } from "./ownership.ts";
import type { SourceTopic } from "./protocol.ts";
import { unsealed } from "./remote.ts";
import {
  changeOwner,
  changeRows,
  clusterIdOf,
  endsOf,
  mapBounded,
  ownerOf,
  topicsOf,
} from "./site.ts";
import { matcherOf } from "./source.ts";
import { mirrorTable, reportTable, type Problem } from "./tables.ts";

const everyMs = { round: 1_000, roundOfSwitch: 100, clients: 5_000, report: 60_000 } as const;
const near = { offsets: 1_000, rounds: 10 } as const;
const problemsMax = 20;
/** They leave room for those of topics. */
const groupProblemsMax = 10;

/** A topic that follows the source. `isReleased`: the source has given it up, and all of it is here. */
interface Copy {
  readonly topic: TopicState;
  readonly ends: readonly number[];
  readonly sourceEnds: SourceTopic["ends"];
  /** The source's ends of this round or an earlier one, kept until the copy is that far. */
  readonly goal: SourceTopic["ends"];
  readonly isReleased: boolean;
}

export class Supervisor {
  readonly #link: Link;
  readonly #matches: (name: string) => boolean;
  /** Of this round. */
  #problems: Problem[] = [];
  /** Where the source's logs ended at a time, until the copies are that far. */
  #goal: { readonly at: number; readonly topics: readonly SourceTopic[] } | null = null;
  /** Of the round before, so the source must have all that they had. */
  #copies: ReadonlyMap<string, Copy> = new Map();
  #completeAt = 0;
  #clientsDue = -Infinity;
  /** Why groups were left out when clients were last copied. */
  #groupProblems: readonly string[] = [];

  constructor(link: Link) {
    this.#link = link;
    this.#matches = matcherOf(link.mirror.topics);
  }

  /** Resolves to the pause before the next one, ms. */
  async round(): Promise<number> {
    const link = this.#link;
    if (!link.broker.controller.leads) return everyMs.round;
    this.#problems = [];
    const wanted = topicsOf(link, link.mirror.name).filter(({ owner }) => owner!.wanted !== null);
    for (const topic of wanted)
      if (topic.owner!.wanted === "promote")
        await this.#attempt(topic.name, () => takeOver(link, topic));
    await this.#attempt(null, () => this.#followSource());
    await this.#report();
    return wanted.length > 0 && this.#problems.length === 0 ? everyMs.roundOfSwitch : everyMs.round;
  }

  async #followSource(): Promise<void> {
    const link = this.#link;
    const { mirror, remote, world } = link;
    const at = world.now();
    const told = await remote.ask("describe", { topics: mirror.topics });
    const topics = told.topics.filter(
      ({ name, history }) => this.#matches(name) && history.length > 0,
    );
    const copies = new Map<string, Copy>();
    await mapBounded(topics, (source) =>
      this.#attempt(source.name, async () => {
        const copy = await this.#step({ ...source, configs: source.configs.filter(isCopied) });
        if (copy) copies.set(source.name, copy);
      }),
    );
    this.#copies = copies;
    const names = new Set(topics.map(({ name }) => name));
    for (const topic of topicsOf(link, mirror.name))
      if (isMirrored(topic) && !names.has(topic.name))
        this.#problems.push({
          topic: topic.name,
          detail: "The source has deleted it, or no longer lets the mirror read it",
        });
    this.#noteProgress({ at, topics }, copies);
    const released = [...copies.values()].filter(({ isReleased }) => isReleased);
    await this.#copyClients(copies);
    await mapBounded(released, ({ topic }) =>
      this.#attempt(topic.name, () => takeOver(link, topic)),
    );
    if (mirror.back === null) return;
    const from = unsealed(link, mirror.back);
    await remote.ask("link", {
      clusterId: clusterIdOf(link),
      mirror: { name: mirror.name, topics: mirror.topics, acls: mirror.acls, from },
    });
    await changeRows(link, [mirrorTable.replace(mirror.name, mirror, { ...mirror, back: null })]);
  }

  /** When it is due, and before each takeover. */
  async #copyClients(copies: ReadonlyMap<string, Copy>): Promise<void> {
    const { mirror, remote, world } = this.#link;
    if (copies.size === 0) return;
    const isLast = copies.values().some(({ isReleased }) => isReleased);
    if (isLast || world.monotonic() >= this.#clientsDue) {
      const told = await remote.ask("clients", { topics: mirror.topics });
      this.#groupProblems = await copyClients(this.#link, copies, told);
      this.#clientsDue = world.monotonic() + everyMs.clients;
    }
    for (const detail of this.#groupProblems.slice(0, groupProblemsMax))
      this.#problems.push({ topic: null, detail });
  }

  async #step(source: SourceTopic): Promise<Copy | void> {
    const link = this.#link;
    const topic = link.broker.controller.state.topic(source.name);
    const last = source.history.at(-1)!;
    // What this cluster owned and has deleted does not come back from its own mirror.
    if (topic === null)
      return last.clusterId === clusterIdOf(link) ? undefined : await createCopy(link, source);
    const owner = ownerOf(link, topic);
    if (owner.originId !== source.originId)
      throw conflict(
        isMirrored(topic) && owner.mirror === link.mirror.name
          ? "The source has made it anew, so this may be the last copy of the old records. Save them, then delete it here to mirror the new one"
          : "Another topic of that name is here. Delete it to mirror the source's",
      );
    // Who may only read a topic of this cluster must not get it by claiming a takeover.
    if (topic.owner === undefined || owner.wanted === "promote") return;
    if (owner.mirror !== link.mirror.name) {
      if (link.security.rows(mirrorTable).has(owner.mirror)) return;
      return void (await changeOwner(link, topic, { mirror: link.mirror.name }));
    }
    if (last.epoch < owner.epoch) {
      if (owner.other === null && source.other === null) await askRelease(link, topic, owner.epoch);
      return;
    }
    if (isSameTakeover(last, owner.history.at(-1)!))
      return owner.other === null ? undefined : await this.#keepUp(topic, source);
    if (last.epoch === owner.history.at(-1)!.epoch)
      throw conflict(`Two clusters were promoted in epoch ${last.epoch}. Delete the topic in one`);
    // Only a release, which needs alter on this cluster, ends the writes here.
    if (owner.other === null)
      throw conflict(
        "Both clusters take writes: the source was promoted, and has not reached this one",
      );
    await follow(link, topic, source);
  }

  async #keepUp(topic: TopicState, source: SourceTopic): Promise<Copy | void> {
    const link = this.#link;
    const { name, assignments } = topic;
    const { revision: ownerRevision, wanted, epoch } = topic.owner!;
    const { admin, topics } = link.broker.forMirrors;
    const theirs = Object.fromEntries(source.configs);
    const changes: Record<string, string | null> = {};
    for (const config of topics.describeConfigs(topic.configs)) {
      const value = effective(config.name, theirs, {});
      if (config.value === value || !isMirroredConfig(config.name)) continue;
      if (isCopied([config.name, value])) changes[config.name] = value;
      else if (config.source === "topic") changes[config.name] = null;
    }
    if (Object.keys(changes).length > 0)
      granted(await admin.alterConfigs(name, changes, { ownerRevision }));
    if (source.partitions > assignments.length)
      return void granted(await admin.addPartitions(name, source.partitions, { ownerRevision }));
    const known = this.#copies.get(name);
    const before = known?.topic.topicId === topic.topicId ? known : undefined;
    const ends = await endsOf(link, name);
    if (ends === null) throw conflict("A partition has no leader here");
    // However little is left, nobody could write for as long as it does not come.
    const isMoving = hasReachedGoal(source, ends, before);
    const goal = isMoving ? source.ends : (before?.goal ?? source.ends);
    const isReady = wanted === "switch" && isMoving && isNear(source, ends, before);
    const isSuspect = (isReady && source.other === null) || isStalled(ends, before);
    const hasLost = isShorter(source, before) || (isSuspect && (await this.#differs(name, ends)));
    if (hasLost) this.#problems.push({ topic: name, detail: sourceHasLost });
    const isDue = !hasLost && (isReady || (wanted === "switch" && source.other !== null));
    const final = isDue ? await askRelease(link, topic, epoch + 1) : null;
    // Configs and partitions are final only in a description that was made behind the release.
    const isReleased =
      final !== null && source.other !== null && lagOf(ends, { ends: final }) === 0;
    return { topic, ends, sourceEnds: source.ends, goal, isReleased };
  }

  async #differs(topic: string, ends: readonly number[]): Promise<boolean> {
    const samples = await mapBounded([...ends.entries()], ([partition, end]) =>
      sampleBefore(this.#link, { topic, partition }, end),
    );
    return (await this.#link.remote.ask("compare", { topic, samples })).differs;
  }

  #noteProgress(
    now: { at: number; topics: readonly SourceTopic[] },
    copies: ReadonlyMap<string, Copy>,
  ): void {
    if (copies.size === 0) return;
    const held = new Set(
      topicsOf(this.#link, this.#link.mirror.name)
        .filter(isMirrored)
        .map(({ name }) => name),
    );
    const isReached = ({ name, ends }: SourceTopic): boolean =>
      !held.has(name) || (ends !== null && lagOf(copies.get(name)?.ends ?? [], { ends }) === 0);
    const reached = [now, this.#goal].find((goal) => goal?.topics.every(isReached));
    if (reached) [this.#completeAt, this.#goal] = [reached.at, null];
    if (now.topics.every(({ ends }) => ends !== null)) this.#goal ??= now;
  }

  /** Written when the problems change, as at the source's death, and else once a minute. */
  async #report(): Promise<void> {
    const { security, mirror, warn } = this.#link;
    const before = security.rows(reportTable).get(mirror.name) ?? {
      completeAt: null,
      problems: [],
    };
    const problems = this.#problems
      .sort((a, b) => (a.topic ?? "").localeCompare(b.topic ?? ""))
      .slice(0, problemsMax);
    const isNews = JSON.stringify(problems) !== JSON.stringify(before.problems);
    if (!isNews && this.#completeAt < (before.completeAt ?? 0) + everyMs.report) return;
    const completeAt = Math.max(this.#completeAt, before.completeAt ?? 0) || null;
    const unchanged = mirrorTable.replace(mirror.name, mirror, mirror);
    await changeRows(this.#link, [
      unchanged,
      reportTable.put(mirror.name, { completeAt, problems }),
    ]);
    if (isNews && problems.length > 0)
      warn("A mirror has a problem", { mirror: mirror.name, ...problems[0] });
  }

  async #attempt(topic: string | null, step: () => Promise<void>): Promise<void> {
    await step().catch((thrown) =>
      this.#problems.push({ topic, detail: refusalOf(thrown).detail }),
    );
  }
}

const isShorter = ({ ends }: SourceTopic, before?: Copy): boolean =>
  ends !== null && before !== undefined && lagOf(ends, before) > 0;

/** A partition got nothing for a round, though the source had more before it. */
const isStalled = (ends: readonly number[], before?: Copy): boolean =>
  ends.some((end, at) => end === before?.ends[at] && end < (before.sourceEnds?.[at] ?? 0));

/** Records that the source has lost since are not waited for. */
const hasReachedGoal = (source: SourceTopic, ends: readonly number[], before?: Copy): boolean =>
  before?.goal?.every((end, at) => ends[at] >= Math.min(end, source.ends?.[at] ?? end)) ?? false;

/** Writers wait while the rest is copied, so it must be small, or take some seconds at the pace of the last round. */
function isNear({ ends: theirs }: SourceTopic, ends: readonly number[], before?: Copy): boolean {
  const pace = lagOf(before?.ends ?? ends, { ends });
  return (
    theirs !== null && lagOf(ends, { ends: theirs }) <= Math.max(near.offsets, near.rounds * pace)
  );
}

/** A source that allows all regions does not lift this cluster's default. */
const isCopied = ([name, value]: readonly [string, string]): boolean =>
  isMirroredConfig(name) && !(name === "placement.only" && value === "all");

const conflict = (detail: string): Fault => new Fault("policy_violation", detail);
