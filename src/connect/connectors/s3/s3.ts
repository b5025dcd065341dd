// Topics as files in an S3 bucket, laid out as Confluent's S3 sink lays them out:
//
//   topics/orders/partition=0/orders+0+0000001000.json
//
// Promise: each record is in exactly one file (partition-files.ts), and a task holds at most 64 MiB of them in memory.

import type { ConfigErrors, RawConfig } from "../../config.ts";
import { DataError, type Origin, type SinkRecord } from "../../data.ts";
import { defineSink, type SinkWriter } from "../../plugin.ts";
import { unsupported } from "../../remote.ts";
import { Bucket } from "./bucket.ts";
import { formatOf, type FileFormat } from "./formats.ts";
import { PartitionFiles, type Entry } from "./partition-files.ts";
import { partitionerOf, roundingOf, timeOf, type Partitioner } from "./partitioner.ts";
import { settings, type S3Context, type S3Settings } from "./settings.ts";

export const s3Sink = defineSink({
  name: "s3",
  aliases: ["io.confluent.connect.s3.S3SinkConnector"],
  doc: "Stores topics as JSON, Avro or Parquet files in an S3 bucket.",
  config: settings,
  validate,
  open: async (context) => new S3Writer(context, await formatOf(context)),
});

const dotSteps = /(^|\/)\.\.?(\/|$)/;

/** A transform may take a topic's name from a row. A whole key has at most 1,024 bytes, and a sign up to three. */
const isFolder = (topic: string): boolean =>
  topic.length <= 255 && topic.isWellFormed() && !dotSteps.test(topic);

function validate(config: S3Settings, raw: RawConfig): ConfigErrors {
  const errors = {
    ...unsupported(raw, {
      "store.kafka.keys": /^false$/i,
      "store.kafka.headers": /^false$/i,
      "s3.sse.customer.key": /^$/,
      "s3.proxy.url": /^$/,
      "directory.delim": /^\/$/,
      "schema.compatibility": /^none$/i,
    }),
  };
  const kind = config["partitioner.class"];
  if (kind === "Field" && config["partition.field.name"].length === 0)
    errors["partition.field.name"] = ["partition.field.name is required for the partitioner Field"];
  if (kind === "TimeBased" && config["path.format"] === null)
    errors["path.format"] = ["path.format is required for the partitioner TimeBased"];
  if (config["s3.compression.type"] !== "none" && /Avro|Parquet/.test(config["format.class"]))
    errors["s3.compression.type"] = [
      "s3.compression.type is for Json and ByteArray: set avro.codec or parquet.codec",
    ];
  if (dotSteps.test(config["topics.dir"]))
    errors["topics.dir"] = ["topics.dir must not have . or .. in it"];
  return errors;
}

const heldBytesMax = 64 * 1_048_576;

class S3Writer implements SinkWriter {
  readonly #context: S3Context;
  readonly #format: FileFormat;
  readonly #bucket: Bucket;
  readonly #partitioner: Partitioner;
  /** By topic, then partition. */
  readonly #files = new Map<string, PartitionFiles[]>();
  readonly #all: PartitionFiles[];
  /** The schedule's present period. */
  readonly #periodNow: () => number;
  #period: number;

  constructor(context: S3Context, format: FileFormat) {
    const { config, world } = context;
    const bucket = new Bucket(context);
    const scheduleMs =
      config["rotate.schedule.interval.ms"] ?? (config["flush.size"] === null ? 60_000 : -1);
    const roundDown = roundingOf(config);
    this.#context = context;
    this.#format = format;
    this.#bucket = bucket;
    this.#partitioner = partitionerOf(config);
    this.#periodNow = () => (scheduleMs > 0 ? roundDown(world.now(), scheduleMs) : 0);
    this.#period = this.#periodNow();
    this.#all = context.partitions.map((one) => {
      if (!this.#files.has(one.topic)) this.#files.set(one.topic, []);
      const files = new PartitionFiles(one, { bucket, format, config });
      return (this.#files.get(one.topic)![one.partition] = files);
    });
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    const { config, world } = this.#context;
    const now = world.now();
    for (const record of records) {
      const { topic, partition, offset } = record.origin;
      const files = this.#files.get(topic)![partition];
      // A batch comes again after a failure in its middle.
      const entry = offset < files.next ? null : this.#entryOf(record, now);
      if (entry !== null && this.#beginsAnew(files, entry)) await files.store();
      if (entry !== null) files.add(entry);
      if (files.count >= (config["flush.size"] ?? Infinity)) await files.store();
    }
    while (this.#all.reduce((sum, { bytes }) => sum + bytes, 0) > heldBytesMax)
      await this.#all.reduce((one, other) => (other.bytes > one.bytes ? other : one)).store();
  }

  async flush({ closing }: { readonly closing: boolean }): Promise<Origin[]> {
    const period = this.#periodNow();
    if (closing || period !== this.#period) for (const files of this.#all) await files.store();
    this.#period = period;
    this.#context.report({ recordsHeld: this.#all.reduce((sum, { count }) => sum + count, 0) });
    return this.#all.flatMap(({ unstored }) => unstored ?? []);
  }

  async close(): Promise<void> {
    this.#bucket.close();
  }

  /** null: it is passed over. */
  #entryOf(record: SinkRecord, now: number): Entry | null {
    const { config } = this.#context;
    if (record.value === null) {
      if (config["behavior.on.null.values"] === "ignore") return null;
      throw new DataError("The record is a tombstone, and behavior.on.null.values is fail");
    }
    if (!isFolder(record.topic)) throw new DataError("The record's topic cannot name a folder");
    const ms =
      this.#partitioner.isTimed || config["rotate.interval.ms"] > 0
        ? timeOf(record, config, now)
        : 0;
    const folder = `${record.topic}/${this.#partitioner.folderOf(record, ms)}`;
    const [item, bytes] = this.#format.itemOf(record);
    return { offset: record.origin.offset, folder, schema: record.valueSchema, ms, item, bytes };
  }

  /** The open files must be stored before this record is added. */
  #beginsAnew(files: PartitionFiles, { folder, schema, ms }: Entry): boolean {
    const { "rotate.interval.ms": intervalMs, "timestamp.extractor": extractor } =
      this.#context.config;
    const { first } = files;
    if (first === null) return false;
    if (intervalMs > 0 && ms - first.ms >= intervalMs) return true;
    // By the clock, a record may get another folder at the next try: then a file must hold all between its first and last.
    if (this.#partitioner.isTimed && extractor === "Wallclock" && folder !== first.folder)
      return true;
    const head = files.firstIn(folder);
    return this.#format.hasSchema && head !== undefined && head.schema !== schema;
  }
}
