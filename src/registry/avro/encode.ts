// Plain JSON to Avro's binary encoding, checked on the way.
//
//   long, decimal   a number, digit for digit           bytes, fixed   a string of U+0000 to U+00FF, as in Avro's JSON
//   union           the value, or {"branch": value}     record         fields with a default may be left out
//
// Why our own: a library needs a walk like this one before it (unions, longs, decimals, paths), and bounds no sizes.

import { Buffer } from "node:buffer";
import { scaled, toTwosComplement } from "../../bytes/decimal.ts";
import { unreachable } from "../../assert.ts";
import { Mismatch, pointerTo, valueBytesMax, valueDepthMax, within } from "../codec.ts";
import { digitsOf, isJsonObject, isRawNumber, shown } from "../exact-json.ts";
import type { JsonForm } from "../format.ts";
import { timeOf, timeUnitOf } from "./dates.ts";
import {
  decimalOf,
  isWrapped,
  nameOf,
  type AvroField,
  type AvroRecord,
  type AvroType,
  type AvroUnion,
} from "./schema.ts";

const notFinite = new Set<unknown>(["NaN", "Infinity", "-Infinity"]);

type Misfit = Pick<Mismatch, "message" | "path">;

export class AvroEncoder {
  /** Of the last value, as decode.ts counts them. */
  parts = 0;
  #bytes = Buffer.alloc(1_024);
  #at = 0;
  /** In a default, a decimal is written as its bytes. */
  #inDefault = false;
  #form: JsonForm = "plain";
  /** Failed readings, by branch and value. Without them, unions within unions are tried 2^depth times. */
  #misfits: Map<AvroType, WeakMap<object, Misfit>> | undefined;
  #misfitCount = 0;

  /** `value`: as exact-json.ts parses it. The bytes are borrowed until the next call. Throws Mismatch. */
  encode(type: AvroType, value: unknown, form: JsonForm = "plain"): Uint8Array {
    this.#form = form;
    this.#misfits = undefined;
    this.#at = this.parts = 0;
    this.#write(type, value, 0);
    return this.#bytes.subarray(0, this.#at);
  }

  /** Throws Mismatch. */
  checkDefault(field: AvroField): void {
    this.#misfits = undefined;
    this.#at = 0;
    this.#default(field, 0);
  }

  #write(type: AvroType, value: unknown, depth: number): void {
    if (depth > valueDepthMax) throw new Mismatch(`is nested deeper than ${valueDepthMax}`);
    if (!hasShape(type, value)) throw wrong(type, value);
    if (type.kind !== "union") this.parts += 1;
    switch (type.kind) {
      case "null":
        return;
      case "boolean":
        this.#reserve(1);
        return void (this.#bytes[this.#at++] = value ? 1 : 0);
      case "int":
      case "long":
        return this.#long(type, value);
      case "float":
        this.#reserve(4);
        return void (this.#at = this.#bytes.writeFloatLE(numberOf(value), this.#at));
      case "double":
        this.#reserve(8);
        return void (this.#at = this.#bytes.writeDoubleLE(numberOf(value), this.#at));
      case "string":
        return this.#string(value as string);
      case "bytes":
      case "fixed":
        return this.#binary(type, value);
      case "enum":
        return this.#int(type.symbols.indexOf(value as string));
      case "array":
        return this.#block(type.items, value as unknown[], depth);
      case "map":
        return this.#block(type.values, value as object, depth);
      case "record":
        return this.#record(type, value as Record<string, unknown>, depth);
      case "union":
        return this.#union(type, value, depth);
    }
  }

  /** The items of an array or a map. */
  #block(type: AvroType, items: object, depth: number): void {
    const names = Array.isArray(items) ? null : Object.keys(items);
    const { length } = names ?? (items as unknown[]);
    if (length > 0) this.#int(length);
    for (let i = 0; i < length; i++) {
      const step = names === null ? i : names[i];
      try {
        if (typeof step === "string") this.#string(step);
        this.#write(type, (items as Record<string, unknown>)[step], depth + 1);
      } catch (thrown) {
        throw within(step, thrown);
      }
    }
    this.#int(0);
  }

  #record({ name, fields }: AvroRecord, value: Record<string, unknown>, depth: number): void {
    let given = 0;
    for (const field of fields) {
      try {
        if (Object.hasOwn(value, field.name)) {
          given += 1;
          this.#write(field.type, value[field.name], depth + 1);
        } else this.#default(field, depth + 1);
      } catch (thrown) {
        throw within(field.name, thrown);
      }
    }
    const names = Object.keys(value);
    if (names.length === given || this.#inDefault) return;
    const unknown = names.find((one) => !fields.some((field) => field.name === one))!;
    throw new Mismatch(`is not a field of ${name}`, pointerTo(unknown));
  }

  #default(field: AvroField, depth: number): void {
    if (field.default === undefined) throw new Mismatch("is missing and has no default");
    const before = this.#inDefault;
    this.#inDefault = true;
    try {
      this.#write(field.type, field.default, depth);
    } finally {
      this.#inDefault = before;
    }
  }

