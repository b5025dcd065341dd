// A group as a person wants to see it: who is in it, how far it is, and what it has left to do.
//
//   coordinator: members, committed offsets      leaders: ends of the logs, the first record that waits
//
// Promise: nothing is changed, and every number is of the moment. Lag counts offsets, so it is an upper bound where
// transactions or compaction have left holes; of a partition for which nothing is committed it is all that the log holds.
// A partition whose leader is gone is told of as this node knows it, which may be as empty, and with lagMs null.

import { namesOf } from "../app-names.ts";
import { isSinkGroup } from "../connector-names.ts";
import type { Refusal } from "../errors.ts";
import { readAssignment } from "../groups/consumer-protocol.ts";
import type { DescribedGroup, OfTopic, PartitionOffset } from "../groups/requests.ts";
import { Semaphore } from "../semaphore.ts";
import type { World } from "../world.ts";
import type { Broker, PartitionDescription } from "./broker.ts";

export interface GroupPartition {
  readonly topic: string;
  readonly partition: number;
  /** The next that is wanted; null: none is committed. */
  readonly offset: number | null;
  readonly logStartOffset: number;
  readonly highWatermark: number;
  /** Records that wait. */
  readonly lag: number;
  /** How long the first of them has waited, ms; 0: none waits; null: its leader does not tell. */
  readonly lagMs: number | null;
  /** Who reads it; null: nobody. */
  readonly memberId: string | null;
}

export interface GroupMemberView {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly host: string;
  readonly region: string | null;
  readonly partitions: readonly {
    readonly topic: string;
    readonly partitions: readonly number[];
  }[];
  readonly lag: number;
  /** How long ago it spoke, ms. */
  readonly silentMs: number;
}

export interface GroupOverview {
  readonly group: DescribedGroup;
  readonly members: readonly GroupMemberView[];
  /** By topic and partition: those that its readers want, or for which something is committed. */
  readonly partitions: readonly GroupPartition[];
  /** Of all partitions together. */
  readonly lag: number;
  /** Of the partition that is furthest behind. */
  readonly lagMs: number | null;
}

type Member = Omit<GroupMemberView, "lag">;

/** Searches for ages that one caller has under way. A node refuses those beyond its lines (partition/search-lines.ts), and a
 *  hundred groups on 64 partitions are more than that. */
const searchesMax = 256;
/** Later none is begun: those at a silent partition would time out one crowd after the other. */
const searchingMsMax = 10_000;

interface OverviewParts {
  readonly broker: Broker;
  readonly world: World;
}

interface SearchingParts {
  readonly broker: Broker;
  /** withAge(), in its turn. Only for a partition whose leader has just answered: another would be waited for. */
  readonly aged: (one: GroupPartition) => Promise<GroupPartition>;
}

/** As groupOverview() for each, in order. */
export function groupOverviews(
  { broker, world }: OverviewParts,
  groupIds: readonly string[],
  shows: (topic: string) => boolean = () => true,
): Promise<readonly (GroupOverview | Refusal)[]> {
  const searches = new Semaphore(searchesMax);
  const until = world.monotonic() + searchingMsMax;
  const aged = async (one: GroupPartition) => {
    if (one.lag === 0) return one;
    return await searches.run(async () =>
      world.monotonic() < until ? await withAge(broker, one, world.now()) : { ...one, lagMs: null },
    );
  };
  return Promise.all(groupIds.map((groupId) => overviewOf({ broker, aged }, groupId, shows)));
}

/** Refuses group_id_not_found, and as requests to groups do. Settles within seconds, whoever is down. `shows`: which
 *  topics it tells of. */
export async function groupOverview(
  parts: OverviewParts,
  groupId: string,
  shows?: (topic: string) => boolean,
): Promise<GroupOverview | Refusal> {
  return (await groupOverviews(parts, [groupId], shows))[0];
}

