// Changes single configs of a topic or a group.

import { alterEach, alterTopicConfigs, changesOf, operation, resourceType } from "../configs.ts";
import { alterGroupConfigs } from "../group-configs.ts";
import { theCluster } from "../../authorize.ts";
import { api } from "../api.ts";
import { errorCodes } from "../errors.ts";
import { shortList } from "../request-lists.ts";
import { array, bool, int8, string } from "../../schema/field.ts";
import { alteredResponse } from "./33-alter-configs.ts";

const operations: ReadonlySet<number> = new Set(Object.values(operation));

export const incrementalAlterConfigs = api({
  key: 44,
  name: "IncrementalAlterConfigs",
  versions: [0, 1],
  flexible: 1,
  mayUndo: "change",
  request: {
    resources: array({
      resourceType: int8(),
      resourceName: string(),
      configs: array(
        { name: string(), configOperation: int8(), value: string({ nullable: 0 }) },
        shortList,
      ),
    }),
    validateOnly: bool(),
  },
  response: alteredResponse,
  handle: async ({ resources, validateOnly }, call) => {
    const how = { validateOnly, call };
    const alter = async (resource: (typeof resources)[number]) => {
      const { resourceType: type, resourceName, configs } = resource;
      const unknown = configs.find(({ configOperation }) => !operations.has(configOperation));
      if (unknown !== undefined) {
        const errorMessage = `Unknown operation ${unknown.configOperation}`;
        return { errorCode: errorCodes.invalidRequest, errorMessage };
      }
      if (type === resourceType.group) return await alterGroupConfigs(resourceName, configs, how);
      // kafka-reassign-partitions --verify ends by clearing the throttles of every node, which has none here.
      const onlyDeletes = configs.every((one) => one.configOperation === operation.delete);
      if (type === resourceType.broker && onlyDeletes && call.may("alter_configs", theCluster))
        return { errorCode: 0 };
      return await alterTopicConfigs(resource, (topic) => changesOf(configs, topic), how);
    };
    return { responses: await alterEach(resources, alter, call) };
  },
});
