// Reads below a partition's local start: manifest -> index -> block, through one cache for the node.
//
// A fetch reads its partitions one after the other, and would wait for each that hangs. So what has hung twice, a bucket or a piece
// of an object, is shunned for a while: its readers are refused at once, and what they wanted is fetched behind their back.
//
// Promise: readers of the same piece share one request; memory and requests under way are bounded; two requests in a row that hang
// spare their reader the next ones of that bucket; what is refused still gets its turn, in order, however much else hangs.
// Left to others: checksums and timeouts (buckets.ts), cutting a block to what was asked for (partition/reader.ts).

import { Fault } from "../errors.ts";
import { RecencyMap } from "../recency-map.ts";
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
/** Of those, for what is shunned. The other turns are left to readers that wait. */
const probesMax = requestsMax / 2;
/** A request that fails after so long has hung. */
const hangMs = 3_000;
/** A second hang `withinMs` of the last shuns `forMs`. A bucket briefly, for most of its objects may be well. A piece until its
 *  reader has asked again, unless it comes sooner. */
const shunning = {
  bucket: { withinMs: 10_000, forMs: 3_000 },
  piece: { withinMs: Infinity, forMs: 10_000 },
} as const;
const hangsKept = 10_000;

/** Hears of each request that has failed or got no turn, and returns what its readers are told. */
type Failed = (fault: Fault, logId: string, object: TierObject) => Fault;

/** What one request brings. */
interface Piece {
  readonly key: string;
  readonly logId: string;
  readonly object: TierObject;
  /** Left out: the index. */
  readonly block?: IndexedBlock;
}

export class TierReader {
  readonly #world: World;
  readonly #buckets: Buckets;
  readonly #failed: Failed;
  readonly #requests = new Semaphore(requestsMax);
  readonly #pending = new Map<string, Promise<Uint8Array>>();
  readonly #cache = new SizedCache<string, Uint8Array>({ count: Infinity, size: cacheBytesMax });
  readonly #probes = new Semaphore(probesMax);
  /** Keys of the pieces that wait for a probe, or have one. */
  readonly #probed = new Set<string>();
  readonly #hungBuckets = new Hangs(shunning.bucket);
  readonly #hungPieces = new Hangs(shunning.piece);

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
      const index = await this.#read({ logId, object, key: object.name });
      const blocks = decodeIndex(index);
      const at = blocks.findIndex(fits);
      if (at < 0) continue;
      const read = (block: IndexedBlock) =>
        this.#read({ logId, object, block, key: `${object.name}@${block.position}` });
      const reading = read(blocks[at]);
      const isSequential = blocks[at - 1]?.nextOffset === least.offset;
      // Who asks for the next block meets its failure again.
      if (isSequential && at + 1 < blocks.length && this.#pending.size < requestsMax)
        read(blocks[at + 1]).catch(() => undefined);
      return { batches: await reading, nextOffset: blocks[at].nextOffset };
    }
    return null;
  }

  async #read(piece: Piece): Promise<Uint8Array> {
    const { key, logId, object } = piece;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;
    if (this.#isShunned(piece)) {
      this.#probe(piece);
      throw noAnswer();
    }
    const until = this.#world.monotonic() + waitMsMax;
    return await this.#load(key, async () => {
      if (this.#isShunned(piece)) throw noAnswer();
      if (this.#world.monotonic() < until) return await this.#request(piece);
      const detail = `Cannot read ${object.name} from the tier: no turn in ${waitMsMax} ms`;
      throw this.#failed(new Fault("tier_unavailable", detail), logId, object);
    });
  }

  #isShunned({ key, object }: Piece): boolean {
    const now = this.#world.monotonic();
    return this.#hungBuckets.shuns(object.region, now) || this.#isKnownToHang(key, now);
  }

  /** Also while its probe stands in line, which may take long. That it hangs once more says nothing of its bucket. */
  #isKnownToHang(key: string, now: number): boolean {
    return this.#hungPieces.shuns(key, now) || (this.#probed.has(key) && this.#hungPieces.has(key));
  }

  /** Into the cache, for the reader's next try. */
  #probe(piece: Piece): void {
    const { key } = piece;
    if (this.#probed.has(key)) return;
    this.#probed.add(key);
    void this.#probes
      .run(async () => this.#cache.get(key) ?? (await this.#load(key, () => this.#request(piece))))
      .catch(() => undefined)
      .finally(() => this.#probed.delete(key));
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

  async #request({ key, logId, object, block }: Piece): Promise<Uint8Array> {
    const began = this.#world.monotonic();
    try {
      const bytes = await (block === undefined
        ? this.#buckets.index(logId, object)
        : this.#buckets.block(logId, object, block));
      this.#hungPieces.forget(key);
      return bytes;
    } catch (error) {
      const now = this.#world.monotonic();
      if (now - began >= hangMs) {
        if (!this.#isKnownToHang(key, now)) this.#hungBuckets.add(object.region, now);
        this.#hungPieces.add(key, now);
      }
      throw error instanceof Fault ? this.#failed(error, logId, object) : error;
    }
  }
}

/** When each of some names last hung, and until when it is shunned; world.monotonic(). */
class Hangs {
  readonly #rule: Readonly<Record<"withinMs" | "forMs", number>>;
  readonly #last = new RecencyMap<string, { readonly at: number; readonly until: number }>();

  constructor(rule: Readonly<Record<"withinMs" | "forMs", number>>) {
    this.#rule = rule;
  }

  add(name: string, now: number): void {
    const isSecond = now - (this.#last.get(name)?.at ?? -Infinity) < this.#rule.withinMs;
    this.#last.renew(name, { at: now, until: isSecond ? now + this.#rule.forMs : now });
    this.#last.keepNewest(hangsKept);
  }

  shuns(name: string, now: number): boolean {
    return now < (this.#last.get(name)?.until ?? -Infinity);
  }

  has(name: string): boolean {
    return this.#last.get(name) !== undefined;
  }

  forget(name: string): void {
    this.#last.delete(name);
  }
}

const noAnswer = (): Fault =>
  new Fault("tier_unavailable", "Cannot read from the tier: the bucket does not answer");

function lostRecords(logId: string, { firstOffset, nextOffset }: TierObject): Fault {
  const detail = `Cannot read offsets ${firstOffset} to ${nextOffset - 1} of ${logId}: they were damaged before their upload, or the entries that named their objects are lost. Go on from offset ${nextOffset}. Copy such objects out of the bucket before you delete these records`;
  const members = { log: logId, offset: firstOffset, nextOffset };
  return new Fault("storage_damaged", detail, { members });
}
