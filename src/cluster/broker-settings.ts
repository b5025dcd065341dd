// Settings of the whole broker under Kafka's names: one table, which the node's options feed.
//
// Promise: an unknown or impossible setting stops the start with a message that names it; every topic config's broker
// synonym (log.retention.hours for retention.ms, ...) becomes that config's default. Pure.
// Left to others: where settings come from (flags, environment, a test), what they do (broker/).

import { granted, refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { parseValue, type ParsedValue, type ValueRule } from "./config-values.ts";
import { nearestName } from "./nearest-name.ts";
import { topicConfigs, type Synonym, type TopicConfig } from "./topic-configs.ts";
import { checkValue, type ConfigValues } from "./topic-settings.ts";

export interface BrokerSetting extends ValueRule {
  readonly name: string;
  readonly default: string;
  readonly why: string;
}

/** The broker's own settings; the topic configs' synonyms come on top of them. Defaults are Kafka's. */
export const brokerSettings: readonly BrokerSetting[] = [
  {
    name: "auto.create.topics.enable",
    type: "boolean",
    default: "true",
    why: "A write to an unknown topic creates it",
  },
  {
    name: "cluster.move.bytes.per.second",
    type: "long",
    default: "50000000",
    min: 1_000_000,
    why: "How fast a node sends history to new replicas, all together; half of it while its flushes are slow",
  },
  {
    name: "cluster.node.absent.ms",
    type: "long",
    default: "900000",
    min: 10_000,
    why: "The replicas of a node that is silent or unfit for so long are made anew on other machines",
  },
  {
    name: "cluster.region.absent.ms",
    type: "long",
    default: "21600000",
    min: 10_000,
    why: "The same where its whole region is silent: links heal, and a copy of everything costs more",
  },
  {
    name: "connections.max.reauth.ms",
    type: "int",
    default: "0",
    min: 0,
    max: 2_147_483_647,
    why: "A Kafka client must log in again after so long; 0: only when its token expires",
  },
  {
    name: "coordinator.state.max.bytes",
    type: "long",
    default: "67108864",
    min: 1_048_576,
    why: "What groups, offsets, transactional ids and the partitions of queues may keep in each node's memory, together",
  },
  {
    name: "default.replication.factor",
    type: "int",
    default: "-1",
    min: -1,
    max: 32_767,
    why: "Replicas of a topic that names no factor; -1 takes min(3, machines), where Kafka's 1 would not survive a disk",
  },
  {
    name: "delete.topic.enable",
    type: "boolean",
    default: "true",
    why: "Topics can be deleted",
  },
  {
    name: "group.consumer.assignment.interval.ms",
    type: "int",
    default: "1000",
    min: 0,
    max: 60_000,
    why: "Members of a consumer group that come within it are assigned together",
  },
  {
    name: "group.consumer.heartbeat.interval.ms",
    type: "int",
    default: "5000",
    min: 500,
    max: 60_000,
    why: "How often members of consumer groups are heard; at least three times a session",
  },
  {
    name: "group.consumer.session.timeout.ms",
    type: "int",
    default: "45000",
    min: 6000,
    max: 1_800_000,
    why: "A member of a consumer group that is not heard for so long is dropped",
  },
  {
    name: "group.initial.rebalance.delay.ms",
    type: "int",
    default: "500",
    min: 0,
    max: 60_000,
    why: "How long a new classic group waits for the next member; Kafka's 3 s keep every first consumer waiting",
  },
  {
    name: "group.max.session.timeout.ms",
    type: "int",
    default: "1800000",
    min: 1,
    max: 2_147_483_647,
    why: "The longest session that a classic member may ask for",
  },
  {
    name: "group.max.size",
    type: "int",
    default: "10000",
    min: 1,
    max: 10_000,
    why: "Members of a group; Kafka has no bound",
  },
  {
    name: "group.min.session.timeout.ms",
    type: "int",
    default: "6000",
    min: 1,
    max: 2_147_483_647,
    why: "The shortest session that a classic member may ask for",
  },
  {
    name: "log.cleaner.backoff.ms",
    type: "long",
    default: "15000",
    min: 1,
    max: 2_147_483_647,
    why: "The pause between two rounds of log compaction",
  },
  {
    name: "log.cleaner.dedupe.buffer.size",
    type: "long",
    default: "67108864",
    min: 1024,
    max: 536_870_912,
    why: "Memory for the keys of one pass of compaction, taken as needed: each costs its length and 40 bytes",
  },
  {
    name: "log.retention.check.interval.ms",
    type: "long",
    default: "300000",
    min: 1,
    max: 2_147_483_647,
    why: "How often retention by time and size is applied",
  },
  {
    name: "max.connections",
    type: "int",
    default: "-1",
    min: -1,
    max: 2_147_483_647,
    why: "Of the Kafka port, up to 20,000 and three quarters of ulimit -n; below 1 it takes a quarter",
  },
  {
    name: "num.partitions",
    type: "int",
    default: "1",
    min: 1,
    max: limits.partitionsPerTopicMax,
    why: "Partitions of a topic that names no number",
  },
  {
    name: "offset.metadata.max.bytes",
    type: "int",
    default: "4096",
    min: 0,
    max: 4_096,
    why: "Text that a consumer may commit with an offset",
  },
  {
    name: "offsets.retention.minutes",
    type: "int",
    default: "10080",
    min: 1,
    max: 2_147_483_647,
    why: "Offsets that nobody has committed for so long are forgotten",
  },
  {
    name: "producer.ids.max",
    type: "long",
    default: "200000",
    min: 0,
    why: "Producers that the partitions of a node may remember together, beyond 100 each; then as many more are let in over a day. One takes up to 1.1 KB",
  },
  {
    name: "remote.log.manager.task.interval.ms",
    type: "long",
    default: "30000",
    min: 1,
    max: 2_147_483_647,
    why: "The pause between two rounds of uploads to the tier and deletions in it",
  },
  {
    name: "replica.lag.time.max.ms",
    type: "long",
    default: "30000",
    min: 1,
    max: 2_147_483_647,
    why: "A voter that has not held the leader's log end for so long counts as out of sync",
  },
  {
    name: "replica.second.voter.enable",
    type: "boolean",
    default: "false",
    why: "Writes and linearizable reads take one trip to a far leader; a default read elsewhere may miss a write for half a trip",
  },
  {
    name: "schema.registry.max.bytes",
    type: "long",
    default: "268435456",
    min: 1,
    why: "The memory that all schemas may take in each node; one subject may have an eighth of it",
  },
  {
    name: "transaction.max.timeout.ms",
    type: "int",
    default: "900000",
    min: 1,
    max: 2_147_483_647,
    why: "The longest timeout that a producer may ask for: so long its transaction may hold up committed readers",
  },
  {
    name: "transactional.id.expiration.ms",
    type: "int",
    default: "604800000",
    min: 1_000,
    max: 2_147_483_647,
    why: "A transactional id that nobody has used for so long is forgotten",
  },
];

/** By which consumer groups live. */
export interface GroupNumbers {
  readonly assignmentIntervalMs: number;
  readonly consumerHeartbeatIntervalMs: number;
  readonly consumerSessionTimeoutMs: number;
  readonly initialRebalanceDelayMs: number;
  readonly sessionTimeoutMsMax: number;
  readonly sessionTimeoutMsMin: number;
  readonly membersMax: number;
  readonly offsetMetadataCharsMax: number;
  readonly offsetsRetentionMs: number;
}

/** The settings, typed. */
export interface BrokerSettings {
  readonly autoCreateTopics: boolean;
  readonly deleteTopics: boolean;
  readonly numPartitions: number;
  /** null: min(3, machines). */
  readonly replicationFactor: number | null;
  readonly retentionCheckMs: number;
  readonly tierIntervalMs: number;
  readonly cleanerBackoffMs: number;
  readonly cleanerKeyBytesMax: number;
  readonly replicaLagMsMax: number;
  readonly absentMs: { readonly node: number; readonly region: number };
  readonly moveBytesPerSecond: number;
  readonly secondVoter: boolean;
  readonly registryBytesMax: number;
  readonly stateBytesMax: number;
  readonly producerIdsMax: number;
  /** Of a Kafka client's login; Infinity: no bound. */
  readonly sessionMsMax: number;
  readonly groups: GroupNumbers;
  readonly transactions: { readonly timeoutMsMax: number; readonly idExpirationMs: number };
  /** Defaults of topic configs that a synonym sets, canonical. */
  readonly topicDefaults: ConfigValues;
}

interface SynonymOf {
  readonly config: TopicConfig;
  readonly synonym: Synonym;
}

const ownByName: ReadonlyMap<string, BrokerSetting> = new Map(
  brokerSettings.map((setting) => [setting.name, setting]),
);
const synonymByName: ReadonlyMap<string, SynonymOf> = new Map(
  topicConfigs.flatMap((config) =>
    config.synonyms.map((synonym): [string, SynonymOf] => [synonym.name, { config, synonym }]),
  ),
);

/** All names that parseBrokerSettings() knows. */
export const brokerSettingNames: readonly string[] = [
  ...ownByName.keys(),
  ...synonymByName.keys(),
].sort();

/** Checks every given setting and fills in the rest. Refuses with invalid_config. */
export function parseBrokerSettings(
  given: ConfigValues,
): { readonly ok: true; readonly settings: BrokerSettings } | Refusal {
  const values: Record<string, string> = {};
  for (const [name, text] of Object.entries(given)) {
    const parsed = parseBrokerSetting(name, text);
    if (!parsed.ok) return parsed;
    values[name] = parsed.value;
  }
  const settings = typed(values);
  // As in Kafka. Elsewhere 0 often means "for ever".
  if (settings.topicDefaults["retention.ms"] === "0") {
    const detail =
      "A log.retention.ms, .minutes or .hours of 0 would delete all records at once; -1 keeps them";
    return refuse("invalid_config", detail);
  }
  const { sessionTimeoutMsMin: min, sessionTimeoutMsMax: max } = settings.groups;
  if (min <= max) return { ok: true, settings };
  const detail = `group.min.session.timeout.ms (${min}) must not be above group.max.session.timeout.ms (${max})`;
  return refuse("invalid_config", detail);
}

/** One of them, whatever the others are. */
export function parseBrokerSetting(
  name: string,
  text: string,
): { readonly ok: true; readonly value: string } | Refusal {
  const parsed = parseSetting(name, text);
  return parsed.ok ? parsed : refuse("invalid_config", `Cannot set ${name}: it ${parsed.fault}`);
}

/** parseBrokerSettings(), which throws its refusal. */
export function settingsOrFault(given: ConfigValues = {}): BrokerSettings {
  return granted(parseBrokerSettings(given)).settings;
}

export function refuseDeletion(
  { deleteTopics }: Pick<BrokerSettings, "deleteTopics">,
  topic: string,
): Refusal | null {
  if (deleteTopics) return null;
  return refuse("policy_violation", `Cannot delete ${topic}: delete.topic.enable is false`);
}

function parseSetting(name: string, text: string): ParsedValue {
  const own = ownByName.get(name);
  if (own !== undefined) return parseValue(text, own);
  const synonym = synonymByName.get(name);
  if (synonym !== undefined) return parseSynonym(synonym, text);
  const nearest = nearestName(name, brokerSettingNames);
  const hint = nearest === null ? "" : `; did you mean ${nearest}?`;
  return { ok: false, fault: `is not a broker setting${hint}` };
}

/** The synonym's value in the topic config's unit. A negative number has no unit (-1: unbounded). */
function parseSynonym({ config, synonym }: SynonymOf, text: string): ParsedValue {
  if (synonym.scale === 1) return checkValue(config, text);
  const whole = parseValue(text, { type: "int" });
  if (!whole.ok) return whole;
  const n = Number(whole.value);
  return checkValue(config, String(n < 0 ? n : n * synonym.scale));
}

function typed(values: ConfigValues): BrokerSettings {
  const value = (name: string): string => values[name] ?? ownByName.get(name)!.default;
  const number = (name: string): number => Number(value(name));
  const factor = number("default.replication.factor");
  return {
    autoCreateTopics: value("auto.create.topics.enable") === "true",
    deleteTopics: value("delete.topic.enable") === "true",
    numPartitions: number("num.partitions"),
    replicationFactor: factor < 1 ? null : factor,
    cleanerBackoffMs: number("log.cleaner.backoff.ms"),
    cleanerKeyBytesMax: number("log.cleaner.dedupe.buffer.size"),
    retentionCheckMs: number("log.retention.check.interval.ms"),
    tierIntervalMs: number("remote.log.manager.task.interval.ms"),
    replicaLagMsMax: number("replica.lag.time.max.ms"),
    absentMs: {
      node: number("cluster.node.absent.ms"),
      region: number("cluster.region.absent.ms"),
    },
    moveBytesPerSecond: number("cluster.move.bytes.per.second"),
    secondVoter: value("replica.second.voter.enable") === "true",
    registryBytesMax: number("schema.registry.max.bytes"),
    stateBytesMax: number("coordinator.state.max.bytes"),
    producerIdsMax: number("producer.ids.max"),
    sessionMsMax: number("connections.max.reauth.ms") || Infinity,
    groups: groupNumbers(number),
    transactions: {
      timeoutMsMax: number("transaction.max.timeout.ms"),
      idExpirationMs: number("transactional.id.expiration.ms"),
    },
    topicDefaults: topicDefaults(values),
  };
}

function groupNumbers(number: (name: string) => number): GroupNumbers {
  return {
    assignmentIntervalMs: number("group.consumer.assignment.interval.ms"),
    consumerHeartbeatIntervalMs: number("group.consumer.heartbeat.interval.ms"),
    consumerSessionTimeoutMs: number("group.consumer.session.timeout.ms"),
    initialRebalanceDelayMs: number("group.initial.rebalance.delay.ms"),
    sessionTimeoutMsMax: number("group.max.session.timeout.ms"),
    sessionTimeoutMsMin: number("group.min.session.timeout.ms"),
    membersMax: number("group.max.size"),
    offsetMetadataCharsMax: number("offset.metadata.max.bytes"),
    offsetsRetentionMs: 60_000 * number("offsets.retention.minutes"),
  };
}

function topicDefaults(values: ConfigValues): ConfigValues {
  const defaults: Record<string, string> = {};
  for (const config of topicConfigs) {
    const set = config.synonyms.find((synonym) => Object.hasOwn(values, synonym.name));
    if (set !== undefined) defaults[config.name] = values[set.name];
  }
  return defaults;
}
