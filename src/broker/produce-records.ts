// How the node writes records that it holds as objects: as one batch, with acks=all.

import type { SlabPool } from "../bytes/slab.ts";
import {
  batchBytes,
  buildBatch,
  type BatchOptions,
  type NewRecord,
} from "../records/batch-builder.ts";
import type { Broker, PartitionAppend, ProduceRequest } from "./broker.ts";

type Append = Omit<PartitionAppend, "batch"> & {
  readonly records: readonly NewRecord[];
  readonly options?: BatchOptions;
};

export async function produceRecords(
  parts: { readonly slabs: SlabPool; readonly producing: Pick<Broker["records"], "produce"> },
  { records, options, ...place }: Append,
  request: Omit<ProduceRequest, "acks" | "appends">,
) {
  const batch = parts.slabs.allocate(batchBytes(records));
  try {
    buildBatch(batch.bytes, records, options);
    const appends = [{ ...place, batch }];
    return (await parts.producing.produce({ ...request, acks: "all", appends }))[0];
  } finally {
    batch.release();
  }
}
