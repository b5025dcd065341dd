// Brings a mirror's topics in line with the source's, a step a round, at the node that leads the controller.
//
// Promise: a topic that fails does not stop the others, and the mirror's report says why. A deletion is never copied. Left to
// others: records (puller.ts), the steps between owners (ownership.ts).

import { isBeingRestored, isMirrored, isMirroredConfig } from "../cluster/topic-owner.ts";
import { effective } from "../cluster/topic-settings.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault, refusalOf, granted } from "../errors.ts";
import { aclsHidden, copyAcls, revocableGrants } from "./acls.ts";
import { askClients, copyClients, type CopiedClients } from "./clients.ts";
import { copyHasJumped, hasJumped, lacks, sampleBefore, sourceHasLost } from "./divergence.ts";
import { adviceFor, type Footholds, type Here } from "./groups.ts";
import { isSameTakeover, lagOf } from "./history.ts";
import { askRelease, createCopy, follow, takeOver, type Link } from "./ownership.ts";
import type { SourceTopic } from "./protocol.ts";
import { unsealed } from "./remote.ts";
import {
  changeOwner,
  changeRows,
  clusterIdOf,
  endsIfOnline,
  mapBounded,
  ownerOf,
  topicsOf,
} from "./site.ts";
import { matcherOf } from "./source.ts";
import { stallOf } from "./stalls.ts";
import { aheadOf } from "./status.ts";
import { mirrorTable, reportTable, type Ahead, type Problem } from "./tables.ts";

const everyMs = { round: 1_000, roundOfSwitch: 100, clients: 5_000, report: 60_000 } as const;
const near = { offsets: 1_000, rounds: 10 } as const;
const problemsMax = 20;
/** They leave room for those of topics. */
const groupProblemsMax = 10;
/** As JSON: the report is part of one entry. */
const aheadCharsMax = 256 * 1_024;
const leftOut = "The source has deleted it, or no longer lets the mirror read it";
const takeoverLost =
  "No cluster takes writes: this one has lost its takeover, as by a recovery. Promote here once the lag is 0";
const switchLost =
  "No cluster takes writes: the source has given it up to this one, which has lost that switch, as by deleting its copy. Switch again";

/** A topic that follows the source. */
interface Copy {
  readonly topic: TopicState;
  readonly ends: readonly number[];
  readonly sourceConfigs: SourceTopic["configs"];
  readonly sourceEnds: SourceTopic["ends"];
  /** The source's ends of this round or an earlier one, kept until the copy is that far. */
  readonly goal: SourceTopic["ends"];
  /** One side has lost records, so `ends` do not tell what is here. */
  readonly hasLost: boolean;
  /** A step of a switch is next, and groups must be in their places for it. */
  readonly isDue: boolean;
  /** The source has given it up, and all of it is here: that step is the takeover, not the release. */
  readonly isReleased: boolean;
}

export class Supervisor {
  readonly #link: Link;
  readonly #matches: (name: string) => boolean;
  /** Of this round. */
  #problems: Problem[] = [];
  /** Of this round too: copies that the source has left out. They pile up, so the report names them last. */
  #missing: readonly string[] = [];
  /** Where the source's logs ended at a time, until the copies are that far. */
  #goal: { readonly at: number; readonly topics: readonly SourceTopic[] } | null = null;
  /** Of the round before, so the source must have all that they had. */
  #copies: ReadonlyMap<string, Copy> = new Map();
  /** Names that the source has left out though the key may read them. */
  #deleted = new Set<string>();
  /** 0: as the report says. null: a copy has begun anew since, so that holds no more. */
  #completeAt: number | null = 0;
  /** Of the mirror's topics at the last look; null: there was none since this node leads. */
  #topicIds: ReadonlySet<string> | null = null;
  #clientsDue = -Infinity;
  #aclsDue = -Infinity;
  /** When they were last copied; null: not since this node leads. */
  #clients: CopiedClients | null = null;
  readonly #footholds: Footholds = new Map();

  constructor(link: Link) {
    this.#link = link;
    this.#matches = matcherOf(link.mirror.topics);
  }

