// The source's side: what any of its nodes answers to a mirror (protocol.ts).
//
// Promise: a caller gets only topics that it may read, only records of the history that it names, and none for a region
// outside placement.only. A source keeps nothing about its mirrors until one takes a topic over.

import { isDeepStrictEqual } from "node:util";
import { theCluster, type Caller } from "../authorize.ts";
import { startConfig } from "../broker/shares.ts";
import { allows, rulesOf } from "../cluster/placement-rules.ts";
import { isInternalTopic } from "../cluster/topic-names.ts";
import { isMirroredConfig } from "../cluster/topic-owner.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault, faultOf, refusalOf, granted, type Refusal } from "../errors.ts";
import { compilePattern, filterInSlices } from "../name-pattern.ts";
import { aclTable } from "../security/acls.ts";
import { configsOf, pageBytes, weightOf } from "./clients.ts";
import { differs, sourceHasLost } from "./divergence.ts";
import { lastBefore } from "./fingerprints.ts";
import {
  awaitOffsetMarkers,
  committedOf,
  hasShareGroups,
  listByCoordinator,
  startOffsetsOf,
  type Group,
} from "./groups.ts";
import { isSameTakeover } from "./history.ts";
import { noPage, readPages } from "./pages.ts";
import type { Answer, Page, Position, Question } from "./protocol.ts";
import {
  boundsIfOnline,
  changeOwner,
  clusterIdOf,
  inOrder,
  mapBounded,
  ownerOf,
  setSeals,
  type MirrorParts,
} from "./site.ts";
import { mirrorTable } from "./tables.ts";

/** What the door knows of a question. */
export type Asker = Pick<MirrorParts, "records" | "signal"> & { readonly caller: Caller };
export type Asked = MirrorParts & Asker;

/** As one answer has found it. A silent store is not asked again: it takes 4 s for each 16 reads, and a mirror waits for 30. */
interface Tier {
  silence: Refusal | null;
}

/** A read that fails sooner was refused, which may be so for one object alone. */
const silenceMs = 3_000;
/** For the record before a page: a long run of aborted ones must not make every answer too late. */
const readsMax = 200;

/** Which names a mirror's pattern takes. Throws invalid_regular_expression. */
export function matcherOf(topics: string): (name: string) => boolean {
  const pattern = compilePattern(topics, 1_000);
  if (typeof pattern === "string")
    throw new Fault(
      "invalid_regular_expression",
      `Cannot use the pattern of topics, a regular expression like orders.*: ${pattern}`,
    );
  return (name) => isMirrorable(name) && pattern.matcher(name).matches();
}

const isMirrorable = (name: string): boolean => !isInternalTopic(name);

export async function describe(
  asked: Asked,
  question: Question<"describe">,
): Promise<Answer<"describe">> {
  const { broker } = asked;
  granted(await broker.cluster.catchUp());
  const topics = await mapBounded(await matching(asked, question.topics), async (topic) => {
    const { name, assignments } = topic;
    const { originId, other, history } = ownerOf(asked, topic);
    const bounds = await boundsIfOnline(asked, name);
    return {
      name,
      originId,
      partitions: assignments.length,
      configs: mirroredConfigsOf(asked, topic),
      other,
      history,
      ends: bounds?.map((one) => one.lastStableOffset) ?? null,
      highWatermarks: bounds?.map((one) => one.highWatermark),
    };
  });
  return { clusterId: clusterIdOf(asked), topics };
}

function mirroredConfigsOf({ broker }: Asked, topic: TopicState) {
  return broker.internals.topics
    .describeConfigs(topic.configs)
    .filter((config) => config.source !== "default" && isMirroredConfig(config.name))
    .map((config) => [config.name, config.value] as const);
}

async function matching(asked: Asked, topics: string): Promise<TopicState[]> {
  const { broker, security, caller } = asked;
  const { state } = broker.controller;
  const matches = matcherOf(topics);
  const readable = state.names
    .filter((name) => security.allows(caller, "read", { type: "topic", name }))
    .map((name) => state.topic(name)!)
    .filter(({ owner }) => owner?.history.length !== 0);
  const found = await filterInSlices(readable, ({ name }) => matches(name), asked);
  if (found === null) throw new Fault("request_timed_out", "The search was cut short");
  return found;
}

