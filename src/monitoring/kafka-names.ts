// The names under which Kafka's exporters tell their numbers, in one table: /metrics/kafka.
//
// Three families, as stock boards read them: the JMX exporter's of each broker (Confluent's and Strimzi's spelling),
// kafka_exporter's, and kafka-lag-exporter's. The last two are one process for a whole cluster, and their boards choose one
// `instance`: so these samples name the cluster as their instance, whichever node tells them (Prometheus: honor_labels).
// What has no meaning here is not faked: the JVM, request handlers and their queues, ISR shrinks.
// Left to others: which node tells what (kafka-survey.ts).

import type { MetricRow } from "../../edge/contract/metric-rows.ts";
import type { TopicTraffic } from "../broker/topic-traffic.ts";
import { majorityOf } from "../majority.ts";
import { knownLag } from "./group-survey.ts";
import type { KafkaSurvey, Place, Subjects, ToldPartition } from "./kafka-survey.ts";
import type { Labels, Sample } from "./samples.ts";

/** Its help text, and its number; null: there is none. */
type Column<Subject> = readonly [help: string, value: (of: Subject) => number | null];

interface Section {
  readonly rows: Readonly<Record<string, MetricRow>>;
  samples(survey: KafkaSurvey, cluster: string): Iterable<Sample>;
}

function section<Kind extends keyof Subjects>(
  head: {
    readonly each: Kind;
    readonly type?: MetricRow["type"];
    readonly labels?: (of: Subjects[Kind], cluster: string) => Labels;
  },
  columns: Readonly<Record<string, Column<Subjects[Kind]>>>,
): Section {
  const { each, type = "gauge", labels: labelsOf = () => ({}) } = head;
  const named = Object.entries(columns);
  return {
    rows: Object.fromEntries(named.map(([name, [help]]) => [name, { type, help }])),
    *samples(survey, cluster) {
      for (const [name, [, valueOf]] of named)
        for (const subject of survey[each]) {
          const value = valueOf(subject);
          if (value !== null) yield { name, labels: labelsOf(subject, cluster), value };
        }
    },
  };
}

const place = ({ topic, partition }: Place): Labels => ({ topic: topic.name, partition });
const start = ({ topic, partition }: Place): number => topic.bounds(partition).logStartOffset;
const end = ({ topic, partition }: Place): number => topic.bounds(partition).highWatermark;
const lacks = ({ inSync, replicas }: ToldPartition): boolean => inSync < replicas.length;
const seconds = (ms: number | null): number | null => (ms === null ? null : ms / 1_000);
const count = <T>(all: readonly T[], is: (one: T) => boolean): number => all.filter(is).length;

