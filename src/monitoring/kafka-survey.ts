// This node's share of the cluster, for /metrics/kafka: shared out so that the pages of all nodes add up.
//
//   a replica, a topic's traffic    every node its own, as Kafka's brokers do
//   a partition                     its leader; without one, the first of its nodes that runs
//   a group                         its coordinator
//   the cluster                     the running node with the lowest id: also when there is no controller
//
// Promise: no idle partition is woken. Left to others: names (kafka-names.ts).

import { totalLag, type GroupPartition } from "../broker/group-overview.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import type { Topic } from "../broker/topics.ts";
import { likelyVoters, withLeaving } from "../cluster/topic-state.ts";
import type { GroupLag } from "./group-survey.ts";
import { allTopics, offlinePartitions } from "./node-samples.ts";

export interface Place {
  readonly topic: Topic;
  readonly partition: number;
}

export interface ToldPartition extends Place {
  /** null: it sleeps, or is offline. */
  readonly leader: number | null;
  /** The preferred leader first. */
  readonly replicas: readonly number[];
  readonly inSync: number;
}

/** What there are samples of, by kind. */
export interface Subjects {
  readonly node: {
    readonly isReady: boolean;
    readonly isController: boolean;
    readonly replicas: number;
    readonly partitions: readonly ToldPartition[];
    readonly groups: readonly GroupLag[];
  };
  readonly traffic: Topic;
  readonly replica: Place;
  readonly partition: ToldPartition;
  readonly group: GroupLag;
  readonly position: GroupPartition & { readonly groupId: string };
  readonly groupTopic: Pick<GroupLag, "groupId" | "lag" | "lagMs"> & { readonly topic: string };
  readonly cluster: {
    readonly nodes: number;
    readonly topics: readonly Topic[];
    readonly offline: number;
  };
  readonly topic: Topic;
  readonly member: { readonly nodeId: number; readonly kafka: string | null };
}

export type KafkaSurvey = { readonly [Kind in keyof Subjects]: readonly Subjects[Kind][] };

/** Of one series over all groups' partitions: about 30,000 of them, with usual names. */
const detailCharsMax = 4_000_000;
/** Of a line, without the names of its group and topic. */
const lineChars = 100;

export async function surveyForKafka(
  broker: LocalBroker,
  groups: readonly GroupLag[],
): Promise<KafkaSurvey> {
  const { controller, nodeId } = broker.internals;
  const topics = allTopics(broker.internals.topics);
  const held = topics
    .flatMap((topic) => topic.state.assignments.map((_, partition) => ({ topic, partition })))
    .filter((place) => holdersOf(place).includes(nodeId));
  const partitions = await ownPartitions(broker, held);
  const running = broker.cluster.nodes().filter(({ state }) => state === "up");
  const isFirst = running[0]?.nodeId === nodeId;
  const offline = topics.reduce((sum, topic) => sum + offlinePartitions(broker, topic), 0);
  const state = { isReady: broker.status().ready, isController: controller.leads };
  const detailed = groupsInDetail(groups);
  return {
    node: [{ ...state, replicas: held.length, partitions, groups }],
    traffic: topics,
    replica: held,
    partition: partitions,
    group: groups,
    position: detailed.flatMap(({ groupId, partitions: own }) =>
      own.map((one) => ({ ...one, groupId })),
    ),
    groupTopic: detailed.flatMap(byTopic),
    cluster: isFirst ? [{ nodes: running.length, topics, offline }] : [],
    topic: isFirst ? topics : [],
    member: isFirst ? running : [],
  };
}

const charsOf = ({ groupId, partitions }: GroupLag): number =>
  partitions.reduce((sum, { topic }) => sum + lineChars + groupId.length + topic.length, 0);

/** The groups that are told by topic and partition too. Clients choose how many lines that takes, and how long they are: the
 *  largest are left out. */
export function groupsInDetail(groups: readonly GroupLag[]): readonly GroupLag[] {
  let left = detailCharsMax;
  return groups
    .map((group) => ({ group, chars: charsOf(group) }))
    .sort((a, b) => a.chars - b.chars)
    .filter(({ chars }) => (left -= chars) >= 0)
    .map(({ group }) => group);
}

async function ownPartitions(
  broker: LocalBroker,
  held: readonly Place[],
): Promise<readonly ToldPartition[]> {
  const { logs, nodeId } = broker.internals;
  const runs = (id: number | null): boolean => id !== null && broker.cluster.reaches(id);
  const candidates = held.filter((place) => {
    const leader = place.topic.leaderOf(place.partition);
    return (runs(leader) ? leader : holdersOf(place).find(runs)) === nodeId;
  });
  // A replica that is not open does not know that another one leads.
  const reports = await logs.reports(candidates.map((one) => one.topic.logId(one.partition)));
  return candidates
    .map(({ topic, partition }) => {
      const report = reports.get(topic.logId(partition));
      const whole =
        report?.members.filter((one) => one.inSync) ?? likelyVoters(topic.state, partition);
      // Raft takes a dead replica of an idle partition for one that has everything; a person does not.
      const inSync = whole.filter((one) => runs(one.nodeId)).length;
      const replicas = topic.state.assignments[partition].map((one) => one.nodeId);
      return { topic, partition, leader: report?.leader ?? null, replicas, inSync };
    })
    .filter(({ leader }) => leader === null || leader === nodeId);
}

function holdersOf({ topic, partition }: Place): readonly number[] {
  return withLeaving(topic.state, partition).map(({ nodeId }) => nodeId);
}

function byTopic({ groupId, partitions }: GroupLag): readonly Subjects["groupTopic"][] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, own]) => {
    return { groupId, topic, ...totalLag(own) };
  });
}
