// The backups in one location, a bucket or a folder, which is trusted with nothing.
//
// Promise: nothing is written twice, and nothing that could not be read back; what is read has passed its checksums. Every method
// throws Fault: tier_unavailable where the store fails, storage_damaged where something is missing or wrong.
// Left to others: the layout (manifest.ts).

import { crc32c } from "../bytes/crc32c.ts";
import { Fault, fetchMessageOf, granted, isDamaged } from "../errors.ts";
import { checkBatch, splitBatches } from "../records/batch-layout.ts";
import { parseKey } from "../tier/object-format.ts";
import { pagesOf, type ByteRange, type CreatingStore, type KeyPage } from "../tier/object-store.ts";
import { StoreRefusal } from "../tier/s3-store.ts";
import { parseBucket } from "../tier/tier-option.ts";
import { FolderStore } from "./folder-store.ts";
import {
  decodeManifest,
  decodeSummary,
  encodeManifest,
  manifestBytesMax,
  manifestKey,
  objectKey,
  summaryBytesMax,
  type Manifest,
  type PlacedObject,
  type Summary,
} from "./manifest.ts";
import { tryPatiently, type Patience } from "./tries.ts";

/** Some six million keys. */
const listingBytesMax = 2 ** 30;
/** Bytes may go wrong on their way, too. */
const readsMax = 3;
/** Of bytes that the store acknowledges, and then does not have. */
const writesMax = 3;
const mark = {
  key: "README.txt",
  text: "Backups of a Rivulet cluster. See: rivulet backup list --help\n",
};

/** `location`: s3://BUCKET[/PREFIX][?...] as for --tier, or a folder. Throws Fault invalid_config. */
export function storeAt(location: string, env: Parameters<typeof parseBucket>[1]): CreatingStore {
  return /^[a-z\d]+:\//i.test(location)
    ? parseBucket(location, env, "the location")
    : new FolderStore(location);
}

export class Archive {
  readonly name: string;
  readonly #store: CreatingStore;
  readonly #patience: Patience;
  /** Until then a failure is a mistake of setup, and is told at once, unless the store says that it is busy. */
  #hasAnswered = false;

  constructor(store: CreatingStore, patience: Patience) {
    this.name = store.name;
    this.#store = store;
    this.#patience = patience;
  }

  /** Of the backups that are there, ascending. A list may lag or have gaps, and a restore would take an older backup, or pruning
   *  the objects of a young one: so the numbers beside the listed ones are asked for by name; where none is
   *  listed, those that the objects suggest. */
  async numbers(): Promise<number[]> {
    const keys = await this.#keys("backups/");
    const listed = keys.flatMap((key) => /^backups\/(\d{10})\.json$/.exec(key)?.[1] ?? []);
    const numbers = new Set(listed.map(Number));
    if (numbers.size === 0) {
      // The newest object may be of a run that was killed.
      const last = (await this.objects()).reduce((max, { number }) => Math.max(max, number), 1);
      for (const number of new Set([1, last - 1, last]))
        if (number > 0 && (await this.#hasBackup(number))) numbers.add(number);
    }
    for (const number of numbers)
      for (const beside of [number - 1, number + 1])
        if (beside > 0 && !numbers.has(beside) && (await this.#hasBackup(beside)))
          numbers.add(beside);
    return [...numbers].sort((a, b) => a - b);
  }

  summary(number: number): Promise<Summary> {
    return this.#decoded(number, summaryBytesMax, decodeSummary);
  }

  manifest(number: number): Promise<Manifest> {
    return this.#decoded(number, manifestBytesMax, decodeManifest);
  }

  /** Its batches, owned by the caller. */
  batches(object: PlacedObject): Promise<Uint8Array[]> {
    return this.#read(objectKey(object), object.bytes, (bytes) => {
      if (bytes.length !== object.bytes || crc32c(bytes) !== object.sum)
        throw new Fault("corrupt_message", "it fails its checksum");
      return orderedBatches(bytes, object);
    });
  }

  /** Every object that is there, with the number of the backup that wrote it; drafts in a folder too. */
  async objects(): Promise<{ readonly key: string; readonly number: number }[]> {
    return (await this.#keys("topics/")).flatMap((key) => {
      const isOurs = /^topics\/[\da-f-]{36}\/\d+\/[^/]+$/.test(key);
      const found = isOurs ? parseKey(key.replace(/\.[\da-f]{16}\.tmp$/, "")) : null;
      return found === null ? [] : { key, number: found.term };
    });
  }

  /** Shows that the location can be written. False: it ignores the condition that keeps two writers apart. */
  async prepare(): Promise<boolean> {
    const create = () =>
      this.#request("write", mark.key, (signal) =>
        this.#store.create(mark.key, Buffer.from(mark.text), signal),
      );
    return !(await create()) || !(await create());
  }

