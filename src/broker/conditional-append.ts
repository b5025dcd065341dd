// Compare-and-set on a topic of one partition: how writers on several nodes agree without a lock. Each decides by the log
// as it has read it, and writes only if the log still ends there. Reading on and trying again is left to the caller.

import type { SlabPool } from "../bytes/slab.ts";
import { faultOf } from "../errors.ts";
import type { NewRecord } from "../records/batch-builder.ts";
import type { Broker } from "./broker.ts";
import { produceRecords } from "./produce-records.ts";

export const appendMs = 10_000;

/** One batch, with acks=all, of records that bear the node's time. False: the log ends elsewhere, and nothing was written.
 *  Throws other refusals as Faults. */
export async function appendIfEndsAt(
  { slabs, broker }: { readonly slabs: SlabPool; readonly broker: Pick<Broker, "records"> },
  end: Readonly<{ topic: string; topicId: string; offset: number; internal?: true }>,
  records: readonly NewRecord[],
): Promise<boolean> {
  const { topic, topicId, offset, internal } = end;
  const append = { topic, topicId, partition: 0, records, conditions: { expectedOffset: offset } };
  const how = { timeoutMs: appendMs, trusted: true, internal, hasOwnTimes: true } as const;
  const outcome = await produceRecords({ slabs, producing: broker.records }, append, how);
  if (outcome.ok) return true;
  if (outcome.code === "expected_offset_mismatch" && outcome.sideEffects === "none") return false;
  throw faultOf(outcome);
}
