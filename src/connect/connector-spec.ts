// A connector as a job: what is stored of it, the settings that every connector has, and what the door asks its Workers.

import { murmur2 } from "../bytes/murmur2.ts";
import { offsetsTopicPrefix } from "../connector-names.ts";
import {
  bool,
  faultOf,
  int,
  list,
  oneOf,
  text,
  type ConfigErrors,
  type RawConfig,
} from "./config.ts";
import type { Position } from "./plugin.ts";

export interface ConnectorSpec {
  readonly type: "source" | "sink";
  /** With passwords sealed, where the node has a key. */
  readonly settings: RawConfig;
  /** Names of the settings whose values are never shown. */
  readonly hidden: readonly string[];
  /** What its server keeps for it while it does not run, and how to end that. */
  readonly leaves?: string | undefined;
  /** Dead letters are tried again up to these offsets, by partition. */
  readonly retryEnds?: readonly number[] | undefined;
}

/** Stands for a hidden value; sent back, it means "as it is". */
export const mask = "********";

export const tasksMax = 256;

/** A dot would collide with an underscore, so it counts among the characters that need the hash. */
export function offsetsTopicOf(name: string): string {
  const legal = name.replaceAll(/[^\w-]/g, "_");
  const hash = (murmur2(new TextEncoder().encode(name)) >>> 0).toString(16);
  return `${offsetsTopicPrefix}${legal}${legal === name ? "" : `.${hash}`}`;
}

const converter = (of: string) => text({ doc: `How ${of} are written in the log.` });

export const sharedSettings = {
  name: text({ required: true, doc: "The connector's name, unique in the cluster." }),
  "connector.class": text({ required: true, doc: "Its kind: a name, or a Java class's." }),
  "tasks.max": int({
    default: 1,
    min: 1,
    max: tasksMax,
    doc: "At most so many tasks share the work.",
  }),
  "tasks.region": text({ doc: "The tasks run in this region while a node lives there." }),
  "key.converter": converter("keys"),
  "value.converter": converter("values"),
  "header.converter": converter("headers"),
  transforms: list({ doc: "Names of transforms, in their order." }),
  predicates: list({ doc: "Names of predicates for the transforms." }),
  "errors.tolerance": oneOf(["none", "all"], {
    default: "none",
    doc: "Whether a record that cannot be converted, transformed or stored is passed over.",
  }),
  "errors.log.enable": bool({ default: true, doc: "Each such record gets a line in the log." }),
};

export const sourceSettings = {
  ...sharedSettings,
  "topic.creation.default.partitions": int({ min: -1, doc: "Of topics that it makes." }),
  "topic.creation.default.replication.factor": int({ min: -1, doc: "Of topics that it makes." }),
  "topic.creation.groups": list({ doc: "Names of rules for some of the topics that it makes." }),
};

export const sinkSettings = {
  ...sharedSettings,
  topics: list({ doc: "The topics to read." }),
  "topics.regex": text({ doc: "Or a regular expression for their whole names.", check: notRegex }),
  "consumer.override.auto.offset.reset": oneOf(["earliest", "latest"], {
    default: "earliest",
    doc: "Where it begins in a partition that it has not read before.",
  }),
  "consumer.override.max.poll.records": int({
    default: 2_000,
    min: 1,
    max: 10_000,
    doc: "At most so many records are written at once.",
  }),
  "errors.deadletterqueue.topic.name": text({ doc: "Records that are passed over go there." }),
  "errors.deadletterqueue.topic.replication.factor": int({ min: -1, doc: "If it is made." }),
  "errors.deadletterqueue.context.headers.enable": bool({
    default: true,
    doc: "Dead letters say where they come from and why. Without that they cannot be retried.",
  }),
};

export const wholeNames = (pattern: string): RegExp => new RegExp(`^(?:${pattern})$`);

function notRegex(pattern: string): string | null {
  return faultOf(() => wholeNames(pattern)) && "must be a regular expression";
}

/** Kafka's ConfigKeyInfo. */
export interface Definition {
  readonly name: string;
  readonly type: string;
  readonly required: boolean;
  readonly default_value: string | null;
  readonly importance: string;
  readonly documentation: string;
  readonly group: string;
  readonly order_in_group: number;
  readonly width: "NONE";
  readonly display_name: string;
  readonly dependents: readonly string[];
}

export interface PluginInfo {
  readonly class: string;
  readonly type: ConnectorSpec["type"];
  readonly definitions: readonly Definition[];
  /** By setting, where there are only some values. */
  readonly choices: Readonly<Record<string, readonly string[]>>;
}

export interface Checked {
  readonly plugin: PluginInfo;
  readonly errors: ConfigErrors;
  readonly tasks: number;
  readonly spec: ConnectorSpec;
  /** Hidden settings that stand in the spec in plain text. */
  readonly unsealed: readonly string[];
}

/** Connect's form. A sink's partition is `{kafka_topic, kafka_partition}`, its offset `{kafka_offset}`. */
export interface ConnectorOffset {
  readonly partition: Position;
  readonly offset: Position | null;
}

export interface PreviewRecord {
  readonly topic: string;
  readonly key: unknown;
  readonly value: unknown;
  readonly headers: readonly (readonly [string, string | null])[];
}

export interface Preview {
  readonly items: readonly PreviewRecord[];
  /** As a task's status would have them. */
  readonly warnings: readonly string[];
}

interface Stored {
  readonly name: string;
  readonly spec: ConnectorSpec;
  readonly tasks: number;
}

/** Questions to a transient Worker, each with its one answer. */
export interface Questions {
  plugins(of: object): Promise<readonly PluginInfo[]>;
  plugin(of: { readonly class: string }): Promise<PluginInfo>;
  check(of: { readonly settings: RawConfig }): Promise<Checked>;
  preview(of: { readonly settings: RawConfig }): Promise<Preview>;
  offsets(of: Stored): Promise<readonly ConnectorOffset[]>;
  /** null: all are forgotten. So many `tasks` are fenced first. */
  alterOffsets(of: Stored & { readonly offsets: readonly ConnectorOffset[] | null }): Promise<null>;
  /** The ends of the partitions of its dead letters. */
  deadLetterEnds(of: Stored): Promise<readonly number[]>;
}
