// Avro's binary encoding to the plain JSON that encode.ts takes. Time and memory are bounded whatever the bytes claim.

import { Buffer } from "node:buffer";
import { fromTwosComplement, withPoint } from "../../bytes/decimal.ts";
import { unreachable } from "../../assert.ts";
import { decodeUtf8 } from "../../bytes/unicode.ts";
import { Mismatch, valueBytesMax, valueDepthMax } from "../codec.ts";
import type { JsonForm } from "../format.ts";
import {
  decimalOf,
  isWrapped,
  nameOf,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
} from "./schema.ts";

/** Each takes some 50 bytes of memory until the text is whole. */
export const partsMax = 1_000_000;

/** Throws Mismatch. */
export function decodeAvro(type: AvroType, bytes: Uint8Array, form: JsonForm): string {
  const decoder = new Decoder(bytes, form);
  const json = decoder.read(type, 0);
  if (decoder.left > 0) throw new Mismatch(`has ${decoder.left} bytes behind its end`);
  return json;
}

class Decoder {
  readonly #bytes: Buffer;
  readonly #form: JsonForm;
  #at = 0;
  #parts = 0;

  constructor({ buffer, byteOffset, length }: Uint8Array, form: JsonForm) {
    this.#form = form;
    this.#bytes = Buffer.from(buffer, byteOffset, length);
  }

  get left(): number {
    return this.#bytes.length - this.#at;
  }

  read(type: AvroType, depth: number): string {
    if (depth > valueDepthMax) throw new Mismatch(`is nested deeper than ${valueDepthMax}`);
    if (type.kind !== "union" && ++this.#parts > partsMax)
      throw new Mismatch(`has more than ${partsMax} parts`);
    switch (type.kind) {
      case "null":
        return "null";
      case "boolean":
        return this.#bytes[this.#skip(1)] === 0 ? "false" : "true";
      case "int":
        return String(this.#int());
      case "long":
        return String(this.#long());
      case "float":
        return numberText(shortest(this.#bytes.readFloatLE(this.#skip(4))));
      case "double":
        return numberText(this.#bytes.readDoubleLE(this.#skip(8)));
      case "string":
        return this.#string();
      case "bytes":
        return binaryText(type, this.#take(Number(this.#long())), this.#form);
      case "fixed":
        return binaryText(type, this.#take(type.size), this.#form);
      case "enum":
        return `"${this.#choose(type.symbols)}"`;
      case "array":
        return `[${this.#blocks(() => this.read(type.items, depth + 1))}]`;
      case "map":
        return `{${this.#blocks(() => `${this.#string()}:${this.read(type.values, depth + 1)}`)}}`;
      case "record":
        return this.#record(type, depth);
      case "union":
        return this.#union(type, depth);
      default:
        return unreachable(type);
    }
  }

  #record({ fields }: AvroRecord, depth: number): string {
    let text = "";
    for (const { name, type } of fields)
      text = append(text, `"${name}":${this.read(type, depth + 1)}`);
    return `{${text}}`;
  }

  #union(union: AvroUnion, depth: number): string {
    const branch = this.#choose(union.branches);
    const text = this.read(branch, depth);
    if (!isWrapped(union, branch, this.#form)) return text;
    return `{${JSON.stringify(nameOf(branch))}:${text}}`;
  }

  #blocks(item: () => string): string {
    let text = "";
    for (let count = Number(this.#long()); count !== 0; count = Number(this.#long())) {
      // A negative count is followed by the block's size.
      if (count < 0) this.#long();
      for (let i = 0; i < Math.abs(count); i++) text = append(text, item());
    }
    return text;
  }

  #choose<T>(choices: readonly T[]): T {
    const index = Number(this.#long());
    if (index >= 0 && index < choices.length) return choices[index];
    throw new Mismatch(`has the index ${index} where there are ${choices.length} choices`);
  }

  #string(): string {
    const text = decodeUtf8(this.#take(Number(this.#long())));
    if (text === null) throw new Mismatch("has a string that is not UTF-8");
    return JSON.stringify(text);
  }

  #int(): number {
    const value = Number(this.#long());
    if (value !== (value | 0)) throw new Mismatch("has an int of more than 32 bits");
    return value;
  }

  #long(): number | bigint {
    let low = 0;
    for (let weight = 1; weight < 2 ** 49; weight *= 128) {
      const byte = this.#bytes[this.#skip(1)];
      low += (byte & 127) * weight;
      if (byte < 128) return low % 2 === 0 ? low / 2 : -(low + 1) / 2;
    }
    let all = BigInt(low);
    for (let shift = 49n; shift < 64n; shift += 7n) {
      const byte = this.#bytes[this.#skip(1)];
      all |= BigInt(byte & 127) << shift;
      if (byte < 128 && all < 1n << 64n) return (all >> 1n) ^ -(all & 1n);
    }
    throw new Mismatch("has a number of more than 64 bits");
  }

  #take(count: number): Buffer {
    return this.#bytes.subarray(this.#skip(count), this.#at);
  }

  /** Where the bytes begin. */
  #skip(count: number): number {
    if (count < 0 || count > this.left) throw new Mismatch("ends too early");
    return (this.#at += count) - count;
  }
}

function append(list: string, item: string): string {
  if (list.length + item.length > valueBytesMax)
    throw new Mismatch(`is longer than ${valueBytesMax} characters as JSON`);
  return list === "" ? item : `${list},${item}`;
}

function binaryText(type: AvroType, bytes: Buffer, form: JsonForm): string {
  const scale = form === "restProxy" ? undefined : decimalOf(type)?.scale;
  if (scale === undefined) return JSON.stringify(bytes.toString("latin1"));
  if (bytes.length > 1_000) throw new Mismatch("has a decimal of more than 1000 bytes");
  return withPoint(fromTwosComplement(bytes), scale);
}

/** 0.1 rather than 0.10000000149011612. */
function shortest(float: number): number {
  const rounded = [6, 7, 8, 9].map((digits) => Number(float.toPrecision(digits)));
  return rounded.find((one) => Object.is(Math.fround(one), float)) ?? float;
}

function numberText(value: number): string {
  if (Object.is(value, -0)) return "-0";
  return Number.isFinite(value) ? String(value) : `"${value}"`;
}
