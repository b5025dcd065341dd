// Configs as Kafka's protocol tells and changes them: numbers for types and sources, lists that grow and shrink.

import { setMember } from "../bytes/numeric-names.ts";
import { theCluster } from "../authorize.ts";
import type { ChangesFrom, ConfigEntry, TopicDescription } from "../broker/broker.ts";
import { itemsOf } from "../cluster/config-values.ts";
import { topicConfigByName } from "../cluster/topic-configs.ts";
import { refuse } from "../errors.ts";
import type { Call } from "./api.ts";
import { controllerErrorCode, errorCodes } from "./errors.ts";
import { markRepeated } from "./request-lists.ts";

export const resourceType = { topic: 2, broker: 4, brokerLogger: 8, group: 32 } as const;

/** Where a value comes from: a topic's or group's own, a setting of the node, or nobody. */
export const configSource = { topic: 1, broker: 4, default: 5, group: 8 } as const;

export const configTypes: Readonly<Record<string, number>> = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9,
};

export interface DescribedConfig {
  readonly name: string;
  readonly value: string | null;
  readonly readOnly: boolean;
  readonly configSource: number;
  readonly isSensitive: boolean;
  readonly synonyms: readonly {
    readonly name: string;
    readonly value: string | null;
    readonly source: number;
  }[];
  readonly configType: number;
  readonly documentation: string;
}

/** One config of a topic. */
export function describedConfig({ name, value, source, note }: ConfigEntry): DescribedConfig {
  const row = topicConfigByName.get(name);
  const own = { name, value, source: configSource[source] };
  const byDefault = {
    name: row?.synonyms[0]?.name ?? name,
    value: row?.default ?? null,
    source: configSource.default,
  };
  return {
    name,
    value,
    readOnly: false,
    configSource: configSource[source],
    isSensitive: false,
    synonyms: source === "default" ? [byDefault] : [own, byDefault],
    configType: configTypes[row?.type ?? ""] ?? 0,
    documentation: note ?? "",
  };
}

export interface Operation {
  readonly name: string;
  readonly configOperation: number;
  readonly value: string | null;
}

export interface Outcome {
  readonly errorCode: number;
  readonly errorMessage?: string;
}
export const operation = { set: 0, delete: 1, append: 2, subtract: 3 } as const;

/** What single operations come to. */
export function changesOf(
  operations: readonly Operation[],
  topic: TopicDescription,
): ReturnType<ChangesFrom> {
  const changes: Record<string, string | null> = {};
  for (const { name, configOperation, value } of operations) {
    // Tools delete configs that only earlier Kafkas had.
    if (configOperation === operation.delete && !topicConfigByName.has(name)) continue;
    if (Object.hasOwn(changes, name)) return refuse("invalid_request", `${name} is changed twice`);
    if (configOperation === operation.delete) changes[name] = null;
    else if (value === null) return refuse("invalid_request", `${name} needs a value`);
    else if (configOperation === operation.set) setMember(changes, name, value);
    else {
      if (topicConfigByName.get(name)?.type !== "list")
        return refuse("invalid_config", `${name} is no list`);
      const before = topic.configs.find((one) => one.name === name)?.value ?? "";
      changes[name] = changedList(before, value, configOperation === operation.append);
    }
  }
  return { changes };
}

function changedList(before: string, value: string, adds: boolean): string {
  const [items, named] = [itemsOf(before), itemsOf(value)];
  return (adds ? [...items, ...named] : items.filter((item) => !named.includes(item))).join(",");
}

interface Resource {
  readonly resourceType: number;
  readonly resourceName: string;
}

/** An answer for each entry. Those of a resource that is named twice are refused: one could undo the other. */
export async function alterEach<R extends Resource & { readonly configs: readonly unknown[] }>(
  resources: readonly R[],
  alter: (resource: R) => Promise<Outcome>,
  { budget }: Call,
): Promise<(Resource & Outcome)[]> {
  const keyOf = (one: R): string => `${one.resourceType} ${one.resourceName}`;
  const marked = await markRepeated(resources, keyOf, budget);
  const repeats = new Set(marked.filter(({ isRepeated }) => isRepeated).map(keyOf));
  const answer = async (one: R) => {
    const outcome = repeats.has(keyOf(one)) ? repeated : await alter(one);
    return { resourceType: one.resourceType, resourceName: one.resourceName, ...outcome };
  };
  return await budget.each(resources, answer, ({ configs }) => configs.length);
}

const repeated: Outcome = {
  errorCode: errorCodes.invalidRequest,
  errorMessage: "The resource is changed twice",
};

/** Changes a topic's configs, or with `validateOnly` says whether that could be done. `changesFrom` is given the topic as it
 *  is now, also at a node that lags. */
export async function alterTopicConfigs(
  resource: Resource,
  changesFrom: ChangesFrom,
  { validateOnly, call }: { readonly validateOnly: boolean; readonly call: Call },
): Promise<Outcome> {
  const { resourceType: type, resourceName: name } = resource;
  if (type !== resourceType.topic) {
    if (type === resourceType.broker && !call.may("alter_configs", theCluster))
      return { errorCode: errorCodes.clusterAuthorizationFailed };
    return { errorCode: errorCodes.invalidRequest, errorMessage: whyNoConfigs(type) };
  }
  if (!call.may("alter_configs", { type: "topic", name }))
    return { errorCode: errorCodes.topicAuthorizationFailed };
  const { topics } = call.services.broker;
  const changed = await topics.alterConfigs(name, changesFrom, { validateOnly });
  if (!("ok" in changed)) return { errorCode: 0 };
  return { errorCode: controllerErrorCode(changed), errorMessage: changed.detail };
}

/** For a request that cannot describe or alter resources of this type. */
export const whyNoConfigs = (type: number): string =>
  setElsewhere[type] ?? `Resources of type ${type} have no configs here`;

const setElsewhere: Partial<Record<number, string>> = {
  [resourceType.broker]:
    "Settings of a node are given at its start: rivulet start --config NAME=VALUE",
  [resourceType.brokerLogger]:
    "A node has one log, whose level is given at its start: rivulet start --log-level LEVEL",
  [resourceType.group]: "Configs of a group are changed by IncrementalAlterConfigs",
};
