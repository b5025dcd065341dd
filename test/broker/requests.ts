// Requests as the doors make them, with what most tests want.

import type { FetchRequest, ProduceRequest } from "../../src/broker/broker.ts";
import { batchOf } from "./batches.ts";

/** Where a VirtualWorld's clock begins. */
export const now = 1_700_000_000_000;

/** One batch to one partition, acks=all. */
export const produce = (
  topic: string,
  batch: ReturnType<typeof batchOf>,
  more: Partial<ProduceRequest> & { readonly partition?: number } = {},
): ProduceRequest => {
  const { partition = 0, ...rest } = more;
  return {
    acks: "all",
    timeoutMs: 30_000,
    trusted: false,
    appends: [{ topic, partition, batch }],
    ...rest,
  };
};

/** One batch, one record a timestamp. */
export const stamped = (...timestamps: number[]) =>
  batchOf(...timestamps.map((timestamp) => ({ value: String(timestamp), timestamp })));

/** A position of a fetch, of topic t. */
export const at = (partition: number, offset: number, maxBytes = 1 << 20) => ({
  topic: "t",
  partition,
  offset,
  maxBytes,
});

/** A fetch that does not wait. */
export const fetchOf = (topic: string, ...positions: FetchRequest["positions"]): FetchRequest => ({
  positions: positions.map((position) => ({ ...position, topic })),
  maxBytes: 1 << 20,
  minBytes: 1,
  maxWaitMs: 0,
});

/** A change of a fence that is refused, and so tells the token that is set. */
export const neverMet = { token: null, expected: "never set" };
export const fenceFound = (currentFence: string | null) => ({ members: { currentFence } });
