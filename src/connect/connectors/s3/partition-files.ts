// The files of one partition that are not stored yet, and from where a successor may go on.
//
// In each folder a partition's files form a chain: a file is named after its first record and says which is its last, and
// the next begins with the folder's next record. A file is never replaced. So whoever writes, a new task or one that slept,
// either adds the next link or finds it there, longer or shorter than its own, and goes on behind it:
//
//   folder a   [0 ........ 40][44 .. 70]            stored by a task that then died, with 0 committed
//   folder b      [2 .. 38]
//                            ^ 41 may be committed; 50 may not, though all before it were stored: a task that began
//                              there would name a file after 52, beside the one that has it
//
// Promise: each record is in one file, as long as its folder depends on the record alone and records do not vanish between
// two tries. Left to others: when to store.

import type { Origin, Schema } from "../../data.ts";
import type { SinkPartition } from "../../plugin.ts";
import type { Bucket } from "./bucket.ts";
import type { FileFormat } from "./formats.ts";
import type { S3Settings } from "./settings.ts";

export interface Entry {
  readonly offset: number;
  /** The topic's and what lies below it. */
  readonly folder: string;
  readonly schema: Schema | undefined;
  readonly ms: number;
  readonly item: unknown;
  readonly bytes: number;
}

export interface Store {
  readonly bucket: Bucket;
  readonly format: FileFormat;
  readonly config: S3Settings;
}

/** What an entry takes in memory beside its item. */
const entryBytes = 100;

export class PartitionFiles {
  readonly #partition: SinkPartition;
  readonly #store: Store;
  /** By folder. */
  readonly #open = new Map<string, Entry[]>();
  /** By folder, the last offset of a stored file that reaches beyond what was read. */
  readonly #ahead = new Map<string, number>();
  /** The first offset since all chains last ended together; null: they do now. */
  #uncommitted: number | null = null;
  /** The offset behind the last record that was added. */
  next = 0;
  /** Of the open files together. */
  first: Entry | null = null;
  count = 0;
  bytes = 0;

  constructor(partition: SinkPartition, store: Store) {
    this.#partition = partition;
    this.#store = store;
  }

  /** Where a successor must begin; null: behind all that was added. */
  get unstored(): Origin | null {
    const { topic, partition } = this.#partition;
    return this.#uncommitted === null ? null : { topic, partition, offset: this.#uncommitted };
  }

  /** Of the folder's open file; undefined: there is none. */
  firstIn(folder: string): Entry | undefined {
    return this.#open.get(folder)?.[0];
  }

  add(entry: Entry): void {
    const { offset, folder } = entry;
    this.#uncommitted ??= offset;
    this.next = offset + 1;
    if (offset <= (this.#ahead.get(folder) ?? -1)) return this.#settle();
    if (this.#open.get(folder)?.push(entry) === undefined) this.#open.set(folder, [entry]);
    this.first ??= entry;
    this.count += 1;
    this.bytes += entry.bytes + entryBytes;
  }

  /** Stores all open files. After a failure it may be called again. */
  async store(): Promise<void> {
    for (const [folder, entries] of this.#open) {
      while (entries.length > 0) {
        const last = await this.#put(entries);
        if (last >= this.next) this.#ahead.set(folder, last);
        entries.splice(0, entries.findLastIndex(({ offset }) => offset <= last) + 1);
      }
      this.#open.delete(folder);
    }
    [this.first, this.count, this.bytes] = [null, 0, 0];
    this.#settle();
  }

  #settle(): void {
    for (const [folder, last] of this.#ahead) if (last < this.next) this.#ahead.delete(folder);
    if (this.#open.size === 0 && this.#ahead.size === 0) this.#uncommitted = null;
  }

  async #put(entries: readonly Entry[]): Promise<number> {
    const { bucket, format, config } = this.#store;
    const { topic, partition, topicId } = this.#partition;
    const [{ offset, folder, schema }] = entries;
    const digits = String(offset).padStart(config["filename.offset.zero.pad.width"], "0");
    // By the topic that it was read from: transforms may send two topics to one folder.
    const name = [topic, partition, digits].join(config["file.delim"]);
    const key = `${config["topics.dir"]}/${folder}/${name}${format.extension}`;
    const items = entries.map(({ item }) => item);
    const count = schema === undefined && format.countOf ? format.countOf(items) : items.length;
    const last = await bucket.store({
      key: key.replaceAll(/^\/+|\/+(?=\/)/g, ""),
      bytes: format.fileOf(items.slice(0, count), schema),
      type: format.type,
      topicId,
      lastOffset: entries[count - 1].offset,
    });
    if (last < offset)
      throw new Error(`The file ${key} says that it ends before it begins. Move it away`);
    return last;
  }
}
