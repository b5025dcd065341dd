// What a ShareFetch asks of the broker, so that its answer takes its turn on the network (answer-line.ts).
//
// Why: a consumer that is cut off uses up a delivery of records that it never saw.
//
// Promise: who stands in line keeps neither bytes nor leases. Left to others: sessions and rights (apis/78-share-fetch.ts).

import type { Acquired, ShareFetch } from "../broker/shares.ts";
import { returnsOf } from "../broker/shares/share-calls.ts";
import type { Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import type { Call } from "./api.ts";
import type { Wait } from "./waiting-fetches.ts";

type Leased = Acquired | Refusal;

/** Asked for while others stand in line: it is likely to be copied in vain. */
const crowdedBytesMax = limits.messageBytesMax / 2;

/** `wait` null: there is no room to wait, also in line. */
export async function leaseInTurn(
  asked: ShareFetch,
  wait: Wait | null,
  call: Call,
): Promise<Leased> {
  const { line } = call.answerRoom;
  const shares = await call.services.broker.shares();
  // Not kept: a fetch that waits would take it from those that read.
  const room = call.answerRoom.take(asked.maxBytes);
  room.release();
  const maxBytes = Math.min(room.bytesMax, line.isEmpty ? Infinity : crowdedBytesMax);
  // In a function of its own: this one would keep the records while it waits.
  const first = await shares
    .fetch({ ...asked, maxBytes })
    .then((leased) =>
      line.enter(call, leasedBytesOf(leased)) || wait === null
        ? leased
        : { ...turnFor(leased), signal: wait.signal, handedBack: handBack(leased, asked, call) },
    );
  if ("ok" in first) return first;
  await first.handedBack;
  await line.wait(call, first.bytes, first.signal);
  const second: Leased = first.signal.aborted
    ? nothing
    : await shares.fetch({ ...asked, maxBytes: first.maxBytes, waitMs: 0 });
  // Other members may have the records by now.
  if (2 * leasedBytesOf(second) < first.bytes) line.forgetSpeed(call);
  return second;
}

export const nothing: Acquired = { ok: true, partitions: [], leaseMs: 0 };

/** The size of a place in line, and what to ask for there: the broker's last batch may exceed `maxBytes`. */
function turnFor(leased: Leased): { readonly bytes: number; readonly maxBytes: number } {
  const largest = batchesOf(leased).reduce((max, { length }) => Math.max(max, length), 0);
  const bytes = Math.min(leasedBytesOf(leased), Math.max(largest, limits.messageBytesMax));
  return { bytes, maxBytes: bytes - largest + 1 };
}

/** For records that nobody has seen: it counts as no delivery. */
export function handBack(
  leased: Leased,
  { groupId, where, holder }: ShareFetch,
  { services }: Call,
): Promise<unknown> {
  const partitions = (leased.ok ? leased.partitions : []).flatMap(({ outcome, ...place }) =>
    outcome.ok ? { ...place, acks: returnsOf(outcome, holder) } : [],
  );
  return services.broker
    .shares()
    .then((shares) => shares.acknowledge({ groupId, where, partitions }));
}

export const leasedBytesOf = (leased: Leased): number =>
  batchesOf(leased).reduce((sum, { length }) => sum + length, 0);

const batchesOf = (leased: Leased): readonly Uint8Array[] =>
  leased.ok ? leased.partitions.flatMap(({ outcome }) => (outcome.ok ? outcome.batches : [])) : [];
