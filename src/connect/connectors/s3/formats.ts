// The files of the S3 sink. Each record is checked and encoded when it comes, so that nothing can go wrong with a whole file.

import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { bytesOf } from "../../../bytes/unicode.ts";
import { asDataError } from "../../converters/readable.ts";
import { writersOf } from "../../converters/json-writer.ts";
import { DataError, kindOf, type Schema, type SinkRecord } from "../../data.ts";
import type { S3Context, S3Settings } from "./settings.ts";

export interface FileFormat<Item = unknown> {
  readonly extension: string;
  /** Of the content. */
  readonly type: string;
  /** A file holds records of one schema. */
  readonly hasSchema: boolean;
  /** What is kept of a record, and about its bytes in memory. Throws DataError. */
  itemOf(record: SinkRecord): readonly [item: Item, bytes: number];
  /** How many of these items without a schema the next file takes, from 1. Absent: all. */
  countOf?(items: readonly Item[]): number;
  fileOf(items: readonly Item[], schema: Schema | undefined): Uint8Array;
}

export async function formatOf(context: S3Context): Promise<FileFormat> {
  const { config } = context;
  const kind = config["format.class"];
  if (kind === "Avro") return await (await import("./avro-file.ts")).avroFormat(context);
  if (kind === "Parquet") return await (await import("./parquet-file.ts")).parquetFormat(config);
  const format: FileFormat = kind === "Json" ? jsonLines(config) : byteArrays(config);
  if (config["s3.compression.type"] === "none") return format;
  return {
    ...format,
    extension: `${format.extension}.gz`,
    type: "application/gzip",
    fileOf: (items, schema) => gzipSync(format.fileOf(items, schema)),
  };
}

function jsonLines(config: S3Settings): FileFormat<string> {
  const writerOf = writersOf({
    defaults: false,
    decimals: config["json.decimal.format"],
    entries: "pairs",
  });
  return {
    extension: ".json",
    type: "application/x-ndjson",
    hasSchema: false,
    itemOf({ valueSchema, value }) {
      const line = asDataError(() => writerOf(valueSchema)(value));
      return [line, line.length];
    },
    fileOf: (lines) => Buffer.from(`${lines.join("\n")}\n`),
  };
}

function byteArrays(config: S3Settings): FileFormat<Uint8Array> {
  const escapes = /\\(?:[nrt\\]|u[\da-fA-F]{4})/g;
  const separator = bytesOf(
    config["format.bytearray.separator"].replaceAll(
      escapes,
      (one) => JSON.parse(`"${one}"`) as string,
    ),
  );
  return {
    extension: config["format.bytearray.extension"],
    type: "application/octet-stream",
    hasSchema: false,
    itemOf({ value }) {
      if (typeof value === "string" || value instanceof Uint8Array)
        return [bytesOf(value), value.length];
      throw new DataError(
        `ByteArray files take bytes or texts, got ${kindOf(value)}: set value.converter=ByteArrayConverter`,
      );
    },
    fileOf: (values) => Buffer.concat(values.flatMap((value) => [value, separator])),
  };
}
