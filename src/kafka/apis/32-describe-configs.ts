// Configs of topics, groups and nodes, with where each value comes from.

import { catchUpWith } from "../../broker/late-metadata.ts";
import { theCluster } from "../../authorize.ts";
import { brokerConfigs } from "../broker-configs.ts";
import { describedConfig, resourceType, whyNoConfigs, type DescribedConfig } from "../configs.ts";
import type { Call } from "../api.ts";
import { shortList } from "../request-lists.ts";
import { errorCode, errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { groupConfigs } from "../group-configs.ts";
import { array, bool, int16, int32, int8, list, string } from "../../schema/field.ts";

/** Every name has a group's configs, so nothing that the node stores bounds the answer: one for 59,000 names took 340 MB. */
const groupsMax = shortList.max;
const tooManyGroups = {
  error: errorCodes.invalidRequest,
  detail: `One request describes ${groupsMax} groups at most`,
};

const sharedListsMax = 100;

type ToldConfig = Omit<DescribedConfig, "documentation"> & {
  readonly documentation: string | null;
};

export const describeConfigs = api({
  key: 32,
  name: "DescribeConfigs",
  versions: [1, 4],
  flexible: 4,
  request: {
    resources: array({
      resourceType: int8(),
      resourceName: string(),
      configurationKeys: list(string(), { nullable: 0, ...shortList }),
    }),
    includeSynonyms: bool({ default: false }),
    includeDocumentation: bool({ from: 3, default: false }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
      resourceType: int8(),
      resourceName: string(),
      configs: array({
        name: string(),
        value: string({ nullable: 0 }),
        readOnly: bool(),
        configSource: int8({ default: -1 }),
        isSensitive: bool(),
        synonyms: array({ name: string(), value: string({ nullable: 0 }), source: int8() }),
        configType: int8({ from: 3, default: 0 }),
        documentation: string({ from: 3, nullable: 0 }),
      }),
    }),
  },
  handle: async ({ resources, includeSynonyms, includeDocumentation }, call) => {
    // Most topics have the same configs. With a list for each, twenty requests about 10,000 topics took a node to 565 MB.
    const lists = new Map<string, readonly ToldConfig[]>();
    let groupsLeft = groupsMax;
    const ofGroup = (name: string) => (groupsLeft-- > 0 ? groupConfigs(name, call) : tooManyGroups);
    return {
      results: await call.budget.each(
        await distinctResources(resources, call),
        async ({ type, name, keys }) => {
          const found = await (type === resourceType.group
            ? ofGroup(name)
            : configsOf(type, name, call));
          const resource = { resourceType: type, resourceName: name };
          if ("error" in found)
            return { ...resource, errorCode: found.error, errorMessage: found.detail, configs: [] };
          const wanted = keys === null ? found : found.filter((one) => keys.has(one.name));
          const key = JSON.stringify(wanted);
          const configs =
            lists.get(key) ??
            wanted.map((one) => ({
              ...one,
              synonyms: includeSynonyms ? one.synonyms : [],
              documentation: includeDocumentation ? one.documentation : null,
            }));
          if (lists.size < sharedListsMax) lists.set(key, configs);
          return { ...resource, errorCode: 0, configs };
        },
        // A topic has some thirty configs.
        () => 30,
      ),
    };
  },
});

interface Resource {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly configurationKeys: readonly string[] | null;
}

/** Each once, with the keys that any of its entries names; null: all. */
async function distinctResources(resources: readonly Resource[], { budget }: Call) {
  const all = new Map<string, { type: number; name: string; keys: Set<string> | null }>();
  for (const { resourceType: type, resourceName: name, configurationKeys } of resources) {
    const named = configurationKeys ?? [];
    await budget.spend(1 + named.length);
    const own = all.get(`${type}/${name}`) ?? { type, name, keys: new Set<string>() };
    all.set(`${type}/${name}`, own);
    if (named.length === 0) own.keys = null;
    for (const key of named) own.keys?.add(key);
  }
  return [...all.values()];
}

async function configsOf(
  type: number,
  name: string,
  call: Call,
): Promise<readonly DescribedConfig[] | { readonly error: number; readonly detail: string }> {
  if (type === resourceType.topic) {
    if (!call.may("describe_configs", { type: "topic", name }))
      return { error: errorCodes.topicAuthorizationFailed, detail: `Cannot describe ${name}` };
    // Without a controller it is answered from what this node has, as in Kafka.
    await catchUpWith(call.services.broker, [{ topic: name }]);
    const topic = call.services.broker.topics.describe(name);
    if ("ok" in topic) return { error: errorCode(topic), detail: topic.detail };
    return topic.configs.map(describedConfig);
  }
  if (!call.may("describe_configs", theCluster))
    return { error: errorCodes.clusterAuthorizationFailed, detail: "Cannot describe the cluster" };
  if (type === resourceType.broker) return brokerConfigs(name, call);
  return { error: errorCodes.invalidRequest, detail: whyNoConfigs(type) };
}
