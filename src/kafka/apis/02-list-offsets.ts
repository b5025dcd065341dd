// Offsets by time, and the ends of partitions.

import type { FoundOffset, Isolation, OffsetSpec, WantedOffset } from "../../broker/broker.ts";
import { within } from "../../world.ts";
import { api, type Call } from "../api.ts";
import { isolationOf, type RefusedAt } from "../records.ts";
import { errorCodes, offsetErrorCode } from "../errors.ts";
import { array, int16, int32, int64, int8, string } from "../../schema/field.ts";

export const listOffsets = api({
  key: 2,
  name: "ListOffsets",
  versions: [1, 11],
  flexible: 6,
  request: {
    replicaId: int32(),
    isolationLevel: int8({ from: 2 }),
    topics: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        currentLeaderEpoch: int32({ from: 4, default: -1 }),
        timestamp: int64(),
      }),
    }),
    timeoutMs: int32({ from: 10 }),
  },
  response: {
    throttleTimeMs: int32({ from: 2, default: 0 }),
    topics: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        timestamp: int64({ default: -1 }),
        offset: int64({ default: -1 }),
        leaderEpoch: int32({ from: 4, default: -1 }),
      }),
    }),
  },
  handle: async ({ topics, isolationLevel }, call) => ({
    topics: await call.budget.each(topics, async ({ name, partitions }) => {
      const isolation = isolationOf(isolationLevel);
      const mayRead = call.may("describe", { type: "topic", name });
      return {
        name,
        partitions: await call.budget.each(partitions, async ({ partitionIndex, timestamp }) => {
          if (!mayRead) return { partitionIndex, errorCode: errorCodes.topicAuthorizationFailed };
          // The client has left, or the node stops; and each of thousands of searches may have to unpack a batch.
          if (call.signal.aborted) return { partitionIndex, errorCode: givenUp };
          const { records } = call.services;
          const of = { topic: name, partition: partitionIndex };
          if (timestamp === largest)
            return { partitionIndex, ...told(await records.largestTimestamp(of, isolation)) };
          const at = specOf(timestamp);
          if (at === null) return { partitionIndex, errorCode: 0 };
          const [found] = await records.listOffsets([{ ...of, at }], isolation);
          const passed = found.ok ? null : await askLeader({ ...of, at }, isolation, call);
          return { partitionIndex, ...told(passed ?? found) };
        }),
      };
    }),
  }),
});

/** aiokafka 0.15, which speaks version 3, repeats a refused question for a log's start or end at the same node, without asking
 *  for Metadata. It does ask after a refused Fetch. null: the refusal stands. */
async function askLeader(wanted: WantedOffset, isolation: Isolation, { version, services }: Call) {
  if (version !== 3 || services.where !== "here" || typeof wanted.at !== "string") return null;
  const how = { where: "anywhere", isolation, skipsOffline: true } as const;
  const asked = services.broker.records.listOffsets([wanted], how);
  return (await within(services.world, leaderMsMax, asked))?.find(({ ok }) => ok) ?? null;
}

/** Short, for kafkajs speaks that version too, and finds the leader by itself. */
const leaderMsMax = 500;

const givenUp = offsetErrorCode({ code: "shutting_down" });

/** Asks for the record with the largest timestamp. */
const largest = -3;

/** Times below 0 are questions of their own (KIP-405, KIP-1005, KIP-1023). */
const specs: Partial<Record<number, OffsetSpec>> = {
  [-1]: "latest",
  [-2]: "earliest",
  [-4]: "earliestLocal",
  [-5]: "latestTiered",
  [-6]: "earliestUntiered",
};

const specOf = (timestamp: number): OffsetSpec | null =>
  timestamp >= 0 ? { timestamp } : (specs[timestamp] ?? null);

function told(found: FoundOffset | RefusedAt) {
  if (!found.ok) return { errorCode: offsetErrorCode(found) };
  const { offset, timestamp, leaderEpoch } = found;
  if (offset === -1) return { errorCode: 0 };
  return { errorCode: 0, offset, timestamp, leaderEpoch };
}