async function overviewOf(
  parts: SearchingParts,
  groupId: string,
  shows: (topic: string) => boolean,
): Promise<GroupOverview | Refusal> {
  const { broker, aged } = parts;
  const anywhere = { where: "anywhere" } as const;
  const group = await broker.groups.ask({ kind: "describeGroup", groupId }, anywhere);
  if (!group.ok) return group;
  if (group.type === "share") return await shareOverview(parts, group, shows);
  const everything = { memberId: null, memberEpoch: -1, topics: null };
  const told = await broker.groups.ask({ kind: "fetchOffsets", groupId, ...everything }, anywhere);
  if (!told.ok) return told;
  const owned = membersOf(group);
  const places = placesOf(owned, told.topics);
  const partitions: Promise<GroupPartition>[] = [];
  const subscribed = new Set(wholeTopics(broker, group, [...places.keys()]));
  for (const topic of new Set([...places.keys(), ...subscribed].filter(shows).sort())) {
    if (onlySharesOut(groupId, topic)) continue;
    const described = await broker.topics.describePartitions(topic, { skipsOffline: true });
    // It was deleted.
    if ("ok" in described) continue;
    const ofTopic = places.get(topic);
    for (const one of described) {
      const place = ofTopic?.get(one.partition);
      if (place === undefined && !subscribed.has(topic)) continue;
      const known = partitionOf(topic, one, place);
      // Only a leader that answers names replicas in sync.
      const isTold = one.inSyncReplicas.length > 0;
      partitions.push(isTold ? aged(known) : Promise.resolve({ ...known, lagMs: null }));
    }
  }
  const timed = await Promise.all(partitions);
  const byMember = Map.groupBy(timed, ({ memberId }) => memberId);
  const members = owned.map((member) => ({
    ...member,
    partitions: member.partitions.filter(({ topic }) => shows(topic)),
    lag: lagOf(byMember.get(member.memberId) ?? []),
  }));
  return { group, members, partitions: timed, ...totalLag(timed) };
}

/** Topics of which every partition counts, also one that nobody has and that has no offset: it was empty while the group read, or
 *  was added since. Not those of a group that only keeps offsets: its readers may have chosen their partitions. */
function wholeTopics(broker: Broker, group: DescribedGroup, committed: readonly string[]) {
  const { groupId } = group;
  if (group.members.length > 0)
    return group.type === "consumer" ? group.members.flatMap(({ topics }) => topics) : [];
  const hasSubscribed = group.type !== "classic" || group.protocolType === "consumer";
  // Sinks, apps and queries are no members.
  const isOfJob = isSinkGroup(groupId) || broker.topics.named(namesOf(groupId).changelog) !== null;
  return hasSubscribed || isOfJob ? committed : [];
}

/** A Streams app's processes divide the partitions of its changelog by a group, and read nothing through it: no record waits.
 *  The names are those of streams/runtime/changelog-format.ts. */
const onlySharesOut = (groupId: string, topic: string): boolean =>
  groupId.endsWith("-owners") && topic === groupId.replace(/owners$/, "changelog");

/** A partition's offset is its start offset, and nobody has it alone. */
async function shareOverview(
  { broker, aged }: SearchingParts,
  group: Extract<DescribedGroup, { readonly type: "share" }>,
  shows: (topic: string) => boolean,
): Promise<GroupOverview | Refusal> {
  const progress = await (await broker.shares()).progress(group.groupId);
  if (!progress.ok) return progress;
  const timing = progress.partitions
    .filter(({ topic }) => shows(topic))
    .map(async (one) => {
      const all = partitionOf(one.topic, one, { offset: one.startOffset, memberId: null });
      if (one.lag < 0) return { ...all, lagMs: null };
      const timed = await aged(all);
      return { ...timed, lag: Math.min(one.lag, timed.lag) };
    });
  const partitions = await Promise.all(timing);
  const members = group.members.map((member) => {
    const assigned = member.assigned.filter(({ topic }) => shows(topic));
    return { ...viewOf(member, member.rackId, assigned), lag: 0 };
  });
  return { group, members, partitions, ...totalLag(partitions) };
}