  async addObject(object: PlacedObject, bytes: Uint8Array): Promise<void> {
    const key = objectKey(object);
    orderedBatches(bytes, object);
    if (!(await this.#create(key, bytes))) throw this.#damaged(key, "other bytes lie there");
  }

  /** From now on the backup is there. Throws precondition_failed if another writer was faster. */
  async addManifest(manifest: Manifest): Promise<void> {
    const { number } = manifest;
    const bytes = encodeManifest(manifest);
    if (bytes.length > manifestBytesMax)
      throw new Fault(
        "policy_violation",
        "The backup has too many objects: divide it by --topic, over several locations",
      );
    decodeManifest(bytes);
    // Its number is free also when another's backup of that number was pruned already.
    let newest = (await this.numbers()).at(-1) ?? 0;
    if (newest < number && (await this.#create(manifestKey(number), bytes))) {
      // That may also have happened while the write hung, and then this run's objects were pruned too.
      // But not if the one before is there, for pruning goes from the oldest: then a newer one has gone on from this one.
      newest = (await this.numbers()).at(-1) ?? 0;
      if (newest <= number || (await this.#hasBackup(number - 1))) return;
      await this.delete(manifestKey(number));
    }
    const detail = `Another process has written backup ${Math.max(newest, number)} to ${this.name} meanwhile. That one counts, and this run does not`;
    throw new Fault("precondition_failed", detail);
  }

  delete(key: string): Promise<void> {
    return this.#request("delete", key, (signal) => this.#store.delete(key, signal));
  }

  /** Whether these bytes lie there now. The last one is read back: an acknowledgement is only the store's word. */
  async #create(key: string, bytes: Uint8Array): Promise<boolean> {
    // With room for all, from a store that ignores ranges.
    const last = { position: bytes.length - 1, bytes: bytes.length };
    for (let writes = 0; writes < writesMax; writes += 1) {
      if (!(await this.#request("write", key, (signal) => this.#store.create(key, bytes, signal))))
        return await this.#holds(key, bytes);
      if ((await this.#peek(key, last)).length > 0) return true;
    }
    const detail = `Cannot write ${this.name}/${key}: the store acknowledges it, but does not keep it, or does not let this key read it`;
    throw new Fault("tier_unavailable", detail);
  }

  /** An earlier try may have been taken, and its answer lost. */
  async #holds(key: string, bytes: Uint8Array): Promise<boolean> {
    for (let reads = 0; reads < readsMax; reads += 1)
      if (Buffer.compare(await this.#get(key, bytes.length), bytes) === 0) return true;
    return false;
  }

  /** Not by any bytes: a proxy may have a page for every key. */
  async #hasBackup(number: number): Promise<boolean> {
    const bytes = await this.#peek(manifestKey(number), { position: 0, bytes: summaryBytesMax });
    try {
      return decodeSummary(bytes).number === number;
    } catch (thrown) {
      if (thrown instanceof Fault) return false;
      throw thrown;
    }
  }

  /** No bytes if they are not there. Amazon says that by 403 to a key that may list a prefix only. */
  #peek(key: string, range: ByteRange): Promise<Uint8Array> {
    return this.#request("read", key, (signal) =>
      this.#store.get(key, range, signal).catch((thrown: unknown) => {
        const isDenied = thrown instanceof StoreRefusal && thrown.status === 403;
        if (isDenied || isMissing(thrown)) return new Uint8Array(0);
        throw thrown;
      }),
    );
  }

  /** A proxy without its store answers 404 to everything, and so does a folder that is mounted no more. So a key is missing
   *  only if the backups are there, and it is still not found. */
  async #get(key: string, bytes: number): Promise<Uint8Array> {
    const read = () =>
      this.#request("read", key, (signal) => this.#store.get(key, { position: 0, bytes }, signal));
    const found = await read().catch(damageOf);
    if (!(found instanceof Fault)) return found;
    const { keys } = await this.#page("backups/", null);
    if (keys.length > 0) return await read();
    throw new Fault("tier_unavailable", `Cannot read ${this.name}/${key}: no backup is there now`);
  }

  #page(prefix: string, cursor: string | null): Promise<KeyPage> {
    return this.#request("list", prefix, (signal) => this.#store.list(prefix, cursor, signal));
  }

  async #keys(prefix: string): Promise<string[]> {
    const list = (cursor: string | null) => this.#page(prefix, cursor);
    return (await Array.fromAsync(pagesOf(`${this.name}/${prefix}`, list, listingBytesMax))).flat();
  }

  async #request<T>(
    action: "read" | "write" | "list" | "delete",
    key: string,
    send: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    try {
      const answer = await tryPatiently(
        this.#patience,
        send,
        (thrown, tries) => (this.#hasAnswered || (isBusy(thrown) && tries <= 3)) && mayPass(thrown),
      );
      this.#hasAnswered = true;
      return answer;
    } catch (cause) {
      if (action === "read" && isMissing(cause)) throw this.#damaged(key, "it is missing or empty");
      const why = fetchMessageOf(cause);
      throw new Fault("tier_unavailable", `Cannot ${action} ${this.name}/${key}: ${why}`, {
        cause,
      });
    }
  }

  #decoded<T extends { readonly number: number }>(
    number: number,
    bytesMax: number,
    decode: (bytes: Uint8Array) => T,
  ): Promise<T> {
    return this.#read(manifestKey(number), bytesMax, (bytes) => {
      const found = decode(bytes);
      if (found.number === number) return found;
      throw new Fault("corrupt_message", `it calls itself ${found.number}`);
    });
  }

  /** `decode` throws a Fault for wrong bytes. */
  async #read<T>(key: string, bytesMax: number, decode: (bytes: Uint8Array) => T): Promise<T> {
    for (let reads = 1; ; reads += 1) {
      const bytes = await this.#get(key, bytesMax);
      try {
        return decode(bytes);
      } catch (thrown) {
        if (!(thrown instanceof Fault) || thrown.code === "unsupported_version") throw thrown;
        if (reads === readsMax)
          throw this.#damaged(key, thrown.message.replace(/^Cannot read what .*?: /, ""));
      }
    }
  }

  #damaged(key: string, why: string): Fault {
    return new Fault("storage_damaged", `${this.name}/${key} is damaged: ${why}`);
  }
}

