// Moves the start of logs: what lies before it is deleted.

import { catchUpWith } from "../../broker/late-metadata.ts";
import { errorCode, errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { array, int16, int32, int64, string } from "../../schema/field.ts";

export const deleteRecords = api({
  key: 21,
  name: "DeleteRecords",
  versions: [0, 2],
  flexible: 2,
  mayUndo: "change",
  request: {
    topics: array({
      name: string(),
      partitions: array({ partitionIndex: int32(), offset: int64() }),
    }),
    timeoutMs: int32(),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    topics: array({
      name: string(),
      partitions: array({ partitionIndex: int32(), lowWatermark: int64(), errorCode: int16() }),
    }),
  },
  handle: async ({ topics }, call) => ({
    topics: await call.budget.each(topics, async ({ name, partitions }) => {
      const mayDelete = call.may("delete", { type: "topic", name });
      // If that fails they are told as unknown, after which clients ask again.
      if (mayDelete)
        await catchUpWith(
          call.services.broker,
          await call.budget.map(partitions, (one) => ({
            topic: name,
            partition: one.partitionIndex,
          })),
        );
      return {
        name,
        partitions: await call.budget.each(partitions, async ({ partitionIndex, offset }) => {
          const none = { partitionIndex, lowWatermark: -1 };
          if (!mayDelete) return { ...none, errorCode: errorCodes.topicAuthorizationFailed };
          const moved = await call.services.broker.records.deleteRecords(
            name,
            partitionIndex,
            offset,
          );
          if (!moved.ok) return { ...none, errorCode: errorCode(moved) };
          return { partitionIndex, lowWatermark: moved.logStartOffset, errorCode: 0 };
        }),
      };
    }),
  }),
});
