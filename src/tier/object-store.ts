// What the tier needs of a bucket: S3 (s3-store.ts), or the simulator's.
//
// A call may fail, hang, take effect after it was given up, or bring wrong bytes: buckets.ts expects all of it.

import { Fault } from "../errors.ts";

export interface ByteRange {
  readonly position: number;
  readonly bytes: number;
}

export interface KeyPage {
  readonly keys: readonly string[];
  /** Asks for the next page; null: this is the last. */
  readonly cursor: string | null;
}

export interface ObjectStore {
  /** For messages, so without credentials: "s3://bucket/prefix". */
  readonly name: string;
  /** The bytes are borrowed until it settles. */
  put(key: string, bytes: Uint8Array, signal: AbortSignal): Promise<void>;
  /** At most `range.bytes`, owned by the caller. Rejects where there is no such key. */
  get(key: string, range: ByteRange, signal: AbortSignal): Promise<Uint8Array>;
  /** A key that is not there is no error. */
  delete(key: string, signal: AbortSignal): Promise<void>;
  list(prefix: string, cursor: string | null, signal: AbortSignal): Promise<KeyPage>;
}

/** What backups need: they overwrite nothing. */
export interface CreatingStore extends Omit<ObjectStore, "put"> {
  /** As put(), unless the key is there: then false, and nothing has changed. Of two at once, one gets true. */
  create(key: string, bytes: Uint8Array, signal: AbortSignal): Promise<boolean>;
}

export interface TierOptions {
  /** By region; "" serves the regions that have none. Those that share a bucket share its store. The same on every node. */
  readonly stores: ReadonlyMap<string, ObjectStore>;
  /** Bytes at which an object is full, and a block of it; tests make them tiny. */
  readonly objectBytes?: number;
  readonly blockBytes?: number;
}

const pagesMax = 10_000;

/** Throws tier_unavailable rather than go on for ever, or beyond `bytesMax` of memory for who keeps all keys. */
export async function* pagesOf(
  name: string,
  list: (cursor: string | null) => Promise<KeyPage>,
  bytesMax: number,
): AsyncGenerator<readonly string[]> {
  let cursor: string | null = null;
  for (let [pages, bytes] = [0, 0]; pages < pagesMax && bytes <= bytesMax; pages += 1) {
    const page = await list(cursor);
    yield page.keys;
    ({ cursor } = page);
    if (cursor === null) return;
    for (const key of page.keys) bytes += 64 + key.length;
  }
  throw new Fault("tier_unavailable", `Cannot list ${name}: it is too long, or does not end`);
}

/** With more it is the store that fails, or its key may only read. */
const failuresMax = 10;

/** For work on many objects, in which a locked one must not keep all behind it. `passOver` is for catch(): it takes a few
 *  tier_unavailable, the first of which is thrown in the end. */
export async function pastFailures<T>(work: (passOver: PassOver) => Promise<T>): Promise<T> {
  const failures: Fault[] = [];
  const done = await work((thrown) => {
    if (!(thrown instanceof Fault) || thrown.code !== "tier_unavailable") throw thrown;
    if (failures.push(thrown) >= failuresMax) throw failures[0];
    return false;
  });
  if (failures.length > 0) throw failures[0];
  return done;
}

export type PassOver = (thrown: unknown) => false;
