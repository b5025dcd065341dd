// Reads below a partition's local start: manifest -> index -> block, through one cache for the node.
//
// Promise: readers of the same block share one request; memory and requests under way are bounded; a failure is not cached;
// nobody waits for more than two timeouts of a bucket that is silent.
// Left to others: checksums and timeouts (buckets.ts), cutting a block to what was asked for (partition/reader.ts).

import { Fault } from "../errors.ts";
import { Semaphore } from "../semaphore.ts";
import { SizedCache } from "../sized-cache.ts";
import type { World } from "../world.ts";
import type { Buckets } from "./buckets.ts";
import {
  isLost,
  type Manifest,
  type TieredBlock,
  type TierObject,
} from "../partition/tier-manifest.ts";
import { decodeIndex, type IndexedBlock } from "./object-format.ts";

const cacheBytesMax = 32 * 1024 * 1024;
/** What a cached piece costs beside its bytes. */
const overheadBytes = 512;
const requestsMax = 16;
/** For a turn among those, ms. It bounds the queue; a count would refuse a search in many partitions though the store is well. */
const waitMsMax = 10_000;
/** After so many failures in a row that each took so long, nobody waits for a bucket for that long: a fetch reads its
 *  partitions one after the other, and would wait for each. */
const silence = { failures: 2, ms: 3_000 } as const;
/** What is refused meanwhile is still asked for, while fewer requests are pending, and a success ends the silence. Else objects
 *  that hang would hide those behind them in a fetch for ever. The other turns are left to other buckets. */
const probesMax = requestsMax / 2;

/** Hears of each request that has failed or got no turn, and returns what its readers are told. */
type Failed = (fault: Fault, logId: string, object: TierObject) => Fault;

export class TierReader {
  readonly #world: World;
  readonly #buckets: Buckets;
  readonly #failed: Failed;
  readonly #requests = new Semaphore(requestsMax);
  readonly #pending = new Map<string, Promise<Uint8Array>>();
  readonly #cache = new SizedCache<string, Uint8Array>({ count: Infinity, size: cacheBytesMax });
  /** By region: its slow failures since its last success, and world.monotonic() at the last of them. */
  readonly #silences = new Map<string, { readonly failures: number; readonly at: number }>();

  constructor(world: World, buckets: Buckets, failed: Failed) {
    this.#world = world;
    this.#buckets = buckets;
    this.#failed = failed;
  }

  /** A ReadTier. Cost: two requests, one with the index at hand, none for who reads on. */
  async block(
    logId: string,
    { objects }: Manifest,
    least: { readonly offset: number; readonly timestamp: number },
  ): Promise<TieredBlock | null> {
    const fits = (run: TierObject | IndexedBlock): boolean =>
      run.nextOffset > least.offset && run.maxTimestamp >= least.timestamp;
    for (const object of objects) {
      if (!fits(object)) continue;
      if (isLost(object)) throw lostRecords(logId, object);
      const index = await this.#piece(logId, object);
      const blocks = decodeIndex(index);
      const at = blocks.findIndex(fits);
      if (at < 0) continue;
      const reading = this.#piece(logId, object, blocks[at]);
      const isSequential = blocks[at - 1]?.nextOffset === least.offset;
      // Who asks for the next block meets its failure again.
      if (isSequential && at + 1 < blocks.length && this.#pending.size < requestsMax)
        this.#piece(logId, object, blocks[at + 1]).catch(() => undefined);
      return { batches: await reading, nextOffset: blocks[at].nextOffset };
    }
    return null;
  }

  /** Without a block: the index. */
  async #piece(logId: string, object: TierObject, block?: IndexedBlock): Promise<Uint8Array> {
    const key = block === undefined ? object.name : `${object.name}@${block.position}`;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;
    const request = () => this.#request(logId, object, block);
    if (this.#isSilent(object)) {
      if (this.#pending.size < probesMax) this.#load(key, request).catch(() => undefined);
      throw noAnswer();
    }
    const until = this.#world.monotonic() + waitMsMax;
    return await this.#load(key, async () => {
      if (this.#isSilent(object)) throw noAnswer();
      if (this.#world.monotonic() < until) return await request();
      const detail = `Cannot read ${object.name} from the tier: no turn in ${waitMsMax} ms`;
      throw this.#failed(new Fault("tier_unavailable", detail), logId, object);
    });
  }

  #isSilent({ region }: TierObject): boolean {
    const { failures = 0, at = 0 } = this.#silences.get(region) ?? {};
    return failures >= silence.failures && this.#world.monotonic() < at + silence.ms;
  }

  #load(key: string, read: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const loading =
      this.#pending.get(key) ??
      this.#requests
        .run(read)
        .then((bytes) => this.#cache.keep(key, bytes, bytes.length + overheadBytes))
        .finally(() => this.#pending.delete(key));
    this.#pending.set(key, loading);
    return loading;
  }

  async #request(logId: string, object: TierObject, block?: IndexedBlock): Promise<Uint8Array> {
    const { region } = object;
    const began = this.#world.monotonic();
    // Its failure does not prolong the silence, which might never end.
    const isProbe = this.#isSilent(object);
    try {
      const bytes = await (block === undefined
        ? this.#buckets.index(logId, object)
        : this.#buckets.block(logId, object, block));
      this.#silences.delete(region);
      return bytes;
    } catch (error) {
      const at = this.#world.monotonic();
      const failures = 1 + (this.#silences.get(region)?.failures ?? 0);
      if (!isProbe && at - began >= silence.ms) this.#silences.set(region, { failures, at });
      throw error instanceof Fault ? this.#failed(error, logId, object) : error;
    }
  }
}

const noAnswer = (): Fault =>
  new Fault("tier_unavailable", "Cannot read from the tier: the bucket does not answer");

function lostRecords(logId: string, { firstOffset, nextOffset }: TierObject): Fault {
  const detail = `Cannot read offsets ${firstOffset} to ${nextOffset - 1} of ${logId}: they were damaged before their upload, or the entries that named their objects are lost. Go on from offset ${nextOffset}. Copy such objects out of the bucket before you delete these records`;
  const members = { log: logId, offset: firstOffset, nextOffset };
  return new Fault("storage_damaged", detail, { members });
}
