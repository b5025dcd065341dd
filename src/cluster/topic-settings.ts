// What a topic's configs come to: overrides checked against the table, defaults filled in, values typed. And its count of partitions.
//
// Promise: a set of overrides that passed checkTopicConfigs() always yields settings; the same overrides always yield
// the same ones. Pure. Left to others: the rows themselves (topic-configs.ts), storing overrides (cluster-state.ts).

import { assert, unreachable } from "../assert.ts";
import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import type { Codec } from "../records/batch-layout.ts";
import { parseValue } from "./config-values.ts";
import { nearestName } from "./nearest-name.ts";
import { tierSettingsOf, type TierSettings } from "./tier-settings.ts";
import { topicConfigByName, topicConfigs, type TopicConfig } from "./topic-configs.ts";
import type { CleaningPolicy } from "../journal/journal.ts";
import { recordParts, type RecordPart } from "../records/schema-id.ts";

/** Config values by name, canonical. */
export type ConfigValues = Readonly<Record<string, string>>;

/** One config as describe shows it. */
export interface ConfigEntry {
  readonly name: string;
  readonly value: string;
  readonly source: "topic" | "broker" | "default";
  readonly effect: "works" | "no_effect";
  /** Why it has no effect, or which values are refused. */
  readonly note: string | null;
}

/** The configs that work, typed. Times in ms, sizes in bytes. */
export interface TopicSettings {
  /** False: nothing is deleted by time or size (cleanup.policy lacks delete). */
  readonly deletes: boolean;
  /** null: cleanup.policy lacks compact. */
  readonly compaction: Pick<
    CleaningPolicy,
    "dirtyRatioMin" | "lagMsMin" | "lagMsMax" | "tombstoneMs"
  > | null;
  /** null: for ever. */
  readonly retentionMs: number | null;
  /** null: without bound. */
  readonly retentionBytes: number | null;
  readonly tier: TierSettings;
  readonly maxMessageBytes: number;
  /** null: its records are any bytes. */
  readonly schemas: SchemaSettings | null;
  /** What batches are stored in; null: as their producer packed them. */
  readonly codec: Codec | null;
  readonly timestampType: "CreateTime" | "LogAppendTime";
  readonly timestampBeforeMaxMs: number;
  readonly timestampAfterMaxMs: number;
  readonly minInsyncReplicas: number;
}

export interface SchemaSettings {
  /** By whose latest version the HTTP door encodes JSON. */
  readonly subjects: Readonly<Record<RecordPart, string | null>>;
  /** What must name a schema of its subject. */
  readonly validated: readonly RecordPart[];
}

export type CheckedConfigs = { readonly ok: true; readonly values: ConfigValues } | Refusal;

/** The values in canonical form, or invalid_config naming the first unknown name, or else bad value. `target` is for the message. */
export function checkTopicConfigs(target: string, given: ConfigValues): CheckedConfigs {
  const unknown = checkConfigNames(Object.keys(given));
  if (unknown !== null) return unknown;
  const values: Record<string, string> = {};
  for (const [name, text] of Object.entries(given)) {
    const checked = checkValue(configNamed(name), text);
    if (!checked.ok) return invalid(target, `${name} ${checked.fault}`);
    values[name] = checked.value;
  }
  return { ok: true, values };
}

/** One value against its row: type, bounds, and whether it is built. */
export function checkValue(config: TopicConfig, text: string): ReturnType<typeof parseValue> {
  const parsed = parseValue(text, config);
  if (!parsed.ok) return parsed;
  const { effect } = config;
  if (effect.kind === "refused" && parsed.value !== config.default)
    return { ok: false, fault: `must be ${JSON.stringify(config.default)}: ${effect.why}` };
  return parsed;
}