/** For catch(): the Fault if it tells of damage; anything else is thrown on. */
export function damageOf(thrown: unknown): Fault {
  if (isDamaged(thrown)) return thrown;
  throw thrown;
}

function orderedBatches(bytes: Uint8Array, object: PlacedObject): Uint8Array[] {
  const batches = splitBatches(bytes);
  let end = object.firstOffset;
  for (const batch of batches) {
    const { baseOffset, lastOffsetDelta, recordCount, transactional, control } = granted(
      checkBatch(batch),
    );
    if (baseOffset < end || recordCount === 0 || transactional || control)
      throw new Fault("corrupt_message", `no such batch can lie at offset ${baseOffset}`);
    end = baseOffset + lastOffsetDelta + 1;
  }
  if (end === object.nextOffset) return batches;
  throw new Fault("corrupt_message", `it must end at offset ${object.nextOffset}, got ${end}`);
}

/** A range of an empty object is answered with 416. */
const isMissing = (thrown: unknown): boolean =>
  thrown instanceof StoreRefusal
    ? thrown.status === 404 || thrown.status === 416
    : (thrown as { code?: unknown }).code === "ENOENT";

const isBusy = (thrown: unknown): boolean =>
  thrown instanceof StoreRefusal && [429, 500, 503].includes(thrown.status);

/** 409: two conditional writes at once. Amazon's RequestTimeout, for an upload that has stalled, is a 400. A disk's faults stay. */
const mayPass = (thrown: unknown): boolean =>
  thrown instanceof StoreRefusal
    ? thrown.status >= 500 ||
      [200, 408, 409, 429].includes(thrown.status) ||
      thrown.code === "RequestTimeout"
    : !(thrown instanceof Error && "syscall" in thrown && "path" in thrown);
