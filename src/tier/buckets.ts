// The buckets of a cluster, which are trusted with nothing.
//
// Promise: every request ends within its time; what is read has passed its checksum, and has its form, for a CRC can be forged;
// what is written was read back; nothing is deleted while a copy of this node may be running (claim.ts). All failures are Fault
// tier_unavailable. Left to others: trying again (the next round, or the client).

import { crc32c } from "../bytes/crc32c.ts";
import { Fault, fetchMessageOf } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import { splitBatches } from "../records/batch-layout.ts";
import { Semaphore } from "../semaphore.ts";
import type { World } from "../world.ts";
import type { TierObject } from "../partition/tier-manifest.ts";
import { Claim, tokenBytes } from "./claim.ts";
import { checkIndex, decodeIndex, encodeIndex, objectName, parseKey } from "./object-format.ts";
import type { IndexedBlock, ObjectContent, ObjectOrigin } from "./object-format.ts";
import { pagesOf, pastFailures } from "./object-store.ts";
import type { ByteRange, ObjectStore, PassOver } from "./object-store.ts";

/** A read ends before the call of the node that asked for it does. An upload of 16 MiB needs 140 KB/s. */
const timeoutsMs = {
  read: 4_000,
  write: 120_000,
  download: 120_000,
  list: 30_000,
  delete: 30_000,
} as const;
/** Some 700,000 objects of one log. */
const listingBytesMax = 2 ** 28;
/** Each holds a page of keys in memory, and at times an object. */
const sweepsAtOnce = 4;
/** Far more than any has: a block takes about 100 bytes. */
const indexBytesMax = 1024 * 1024;
/** Likewise, of an object's batches. */
const logBytesMax = 2 ** 30;

export type ListedObject = ObjectOrigin & { readonly region: string };

export interface SweptObject extends ListedObject {
  readonly name: string;
  /** Both of its keys are listed. */
  readonly isWhole: boolean;
}

export interface BucketsParts {
  readonly world: World;
  readonly journal: Pick<Journal, "sync">;
  readonly stores: ReadonlyMap<string, ObjectStore>;
  readonly clusterId: () => string;
  readonly nodeId: number;
  /** How often the cluster was recovered. */
  readonly recovery: number;
  readonly leadsController: () => boolean;
  /** False for a node that is no member; true for this one. */
  readonly reachable: (nodeId: number) => boolean;
  /** Between two looks whether a copy of this node runs, ms. */
  readonly intervalMs: number;
  /** Hears that one does, after each look, and that the first look has failed. */
  readonly onFault: (fault: Fault) => void;
}

export class Buckets {
  readonly counters = { uploadedBytes: 0, downloadedBytes: 0, failures: 0 };
  readonly #parts: BucketsParts;
  /** Ends each request that is under way. */
  readonly #underWay = new Set<(why: string) => void>();
  /** One for each bucket, by the first region that it serves: two would take each other for twins. */
  readonly #claims: ReadonlyMap<string, Claim>;
  readonly #sweeps = new Semaphore(sweepsAtOnce);
  #isClosed = false;

  constructor(parts: BucketsParts) {
    this.#parts = parts;
    const byBucket = Map.groupBy(this.regions, (region) => parts.stores.get(region));
    this.#claims = new Map(byBucket.values().map(([region]) => [region, this.#claim(region)]));
  }

  /** For reading before the node runs: it takes no claim, so it deletes nothing. */
  static unclaimed(parts: Pick<BucketsParts, "world" | "stores" | "clusterId">): Buckets {
    const journal = { sync: () => Promise.resolve() };
    const nobody = { nodeId: 0, recovery: 0, leadsController: () => false, reachable: () => false };
    const buckets = new Buckets({ ...parts, ...nobody, journal, intervalMs: 1, onFault() {} });
    for (const claim of buckets.#claims.values()) claim.close();
    return buckets;
  }

  get regions(): readonly string[] {
    return [...this.#parts.stores.keys()];
  }

  /** Writes a new object of the log. After a failure parts of it may be there. */
  async upload(
    logId: string,
    at: ListedObject,
    { log, blocks }: ObjectContent,
  ): Promise<TierObject> {
    const index = encodeIndex(blocks);
    const object = objectOf(at, index);
    for (const [suffix, bytes] of Object.entries({ log, index })) {
      const key = `${this.#prefixOf(logId)}${object.name}.${suffix}`;
      await this.#request({ action: "write", region: at.region, key }, async (store, signal) => {
        await store.put(key, bytes, signal);
        const found = await store.get(key, { position: 0, bytes: bytes.length }, signal);
        if (Buffer.compare(found, bytes) !== 0) throw new Error("it reads back as other bytes");
      });
      this.counters.uploadedBytes += bytes.length;
    }
    return object;
  }

