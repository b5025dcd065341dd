// S2's records on the wire: as JSON, as Protocol Buffers (s2.v1), and the frames of its sessions.
//
//   frame      | length of the rest 3 | flags 1 | message |             flags: terminal 1 bit, compression 2 bits, 5 more
//   terminal   | length of the rest 3 | 0x80    | status 2 | JSON |
//
// What reads throws an S2Error.

import { Buffer } from "node:buffer";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { decodeUtf8 } from "../../../../src/bytes/unicode.ts";
import { s2Error, S2Error } from "../../../../src/s2/errors.ts";
import type { ReadBatch } from "../../../../src/s2/reading.ts";
import { batchLimits, checkHeaderCount, headersMax } from "../../../../src/s2/records.ts";
import type { AppendAck, AppendInput, Header, Position } from "../../../../src/s2/records.ts";
import { decode } from "../../content-encoding.ts";
import { headersLength, lenientText } from "../../json-escape.ts";
import type { AppendJson } from "./shapes.ts";

/** How JSON holds bytes: the header s2-format. */
export type Format = "utf8" | "base64";

const frameBytesMax = 2 * 1_048_576;
/** No message that is read has a higher one. As an index, a high number would take memory for all below it. */
const fieldMax = 3;
const terminalFlag = 0x80;
const compressions = [null, "zstd", "gzip"] as const;

export function inputOfJson(json: AppendJson, format: Format): AppendInput {
  const bytesOf = (text: string): Buffer => {
    const bytes = Buffer.from(text, format);
    if (format === "utf8" || bytes.toString("base64") === text) return bytes;
    throw s2Error("invalid", "With s2-format: base64, bodies and headers are padded base64");
  };
  return {
    records: json.records.map(({ timestamp, headers = [], body }) => ({
      timestamp: timestamp ?? undefined,
      headers: headers.map(([name, value]) => [nameOf(bytesOf(name)), bytesOf(value)]),
      body: bytesOf(body ?? ""),
    })),
    matchSeqNum: json.match_seq_num ?? undefined,
    fencingToken: json.fencing_token ?? undefined,
  };
}

export function batchAsJson({ records, tail }: ReadBatch, format: Format): string {
  const textOf = (bytes: Uint8Array | string, among?: number): string =>
    format === "utf8" ? lenientText(bytes, among) : Buffer.from(bytes).toString(format);
  const textsOf = (headers: readonly Header[], among: number): string[][] =>
    headers.map((header) => header.map((part) => textOf(part, among)));
  const shown = records.map(({ seq_num, timestamp, headers, body }) => ({
    seq_num,
    timestamp,
    headers: headers.length === 0 ? undefined : textsOf(headers, headersLength(headers)),
    body: body.length === 0 ? undefined : textOf(body),
  }));
  return JSON.stringify({ records: shown, tail });
}

/** Its bodies are views of the bytes. */
export function inputOfProto(bytes: Uint8Array): AppendInput {
  try {
    const { 1: records = [], 2: match, 3: token } = fieldsOf(bytes, batchLimits.recordsMax);
    let headerCount = 0;
    return {
      records: records.map((field) => {
        const record = recordOfProto(bytesIn([field]));
        checkHeaderCount((headerCount += record.headers.length));
        return record;
      }),
      matchSeqNum: numberIn(match),
      fencingToken: token && nameOf(bytesIn(token)),
    };
  } catch (thrown) {
    throw thrown instanceof S2Error
      ? thrown
      : s2Error("bad_proto", "The message is no AppendInput");
  }
}

function recordOfProto(bytes: Uint8Array): AppendInput["records"][number] {
  const { 1: timestamp, 2: headers = [], 3: body } = fieldsOf(bytes, headersMax);
  return {
    timestamp: numberIn(timestamp),
    headers: headers.map((header): Header => {
      const { 1: name, 2: value } = fieldsOf(bytesIn([header]), 0);
      return [nameOf(bytesIn(name)), bytesIn(value)];
    }),
    body: bytesIn(body),
  };
}

type Values = (Uint8Array | number)[] | undefined;