/** Its batches are borrowed until `held` is disposed. */
export async function fetchPages(
  asked: Asked,
  { positions, waitMs }: Question<"fetch">,
  held: DisposableStack,
): Promise<Answer<"fetch">> {
  // Each would have the batch before it unpacked again.
  if (new Set(positions.map((one) => `${one.partition} ${one.topic}`)).size < positions.length)
    throw new Fault("invalid_request", "Cannot fetch: a partition is named twice");
  const before = positions.map((position) => problemOf(asked, position));
  const allowed = positions.filter((_, at) => before[at] === null);
  const read =
    allowed.length === 0
      ? []
      : await readPages(asked, allowed, { maxWaitMs: waitMs, signal: asked.signal, held });
  const tier: Tier = { silence: null };
  const compared = await mapBounded([...read.keys()], (at) =>
    ifSameLog({ ...asked, tier }, allowed[at], read[at]),
  );
  const pages = positions.map((position, at) => {
    if (before[at] !== null) return noPage(before[at]);
    const [page, problem] = [compared.shift()!, problemOf(asked, position)];
    return problem === null ? page : noPage(problem);
  });
  return { pages };
}

/** The page, unless it would continue a copy of other records. */
async function ifSameLog(
  asked: Asked & { readonly tier: Tier },
  position: Position,
  page: Page,
): Promise<Page> {
  const { world, tier } = asked;
  const { sample, offset: end } = position;
  if (page.nextOffset <= end || end === 0) return page;
  const askedAt = world.monotonic();
  try {
    if (
      tier.silence !== null &&
      !(await isOnDisk(asked, { ...position, offset: sample?.offset ?? end - 1 }))
    )
      throw faultOf(tier.silence);
    // Behind a page of holes it is still the same one.
    const last =
      page.batches.length > 0 ? await lastBefore(asked, position, { end, readsMax }) : null;
    const isThere = last && last.offset === sample?.offset && last.timestamp === sample.timestamp;
    if (!isThere && (await differs(asked, position, sample))) return noPage(sourceHasLost);
    return last === null ? page : { ...page, follows: last };
  } catch (thrown) {
    const refusal = refusalOf(thrown);
    if (refusal.code !== "tier_unavailable") return noPage(refusal.detail);
    if (world.monotonic() - askedAt >= silenceMs) tier.silence = refusal;
    // A store that is down must not stop the copying of what is on the disk.
    return (await isOnDisk(asked, position)) ? page : noPage(refusal.detail);
  }
}

async function isOnDisk({ broker }: Asked, { topic, partition, offset }: Position) {
  const [start] = await broker.records.listOffsets([{ topic, partition, at: "earliestLocal" }]);
  return start.ok && start.offset <= offset;
}

export async function compare(
  asked: Asked,
  { topic, samples, ends = [] }: Question<"compare">,
): Promise<Answer<"compare">> {
  const checkRight = (): void => {
    if (!mayRead(asked, topic))
      throw new Fault("topic_authorization_failed", `${asked.caller.principal} may not read it`);
  };
  checkRight();
  const found = await mapBounded([...samples.entries()], ([partition, sample]) =>
    differs(asked, { topic, partition }, sample),
  );
  if (found.includes(true)) return { differs: true, lasts: undefined };
  const lasts = await mapBounded([...ends.entries()], ([partition, end]) =>
    lastBefore(asked, { topic, partition }, { end }),
  );
  checkRight();
  return { differs: false, lasts };
}

const mayRead = ({ security, caller }: Asked, name: string): boolean =>
  isMirrorable(name) && security.authorize(caller, "read", { type: "topic", name });

function problemOf(asked: Asked, position: Position): string | null {
  const { broker, caller } = asked;
  const { topic: name, regions } = position;
  if (!mayRead(asked, name)) return `${caller.principal} may not read it`;
  const { state } = broker.controller;
  const topic = state.topic(name);
  const owner = topic && ownerOf(asked, topic);
  if (owner?.originId !== position.originId) return "The source has deleted it";
  const last = owner.history.at(-1);
  if (last === undefined || !isSameTakeover(last, position)) return "Its owner has changed";
  const rules = rulesOf(state, topic!.configs);
  return regions.every((label) => allows(rules, label))
    ? null
    : `Its placement.only is ${rules.only!.join()}`;
}

