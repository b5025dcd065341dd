// What has configs: topics and nodes, and groups that have some of their own.

import { theCluster } from "../../authorize.ts";
import { resourceType } from "../configs.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { api } from "../api.ts";
import { shortList } from "../request-lists.ts";
import { array, int16, int32, int8, list, string } from "../../schema/field.ts";

export const listConfigResources = api({
  key: 74,
  name: "ListConfigResources",
  versions: [0, 1],
  flexible: 0,
  isSurvey: true,
  request: { resourceTypes: list(int8(), { from: 1, ...shortList }) },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    configResources: array({
      resourceName: string(),
      resourceType: int8({ from: 1, default: 16 }),
    }),
  },
  handle: async ({ resourceTypes }, { services, version, ...call }) => {
    if (!call.may("describe_configs", theCluster))
      return { errorCode: errorCodes.clusterAuthorizationFailed, configResources: [] };
    // Version 0 asked for client metrics alone, of which there are none.
    if (version === 0) return { errorCode: 0, configResources: [] };
    const isWanted = (type: number): boolean =>
      resourceTypes.length === 0 || resourceTypes.includes(type);
    const { topic, broker, group } = resourceType;
    const topics = isWanted(topic) ? services.broker.topics.names() : [];
    const nodes = isWanted(broker) ? services.addresses.all(call.reachedAt) : [];
    const groups = isWanted(group) ? await services.groups.configured() : [];
    if ("ok" in groups) return { errorCode: groupErrorCode(groups), configResources: [] };
    return {
      errorCode: 0,
      configResources: [
        ...topics.map((resourceName) => ({ resourceName, resourceType: topic })),
        ...nodes.map(({ nodeId }) => ({ resourceName: String(nodeId), resourceType: broker })),
        ...groups.map((resourceName) => ({ resourceName, resourceType: group })),
      ],
    };
  },
});