  /** The log's objects in all buckets that have an index, which is written last. */
  async list(logId: string): Promise<(ListedObject & { readonly name: string })[]> {
    const prefix = this.#prefixOf(logId);
    const objects = [];
    for (const region of this.#claims.keys()) {
      const pages = await Array.fromAsync(this.#pages({ region, prefix }, listingBytesMax));
      for (const key of new Set(pages.flat())) {
        const origin = key.endsWith(".index") ? parseKey(key) : null;
        if (origin !== null) objects.push({ ...origin, region });
      }
    }
    return objects;
  }

  /** As upload() answered. No sum of the index is known, so it is read twice. */
  describe(logId: string, at: ListedObject): Promise<TierObject> {
    const key = `${this.#prefixOf(logId)}${objectName(at)}.index`;
    return this.#request({ action: "read", region: at.region, key }, async (store, signal) => {
      const read = () => store.get(key, { position: 0, bytes: indexBytesMax }, signal);
      const [index, again] = await Promise.all([read(), read()]);
      if (Buffer.compare(index, again) !== 0) throw new Error("it reads as other bytes each time");
      checkIndex(index);
      const object = objectOf(at, index);
      if (object.nextOffset > at.firstOffset) return object;
      throw new Error(`it ends at offset ${object.nextOffset}`);
    });
  }

  /** All its batches. No sum is known, so they are not checked. */
  download(logId: string, at: ListedObject): Promise<Uint8Array> {
    const key = `${this.#prefixOf(logId)}${objectName(at)}.log`;
    return this.#request({ action: "download", region: at.region, key }, async (store, signal) => {
      const bytes = await store.get(key, { position: 0, bytes: logBytesMax }, signal);
      this.counters.downloadedBytes += bytes.length;
      return bytes;
    });
  }

  index(logId: string, object: TierObject): Promise<Uint8Array> {
    const range = { position: 0, bytes: object.indexBytes, sum: object.indexSum };
    const key = `${this.#prefixOf(logId)}${object.name}.index`;
    return this.#read(object, key, { ...range, check: checkIndex });
  }

  /** Whole batches, from within the object's length. */
  async block(logId: string, object: TierObject, block: IndexedBlock): Promise<Uint8Array> {
    const key = `${this.#prefixOf(logId)}${object.name}.log`;
    if (block.position < 0 || block.position + block.bytes > object.bytes)
      throw new Fault("tier_unavailable", `Cannot read ${key}: its index names bytes outside it`);
    return await this.#read(object, key, { ...block, check: splitBatches });
  }

  /** By its index, so it rejects unless both of its keys can still be read. */
  async lastBlock(logId: string, object: TierObject): Promise<Uint8Array> {
    return await this.block(logId, object, decodeIndex(await this.index(logId, object)).at(-1)!);
  }

  /** Deletes the objects of a log, or of a topic by its id, that `isDead` names. A bucket that fails does not hold up the others.
   *  False: one was left out, because it is not known that no copy of this node runs. */
  sweep(id: string, isDead: IsDead): Promise<boolean> {
    const prefix = this.#prefixOf(id);
    return this.#sweeps.run(async () => {
      const swept = [...this.#claims.keys()].map((region) =>
        pastFailures((passOver) => this.#sweep({ region, prefix }, isDead, passOver)),
      );
      await Promise.allSettled(swept);
      return !(await Promise.all(swept)).includes(false);
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const giveUp of this.#underWay) giveUp("the node stops");
    for (const claim of this.#claims.values()) claim.close();
  }

  #claim(region: string): Claim {
    const { world, nodeId, recovery, intervalMs, onFault, stores } = this.#parts;
    const own = () => ({ region, key: `${this.#prefixOf("nodes")}${nodeId}` });
    const twin = `A copy of node ${nodeId} runs with ${stores.get(region)!.name} too, or a cluster with the same id that goes on without it, so neither deletes objects there. Stop the other, then restart this node`;
    return new Claim({
      world,
      intervalMs,
      recovery,
      read: () => this.#readClaim(own()),
      write: (token) => this.#writeClaim(own(), token),
      markAbsent: (mark) => this.#markAbsent(region, mark),
      onTwin: () => onFault(new Fault("policy_violation", twin)),
      onUnusable: onFault,
    });
  }

  async #markAbsent(region: string, mark: Uint8Array): Promise<void> {
    const { leadsController, reachable } = this.#parts;
    if (!leadsController()) return;
    const prefix = this.#prefixOf("nodes");
    for await (const page of this.#pages({ region, prefix }))
      for (const key of page) {
        const nodeId = key.slice(prefix.length);
        if (!/^\d+$/.test(nodeId) || reachable(Number(nodeId))) continue;
        const found = await this.#readClaim({ region, key });
        if (Buffer.compare(found, mark) !== 0) await this.#writeClaim({ region, key }, mark);
      }
  }

  #readClaim(place: KeyPlace): Promise<Uint8Array> {
    return this.#request({ action: "read", ...place }, (store, signal) =>
      store.get(place.key, { position: 0, bytes: tokenBytes }, signal),
    );
  }

  #writeClaim(place: KeyPlace, token: Uint8Array): Promise<void> {
    return this.#request({ action: "write", ...place }, (store, signal) =>
      store.put(place.key, token, signal),
    );
  }

  async #sweep({ region, prefix }: Listing, isDead: IsDead, passOver: PassOver): Promise<boolean> {
    const isSole = (): boolean => this.#claims.get(region)!.isSole;
    if (!isSole()) return false;
    let judged = "";
    for await (const page of this.#pages({ region, prefix }))
      for (const [stem, listed] of Map.groupBy(page, (key) => key.replace(/(?:index|log)$/, ""))) {
        const origin = parseKey(`${stem}log`);
        let own = keysAmong(listed, stem);
        if (origin === null || own.length === 0 || stem === judged) continue;
        judged = stem;
        const dies = () => isDead({ ...origin, region, isWhole: own.length === 2 }).catch(passOver);
        if (own.length === 1) {
          if (!(await dies())) continue;
          // Half an object goes unread, and the other half may be on any other page.
          for await (const more of this.#pages({ region, prefix: stem }))
            own = keysAmong([...own, ...more], stem);
        }
        if (!(await dies())) continue;
        // A power cut must not bring back a manifest that names it.
        await this.#parts.journal.sync();
        if (!isSole()) return false;
        await this.#delete(region, own).catch(passOver);
      }
    return true;
  }

  async #delete(region: string, keys: readonly string[]): Promise<void> {
    for (const key of keys)
      await this.#request({ action: "delete", region, key }, (store, signal) =>
        store.delete(key, signal),
      );
  }

  /** Only keys with the prefix, whatever the store lists. They may repeat, and have any order. */
  async *#pages({ region, prefix }: Listing, bytesMax = Infinity): AsyncGenerator<string[]> {
    const list = (cursor: string | null) =>
      this.#request({ action: "list", region, key: prefix }, (store, signal) =>
        store.list(prefix, cursor, signal),
      );
    for await (const page of pagesOf(prefix, list, bytesMax))
      yield page.filter((key) => key.startsWith(prefix));
  }

  #read({ region }: TierObject, key: string, range: Expected): Promise<Uint8Array> {
    return this.#request({ action: "read", region, key }, async (store, signal) => {
      const bytes = await store.get(key, range, signal);
      this.counters.downloadedBytes += bytes.length;
      const isWhole = bytes.length === range.bytes && crc32c(bytes) === range.sum;
      if (!isWhole) throw new Error(`the bytes at ${range.position} fail their checksum`);
      range.check(bytes);
      return bytes;
    });
  }

  async #request<T>(
    { action, region, key }: BucketRequest,
    send: (store: ObjectStore, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const store = this.#parts.stores.get(region);
    const abort = new AbortController();
    const givenUp = Promise.withResolvers<never>();
    const giveUp = (why: string): void => {
      givenUp.reject(new Error(why));
      abort.abort();
    };
    const ms = timeoutsMs[action];
    const timer = this.#parts.world.setTimer(ms, () => giveUp(`no answer within ${ms} ms`));
    this.#underWay.add(giveUp);
    try {
      if (this.#isClosed) throw new Error("the node stops");
      if (store === undefined)
        throw new Error(`--tier has no bucket for ${region || "all regions"}`);
      return await Promise.race([givenUp.promise, send(store, abort.signal)]);
    } catch (cause) {
      this.counters.failures += 1;
      const why = fetchMessageOf(cause);
      throw new Fault("tier_unavailable", `Cannot ${action} ${store?.name ?? ""}/${key}: ${why}`);
    } finally {
      timer.cancel();
      this.#underWay.delete(giveUp);
    }
  }

  #prefixOf(id: string): string {
    return `${this.#parts.clusterId()}/${id}/`;
  }
}

function objectOf(at: ListedObject, index: Uint8Array): TierObject {
  const blocks = decodeIndex(index);
  const { nextOffset, position, bytes } = blocks.at(-1)!;
  return {
    name: objectName(at),
    region: at.region,
    firstOffset: at.firstOffset,
    nextOffset,
    maxTimestamp: Math.max(...blocks.map(({ maxTimestamp }) => maxTimestamp)),
    bytes: position + bytes,
    indexBytes: index.length,
    indexSum: crc32c(index),
  };
}

/** Those of one object, in the order of their deletion. */
const keysAmong = (listed: readonly string[], stem: string): string[] =>
  [`${stem}index`, `${stem}log`].filter((key) => listed.includes(key));

/** What dies as a whole must die as a half too. */
type IsDead = (object: SweptObject) => Promise<boolean>;

interface Expected extends ByteRange {
  readonly sum: number;
  /** Throws unless they have their form. */
  readonly check: (bytes: Uint8Array) => unknown;
}

type Listing = Readonly<Record<"region" | "prefix", string>>;
type KeyPlace = Readonly<Record<"region" | "key", string>>;

interface BucketRequest extends KeyPlace {
  readonly action: keyof typeof timeoutsMs;
}
