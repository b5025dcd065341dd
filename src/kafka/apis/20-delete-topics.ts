// Deletes topics, by name or by id.

import { catchUpWith } from "../../broker/late-metadata.ts";
import { errorCodes, errorFields } from "../errors.ts";
import { api } from "../api.ts";
import { markRepeated } from "../request-lists.ts";
import { array, int16, int32, list, string, uuid, noUuid } from "../../schema/field.ts";
import { refuseMutation } from "../throttling.ts";

export const deleteTopics = api({
  key: 20,
  name: "DeleteTopics",
  versions: [1, 6],
  flexible: 4,
  mayUndo: "change",
  request: {
    topics: array({ name: string({ nullable: 0, default: null }), topicId: uuid() }, { from: 6 }),
    topicNames: list(string(), { to: 5 }),
    timeoutMs: int32(),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    responses: array({
      name: string({ nullable: 6 }),
      topicId: uuid({ from: 6 }),
      errorCode: int16(),
      errorMessage: string({ from: 5, nullable: 0, default: null }),
    }),
  },
  handle: async ({ topics, topicNames }, call) => {
    const asked: readonly { readonly name: string | null; readonly topicId: string }[] =
      topicNames.length === 0
        ? topics
        : await call.budget.map(topicNames, (name) => ({ name, topicId: noUuid }));
    const once = await markRepeated(asked, (one) => one.name ?? one.topicId, call.budget);
    return {
      responses: await call.budget.each(once, async ({ name: given, topicId, isRepeated }) => {
        const refused = (errorCode: number, errorMessage: string | null = null) => {
          return { name: given, topicId, errorCode, errorMessage };
        };
        if ((given === null) === (topicId === noUuid) || isRepeated)
          return refused(errorCodes.invalidRequest, "Give either the topic's name or its id, once");
        const { broker } = call.services;
        const caughtUp = await catchUpWith(broker, given === null ? [{ topicId }] : []);
        if (!caughtUp.ok) return { name: given, topicId, ...errorFields(caughtUp) };
        const name = given ?? call.services.topicName(topicId);
        if (name === null) return refused(errorCodes.unknownTopicId, "No topic has this id");
        if (!call.may("delete", { type: "topic", name }))
          return refused(errorCodes.topicAuthorizationFailed);
        const known = broker.topics.named(name);
        const id = known?.topicId ?? topicId;
        const gone =
          refuseMutation(known?.partitions ?? 0, call) ??
          (await broker.topics.delete(name, given === null ? { topicId } : {}));
        return { name, topicId: id, ...errorFields(gone) };
      }),
    };
  },
});