  /** The first reading that fits. If none does, the one that came furthest says why. */
  #union(union: AvroUnion, value: unknown, depth: number): void {
    // The usual union: an optional value that is no object has one reading.
    if (union.branches.length === 2 && union.branches[0].kind === "null" && !isJsonObject(value)) {
      const index = value === null ? 0 : 1;
      if (!hasShape(union.branches[index], value)) throw wrong(union, value);
      this.#int(index);
      return this.#write(union.branches[index], value, depth);
    }
    const start = [this.#at, this.parts];
    let furthest: Misfit | undefined;
    for (const { branch, wrapper } of this.#readings(union, value)) {
      [this.#at, this.parts] = start;
      this.#int(union.branches.indexOf(branch));
      const inner: unknown = wrapper === null ? value : Reflect.get(value as object, wrapper);
      let misfit = this.#attempt(branch, inner, depth);
      if (misfit === undefined) return;
      this.#misfitCount += 1;
      if (wrapper !== null) misfit = { ...misfit, path: pointerTo(wrapper) + misfit.path };
      if (furthest === undefined || stepsOf(misfit) > stepsOf(furthest)) furthest = misfit;
    }
    throw furthest ? new Mismatch(furthest.message, furthest.path) : wrong(union, value);
  }

  /** undefined: it was written. To spare memory, only a misfit with others within it is kept. */
  #attempt(branch: AvroType, value: unknown, depth: number): Misfit | undefined {
    const known = this.#misfits?.get(branch)?.get(value as object);
    if (known !== undefined) return known;
    const before = this.#misfitCount;
    try {
      this.#write(branch, value, depth);
      return undefined;
    } catch (thrown) {
      if (!(thrown instanceof Mismatch)) throw thrown;
      const misfit = { message: thrown.message, path: thrown.path };
      if (this.#misfitCount === before) return misfit;
      const byValue = this.#misfits?.get(branch) ?? new WeakMap<object, Misfit>();
      (this.#misfits ??= new Map()).set(branch, byValue.set(value as object, misfit));
      return misfit;
    }
  }

  /** A default is of the first branch that fits, as for every other reader of the schema. */
  #readings(union: AvroUnion, value: unknown): ReturnType<typeof readingsOf> {
    const readings = readingsOf(union, value, this.#inDefault ? "plain" : this.#form);
    const placeOf = ({ branch }: { branch: AvroType }) => union.branches.indexOf(branch);
    return this.#inDefault ? readings.sort((a, b) => placeOf(a) - placeOf(b)) : readings;
  }

  #binary(type: AvroType, value: unknown): void {
    const isBytes = typeof value === "string" && (this.#inDefault || this.#form === "restProxy");
    const isDecimal = decimalOf(type) !== null && !isBytes;
    const bytes = isDecimal ? decimalBytes(type, value) : Buffer.from(value as string, "latin1");
    if (type.kind !== "fixed") this.#int(bytes.length);
    else if (bytes.length !== type.size) throw wrong(type, value);
    this.#reserve(bytes.length);
    this.#at += bytes.copy(this.#bytes, this.#at);
  }

  #string(text: string): void {
    if (text.length < 64 && this.#ascii(text)) return;
    if (!text.isWellFormed()) throw new Mismatch("is not well-formed Unicode");
    const length = Buffer.byteLength(text);
    this.#int(length);
    this.#reserve(length);
    this.#at += this.#bytes.write(text, this.#at);
  }

  /** Saves three native calls. The length must fit one byte. False: it is not ASCII, and nothing was written. */
  #ascii(text: string): boolean {
    this.#reserve(1 + text.length);
    const bytes = this.#bytes;
    let at = this.#at;
    bytes[at++] = 2 * text.length;
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i);
      if (unit > 127) return false;
      bytes[at++] = unit;
    }
    this.#at = at;
    return true;
  }

  /** Zigzag, then seven bits a byte. Exact below 2^52. */
  #int(value: number): void {
    this.#reserve(8);
    let rest = value < 0 ? -2 * value - 1 : 2 * value;
    for (; rest > 127; rest = Math.floor(rest / 128)) this.#bytes[this.#at++] = (rest & 127) | 128;
    this.#bytes[this.#at++] = rest;
  }

  #long(type: AvroType, value: unknown): void {
    if (typeof value === "number" && Math.abs(value) < 2 ** 52) return this.#int(value);
    const long = timeOf(type, value) ?? scaled(digitsOf(value)!, 0);
    if (long === null || BigInt.asIntN(64, long) !== long) throw wrong(type, value);
    this.#reserve(10);
    let rest = (long << 1n) ^ (long >> 63n);
    for (; rest > 127n; rest >>= 7n) this.#bytes[this.#at++] = Number(rest & 127n) | 128;
    this.#bytes[this.#at++] = Number(rest);
  }

  #reserve(count: number): void {
    const end = this.#at + count;
    if (end <= this.#bytes.length) return;
    if (end > valueBytesMax)
      throw new Mismatch(`makes the value longer than ${valueBytesMax} bytes`);
    this.#bytes = Buffer.concat([this.#bytes], Math.min(2 * end, valueBytesMax));
  }
}