function tiered({ topic, partition }: Place): number {
  const objects = topic.ledLog(partition)?.here?.manifest?.objects ?? [];
  return objects.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Replicas in sync beyond those that a write needs: a majority, or min.insync.replicas if that is more. */
function spare({ topic, replicas, inSync }: ToldPartition): number {
  return inSync - Math.max(topic.settings.minInsyncReplicas, majorityOf(replicas.length));
}

type Counter = Exclude<keyof TopicTraffic, "appended">;

const traffic: readonly (readonly [name: string, field: Counter, help: string])[] = [
  ["messagesin", "recordsIn", "Records written through this node"],
  ["bytesin", "bytesIn", "Bytes of batches written through this node"],
  ["bytesout", "bytesOut", "Bytes of batches read through this node"],
  ["totalproducerequests", "appends", "Appends, one for each partition of a request"],
  ["failedproducerequests", "appendsRefused", "Appends that were refused"],
  ["totalfetchrequests", "reads", "Reads, one for each partition of a request"],
  ["failedfetchrequests", "readsRefused", "Reads that were refused"],
];

/** Confluent's counters end in "persec", whatever that says; Strimzi's in "_total". */
const trafficEndingIn = (ending: string): Section =>
  section(
    { each: "traffic", type: "counter", labels: ({ name }) => ({ topic: name }) },
    Object.fromEntries(
      traffic.map(([name, field, help]) => [
        `kafka_server_brokertopicmetrics_${name}${ending}`,
        [help, (topic) => topic.traffic[field]],
      ]),
    ),
  );

/** Confluent's boards look for the controller's numbers under a job of this name. */
const ofController = (): Labels => ({ job: "kafka-controller" });

const jmxExporter = [
  trafficEndingIn("persec"),
  trafficEndingIn("_total"),
  section(
    { each: "replica", labels: place },
    {
      kafka_log_log_size: ["Bytes of the replica here", (of) => of.topic.bytes(of.partition)],
      kafka_log_log_logstartoffset: ["Its first offset", start],
      kafka_log_log_logendoffset: ["The offset behind its last committed record", end],
    },
  ),
  section(
    { each: "partition", labels: place },
    {
      kafka_log_log_tiersize: ["Bytes in the tier, as its leader knows", tiered],
      kafka_cluster_partition_replicascount: ["Replicas", ({ replicas }) => replicas.length],
      kafka_cluster_partition_atminisr: [
        "1: the loss of one more replica stops writes",
        (of) => Number(spare(of) === 0),
      ],
      kafka_cluster_partition_underminisr: [
        "1: too few replicas are in sync for writes",
        (of) => Number(spare(of) < 0),
      ],
    },
  ),
  section(
    { each: "node" },
    {
      kafka_server_kafkaserver_brokerstate: [
        "3 (running) when the node is ready, else 2 (recovering)",
        ({ isReady }) => (isReady ? 3 : 2),
      ],
      kafka_server_replicamanager_partitioncount: ["Replicas here", ({ replicas }) => replicas],
      kafka_server_replicamanager_leadercount: [
        "Partitions led here",
        ({ partitions }) => count(partitions, ({ leader }) => leader !== null),
      ],
      kafka_server_replicamanager_underreplicatedpartitions: [
        "Partitions told here of which a replica is not in sync",
        ({ partitions }) => count(partitions, lacks),
      ],
      kafka_coordinator_group_groupmetadatamanager_numgroups: [
        "Groups coordinated here",
        ({ groups }) => groups.length,
      ],
      kafka_coordinator_group_groupmetadatamanager_numgroupsempty: [
        "Of those, groups without members",
        ({ groups }) => count(groups, ({ members }) => members === 0),
      ],
    },
  ),
  section(
    { each: "node", labels: ofController },
    {
      kafka_controller_kafkacontroller_activecontrollercount: [
        "1 at the node that leads the controller",
        ({ isController }) => Number(isController),
      ],
      kafka_controller_kafkacontroller_preferredreplicaimbalancecount: [
        "Partitions led here that prefer another leader",
        ({ partitions }) => count(partitions, (of) => ![null, of.replicas[0]].includes(of.leader)),
      ],
    },
  ),
  section(
    { each: "cluster", labels: ofController },
    {
      kafka_controller_kafkacontroller_globaltopiccount: ["Topics", ({ topics }) => topics.length],
      kafka_controller_kafkacontroller_globalpartitioncount: [
        "Partitions of all topics",
        ({ topics }) => topics.reduce((sum, { partitions }) => sum + partitions, 0),
      ],
    },
  ),
  section(
    { each: "cluster" },
    {
      kafka_controller_kafkacontroller_offlinepartitionscount: [
        "Partitions that find no leader",
        ({ offline }) => offline,
      ],
    },
  ),
];

const kafkaExporter = [
  section(
    { each: "cluster", labels: (_, instance) => ({ instance }) },
    { kafka_brokers: ["Nodes that run", ({ nodes }) => nodes] },
  ),
  section(
    {
      each: "member",
      labels: ({ nodeId, kafka }, instance) => ({ instance, id: nodeId, address: kafka ?? "" }),
    },
    { kafka_broker_info: ["1 for each node that runs", () => 1] },
  ),
  section(
    { each: "topic", labels: ({ name }, instance) => ({ instance, topic: name }) },
    { kafka_topic_partitions: ["Partitions of the topic", ({ partitions }) => partitions] },
  ),
  section(
    { each: "partition", labels: (of, instance) => ({ instance, ...place(of) }) },
    {
      kafka_topic_partition_current_offset: ["The high watermark", end],
      kafka_topic_partition_oldest_offset: ["The log's first offset", start],
      kafka_topic_partition_leader: ["The node that leads it, or -1", ({ leader }) => leader ?? -1],
      kafka_topic_partition_leader_is_preferred: [
        "0 when another node leads it than the preferred one",
        ({ leader, replicas }) => Number(leader === null || leader === replicas[0]),
      ],
      kafka_topic_partition_replicas: ["Replicas", ({ replicas }) => replicas.length],
      kafka_topic_partition_in_sync_replica: ["Replicas in sync", ({ inSync }) => inSync],
      kafka_topic_partition_under_replicated_partition: [
        "1 when a replica is not in sync",
        (of) => Number(lacks(of)),
      ],
    },
  ),
  section(
    { each: "group", labels: ({ groupId }, instance) => ({ instance, consumergroup: groupId }) },
    { kafka_consumergroup_members: ["Members of the group", ({ members }) => members] },
  ),
  section(
    {
      each: "groupTopic",
      labels: ({ groupId, topic }, instance) => ({ instance, consumergroup: groupId, topic }),
    },
    { kafka_consumergroup_lag_sum: ["Records of the topic that wait", knownLag] },
  ),
  section(
    {
      each: "position",
      labels: ({ groupId, topic, partition }, instance) => {
        return { instance, consumergroup: groupId, topic, partition };
      },
    },
    {
      kafka_consumergroup_current_offset: ["The committed offset", ({ offset }) => offset],
      kafka_consumergroup_lag: ["Records that wait", knownLag],
    },
  ),
];

const named = (cluster: string): Labels => ({ instance: cluster, cluster_name: cluster });

const lagExporter = [
  section(
    { each: "partition", labels: (of, cluster) => ({ ...named(cluster), ...place(of) }) },
    {
      kafka_partition_latest_offset: ["The high watermark", end],
      kafka_partition_earliest_offset: ["The log's first offset", start],
    },
  ),
  section(
    { each: "group", labels: ({ groupId }, cluster) => ({ ...named(cluster), group: groupId }) },
    {
      kafka_consumergroup_group_sum_lag: ["Records that wait", knownLag],
      kafka_consumergroup_group_max_lag: [
        "Records that wait in the partition with most",
        (of) => knownLag(of) && of.partitions.reduce((most, { lag }) => Math.max(most, lag), 0),
      ],
      kafka_consumergroup_group_max_lag_seconds: [
        "Age of the oldest record that waits",
        ({ lagMs }) => seconds(lagMs),
      ],
    },
  ),
  section(
    {
      each: "position",
      labels: ({ groupId, topic, partition }, cluster) => {
        return { ...named(cluster), group: groupId, topic, partition };
      },
    },
    {
      kafka_consumergroup_group_offset: ["The committed offset", ({ offset }) => offset],
      kafka_consumergroup_group_lag: ["Records that wait", knownLag],
      kafka_consumergroup_group_lag_seconds: [
        "Age of the first record that waits: read from it, not interpolated",
        ({ lagMs }) => seconds(lagMs),
      ],
    },
  ),
];

const sections = [...jmxExporter, ...kafkaExporter, ...lagExporter];

export const kafkaRows: Readonly<Record<string, MetricRow>> = Object.fromEntries(
  sections.flatMap(({ rows }) => Object.entries(rows)),
);

/** Those of one name stand together. */
export function* kafkaSamples(survey: KafkaSurvey, clusterId: string): Generator<Sample> {
  for (const one of sections) yield* one.samples(survey, clusterId);
}
