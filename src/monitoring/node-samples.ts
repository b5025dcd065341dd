// What a node knows by itself of its health, its peers and its topics, as samples.
//
// Promise: nobody is asked and nothing is woken. Left to others: groups (group-survey.ts), the plain counters of the broker
// (Broker.metrics()), help texts (edge/contract).

import type { LocalBroker } from "../broker/local-broker.ts";
import type { Topic, Topics } from "../broker/topics.ts";
import type { Assignment } from "../cluster/commands.ts";
import { likelyVoters } from "../cluster/topic-state.ts";
import { majorityOf } from "../majority.ts";
import { histogramOf, samplesOf, type Sample } from "./samples.ts";

/** Topics with series of their own: the busiest. The counters without labels have all. */
const topicsMax = 1_000;

const load = ({ traffic }: Topic): number => traffic.bytesIn + traffic.bytesOut;

/** Whether the node, its peers and the partitions are well. Cost: a look at each partition. */
export function healthSamples(broker: LocalBroker): readonly Sample[] {
  const { controller, journal, topics } = broker.internals;
  const offline = allTopics(topics).map((topic) => offlinePartitions(broker, topic));
  return [
    ...samplesOf({
      rivulet_ready: Number(broker.status().ready),
      rivulet_majority_lost: Number(!reachesMajority(broker, controller.replica.members.voters)),
      rivulet_controller_leads: Number(controller.leads),
      rivulet_partitions_offline: offline.reduce((sum, count) => sum + count, 0),
      rivulet_disk_full: Number(journal.healthState === "full"),
      rivulet_replicas_with_damage: broker.replicasWithDamage,
    }),
    ...peerSamples(broker),
  ];
}

/** How much comes and goes, and how long it takes. */
export function trafficSamples(broker: LocalBroker): readonly Sample[] {
  const { topics, producing, fetching, journal } = broker.internals;
  const busiest = allTopics(topics)
    .toSorted((a, b) => load(b) - load(a))
    .slice(0, topicsMax);
  return [
    ...busiest.flatMap(topicSamples),
    ...histogramOf("rivulet_produce_seconds", producing.durations),
    ...histogramOf("rivulet_fetch_seconds", fetching.durations),
    ...(journal.flushes === undefined ? [] : histogramOf("rivulet_flush_seconds", journal.flushes)),
  ];
}

export function allTopics(topics: Topics): readonly Topic[] {
  return topics.names().flatMap((name) => topics.byName(name) ?? []);
}

/** How many of the topic's partitions can have no leader, or were found without one. One that only sleeps is not offline. */
export function offlinePartitions(broker: LocalBroker, topic: Topic): number {
  const offline = topic.state.assignments.filter((_, partition) => {
    const leader = topic.leaderOf(partition);
    if (leader !== null && broker.cluster.reaches(leader)) return false;
    return (
      !reachesMajority(broker, likelyVoters(topic.state, partition)) ||
      topic.missesLeader(partition)
    );
  });
  return offline.length;
}

function reachesMajority({ cluster }: LocalBroker, voters: Assignment): boolean {
  return voters.filter(({ nodeId }) => cluster.reaches(nodeId)).length >= majorityOf(voters.length);
}

function peerSamples(broker: LocalBroker): readonly Sample[] {
  const lags = lagsMs(broker);
  const others = broker.cluster.nodes().filter((one) => one.nodeId !== broker.internals.nodeId);
  return others.flatMap(({ nodeId, state, maintenance, tripMs }) => {
    const isInService = maintenance === "none";
    const values = {
      rivulet_peer_down: Number(state === "down" && isInService),
      rivulet_peer_maintenance: Number(!isInService),
      rivulet_peer_lag_seconds: state === "down" ? 0 : (lags.get(nodeId) ?? 0) / 1_000,
      ...(tripMs === null ? {} : { rivulet_peer_round_trip_seconds: tripMs / 1_000 }),
    };
    return samplesOf(values, { node: nodeId });
  });
}

/** By node: how far its slowest voter is behind, of the partitions that are led here. */
function lagsMs({ internals: { logs } }: LocalBroker): ReadonlyMap<number, number> {
  const lags = new Map<number, number>();
  for (const { members } of logs.reportsHere(logs.logIds()).values())
    for (const { nodeId, voter, lagMs } of members)
      if (voter) lags.set(nodeId, Math.max(lags.get(nodeId) ?? 0, lagMs));
  return lags;
}

function topicSamples(topic: Topic): readonly Sample[] {
  const { recordsIn, bytesIn, recordsOut, bytesOut, appendsRefused } = topic.traffic;
  const logBytes = topic.state.assignments.reduce((sum, _, at) => sum + topic.bytes(at), 0);
  const values = {
    rivulet_topic_records_in_total: recordsIn,
    rivulet_topic_bytes_in_total: bytesIn,
    rivulet_topic_records_out_total: recordsOut,
    rivulet_topic_bytes_out_total: bytesOut,
    rivulet_topic_appends_refused_total: appendsRefused,
    rivulet_topic_log_bytes: logBytes,
  };
  return samplesOf(values, { topic: topic.name });
}
