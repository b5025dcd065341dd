// Batches without records, as Kafka's consumers get them. Mirrors store one for each hole, and a recovery for its jump.
//
// Java and librdkafka need such a batch to reach the end of a log. kafkajs never moves past one, and asks for it again at once.
// kafka-go panics at two in a row, and after an answer with nothing else it reads the partition again from offset 1.
// brod takes any answer without batches for a hole if the log goes on, and skips an offset.
// Promise: a fetch reads and waits behind them, as if it had been asked for the offset there. An answer without any batch
// hides no record before the ends that it names. Left to others: reading (reading.ts).

import type { FetchRequest, FetchResponse } from "../broker/broker.ts";
import { refuse, type Refusal } from "../errors.ts";
import { nextOffsetAt, recordCountAt } from "../records/batch-layout.ts";
import type { Call } from "./api.ts";
import { stepsPerCall } from "./budget.ts";

export type Asked = Omit<FetchRequest, "where">;
export type Fetched = FetchResponse | Refusal;
type Partition = FetchResponse["partitions"][number];

/** Earlier versions of Fetch get no empty batch: kafka-go's Reader asks in version 10. */
const emptyBatchVersionMin = 11;

const unread = refuse("not_leader_or_follower", "The records cannot be read here now");

/** Reads once, and again where it met only empty batches or has just missed a record. The caller releases the answer. */
export async function readPastEmpty(
  asked: Asked,
  call: Call,
  read: (asked: Asked) => Promise<Fetched>,
): Promise<Fetched> {
  const { world } = call.services;
  const dueAt = world.monotonic() + asked.maxWaitMs;
  /** By position: a copy of the last batch that was passed over. */
  const passed = new Map<number, Uint8Array>();
  let { positions, maxWaitMs } = asked;
  let hasMissed = false;

  const end = asked.isolation === "uncommitted" ? "highWatermark" : "lastStableOffset";
  const isBehind = (one: Partition, at: number): boolean =>
    one.ok && positions[at].offset < one[end];

  /** null: it must be read again. A function of its own, so that the next wait keeps no records. */
  function settle(fetched: Fetched): Fetched | null {
    if ("ok" in fetched) return fetched;
    let { partitions } = fetched;
    if (!partitions.some(hasBatches) && partitions.some(isBehind)) {
      if (!hasMissed && !call.signal.aborted) {
        hasMissed = true;
        maxWaitMs = 0;
        fetched.release();
        return null;
      }
      partitions = partitions.map((one, at) =>
        isBehind(one, at) ? { ...unread, partition: one.partition } : one,
      );
    }
    maxWaitMs = Math.max(0, Math.ceil(dueAt - world.monotonic()));
    if (call.signal.aborted || !readsOn(partitions, maxWaitMs))
      return {
        partitions: partitions.map((one, at) => shown(one, passed.get(at), call.version)),
        release: () => fetched.release(),
      };
    positions = positions.map((position, at) => {
      const last = lastIfAllEmpty(partitions[at]);
      if (last === undefined) return position;
      passed.set(at, new Uint8Array(last));
      return { ...position, offset: nextOffsetAt(last, 0) };
    });
    fetched.release();
    return null;
  }

  for (;;) {
    const answer = await read({ ...asked, positions, maxWaitMs }).then(settle);
    if (answer !== null) return answer;
    await call.budget.spend(stepsPerCall + positions.length);
  }
}

/** Some partition has only empty batches, and there is more behind them, or time to wait for more. */
function readsOn(partitions: readonly Partition[], leftMs: number): boolean {
  const mayWait = leftMs > 0 && partitions.every((one) => one.ok && !one.batches.some(hasRecords));
  return partitions.some((one) => {
    const last = lastIfAllEmpty(one);
    return one.ok && last !== undefined && (mayWait || nextOffsetAt(last, 0) < one.highWatermark);
  });
}

function shown(one: Partition, passed: Uint8Array | undefined, version: number): Partition {
  if (!one.ok) return one;
  if (version < emptyBatchVersionMin) return { ...one, batches: one.batches.filter(hasRecords) };
  return passed === undefined || one.batches.length > 0 ? one : { ...one, batches: [passed] };
}

const lastIfAllEmpty = (one: Partition): Uint8Array | undefined =>
  one.ok && !one.batches.some(hasRecords) ? one.batches.at(-1) : undefined;

const hasBatches = (one: Partition): boolean => one.ok && one.batches.length > 0;

const hasRecords = (batch: Uint8Array): boolean => recordCountAt(batch, 0) > 0;
