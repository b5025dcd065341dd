// An administrator ends a hanging transaction in single partitions (KIP-664). Coordinators here send theirs by the peer port.

import { theCluster } from "../../authorize.ts";
import { api, type Call } from "../api.ts";
import { distinct } from "../request-lists.ts";
import { errorCode, errorCodes } from "../errors.ts";
import type { Place } from "../records.ts";
import {
  array,
  bool,
  int16,
  int32,
  int64,
  int8,
  list,
  string,
  type Read,
} from "../../schema/field.ts";

const marker = {
  producerId: int64(),
  producerEpoch: int16(),
  transactionResult: bool(),
  topics: array({ name: string(), partitionIndexes: list(int32()) }),
  coordinatorEpoch: int32(),
  transactionVersion: int8({ from: 2, default: 0 }),
};

export const writeTxnMarkers = api({
  key: 27,
  name: "WriteTxnMarkers",
  versions: [1, 2],
  flexible: 1,
  mayUndo: "transaction",
  request: { markers: array(marker) },
  response: {
    markers: array({
      producerId: int64(),
      topics: array({
        name: string(),
        partitions: array({ partitionIndex: int32(), errorCode: int16() }),
      }),
    }),
  },
  handle: async ({ markers }, call) => ({
    markers: await call.budget.each(markers, async (one) => ({
      producerId: one.producerId,
      topics: await call.budget.each(one.topics, async ({ name, partitionIndexes }) => ({
        name,
        partitions: await call.budget.each(
          await distinct(partitionIndexes, Number, call.budget),
          async (partition) => ({
            partitionIndex: partition,
            errorCode: await write({ topic: name, partition }, one, call),
          }),
        ),
      })),
    })),
  }),
});

async function write(place: Place, asked: Read<typeof marker>, call: Call): Promise<number> {
  const action = call.allows("cluster_action", theCluster) ? "cluster_action" : "alter";
  if (!call.may(action, theCluster)) return errorCodes.clusterAuthorizationFailed;
  const { broker, where } = call.services;
  const { producerId, producerEpoch, coordinatorEpoch } = asked;
  const type = asked.transactionResult ? "commit" : "abort";
  const written = await broker.transactions.writeMarker(
    place,
    { type, producerId, producerEpoch, coordinatorEpoch },
    where,
  );
  return written.ok ? 0 : errorCode(written);
}
