// Reads below a partition's local start: manifest -> index -> block, through one cache for the node.
//
// A fetch reads its partitions one after the other, and would wait for each that hangs. So the readers of what is shunned are refused
// at once, and a probe fetches what they wanted behind their back.
//
// Promise: readers of the same piece share one request; memory and requests under way are bounded; what is refused still gets its
// turn, in order; no bucket waits for another. Left to others: what is shunned (bucket-hangs.ts), checksums and timeouts (buckets.ts),
// cutting a block to what was asked for (partition/reader.ts).

import { Fault } from "../errors.ts";
import { Semaphore } from "../semaphore.ts";
import { SizedCache } from "../sized-cache.ts";
import type { World } from "../world.ts";
import { BucketHangs, piecesMax } from "./bucket-hangs.ts";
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
/** To one bucket. */
const requestsMax = 16;
/** For a turn among those, ms. It bounds the queue; a count would refuse a search in many partitions though the store is well. */
const waitMsMax = 10_000;
/** Of those, for what is shunned. The other turns are left to readers that wait. */
const probesMax = requestsMax / 2;
/** A request that fails after so long has hung. */
const hangMs = 3_000;

/** Hears of each request that has failed or got no turn, and returns what its readers are told. */
type Failed = (fault: Fault, logId: string, object: TierObject) => Fault;

/** What one request brings. */
interface Piece {
  readonly key: string;
  readonly lane: Lane;
  readonly logId: string;
  readonly object: TierObject;
  /** Left out: the index. */
  readonly block?: IndexedBlock;
}

/** Each bucket has its own, or one that is silent would keep the others waiting. */
class Lane {
  readonly requests = new Semaphore(requestsMax);
  readonly probes = new Semaphore(probesMax);
  readonly hangs = new BucketHangs();
  /** Requests under way or in line, by key. */
  readonly pending = new Map<string, Promise<Uint8Array>>();
}

export class TierReader {
  readonly #world: World;
  readonly #buckets: Buckets;
  readonly #failed: Failed;
  /** By region. */
  readonly #lanes = new Map<string, Lane>();
  readonly #cache = new SizedCache<string, Uint8Array>({ count: Infinity, size: cacheBytesMax });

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
      const lane = this.#lanes.get(object.region) ?? new Lane();
      this.#lanes.set(object.region, lane);
      const index = await this.#read({ lane, logId, object, key: object.name });
      const blocks = decodeIndex(index);
      const at = blocks.findIndex(fits);
      if (at < 0) continue;
      const read = (block: IndexedBlock) =>
        this.#read({ lane, logId, object, block, key: `${object.name}@${block.position}` });
      const reading = read(blocks[at]);
      const isSequential = blocks[at - 1]?.nextOffset === least.offset;
      // Who asks for the next block meets its failure again.
      if (isSequential && at + 1 < blocks.length && lane.pending.size < requestsMax)
        read(blocks[at + 1]).catch(() => undefined);
      return { batches: await reading, nextOffset: blocks[at].nextOffset };
    }
    return null;
  }

  async #read(piece: Piece): Promise<Uint8Array> {
    const { key, lane, logId, object } = piece;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;
    const isShunned = () => lane.hangs.shuns(key, this.#world.monotonic());
    if (isShunned()) {
      this.#probe(piece);
      throw noAnswer();
    }
    const until = this.#world.monotonic() + waitMsMax;
    return await this.#load(piece, async () => {
      if (isShunned()) throw noAnswer();
      if (this.#world.monotonic() < until) return await this.#request(piece);
      const detail = `Cannot read ${object.name} from the tier: no turn in ${waitMsMax} ms`;
      throw this.#failed(new Fault("tier_unavailable", detail), logId, object);
    });
  }

  /** Into the cache, for the reader's next try. */
  #probe(piece: Piece): void {
    const { key } = piece;
    const { probes, hangs } = piece.lane;
    if (hangs.probed.has(key) || hangs.probed.size >= piecesMax) return;
    hangs.probed.add(key);
    void probes
      .run(
        async () => this.#cache.get(key) ?? (await this.#load(piece, () => this.#request(piece))),
      )
      .catch(() => undefined)
      .finally(() => hangs.probed.delete(key));
  }

  #load({ key, lane }: Piece, read: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const { requests, pending } = lane;
    const loading =
      pending.get(key) ??
      requests
        .run(read)
        .then((bytes) => this.#cache.keep(key, bytes, bytes.length + overheadBytes))
        .finally(() => pending.delete(key));
    pending.set(key, loading);
    return loading;
  }

  async #request({ key, lane: { hangs }, logId, object, block }: Piece): Promise<Uint8Array> {
    const began = this.#world.monotonic();
    try {
      const bytes = await (block === undefined
        ? this.#buckets.index(logId, object)
        : this.#buckets.block(logId, object, block));
      hangs.answered(key);
      return bytes;
    } catch (error) {
      const now = this.#world.monotonic();
      if (now - began >= hangMs) hangs.hung(key, now);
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
