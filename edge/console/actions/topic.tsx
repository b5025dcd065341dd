// What can be done to a topic: create, configure, add partitions, delete records, delete.

import { useState } from "preact/hooks";
import { href, integerOf } from "../address.ts";
import { bytes, configMeaning, counted, duration, exact, keptQualifier } from "../format.ts";
import { ActionDialog } from "../parts/action-dialog.tsx";
import { Field } from "../parts/form.tsx";
import { cluster, UndercountNote } from "../parts/nodes.tsx";
import { readersOf, useGroupsOf } from "../readers.ts";
import { v1 } from "../request.ts";
import type { ClusterPartition, Topic, TopicConfig, TopicStats } from "../shapes.ts";

export interface TopicWithStats {
  readonly topic: Topic;
  readonly stats: TopicStats | undefined;
}

const retentions: readonly (readonly [string, string])[] = [
  ["", "as the node is set"],
  ...[1, 24, 7 * 24, 30 * 24].map(
    (hours) => [String(hours * 3_600_000), `for ${duration(hours * 3_600_000)}`] as const,
  ),
  ["-1", "for ever"],
];

export function CreateTopic() {
  const [name, setName] = useState("");
  const [partitions, setPartitions] = useState("1");
  const [replicas, setReplicas] = useState("");
  const [retention, setRetention] = useState("");
  const body = {
    name: name.trim(),
    partitions: Number(partitions),
    ...(replicas !== "" && { replicationFactor: Number(replicas) }),
    ...(retention !== "" && { configs: { "retention.ms": retention } }),
  };
  const copies = replicas === "" ? "" : `, each on ${counted(Number(replicas), "node")}`;
  return (
    <ActionDialog
      title="Create topic"
      effect={`Creates ${body.name || "a topic"} with ${counted(body.partitions, "partition")}${copies}. Partitions can be added later, never removed.`}
      request={body.name === "" ? null : { method: "POST", path: v1(["topics"]), body }}
      done={() => ({ text: `Created ${body.name}.`, next: href("topics", body.name) })}
    >
      <Field label="Name" value={name} set={setName} />
      <div class="fields">
        <Field label="Partitions" type="number" min={1} value={partitions} set={setPartitions} />
        <Field
          label="Replicas"
          type="number"
          min={1}
          max={cluster.value?.nodes.length}
          placeholder="default"
          value={replicas}
          set={setReplicas}
        />
        <Field label="Keep records" value={retention} set={setRetention} options={retentions} />
      </div>
    </ActionDialog>
  );
}

export function ChangeConfig({
  topic,
  config,
}: {
  readonly topic: string;
  readonly config: TopicConfig;
}) {
  const { name, value: old, source } = config;
  const [text, setText] = useState(old);
  const value = text.trim() || null;
  const told = (one: string): string =>
    configMeaning(name, one) ? `${one} (${configMeaning(name, one)})` : one;
  const flaw = value === null ? null : flawOf(name, value);
  const isChange = flaw === null && (value === null ? source === "topic" : value !== old);
  const loss = isChange ? lossOf(config, value) : null;
  return (
    <ActionDialog
      title="Change config"
      effect={
        isChange
          ? `${name} of ${topic} changes from ${told(old)} to ${value === null ? "the node's default" : told(value)}. ${loss ?? ""}`
          : (flaw ??
            `${name} of ${topic} is ${told(old)}. An empty field means the node's default.`)
      }
      confirm={loss === null ? undefined : topic}
      request={
        isChange
          ? { method: "PATCH", path: v1(["topics", topic, "configs"]), body: { [name]: value } }
          : null
      }
      done={() => ({ text: `Changed ${name} of ${topic}.` })}
    >
      <Field label={name} placeholder="default" value={text} set={setText} />
    </ActionDialog>
  );
}

/** Why it is no value of a config whose name tells its unit; null: the node will judge. */
function flawOf(name: string, value: string): string | null {
  const unit = name.endsWith(".ms") ? "milliseconds" : name.endsWith(".bytes") ? "bytes" : null;
  if (unit === null || /^[+-]?\d+$/.test(value)) return null;
  return `${name} must be a whole number of ${unit}.`;
}

const limitOf = (value: string): number => (Number(value) < 0 ? Infinity : Number(value));

/** Which records a change deletes; null: none. */
function lossOf({ name, value: old }: TopicConfig, value: string | null): string | null {
  if (name === "cleanup.policy")
    return "Records that the new policy does not keep are deleted for good.";
  if (
    name ===
    (old.toLowerCase() === "true" ? "remote.storage.enable" : "remote.log.delete.on.disable")
  )
    return "Once tiering is off, records that only the tier has are deleted for good.";
  if (!name.startsWith("retention.")) return null;
  const keepsMore = value !== null && limitOf(value) >= limitOf(old);
  return keepsMore ? null : "Records beyond the new limit are deleted for good.";
}

export function AddPartitions({ topic: { name, partitions: old } }: { readonly topic: Topic }) {
  const [text, setText] = useState(String(old + 1));
  const partitions = integerOf(text) ?? old;
  return (
    <ActionDialog
      title="Add partitions"
      effect={
        partitions > old
          ? `${name} grows from ${exact(old)} to ${exact(partitions)} partitions, which cannot be undone. New records of a key may go to another partition than its old ones, and be read before them.`
          : `${name} has ${counted(old, "partition")}; their number can only grow.`
      }
      confirm={name}
      request={
        partitions > old
          ? { method: "PATCH", path: v1(["topics", name]), body: { partitions } }
          : null
      }
      done={() => ({ text: `${name} has ${exact(partitions)} partitions.` })}
    >
      <Field label="Partitions in all" type="number" min={old + 1} value={text} set={setText} />
    </ActionDialog>
  );
}

export function DeleteRecords({
  topic,
  partition,
  logStartOffset,
  highWatermark,
}: ClusterPartition) {
  const [text, setText] = useState("");
  const before = integerOf(text) ?? -1;
  const isWithin = before > logStartOffset && before <= highWatermark;
  const path = v1(["topics", topic, "partitions", partition, "records"], { before });
  return (
    <ActionDialog
      title="Delete records"
      effect={
        isWithin
          ? `Deletes the records at offsets ${exact(logStartOffset)} to ${exact(before - 1)} of ${topic}-${partition} for good, whether groups have read them or not.`
          : `${topic}-${partition} begins at offset ${exact(logStartOffset)}; its next record gets ${exact(highWatermark)}.`
      }
      confirm={topic}
      request={isWithin ? { method: "DELETE", path } : null}
      done={() => ({ text: `${topic}-${partition} begins at offset ${exact(before)}.` })}
    >
      <Field label="First offset that stays" type="number" value={text} set={setText} />
    </ActionDialog>
  );
}

export function DeleteTopic({ topic, stats }: TopicWithStats) {
  const { name } = topic;
  const readers = readersOf(name, useGroupsOf([name])).map((group) => group.name);
  const records = stats
    ? `${keptQualifier(topic)}${counted(stats.kept, "record")} (${bytes(stats.bytes)})`
    : "records";
  const read = `It is read by ${readers.slice(0, 5).join(", ")}${readers.length > 5 ? " and others" : ""}.`;
  return (
    <ActionDialog
      title="Delete topic"
      effect={`Deletes ${name} and its ${records} on every node, for good. ${readers.length > 0 ? read : ""}`}
      confirm={name}
      request={{ method: "DELETE", path: v1(["topics", name]) }}
      done={() => ({ text: `Deleted ${name}.`, next: href("topics") })}
    >
      <UndercountNote topics={[topic]} />
    </ActionDialog>
  );
}