export async function clients(
  asked: Asked,
  question: Question<"clients">,
): Promise<Answer<"clients">> {
  const { broker, security, caller } = asked;
  // Another node may have answered describe(), and the target would get back an ACL that was removed.
  granted(await broker.cluster.catchUp());
  const gaps: Refusal[] = [];
  const leaveOut = (thrown: unknown): [] => {
    if (question.takesPart !== true) throw thrown;
    gaps.push(refusalOf(thrown));
    return [];
  };
  if (question.awaitsMarkers === true) await awaitOffsetMarkers(asked).catch(leaveOut);
  const names = new Set((await matching(asked, question.topics)).map(({ name }) => name));
  const lists = (await listByCoordinator(asked)).flatMap((one) =>
    one.ok ? [one] : leaveOut(faultOf(one)),
  );
  const listed = lists
    .flatMap(({ groups }) => groups)
    .filter(({ groupId }) => groupId >= (question.from ?? ""))
    .filter(({ groupId }) => security.allows(caller, "describe", { type: "group", name: groupId }))
    .sort((a, b) => (a.groupId < b.groupId ? -1 : 1));
  const read = inOrder(listed, async ({ groupId, type }) => {
    const all = (type === "share" ? startOffsetsOf : committedOf)(asked, groupId).catch(leaveOut);
    return { groupId, type, offsets: (await all).filter(({ topic }) => names.has(topic)) };
  });
  const [groups, shares]: Omit<Group, "kind">[][] = [[], []];
  let room = question.from === undefined ? Infinity : pageBytes;
  let next: string | null = null;
  for await (const { type, ...group } of read) {
    if (group.offsets.length === 0) continue;
    if (room <= 0) {
      next = group.groupId;
      break;
    }
    (type === "share" ? shares : groups).push(group);
    room -= weightOf(group);
  }
  const configured = next === null ? lists.flatMap((one) => one.configured) : [];
  const acls = [...security.rows(aclTable).values()].filter(
    ({ resourceType }) => resourceType === "topic" || resourceType === "group",
  );
  return {
    groups,
    shares: hasShareGroups(asked)
      ? {
          groups: shares,
          fromEarliest: await groupsFromEarliest(asked, configured).catch(leaveOut),
        }
      : null,
    acls: next === null && security.allows(caller, "describe", theCluster) ? acls : null,
    next,
    gap: gaps.at(0)?.detail ?? null,
  };
}

/** Also those that nobody has joined yet. */
async function groupsFromEarliest(asked: Asked, groupIds: readonly string[]): Promise<string[]> {
  const { security, caller } = asked;
  const configured = groupIds.filter((name) =>
    security.allows(caller, "describe_configs", { type: "group", name }),
  );
  const configs = await mapBounded(configured, (groupId) => configsOf(asked, groupId));
  return configured.filter((_, at) => new Map(configs[at]).get(startConfig) === "earliest");
}

/** First the topic's record, so that only one cluster can get the epoch; then the seals, which say where writes ended. */
export async function release(
  asked: Asked,
  question: Question<"release">,
): Promise<Answer<"release">> {
  const { broker, security, caller } = asked;
  const { topic: name, originId, epoch, to, mirror, configs } = question;
  const refused = (why: string) =>
    new Fault("precondition_failed", `Cannot give up ${name}: ${why}`);
  granted(await broker.cluster.catchUp());
  const topic = isMirrorable(name) ? broker.controller.state.topic(name) : null;
  if (topic === null || ownerOf(asked, topic).originId !== originId)
    throw refused("it was deleted");
  const owner = ownerOf(asked, topic);
  if (owner.other === null && owner.epoch < epoch) {
    if (configs && !isDeepStrictEqual(new Map(configs), new Map(mirroredConfigsOf(asked, topic))))
      throw refused("its configs have just changed");
    const expected = configs && topic.configs;
    const url = security.rows(mirrorTable).get(mirror)?.from.urls[0] ?? to.url;
    await changeOwner(asked, topic, { epoch, other: { ...to, url }, mirror, expected });
    security.audit.changed(caller, "mirror.release", { topic: name, epoch, to });
  } else if (owner.epoch !== epoch || owner.other?.clusterId !== to.clusterId)
    throw refused(`${owner.other?.url ?? "the source"} owns it in epoch ${owner.epoch}`);
  return { ends: await setSeals(asked, topic, { epoch, sealed: true }) };
}
