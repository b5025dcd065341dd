// Replaces all configs of a topic: the older way, in which what is not named goes back to its default.

import type { TopicDescription } from "../../broker/broker.ts";
import { staysUnlessNamed } from "../../broker/internal-shapes.ts";
import { alterEach, alterTopicConfigs, changesOf, operation } from "../configs.ts";
import { api } from "../api.ts";
import { shortList } from "../request-lists.ts";
import { array, bool, int16, int32, int8, string } from "../../schema/field.ts";

export const alteredResponse = {
  throttleTimeMs: int32({ default: 0 }),
  responses: array({
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    resourceType: int8(),
    resourceName: string(),
  }),
};

export const alterConfigs = api({
  key: 33,
  name: "AlterConfigs",
  versions: [0, 2],
  flexible: 2,
  mayUndo: "change",
  request: {
    resources: array({
      resourceType: int8(),
      resourceName: string(),
      configs: array({ name: string(), value: string({ nullable: 0 }) }, shortList),
    }),
    validateOnly: bool(),
  },
  response: alteredResponse,
  handle: async ({ resources, validateOnly }, call) => {
    const alter = (resource: (typeof resources)[number]) => {
      const { resourceName, configs } = resource;
      const replacing = (before: TopicDescription) => {
        const resets = before.configs
          .filter(({ name, source }) => source === "topic" && !staysUnlessNamed(resourceName, name))
          .filter(({ name }) => !configs.some((one) => one.name === name))
          .map(({ name }) => ({ name, value: null, configOperation: operation.delete }));
        const sets = configs.map((one) => ({ ...one, configOperation: operation.set }));
        return changesOf([...resets, ...sets], before);
      };
      return alterTopicConfigs(resource, replacing, { validateOnly, call });
    };
    return { responses: await alterEach(resources, alter, call) };
  },
});
