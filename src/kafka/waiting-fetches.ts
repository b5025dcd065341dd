// What the fetches that wait for records take, of all connections together.
//
// Why: a fetch of 1,000 partitions is 28 KB on the wire, or a few bytes in a session, and most of a megabyte while it waits.
//
// Promise: beyond the limit waits end early at the address that takes most; no connection ends and no error is told. Left to
// others: that such a consumer does not ask again at once (reading.ts).

import { limits } from "../limits.ts";
import { Crowd, lessWhenShort } from "../sockets/crowd.ts";
import { isOffender, isVeryShort, type World } from "../world.ts";

/** The objects of one partition, from the request's down to the broker's. */
export const bytesPerPartition = 768;
/** Less than its connection takes, and connections have their own limit. Counting costs such a fetch a tenth of its time. */
const uncountedBytesMax = 4 * bytesPerPartition;

type Topics = readonly { readonly partitions: readonly unknown[] }[];

/** Of a Fetch or a ShareFetch. */
export interface Listing {
  readonly topics: Topics;
  readonly forgottenTopicsData: Topics;
}

/** A wait keeps each as it keeps a partition, also one that is forgotten or named twice, and a topic without any. */
export function entriesOf(request: Listing): number {
  let entries = 0;
  for (const topics of [request.topics, request.forgottenTopicsData])
    for (const { partitions } of topics) entries += partitions.length || 1;
  return entries;
}

export interface Wait extends Disposable {
  /** Aborted with the request's own, or when others need the room. */
  readonly signal: AbortSignal;
}

export class WaitingFetches {
  readonly #world: World;
  readonly #bytesMax: () => number;
  readonly #crowd: Crowd;

  constructor(world: World) {
    this.#world = world;
    this.#bytesMax = lessWhenShort(world, limits.kafkaWaitingBytesMax);
    this.#crowd = new Crowd(this.#bytesMax, { world });
  }

  /** Its fetches wait for more than there is room for. */
  isCrowding(address: string): boolean {
    return this.#crowd.isCrowding(address);
  }

  /** `recordBytes`: what it has read already, or acknowledges. null: it would only push out another one of its own address, or is a wide one of an
   *  offender while memory is very short. */
  enter(
    { address, signal }: { address: string; signal: AbortSignal },
    { partitions, recordBytes }: { readonly partitions: number; readonly recordBytes: number },
  ): Wait | null {
    const crowd = this.#crowd;
    const bytes = partitions * bytesPerPartition + recordBytes;
    if (bytes <= uncountedBytesMax) return { signal, [Symbol.dispose]: () => undefined };
    // A narrow one gets in even there, for a proxy's clients have one address.
    const isWide = bytes > limits.shortElementsMax * bytesPerPartition;
    if (isWide && isVeryShort(this.#world) && isOffender(this.#world, address)) return null;
    const free = this.#bytesMax() - crowd.taken;
    // Below 0 the limit has sunk, and room is made only as one gets in.
    if (isWide && crowd.isCrowding(address) && 0 <= free && free < bytes) {
      crowd.noteDropped(address);
      return null;
    }
    const stop = new AbortController();
    const member = { address, drop: (): void => stop.abort() };
    if (signal.aborted) member.drop();
    signal.addEventListener("abort", member.drop);
    crowd.take(member, bytes);
    return {
      signal: stop.signal,
      [Symbol.dispose]() {
        signal.removeEventListener("abort", member.drop);
        crowd.leave(member);
      },
    };
  }
}