/** The records that wait in all of the partitions, and the longest wait that is known. */
export function totalLag(
  partitions: readonly GroupPartition[],
): Pick<GroupOverview, "lag" | "lagMs"> {
  const ages = partitions.flatMap(({ lagMs }) => lagMs ?? []);
  const longest = Math.max(0, ...ages);
  // 0 would say that the group keeps up.
  const lagMs = longest === 0 && ages.length < partitions.length ? null : longest;
  return { lag: lagOf(partitions), lagMs };
}

const lagOf = (partitions: readonly GroupPartition[]): number =>
  partitions.reduce((sum, { lag }) => sum + lag, 0);

function membersOf(group: DescribedGroup): readonly Member[] {
  if (group.type !== "classic")
    return group.members.map((member) => viewOf(member, member.rackId, member.assigned));
  return group.members.map((member) => {
    const isConsumer = group.protocolType === "consumer";
    const assignment = isConsumer ? readAssignment(member.assignment) : null;
    return viewOf(member, null, assignment?.assignedPartitions ?? []);
  });
}

function viewOf(
  { memberId, instanceId, clientId, clientHost, silentMs }: DescribedGroup["members"][number],
  region: string | null,
  assigned: GroupMemberView["partitions"],
): Member {
  const partitions = assigned.map((one) => ({ topic: one.topic, partitions: one.partitions }));
  const host = clientHost.replace(/^\//, "");
  return { memberId, instanceId, clientId, host, region, partitions, silentMs };
}

interface Place {
  readonly offset: number | null;
  readonly memberId: string | null;
}

/** By topic and partition. */
function placesOf(
  owned: readonly Member[],
  committed: readonly OfTopic<PartitionOffset>[],
): ReadonlyMap<string, ReadonlyMap<number, Place>> {
  const places = new Map<string, Map<number, Place>>();
  const set = (topic: string, partition: number, place: Partial<Place>): void => {
    const ofTopic = places.get(topic) ?? new Map<number, Place>();
    const before = ofTopic.get(partition) ?? { offset: null, memberId: null };
    places.set(topic, ofTopic.set(partition, { ...before, ...place }));
  };
  for (const { topic, partitions } of committed)
    for (const { partition, offset } of partitions) set(topic, partition, { offset });
  for (const { memberId, partitions: assigned } of owned)
    for (const { topic, partitions } of assigned)
      for (const partition of partitions) set(topic, partition, { memberId });
  return places;
}

function partitionOf(
  topic: string,
  {
    partition,
    logStartOffset,
    highWatermark,
  }: Pick<PartitionDescription, "partition" | "logStartOffset" | "highWatermark">,
  { offset, memberId }: Place = { offset: null, memberId: null },
): GroupPartition {
  const next = Math.max(offset ?? 0, logStartOffset);
  const lag = Math.max(0, highWatermark - next);
  return { topic, partition, offset, logStartOffset, highWatermark, lag, lagMs: 0, memberId };
}

/** With the age of the first record that waits, as its leader tells it. */
async function withAge(broker: Broker, one: GroupPartition, now: number): Promise<GroupPartition> {
  const { topic, partition, highWatermark, lag } = one;
  const at = { offset: highWatermark - lag };
  const [found] = await broker.records.listOffsets([{ topic, partition, at }], {
    isolation: "uncommitted",
  });
  if (!found.ok) return { ...one, lagMs: null };
  // Markers and aborted records before it wait for nobody.
  const left = found.offset < 0 ? 0 : Math.max(0, highWatermark - found.offset);
  return { ...one, lag: left, lagMs: found.timestamp < 0 ? 0 : Math.max(0, now - found.timestamp) };
}
