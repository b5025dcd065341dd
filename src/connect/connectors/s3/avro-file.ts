// Avro's object container files (Apache Avro 1.12, Specification):
//
//   "Obj" 1 | metadata: schema, codec | marker | blocks: count, size, data, marker

import { Buffer } from "node:buffer";
import { crc32, deflateRawSync } from "node:zlib";
import { AvroEncoder } from "../../../registry/avro/encode.ts";
import { checkNames, parseAvro } from "../../../registry/avro/parse.ts";
import { Mismatch, parseValue } from "../../../registry/codec.ts";
import { InvalidSchema } from "../../../registry/format.ts";
import { avro } from "../../converters/avro.ts";
import { asDataError } from "../../converters/readable.ts";
import { DataError, oncePerSchema } from "../../data.ts";
import type { FileFormat } from "./formats.ts";
import type { S3Context } from "./settings.ts";

/** Readers hold a block whole. */
const blockBytes = 1_048_576;
const encoder = new AvroEncoder();

const avroSchemaOf = oncePerSchema((schema) => {
  const text = avro.print(schema);
  try {
    const parsed = parseAvro({ text, references: [] });
    checkNames(parsed);
    return { text, root: parsed.root };
  } catch (thrown) {
    if (!(thrown instanceof InvalidSchema)) throw thrown;
    throw new Mismatch(`has a schema that Avro does not allow: ${thrown.message}`);
  }
});

export async function avroFormat({ config, world }: S3Context): Promise<FileFormat<Uint8Array>> {
  const codec = config["avro.codec"];
  const compress = await compressorOf(codec);
  return {
    extension: ".avro",
    type: "application/avro",
    hasSchema: true,
    itemOf({ valueSchema: schema, value }) {
      if (schema === undefined)
        throw new DataError(
          "Avro files need records with a schema: see to value.converter, or write Parquet or Json",
        );
      const encode = () =>
        encoder.encode(avroSchemaOf(schema).root, parseValue(avro.writerOf(schema)(value)));
      const bytes = new Uint8Array(asDataError(encode));
      return [bytes, bytes.length];
    },
    fileOf(items, schema) {
      const marker = world.randomBytes(16);
      const metadata = ["avro.schema", avroSchemaOf(schema!).text, "avro.codec", codec];
      const parts = [
        Buffer.from("Obj\x01"),
        long(2),
        ...metadata.flatMap((one) => sized(Buffer.from(one))),
        long(0),
        marker,
      ];
      for (const block of blocksOf(items))
        parts.push(long(block.length), ...sized(compress(Buffer.concat(block))), marker);
      return Buffer.concat(parts);
    },
  };
}

async function compressorOf(
  codec: "null" | "deflate" | "snappy",
): Promise<(data: Buffer) => Uint8Array> {
  if (codec !== "snappy")
    return codec === "deflate" ? (data) => deflateRawSync(data) : (data) => data;
  const { compressSync } = await import("snappy");
  return (data) => {
    const checksum = Buffer.alloc(4);
    checksum.writeUInt32BE(crc32(data));
    return Buffer.concat([compressSync(data), checksum]);
  };
}

function* blocksOf(items: readonly Uint8Array[]): Generator<Uint8Array[]> {
  let [start, bytes] = [0, 0];
  for (const [index, { length }] of items.entries()) {
    bytes += length;
    if (bytes < blockBytes && index < items.length - 1) continue;
    yield items.slice(start, index + 1);
    [start, bytes] = [index + 1, 0];
  }
}

const long = (value: number): Uint8Array =>
  new Uint8Array(encoder.encode({ kind: "long", properties: {} }, value));

const sized = (bytes: Uint8Array): Uint8Array[] => [long(bytes.length), bytes];