/** The branches that a value may be of, the likeliest first; `wrapper`: the member that holds it. */
function readingsOf(
  union: AvroUnion,
  value: unknown,
  form: JsonForm,
): { branch: AvroType; wrapper: string | null }[] {
  const plain = union.branches
    .filter((branch) => hasShape(branch, value))
    .map((branch) => ({ branch, wrapper: null }));
  if (plain.length > 1) plain.sort((a, b) => lossOf(a.branch) - lossOf(b.branch));
  const names = isJsonObject(value) ? Object.keys(value) : [];
  const branch = names.length === 1 && union.branches.find((one) => nameOf(one) === names[0]);
  if (!branch) return plain;
  const wrapped = { branch, wrapper: names[0] };
  const isNamed = form === "restProxy" || isWrapped(union, branch, form);
  return isNamed ? [wrapped, ...plain] : [...plain, wrapped];
}

/** A double would round what a long keeps, and make a number of the string "NaN"; so would a decimal of "1". */
const lossOf = ({ kind }: AvroType): number =>
  ["int", "long", "fixed", "bytes", "double", "float"].indexOf(kind);

/** Whether the value fits, without a look at its members. */
function hasShape(type: AvroType, value: unknown): boolean {
  switch (type.kind) {
    case "null":
      return value === null;
    case "boolean":
    case "string":
      return typeof value === type.kind;
    case "int":
      if (isNumber(value)) return numberOf(value) === (numberOf(value) | 0);
      return timeOf(type, value) !== null;
    case "long":
      return isNumber(value) ? Number.isInteger(numberOf(value)) : timeOf(type, value) !== null;
    case "float":
      return isNumber(value) ? Number.isFinite(Math.fround(numberOf(value))) : notFinite.has(value);
    case "double":
      return isNumber(value) ? Number.isFinite(numberOf(value)) : notFinite.has(value);
    case "bytes":
    case "fixed":
      if (typeof value === "string") return !/[\u0100-\uffff]/.test(value);
      return isNumber(value) && decimalOf(type) !== null;
    case "enum":
      return type.symbols.includes(value as string);
    case "array":
      return Array.isArray(value);
    case "map":
    case "record":
      return isJsonObject(value);
    case "union":
      return true;
    default:
      return unreachable(type);
  }
}

/** The unscaled number in two's complement, big-endian. */
function decimalBytes(type: AvroType, value: unknown): Buffer {
  const { precision, scale } = decimalOf(type)!;
  const unscaled = scaled(digitsOf(value) ?? (value as string), scale);
  if (unscaled === null || String(unscaled).replace("-", "").length > precision)
    throw wrong(type, value);
  const bytesMin = type.kind === "fixed" ? Math.min(type.size, 1_000) : 1;
  return Buffer.from(toTwosComplement(unscaled, bytesMin));
}

const isNumber = (value: unknown): boolean => typeof value === "number" || isRawNumber(value);

const numberOf = (value: unknown): number =>
  typeof value === "number" ? value : Number(digitsOf(value) ?? value);

const stepsOf = ({ path }: Misfit): number => path.split("/").length;

const wrong = (type: AvroType, value: unknown): Mismatch =>
  new Mismatch(`must be ${wanted(type).slice(0, 300)}, got ${shown(value)}`);

function wanted(type: AvroType): string {
  const decimal = decimalOf(type);
  if (decimal !== null) return `decimal(${decimal.precision},${decimal.scale})`;
  if (timeUnitOf(type) !== undefined)
    return `${type.kind} or a text like "2026-01-31${type.kind === "int" ? "" : "T12:00:00.000Z"}"`;
  if (type.kind === "union") return type.branches.map(wanted).join(" or ");
  if (type.kind === "enum") return `one of ${type.symbols.join(", ")}`;
  if (type.kind === "fixed") return `a string of ${type.size} characters up to U+00FF`;
  return type.kind === "bytes" ? "a string of characters up to U+00FF" : nameOf(type);
}
