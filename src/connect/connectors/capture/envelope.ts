// What the events of all of Debezium's connectors share: the first fields of `source`, names of topics and schemas,
// and the heartbeat. Source: the events of Debezium 3.7.

import { version } from "../../../version.ts";
import { optional, structSchema, type ConnectRecord, type Schema } from "../../data.ts";
import type { SourceContext } from "../../plugin.ts";
import type { CaptureConfig } from "./settings.ts";

export const string: Schema = { type: "string" };
export const int32: Schema = { type: "int32" };
export const int64Schema: Schema = { type: "int64" };

/** `source.snapshot` */
export type SnapshotMark = (typeof marks)[number];

const marks = [
  "true",
  "first",
  "first_in_data_collection",
  "last_in_data_collection",
  "last",
  "false",
  "incremental",
] as const;

/** One of Debezium's logical types, by its name behind "io.debezium.". */
export function named(
  type: Schema["type"],
  name: string,
  parameters?: Schema["parameters"],
): Schema {
  return { type, name: `io.debezium.${name}`, version: 1, parameters };
}

/** `own`: the connector's fields, which follow the shared ones. */
export function sourceSchema(connector: string, own: Readonly<Record<string, Schema>>): Schema {
  const mark = named("string", "data.Enum", { allowed: marks.join(",") });
  const fields = {
    version: string,
    connector: string,
    name: string,
    ts_ms: int64Schema,
    snapshot: { ...mark, optional: true, default: "false" },
    db: string,
    sequence: optional(string),
    ts_us: optional(int64Schema),
    ts_ns: optional(int64Schema),
    ...own,
  };
  const name = `io.debezium.connector.${connector}.Source`;
  return { ...structSchema(name, Object.entries(fields)), version: 1 };
}

/** `source.version` */
export const sourceVersion = `rivulet-${version}`;

/** One moment in the three units of an event. */
export interface Moment {
  readonly ms: number;
  readonly us: number;
  readonly ns: bigint;
}

export function momentOf(us: number): Moment {
  return { ms: Math.floor(us / 1_000), us, ns: BigInt(us) * 1_000n };
}

export const transactionBlock: Schema = {
  ...structSchema("event.block", [
    ["id", string],
    ["total_order", int64Schema],
    ["data_collection_order", int64Schema],
  ]),
  optional: true,
  version: 1,
};

/** Of a table or collection, such as "public.orders". */
export function topicOf(config: CaptureConfig, id: string): string {
  return `${config["topic.prefix"]}.${id}`.replaceAll(/[^\w.-]/g, "_");
}

/** Of each task: by topic, the first table that it has met. */
const firstTables = new WeakMap<object, Map<string, string>>();

/** topicOf(), with a warning if another table has it too: names in other scripts differ only in their length there. */
export function claimTopic(context: SourceContext<CaptureConfig>, id: string): string {
  const topic = topicOf(context.config, id);
  const firsts = firstTables.get(context) ?? new Map<string, string>();
  const first = firsts.get(topic) ?? id;
  firstTables.set(context, firsts.set(topic, first));
  if (first !== id)
    context.warn(
      `topic ${topic}`,
      `${first} and ${id} share the topic ${topic}, where rows of one key replace each other. Capture one of them by a connector with another topic.prefix`,
    );
  return topic;
}

/** `path`: what follows the prefix, such as "public.orders.Value". */
export function schemaName(config: CaptureConfig, path: string): string {
  const name = topicOf(config, path);
  if (config["schema.name.adjustment.mode"] === "none") return name;
  return name.split(".").map(avroName).join(".");
}

export const avroName = (name: string): string => name.replaceAll(/\W/g, "_").replace(/^\d/, "_$&");

const heartbeatKey = structSchema("io.debezium.connector.common.ServerNameKey", [
  ["serverName", string],
]);
const heartbeatValue = structSchema("io.debezium.connector.common.Heartbeat", [
  ["ts_ms", int64Schema],
]);
const heartbeatSchemas = {
  keySchema: { ...heartbeatKey, version: 1 },
  valueSchema: { ...heartbeatValue, version: 1 },
};

export function heartbeat(config: CaptureConfig, nowMs: number): ConnectRecord {
  return {
    topic: `${config["topic.heartbeat.prefix"]}.${config["topic.prefix"]}`,
    key: { serverName: config["topic.prefix"] },
    value: { ts_ms: nowMs },
    ...heartbeatSchemas,
  };
}
