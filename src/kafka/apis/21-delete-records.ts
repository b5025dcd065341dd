// Moves the start of logs: what lies before it is deleted.

import { catchUpWith } from "../../broker/late-metadata.ts";
import { refuse } from "../../errors.ts";
import { changeWithin } from "../../leaving.ts";
import { errorCode, errorCodes } from "../errors.ts";
import { api, type Call } from "../api.ts";
import { array, int16, int32, int64, string } from "../../schema/field.ts";

/** A shorter one would not let an idle partition elect its leader. */
const timeoutMsMin = 2_000;
/** For a request that names none. */
const usualTimeoutMs = 30_000;
const late = refuse("request_timed_out", "The request's timeout has passed");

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
  handle: async ({ topics, timeoutMs }, call) => {
    const waitMs = timeoutMs > 0 ? Math.max(timeoutMs, timeoutMsMin) : usualTimeoutMs;
    const dueAt = call.services.world.monotonic() + waitMs;
    // Of a partition that is named twice the last offset counts, as in Kafka.
    const byTopic = new Map<string, Map<number, number>>();
    for (const { name, partitions } of topics) {
      const offsets = byTopic.get(name) ?? new Map<number, number>();
      byTopic.set(name, offsets);
      await call.budget.map(partitions, (one) => offsets.set(one.partitionIndex, one.offset));
    }
    return {
      topics: await call.budget.each([...byTopic], async ([name, offsets]) => ({
        name,
        partitions: await deleteIn(name, [...offsets], { call, dueAt }),
      })),
    };
  },
});

async function deleteIn(
  topic: string,
  offsets: readonly [partition: number, offset: number][],
  { call, dueAt }: { readonly call: Call; readonly dueAt: number },
) {
  const { broker, world } = call.services;
  const inTime = async <T>(work: () => Promise<T>) => {
    const leftMs = dueAt - world.monotonic();
    return leftMs > 0 ? ((await changeWithin(world, leftMs, work)) ?? late) : late;
  };
  const mayDelete = call.may("delete", { type: "topic", name: topic });
  const places = await call.budget.map(offsets, ([partition]) => ({ topic, partition }));
  // If that fails they are told as unknown, after which clients ask again.
  if (mayDelete) await inTime(() => catchUpWith(broker, places));
  return await call.budget.each(offsets, async ([partitionIndex, offset]) => {
    const none = { partitionIndex, lowWatermark: -1 };
    if (!mayDelete) return { ...none, errorCode: errorCodes.topicAuthorizationFailed };
    const moved = await inTime(() => broker.records.deleteRecords(topic, partitionIndex, offset));
    if (!moved.ok) return { ...none, errorCode: errorCode(moved) };
    return { partitionIndex, lowWatermark: moved.logStartOffset, errorCode: 0 };
  });
}
