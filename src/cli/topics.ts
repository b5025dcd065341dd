// rivulet topics: list, create, describe, alter, delete.

import { plural } from "../plural.ts";
import { isObject } from "../parsed-json.ts";
import type { Invocation } from "./commands.ts";
import { tableLines } from "./format.ts";
import { Client, describeProblem, segment } from "./client.ts";
import { WrongUsage } from "./failure.ts";
import { nameValues } from "./name-value.ts";
import { print, tell, seenPart } from "./outcome.ts";

/** The members of a topic that these commands print; the answer may hold more. */
interface Topic {
  readonly name: string;
  readonly topicId: string;
  readonly partitions: number;
  readonly replicationFactor: number;
}

interface Partition {
  readonly partition: number;
  readonly leader: number | null;
  readonly replicas: readonly number[];
  /** Empty when no leader has told: the offsets are then only what the node that was asked knows. */
  readonly inSyncReplicas: readonly number[];
  readonly logStartOffset: number;
  readonly highWatermark: number;
}

export async function listTopics({ options, terminal }: Invocation): Promise<number> {
  const client = new Client(options);
  let count = 0;
  const query = {
    ...(options.prefix !== null && { prefix: options.prefix }),
    ...(options.internal && { internal: "true" }),
  };
  for await (const topic of client.items<Topic>("/v1/topics", query)) {
    count++;
    const cells = [
      topic.name,
      plural(topic.partitions, "partition"),
      `x${topic.replicationFactor}`,
    ];
    await print({ options, terminal }, topic, [cells.join("\t")]);
  }
  const which = count === 0 ? await seenPart(options) : "";
  if (count === 0 && !options.json)
    terminal.say(
      options.prefix === null
        ? `There are no topics${which}. Make one: rivulet topics create NAME`
        : `No topic${which} begins with ${options.prefix}`,
    );
  return 0;
}

export async function createTopic({ options, positionals, terminal }: Invocation): Promise<number> {
  const [name] = positionals;
  const { json } = await new Client(options).ask("/v1/topics", {
    method: "POST",
    body: {
      name,
      ...(options.partitions === null ? {} : { partitions: options.partitions }),
      ...(options.replicationFactor === null
        ? {}
        : { replicationFactor: options.replicationFactor }),
      ...(options.set.length === 0 ? {} : { configs: nameValues(options.set, "--set") }),
    },
  });
  const topic = json as Topic;
  return await tell(
    { options, terminal },
    topic,
    `Created ${topic.name} with ${plural(topic.partitions, "partition")}`,
  );
}

export async function describeTopic(call: Invocation): Promise<number> {
  const { options, positionals, terminal } = call;
  const path = `/v1/topics/${segment(positionals[0])}`;
  // Its session would make the next requests wait for the metadata's majority, which may be what is missing.
  const topic = (await new Client(options).ask(path)).json as Topic;
  const client = new Client(options);
  const told = await client.ask(`${path}/configs`, { accept: [403] });
  const configs = itemsOf(told.json);
  const partitions = await Array.fromAsync(client.items<Partition>(`${path}/partitions`));
  if (told.status === 403)
    terminal.say(
      `The configs of ${topic.name} are left out: ${describeProblem(told.status, told.json, client.url)}`,
    );
  // The table has dashes there.
  const untold = partitions.filter((one) => !isTold(one)).map((one) => one.partition);
  if (options.json && untold.length > 0)
    terminal.say(`No leader has told the offsets and the size of partition ${untold.join(", ")}`);
  const json = { ...topic, configList: configs, partitionList: partitions };
  return await print(call, json, describe(topic, partitions, configs));
}

function describe(
  topic: Topic,
  partitions: readonly Partition[],
  configs: readonly Readonly<Record<string, unknown>>[],
): readonly string[] {
  return [
    topic.name,
    `  id           ${topic.topicId}`,
    `  partitions   ${topic.partitions}, each on ${plural(topic.replicationFactor, "node")}`,
    ...configs
      .filter(({ source }) => source === "topic")
      .map((config) => `  ${String(config.name)} = ${String(config.value)}`),
    ...tableLines([
      ["partition", "leader", "replicas", "first offset", "end"],
      ...partitions.map(partitionRow),
    ]).map((line) => `  ${line}`),
  ];
}

const isTold = ({ inSyncReplicas }: Partition): boolean => inSyncReplicas.length > 0;

function partitionRow(one: Partition): readonly string[] {
  const offsets = isTold(one) ? [one.logStartOffset, one.highWatermark] : ["-", "-"];
  const leaving = one.inSyncReplicas.filter((nodeId) => !one.replicas.includes(nodeId));
  const replicas =
    one.replicas.join() + (leaving.length > 0 ? ` (leaving: ${leaving.join()})` : "");
  return [one.partition, isTold(one) ? one.leader : "NONE", replicas, ...offsets].map(String);
}

/** Items of a list answer. */
function itemsOf(json: unknown): readonly Readonly<Record<string, unknown>>[] {
  return isObject(json) && Array.isArray(json.items) ? json.items.filter(isObject) : [];
}

export async function alterTopic({ options, positionals, terminal }: Invocation): Promise<number> {
  const [name] = positionals;
  const changes = configChanges(options);
  const changesConfigs = Object.keys(changes).length > 0;
  if (options.partitions === null && !changesConfigs)
    throw new WrongUsage("Nothing to alter: give --partitions N, --set NAME=VALUE or --reset NAME");
  const client = new Client(options);
  const path = `/v1/topics/${segment(name)}`;
  let topic: unknown = null;
  if (changesConfigs)
    topic = (await client.ask(`${path}/configs`, { method: "PATCH", body: changes })).json;
  if (options.partitions !== null) {
    // Two requests: this one may fail alone.
    if (changesConfigs) terminal.say(`Changed the configs of ${name}`);
    const body = { partitions: options.partitions };
    topic = (await client.ask(path, { method: "PATCH", body })).json;
  }
  return await tell({ options, terminal }, topic, `Altered ${name}`);
}

export async function deleteTopic({ options, positionals, terminal }: Invocation): Promise<number> {
  const [name] = positionals;
  const path = `/v1/topics/${segment(name)}`;
  await new Client(options).ask(path, { method: "DELETE" });
  return await tell({ options, terminal }, { deleted: name }, `Deleted ${name}`);
}

/** --set and --reset as the body of a PATCH. */
export function configChanges({
  set,
  reset,
}: Invocation["options"]): Readonly<Record<string, string | null>> {
  const values = nameValues(set, "--set");
  const both = reset.find((config) => Object.hasOwn(values, config));
  if (both !== undefined) throw new WrongUsage(`${both} cannot be both set and reset`);
  return { ...values, ...Object.fromEntries(reset.map((config) => [config, null])) };
}