/** The overrides after the changes; null resets. The answer holds overrides alone, in name order. */
export function changeConfigs(
  overrides: ConfigValues,
  changes: Readonly<Record<string, string | null>>,
): ConfigValues {
  const merged: Record<string, string> = { ...overrides };
  for (const [name, value] of Object.entries(changes)) {
    if (value === null) delete merged[name];
    else merged[name] = value;
  }
  return Object.fromEntries(Object.entries(merged).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Names of configs that no table knows, as a refusal; null when all are known. For resets, which carry no value. */
export function checkConfigNames(names: Iterable<string>): Refusal | null {
  for (const name of names)
    if (!topicConfigByName.has(name)) return refuse("invalid_config", unknownName(name));
  return null;
}

/** As in Kafka, but only if a lag is among the `names` that are being set: older versions took any pair, and defaults may change. */
export function checkCompactionLags(
  target: string,
  names: readonly string[],
  configs: ConfigValues,
): Refusal | null {
  const lags = ["min.compaction.lag.ms", "max.compaction.lag.ms"];
  const [min, max] = lags.map((name) => Number(effective(name, configs, {})));
  if (min <= max || !lags.some((name) => names.includes(name))) return null;
  return invalid(target, `${lags[0]} must be at most ${lags[1]} (${max}), got ${min}`);
}

/** The typed settings of a topic with these overrides under these broker defaults. */
export function settingsOf(overrides: ConfigValues, brokerDefaults: ConfigValues): TopicSettings {
  const value = (name: string): string => effective(name, overrides, brokerDefaults);
  const number = (name: string): number => Number(value(name));
  const bounded = (name: string): number | null => (number(name) < 0 ? null : number(name));
  const policies = value("cleanup.policy").split(",");
  const compaction = {
    dirtyRatioMin: number("min.cleanable.dirty.ratio"),
    lagMsMin: number("min.compaction.lag.ms"),
    lagMsMax: number("max.compaction.lag.ms"),
    tombstoneMs: number("delete.retention.ms"),
  };
  return {
    deletes: policies.includes("delete"),
    compaction: policies.includes("compact") ? compaction : null,
    retentionMs: bounded("retention.ms"),
    retentionBytes: bounded("retention.bytes"),
    tier: tierSettingsOf(value),
    maxMessageBytes: number("max.message.bytes"),
    schemas: schemasOf(value),
    codec: codecOf(value("compression.type")),
    timestampType:
      value("message.timestamp.type") === "LogAppendTime" ? "LogAppendTime" : "CreateTime",
    timestampBeforeMaxMs: number("message.timestamp.before.max.ms"),
    timestampAfterMaxMs: number("message.timestamp.after.max.ms"),
    minInsyncReplicas: number("min.insync.replicas"),
  };
}

function schemasOf(value: (name: string) => string): SchemaSettings | null {
  const subjects = {
    key: value("key.schema.subject") || null,
    value: value("value.schema.subject") || null,
  };
  const validated = recordParts.filter(
    (part) => value(`confluent.${part}.schema.validation`) === "true",
  );
  return subjects.key || subjects.value || validated.length > 0 ? { subjects, validated } : null;
}

function codecOf(type: string): Codec | null {
  if (type === "producer") return null;
  return type === "uncompressed" ? "none" : (type as Codec);
}

/** Every config with its value, where it comes from and what it does, in name order. */
export function describeConfigs(
  overrides: ConfigValues,
  brokerDefaults: ConfigValues,
): readonly ConfigEntry[] {
  return topicConfigs.map((config) => ({
    name: config.name,
    value: effective(config.name, overrides, brokerDefaults),
    source: sourceOf(config.name, overrides, brokerDefaults),
    ...effectOf(config),
  }));
}

function effectOf(config: TopicConfig): Pick<ConfigEntry, "effect" | "note"> {
  const { effect } = config;
  switch (effect.kind) {
    case "works":
      return { effect: "works", note: null };
    case "refused":
      return { effect: "no_effect", note: `Other values are refused: ${effect.why}` };
    case "no_effect":
      return { effect: "no_effect", note: `Has no effect: ${effect.why}` };
    default:
      return unreachable(effect);
  }
}

function sourceOf(
  name: string,
  overrides: ConfigValues,
  brokerDefaults: ConfigValues,
): ConfigEntry["source"] {
  if (Object.hasOwn(overrides, name)) return "topic";
  return Object.hasOwn(brokerDefaults, name) ? "broker" : "default";
}

/** The topic's own value, else the broker's, else the table's. */
export function effective(
  name: string,
  overrides: ConfigValues,
  brokerDefaults: ConfigValues,
): string {
  if (Object.hasOwn(overrides, name)) return overrides[name];
  if (Object.hasOwn(brokerDefaults, name)) return brokerDefaults[name];
  return configNamed(name).default;
}

function configNamed(name: string): TopicConfig {
  const config = topicConfigByName.get(name);
  assert(config !== undefined, `No topic config is named ${name}`);
  return config;
}

/** It begins as Kafka's does: by that Karafka tells an unknown name from a bad value. */
function unknownName(name: string): string {
  const nearest = nearestName(name, topicConfigByName.keys());
  const hint = nearest === null ? "" : `; did you mean ${nearest}?`;
  return `Unknown topic config name: ${JSON.stringify(name.slice(0, 100)).slice(1, -1)}${hint}`;
}

function invalid(target: string, what: string): Refusal {
  return refuse("invalid_config", `Cannot set configs of ${target}: ${what}`);
}

export function partitionsFault(name: string, partitions: number): Refusal | null {
  const max = limits.partitionsPerTopicMax;
  if (Number.isInteger(partitions) && partitions >= 1 && partitions <= max) return null;
  const detail = `Cannot give topic ${name} partitions: the count must be 1 to ${max}, got ${partitions}`;
  return refuse("invalid_partitions", detail, { members: { partitionsPerTopicMax: max } });
}