/** By field number. Beside a field that is repeated so often, a message may have a few more. */
function fieldsOf(bytes: Uint8Array, repeatsMax: number): Record<number, Values> {
  const reader = new BinaryReader(bytes);
  const fields: Record<number, Values> = {};
  for (let count = 0; reader.pos < reader.len; count++) {
    if (count > repeatsMax + 8) throw s2Error("invalid", "Too many records or headers");
    const [field, type] = reader.tag();
    if (field > fieldMax) reader.skip(type, field);
    else if (type === WireType.LengthDelimited) (fields[field] ??= []).push(reader.bytes());
    else if (type === WireType.Varint) (fields[field] ??= []).push(Number(reader.uint64()));
    else reader.skip(type, field);
  }
  return fields;
}

function bytesIn(values: Values): Uint8Array {
  const last = values?.at(-1) ?? new Uint8Array();
  if (typeof last === "number") throw s2Error("bad_proto", "A number stands where bytes belong");
  return last;
}

function numberIn(values: Values): number | undefined {
  const last = values?.at(-1);
  if (typeof last === "object") throw s2Error("bad_proto", "Bytes stand where a number belongs");
  return last;
}

function nameOf(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text === null) throw s2Error("invalid", "Names of headers and fencing tokens must be UTF-8");
  return text;
}

export function ackAsProto({ start, end, tail }: AppendAck): Uint8Array {
  const writer = new BinaryWriter();
  for (const [i, position] of [start, end, tail].entries()) begin(writer, i + 1, position).join();
  return writer.finish();
}

export function batchAsProto({ records, tail }: ReadBatch): Uint8Array {
  const writer = new BinaryWriter();
  const field = (number: number) => writer.tag(number, WireType.LengthDelimited);
  for (const record of records) {
    begin(writer, 1, record);
    for (const [name, value] of record.headers) {
      field(3).fork();
      field(1).string(name);
      field(2).bytes(value).join();
    }
    field(4).bytes(record.body).join();
  }
  if (tail !== undefined) begin(writer, 2, tail).join();
  return writer.finish();
}

/** Opens a message whose first two fields are a position. */
function begin(
  writer: BinaryWriter,
  field: number,
  { seq_num, timestamp }: Position,
): BinaryWriter {
  writer.tag(field, WireType.LengthDelimited).fork();
  return writer.tag(1, WireType.Varint).uint64(seq_num).tag(2, WireType.Varint).uint64(timestamp);
}

/** Throws where the frame's three bytes could not tell its length. Only another door writes a record so large, and it comes alone. */
export function batchAsFrame(batch: ReadBatch): Uint8Array {
  const message = batchAsProto(batch);
  if (message.length + 1 < 2 ** 24) return frameOf(message);
  const [{ seq_num }] = batch.records;
  throw s2Error("invalid", `Record ${seq_num} is too large for a frame: read it without a session`);
}

export function frameOf(message: Uint8Array, flags = 0): Uint8Array {
  const length = message.length + 1;
  return Buffer.concat([Buffer.of(length >> 16, length >> 8, length, flags), message]);
}

export const terminalFrameOf = ({ status, body }: S2Error): Uint8Array =>
  frameOf(
    Buffer.concat([Buffer.of(status >> 8, status), Buffer.from(JSON.stringify(body))]),
    terminalFlag,
  );

/** Of the frame with which the bytes begin, its head included; 4 while that is not here. */
export function frameBytesOf(bytes: Uint8Array): number {
  if (bytes.length < 3) return 4;
  const length = (bytes[0] << 16) | (bytes[1] << 8) | bytes[2];
  if (length >= 1 && length <= frameBytesMax) return 3 + length;
  throw s2Error("bad_frame", `A frame has 1 to ${frameBytesMax} bytes, got ${length}`);
}

/** The message of a whole frame, unpacked. */
export async function messageOf(frame: Uint8Array): Promise<Uint8Array> {
  const encoding = compressions.at(frame[3] >> 5);
  if (encoding === null) return frame.subarray(4);
  const message =
    encoding &&
    (await decode(Buffer.from(frame.subarray(4)), { encoding, bytesMax: frameBytesMax }));
  if (message instanceof Uint8Array) return message;
  throw s2Error("bad_frame", `A frame is plain, zstd or gzip, with ${frameBytesMax} bytes at most`);
}
