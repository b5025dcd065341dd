// More partitions for topics that there are.

import { errorCodes, errorFields } from "../errors.ts";
import { api } from "../api.ts";
import { longList, markRepeated, shortList } from "../request-lists.ts";
import { array, bool, int16, int32, list, string } from "../../schema/field.ts";
import { refuseMutation } from "../throttling.ts";

export const createPartitions = api({
  key: 37,
  name: "CreatePartitions",
  versions: [0, 3],
  flexible: 2,
  mayUndo: "change",
  request: {
    topics: array({
      name: string(),
      count: int32(),
      assignments: array({ brokerIds: list(int32(), shortList) }, { nullable: 0, ...longList }),
    }),
    timeoutMs: int32(),
    validateOnly: bool(),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({
      name: string(),
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
    }),
  },
  handle: async ({ topics, validateOnly }, call) => ({
    results: await call.budget.each(
      await markRepeated(topics, ({ name }) => name, call.budget),
      async ({ name, count, assignments, isRepeated }) => {
        if (isRepeated) {
          const errorMessage = `Topic ${name} is asked for twice`;
          return { name, errorCode: errorCodes.invalidRequest, errorMessage };
        }
        if (!call.may("alter", { type: "topic", name }))
          return { name, errorCode: errorCodes.topicAuthorizationFailed };
        const { broker } = call.services;
        const added = validateOnly ? 0 : count - (broker.topics.named(name)?.partitions ?? count);
        const raised =
          refuseMutation(added, call) ??
          (await broker.topics.addPartitions(name, count, {
            validateOnly,
            ...(assignments && { replicas: assignments.map(({ brokerIds }) => brokerIds) }),
          }));
        return { name, ...errorFields("ok" in raised ? raised : { ok: true }) };
      },
      ({ count }) => count,
    ),
  }),
});