  /** Resolves to the pause before the next one, ms. */
  async round(): Promise<number> {
    const link = this.#link;
    if (!link.broker.controller.leads) {
      [this.#clients, this.#clientsDue] = [null, -Infinity];
      this.#footholds.clear();
      // Beside old ends, a copy that stands still would seem to move.
      this.#copies = new Map();
      [this.#completeAt, this.#topicIds] = [0, null];
      return everyMs.round;
    }
    [this.#problems, this.#missing] = [[], []];
    const wanted = topicsOf(link, link.mirror.name).filter(({ owner }) => owner!.wanted !== null);
    if (wanted.length === 0) this.#footholds.clear();
    const promoted = wanted.filter(({ owner }) => owner!.wanted === "promote");
    await mapBounded(promoted, (topic) => this.#attempt(topic.name, () => takeOver(link, topic)));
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
    // To have everything is to have what waits behind an open transaction too.
    const written = topics.map((one) => ({ ...one, ends: one.highWatermarks ?? one.ends }));
    const copies = new Map<string, Copy>();
    this.#noteNewCopies(written);
    await mapBounded(topics, (source) =>
      this.#attempt(source.name, async () => {
        const copy = await this.#step(source);
        if (copy) copies.set(source.name, copy);
      }),
    );
    this.#copies = copies;
    this.#noteNewCopies(written);
    const names = new Set(topics.map(({ name }) => name));
    this.#missing = topicsOf(link, mirror.name)
      .filter((topic) => isMirrored(topic) && !names.has(topic.name))
      .map(({ name }) => name);
    if (await this.#areDeleted(this.#missing)) this.#noteProgress({ at, topics: written }, copies);
    await this.#copyClients(copies);
    const due = [...copies.values()].filter(({ isDue }) => isDue && this.#clients?.isWhole);
    // Whoever sees a topic owned here must also see which groups were left ahead.
    const isLast = due.some(({ isReleased }) => isReleased);
    if (isLast && !isNoted(this.#ahead(), aheadOf(link, mirror.name))) await this.#report();
    await mapBounded(due, (copy) => this.#attempt(copy.topic.name, () => this.#switch(copy)));
    if (copies.size === 0) await this.#attempt(null, () => this.#copyAclsAlone());
    if (mirror.back === null) return;
    const from = unsealed(link, mirror.back);
    await remote.ask("link", {
      clusterId: clusterIdOf(link),
      mirror: { name: mirror.name, topics: mirror.topics, acls: mirror.acls, from },
      needed: [],
    });
    await changeRows(link, [mirrorTable.replace(mirror.name, mirror, { ...mirror, back: null })]);
  }

  /** The goal goes too: it may lack the topic, though its records are older, if the key had no right to read it. */
  #noteNewCopies(sources: readonly SourceTopic[]): void {
    const here = topicsOf(this.#link, this.#link.mirror.name);
    const isNew = ({ topicId }: TopicState) => this.#topicIds?.has(topicId) === false;
    const names = new Set(here.filter(isNew).map(({ name }) => name));
    this.#topicIds = new Set(here.map(({ topicId }) => topicId));
    if (sources.some(({ name, ends }) => names.has(name) && (ends?.some((end) => end > 0) ?? true)))
      [this.#completeAt, this.#goal] = [null, null];
  }

  /** Of topics that the source has left out. One that the key may not read goes on taking records there. */
  async #areDeleted(missing: readonly string[]): Promise<boolean> {
    this.#deleted = this.#deleted.intersection(new Set(missing));
    for (const topic of missing) {
      if (this.#deleted.has(topic)) continue;
      // With nothing to compare, the source only checks the right.
      const asked = this.#link.remote.ask("compare", { topic, samples: [], ends: [] });
      if ((await asked.catch(() => null)) === null) return false;
      this.#deleted.add(topic);
    }
    return true;
  }

  async #copyAclsAlone(): Promise<void> {
    const { mirror, remote, world } = this.#link;
    if (!mirror.acls || world.monotonic() < this.#aclsDue) return;
    if (revocableGrants(this.#link).size > 0) {
      // ACLs come with the last page of groups.
      const { acls } = await remote.ask("clients", { topics: "", from: "\uffff", takesPart: true });
      if (acls === null) throw conflict(aclsHidden);
      await copyAcls(this.#link, acls, { topics: [], groupIds: [] });
    }
    this.#aclsDue = world.monotonic() + everyMs.clients;
  }

  /** When it is due, and before each step of a switch. */
  async #copyClients(copies: ReadonlyMap<string, Copy>): Promise<void> {
    const { mirror, remote, world } = this.#link;
    if (copies.size === 0) return;
    const awaitsMarkers = copies.values().some(({ isDue }) => isDue);
    if (awaitsMarkers || world.monotonic() >= this.#clientsDue) {
      const told = await askClients(remote, {
        topics: mirror.topics,
        awaitsMarkers,
        takesPart: true,
      });
      const doubts = new Map<string, string>();
      const areSameLogs = this.#comparer(copies, doubts);
      const here = { copies, footholds: this.#footholds, areSameLogs };
      const copied = await copyClients(this.#link, here, told);
      const { ahead, groupIds, isWhole } = copied;
      // What is known of a topic or a group that has failed in this round still holds.
      const kept = this.#ahead().filter(
        ({ topic, groupId }) => !copies.has(topic) || !(isWhole || groupIds.has(groupId)),
      );
      const noted = ahead.map((one): Ahead => {
        const { topic, isReleased } = copies.get(one.topic)!;
        return isReleased && isWhole ? { ...one, leftIn: topic.owner!.epoch + 1 } : one;
      });
      const held = Array.from(
        doubts,
        ([topic, why]) => `Groups are not moved on in ${topic}. ${why}`,
      );
      const problems = [...copied.problems, ...held.sort()];
      this.#clients = { ...copied, problems, ahead: [...noted, ...kept] };
      this.#clientsDue = world.monotonic() + everyMs.clients;
    }
    for (const detail of this.#clients?.problems.slice(0, groupProblemsMax) ?? [])
      this.#problems.push({ topic: null, detail });
  }

  /** Not by `hasLost`: a group may have read on at the source before that is known. Each partition is compared once for all groups.
   *  `doubts` gets why a topic's logs are not taken for the same. */
  #comparer(copies: ReadonlyMap<string, Copy>, doubts: Map<string, string>): Here["areSameLogs"] {
    const differing = new Map<string, Promise<boolean>>();
    return async (topic, partitions) => {
      const fresh = new Set(partitions.filter((one) => !differing.has(`${topic}/${one}`)));
      if (fresh.size > 0) {
        const ends = copies.get(topic)!.ends.map((end, at) => (fresh.has(at) ? end : 0));
        const doubt = (why: string): true => {
          doubts.set(topic, why);
          return true;
        };
        const differs = this.#differs(topic, ends).then(
          (found) => found && doubt(sourceHasLost),
          (thrown) => doubt(refusalOf(thrown).detail),
        );
        for (const one of fresh) differing.set(`${topic}/${one}`, differs);
      }
      const found = await Promise.all(partitions.map((one) => differing.get(`${topic}/${one}`)!));
      return !found.includes(true);
    };
  }

  /** Groups are put in their places before the release, so that one which cannot be holds up the switch, and not the writers.
   *  Behind it none is waited for: a group can be reset later, while a write that is refused may never come again. */
  async #switch({ topic, sourceConfigs, isReleased }: Copy): Promise<void> {
    const link = this.#link;
    const ahead = this.#ahead().filter((one) => one.topic === topic.name);
    if (isReleased) {
      if (ahead.length > 0)
        link.warn("Groups may skip records after a switch", { groupsAhead: ahead });
      await takeOver(link, topic);
    } else if (ahead.length > 0)
      throw conflict(`The switch waits: ${adviceFor(ahead.map(({ groupId }) => groupId))}`);
    else await askRelease(link, topic, { epoch: topic.owner!.epoch + 1, configs: sourceConfigs });
  }

  #ahead(): Ahead[] {
    return aheadOf(this.#link, this.#link.mirror.name, this.#clients?.ahead);
  }

  async #step(source: SourceTopic): Promise<Copy | void> {
    const link = this.#link;
    const topic = link.broker.controller.state.topic(source.name);
    const last = source.history.at(-1)!;
    const copied = { ...source, configs: source.configs.filter(isCopied) };
    // What this cluster owned and has deleted does not come back from its own mirror, nor does a successor have to make way.
    const wasOwn = last.clusterId === clusterIdOf(link);
    if (topic === null) return wasOwn ? undefined : await createCopy(link, copied);
    const owner = ownerOf(link, topic);
    if (wasOwn && owner.originId !== source.originId && !isMirrored(topic)) return;
    if (owner.originId !== source.originId || isBeingRestored(topic))
      throw conflict(
        isMirrored(topic) && owner.mirror === link.mirror.name
          ? "The source has made it anew, so this may be the last copy of the old records. Save them, then delete it here to mirror the new one"
          : "Another topic of that name is here, with records of its own. Save them, then delete it to mirror the source's",
      );
    // Who may only read a topic of this cluster must not get it by claiming a takeover.
    if (topic.owner === undefined) return;
    if (owner.mirror !== link.mirror.name) {
      if (link.security.rows(mirrorTable).has(owner.mirror)) return;
      return void (await changeOwner(link, topic, { mirror: link.mirror.name }));
    }
    if (owner.wanted === "promote") return;
    if (last.epoch < owner.epoch) {
      if (owner.other === null && source.other === null)
        await askRelease(link, topic, { epoch: owner.epoch });
      return;
    }
    if (wasOwn && owner.other !== null)
      this.#problems.push({ topic: topic.name, detail: takeoverLost });
    else if (source.other?.clusterId === clusterIdOf(link) && isMirrored(topic) && !owner.wanted)
      this.#problems.push({ topic: topic.name, detail: switchLost });
    if (isSameTakeover(last, owner.history.at(-1)!))
      return owner.other === null ? undefined : await this.#keepUp(topic, source);
    if (last.epoch === owner.history.at(-1)!.epoch)
      throw conflict(
        `Two clusters were promoted in epoch ${last.epoch}. Each may have records that the other lacks: save the topic in one, then delete it there`,
      );
    // Only a release, which needs alter on this cluster, ends the writes here.
    if (owner.other === null)
      throw conflict(
        "Both clusters take writes: the source was promoted, and has not reached this one",
      );
    await follow(link, topic, copied);
  }

  async #keepUp(topic: TopicState, source: SourceTopic): Promise<Copy | void> {
    const link = this.#link;
    const { name, assignments } = topic;
    const { revision: ownerRevision, wanted, epoch } = topic.owner!;
    const { admin, topics } = link.broker.internals;
    const theirs = Object.fromEntries(source.configs.filter(isCopied));
    const changes: Record<string, string | null> = {};
    for (const config of topics.describeConfigs(topic.configs)) {
      const value = effective(config.name, theirs, {});
      if (config.value === value || !isMirroredConfig(config.name)) continue;
      if (isCopied([config.name, value])) changes[config.name] = value;
      else if (config.source === "topic") changes[config.name] = null;
    }
    const altered =
      Object.keys(changes).length > 0 &&
      (await admin.alterConfigs(name, changes, { ownerRevision }));
    // They may not fit this cluster's tier. Partitions and groups must come all the same: only a switch waits.
    const refused = altered && "ok" in altered ? altered.detail : null;
    const maySwitch = wanted === "switch" && refused === null;
    if (source.partitions > assignments.length)
      return void granted(await admin.addPartitions(name, source.partitions, { ownerRevision }));
    const known = this.#copies.get(name);
    const before = known?.topic.topicId === topic.topicId ? known : undefined;
    const ends = await endsIfOnline(link, name);
    if (ends === null) throw conflict("A partition has no leader here");
    // However little is left, nobody could write for as long as it does not come.
    const isMoving = hasReachedGoal(source, ends, before);
    const goal = isMoving ? source.ends : (before?.goal ?? source.ends);
    const isReady = maySwitch && isMoving && isNear(source, ends, before);
    const stall = stallOf(link, { topic, ends, sourceEnds: source.ends });
    // The source compares each page that it sends: where a leader knows why none comes, there is no need to ask.
    const isSuspect =
      (isReady && source.other === null) ||
      (stall === null && (before?.hasLost === true || isStalled(ends, before)));
    const isBeyond = hasJumped(ends, source.ends);
    const hasLost =
      isBeyond || isShorter(source, before) || (isSuspect && (await this.#differs(name, ends)));
    const detail = isBeyond ? copyHasJumped : hasLost ? sourceHasLost : (refused ?? stall);
    if (detail !== null) this.#problems.push({ topic: name, detail });
    // Configs and partitions are final only in a description that was made behind the release.
    const isGivenUp = !hasLost && maySwitch && source.other !== null;
    const final = isGivenUp ? await askRelease(link, topic, { epoch: epoch + 1 }) : null;
    const isReleased = final !== null && lagOf(ends, { ends: final }) === 0;
    const isDue = isReleased || (!hasLost && isReady && source.other === null);
    const { configs: sourceConfigs, ends: sourceEnds } = source;
    return { topic, ends, sourceConfigs, sourceEnds, goal, hasLost, isDue, isReleased };
  }

  async #differs(topic: string, ends: readonly number[]): Promise<boolean> {
    const samples = await mapBounded([...ends.entries()], ([partition, end]) =>
      sampleBefore(this.#link, { topic, partition }, end),
    );
    const { differs, lasts = [] } = await this.#link.remote.ask("compare", {
      topic,
      samples,
      ends,
    });
    const lacking = await mapBounded(
      [...lasts.entries()],
      async ([partition, last]) =>
        last !== null && (await lacks(this.#link, { topic, partition }, last)),
    );
    return differs || lacking.includes(true);
  }

  #noteProgress(
    now: { at: number; topics: readonly SourceTopic[] },
    copies: ReadonlyMap<string, Copy>,
  ): void {
    if (copies.size === 0) return;
    if (copies.values().some(({ hasLost }) => hasLost)) {
      this.#goal = null;
      return;
    }
    const held = new Set(
      topicsOf(this.#link, this.#link.mirror.name)
        .filter(isMirrored)
        .map(({ name }) => name),
    );
    const isReached = ({ name, ends }: SourceTopic): boolean =>
      !held.has(name) || (ends !== null && lagOf(copies.get(name)?.ends ?? [], { ends }) === 0);
    // Only the next round tells a source that is shorter from one that has grown since it told its ends.
    const isInDoubt = copies.values().some((copy) => lagOf(copy.sourceEnds ?? [], copy) > 0);
    const reached = [isInDoubt ? null : now, this.#goal].find((goal) =>
      goal?.topics.every(isReached),
    );
    if (reached) [this.#completeAt, this.#goal] = [reached.at, null];
    if (now.topics.some(({ ends }) => ends === null)) return;
    // What the source has deleted or lost since will never come.
    const left = new Map(now.topics.map(({ name, ends }) => [name, ends]));
    const isGone = ({ name, ends }: SourceTopic) =>
      lagOf(left.get(name) ?? [], { ends: ends! }) > 0;
    if (this.#goal?.topics.some(isGone) ?? true) this.#goal = now;
  }

  /** Written when the problems change, as at the source's death, or the groups that are ahead, and else once a minute. */
  async #report(): Promise<void> {
    const { security, mirror, warn } = this.#link;
    const before = security.rows(reportTable).get(mirror.name) ?? {
      completeAt: null,
      problems: [],
    };
    const ahead = this.#aheadToReport();
    const problems = this.#problems
      .sort((a, b) => (a.topic ?? "").localeCompare(b.topic ?? ""))
      .concat(this.#missing.map((topic) => ({ topic, detail: leftOut })))
      .slice(0, problemsMax);
    const isNews = JSON.stringify(problems) !== JSON.stringify(before.problems);
    const noted = before.completeAt ?? 0;
    const known = this.#completeAt === null ? 0 : Math.max(this.#completeAt, noted);
    const isDue = known < noted || known >= noted + everyMs.report;
    if (!isNews && !isDue && isNoted(ahead, before.ahead ?? [])) return;
    const completeAt = known || null;
    const unchanged = mirrorTable.replace(mirror.name, mirror, mirror);
    await changeRows(this.#link, [
      unchanged,
      reportTable.put(mirror.name, { completeAt, problems, ...(ahead.length > 0 && { ahead }) }),
    ]);
    if (isNews && problems.length > 0)
      warn("A mirror has a problem", { mirror: mirror.name, ...problems[0] });
  }

  #aheadToReport(): Ahead[] {
    if (this.#link.broker.levels.refusal("groups in a mirror's report", 4) !== null) return [];
    const all = this.#ahead();
    let chars = 0;
    const some = all.filter((one) => (chars += JSON.stringify(one).length) <= aheadCharsMax);
    const detail =
      "Too many groups are ahead of the source's to note them all: after a promotion some may skip records";
    if (some.length < all.length) this.#problems.push({ topic: null, detail });
    return some;
  }

  async #attempt(topic: string | null, step: () => Promise<void>): Promise<void> {
    await step().catch((thrown) =>
      this.#problems.push({ topic, detail: refusalOf(thrown).detail }),
    );
  }
}

/** An offset that is noted too low repeats records, and skips none. */
function isNoted(ahead: readonly Ahead[], noted: readonly Ahead[]): boolean {
  const offsets = new Map(noted.map((one) => [keyOf(one), one.sourceOffset]));
  return (
    ahead.length === noted.length &&
    ahead.every((one) => (offsets.get(keyOf(one)) ?? Infinity) <= one.sourceOffset)
  );
}

const keyOf = ({ groupId, topic, partition, leftIn }: Ahead) =>
  `${topic}/${partition}/${leftIn}/${groupId}`;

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
