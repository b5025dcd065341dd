// How far the consumer groups are behind that this node coordinates: each group of a cluster is told by one node.
//
// Promise: whoever asks has an answer within waitMs, whatever is down; however often it is asked, a large survey is made
// seldom, at the least once a minute. Left to others: what lag is (broker/group-overview.ts).

import type { Broker } from "../broker/broker.ts";
import { groupOverviews, type GroupOverview } from "../broker/group-overview.ts";
import { portions } from "../portions.ts";
import { within, type World } from "../world.ts";
import { samplesOf, type Sample } from "./samples.ts";

/** Clients choose groups' names, and each is a series: of more, the first by name are told. */
const groupsMax = 1_000;
const groupsAtOnce = 16;
/** Prometheus gives a scrape ten seconds. */
const waitMs = 3_000;
/** A survey is told again for so long for each partition in it, which may have cost a read. */
const restMsEach = 2;
const restMsMax = 60_000;

export interface SurveyedGroups {
  /** Coordinated here, told of or not. */
  readonly count: number;
  readonly groups: readonly GroupLag[];
  /** A coordinator did not tell: a group that is missing may still be behind. */
  readonly isPartial: boolean;
}

export interface GroupLag extends Pick<GroupOverview, "partitions" | "lag" | "lagMs"> {
  readonly groupId: string;
  readonly members: number;
}

/** A sink, app, query or subscription that is meant to run: it has a group, but is no member of it. */
export interface Reader {
  readonly group: string;
  /** The group also keeps offsets of topics that were read once. */
  readonly reads: (topic: string) => boolean;
}

interface SurveyParts {
  readonly broker: Broker;
  readonly world: World;
}

export class GroupSurvey {
  readonly #parts: SurveyParts;
  #last: SurveyedGroups = { count: 0, groups: [], isPartial: true };
  #underWay: Promise<void> | null = null;
  #restsUntil = 0;

  constructor(parts: SurveyParts) {
    this.#parts = parts;
  }

  /** Of what read() has told last. */
  get isPartial(): boolean {
    return this.#last.isPartial;
  }

  /** A fresh survey, or the one before while that takes long. Never rejects. */
  async read(): Promise<SurveyedGroups> {
    const { world } = this.#parts;
    if (world.monotonic() < this.#restsUntil) return this.#last;
    this.#underWay ??= this.#survey().finally(() => (this.#underWay = null));
    await within(world, waitMs, this.#underWay);
    return this.#last;
  }

  async #survey(): Promise<void> {
    const { world } = this.#parts;
    this.#last = await surveyGroups(this.#parts).catch(() => ({
      count: 0,
      groups: [],
      isPartial: true,
    }));
    const size = this.#last.groups.reduce((sum, { partitions }) => sum + 1 + partitions.length, 0);
    this.#restsUntil = world.monotonic() + Math.min(size * restMsEach, restMsMax);
  }
}

async function surveyGroups(parts: SurveyParts): Promise<SurveyedGroups> {
  const listed = await parts.broker.groups.listOwn();
  let { isPartial } = listed;
  const names = listed.groups.map(({ groupId }) => groupId).sort();
  const wanted = names.slice(0, groupsMax);
  const groups: GroupLag[] = [];
  for (const some of portions(wanted, groupsAtOnce)) {
    for (const overview of await groupOverviews(parts, some))
      if (!("ok" in overview)) groups.push(lagOf(overview));
      else if (overview.code !== "group_id_not_found") isPartial = true;
  }
  return { count: names.length, groups, isPartial };
}

function lagOf({ group: { groupId }, members, partitions, lag, lagMs }: GroupOverview): GroupLag {
  return { groupId, members: members.length, partitions, lag, lagMs };
}

/** null: none is seen to wait, but a leader does not tell; 0 would say that the group keeps up. */
export const knownLag = ({ lag, lagMs }: Pick<GroupLag, "lag" | "lagMs">): number | null =>
  lag === 0 && lagMs === null ? null : lag;

export function groupSamples(
  broker: Broker,
  { count, groups }: SurveyedGroups,
  readers: readonly Reader[] = [],
): readonly Sample[] {
  const readersByGroup = Map.groupBy(readers, ({ group }) => group);
  const ofGroup = (group: GroupLag): readonly Sample[] => {
    const { groupId, members, lag, lagMs } = group;
    const own = members > 0 ? undefined : readersByGroup.get(groupId);
    // A member that begins at the end, as librdkafka's do by default, commits nothing in a partition until a record comes.
    const read = group.partitions.filter(
      ({ topic, offset }) => own?.some((one) => one.reads(topic)) ?? offset !== null,
    );
    const timed = {
      rivulet_group_lag_seconds: (lagMs ?? 0) / 1_000,
      rivulet_group_retention_used_ratio: retentionUsed(broker, read),
      ...(own && { rivulet_group_hosted: 1 }),
    };
    const counted = knownLag(group) !== null && { rivulet_group_lag_records: lag };
    const values = { rivulet_group_members: members, ...counted };
    return samplesOf({ ...values, ...(lagMs === null ? {} : timed) }, { group: groupId });
  };
  return [...samplesOf({ rivulet_groups: count }), ...groups.flatMap(ofGroup)];
}

/** The age of an unread record over the age at which it is deleted, the worst of all partitions. */
function retentionUsed({ topics }: Broker, partitions: GroupLag["partitions"]): number {
  return partitions.reduce((most, { topic, lagMs }) => {
    const retentionMs = topics.named(topic)?.retentionMs ?? 0;
    return retentionMs > 0 ? Math.max(most, (lagMs ?? 0) / retentionMs) : most;
  }, 0);
}
