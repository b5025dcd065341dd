// Partitions and configs of the topics that the node makes itself.

import { defaultFactorMax } from "../cluster/layout.ts";
import {
  auditTopic,
  durableStreamsTopic,
  instancesTopic,
  isInternalTopic,
  jobsTopic,
  s2Topic,
  subscriptionsTopic,
} from "../cluster/topic-names.ts";
import type { ConfigValues } from "../cluster/topic-settings.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { isConnectorOffsets } from "../connector-names.ts";
import { refuse, type Refusal } from "../errors.ts";
import { schemasTopic, writerConfig } from "../registry/topic.ts";

interface Shape {
  readonly partitions: number;
  readonly configs: ConfigValues;
}

/** Kafka's own: by the number of partitions its tools find a group's. */
const coordinated: Shape = { partitions: 50, configs: { "cleanup.policy": "compact" } };

/** The newest value of each key, in one order: what a FoldedLog reads. */
function table(messageBytesMax = 1_048_588): Shape {
  const configs = { "cleanup.policy": "compact", "max.message.bytes": String(messageBytesMax) };
  return { partitions: 1, configs };
}

const shapes: Readonly<Record<string, Shape>> = {
  [jobsTopic]: table(),
  [subscriptionsTopic]: table(),
  [instancesTopic]: table(),
  [s2Topic]: table(),
  // One batch holds a subscription's cursors in all streams.
  [durableStreamsTopic]: table(8_388_608),
  // Kept for 90 days whatever its size, so that no flood pushes events out. No default of the node changes that.
  [auditTopic]: {
    partitions: 1,
    configs: {
      "cleanup.policy": "delete",
      "retention.ms": String(90 * 24 * 3_600_000),
      "retention.bytes": "-1",
      "max.message.bytes": "1048588",
    },
  },
};

export const shapeOf = (internalTopic: string): Shape => shapes[internalTopic] ?? coordinated;

/** Of a topic that a write makes. With the defaults, a connector's offsets would expire. */
export const shapeForWrite = (topic: string): Partial<Shape> =>
  isConnectorOffsets(topic) ? table() : {};

/** Of a topic that names no factor; null: min(3, machines). `usual` is default.replication.factor, which does not thin out what
 *  other topics depend on: with one disk all schemas would go, and their ids be given out again. */
export function factorOf(topic: string, usual: number | null): number | null {
  const isVital = topic === schemasTopic || isConnectorOffsets(topic);
  return isVital && usual !== null && usual < defaultFactorMax ? null : usual;
}

export const isCoordinated = (topic: string): boolean =>
  isInternalTopic(topic) && shapeOf(topic) === coordinated;

export type Configured = Pick<TopicState, "name" | "configs">;

/** The node itself writes it, and reads it as a FoldedLog. */
export const isOwnTable = ({ name, configs }: Configured): boolean =>
  isInternalTopic(name)
    ? shapes[name]?.configs["cleanup.policy"] === "compact"
    : name === schemasTopic && configs[writerConfig] === "rivulet";

/** Nothing mends it: its damage stays until a person gives it up (node/table-loss.ts). */
export const isSoleTable = (topic: TopicState): boolean =>
  isOwnTable(topic) &&
  topic.assignments[0].length + (topic.moves.get(0)?.removing.length ?? 0) === 1;

/** When all configs are replaced: Kafka's tools do not know the writer, without which the registry would only read, nor the
 *  bounds that the node gave its own topics. A table that would lose `compact` is refused instead. */
export const staysUnlessNamed = (topic: string, config: string): boolean =>
  config === writerConfig ||
  (isInternalTopic(topic) && (shapeOf(topic).configs[config] ?? "compact") !== "compact");

/** A FoldedLog whose first records are gone can never be read again. Coordinators have saved states instead. */
export function refuseUncompacted(topic: Configured, after: ConfigValues): Refusal | null {
  const isOwn = isOwnTable(topic) || isOwnTable({ name: topic.name, configs: after });
  if (!isOwn || after["cleanup.policy"] === "compact") return null;
  const detail = `Cannot set configs of ${topic.name}: the node itself needs it with cleanup.policy=compact`;
  return refuse("invalid_config", detail);
}
