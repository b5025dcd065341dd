// How keys and values become bytes, and back. Numbers and windowed keys have the bytes of Kafka's own serdes, so that apps here
// and in Java can read each other's topics.
//
// A serde never sees null: a record without a key or value has none to decode.

import { digitsMax } from "../bytes/decimal.ts";
import { parseAnyNames } from "../bytes/numeric-names.ts";
import { bytesOf } from "../bytes/unicode.ts";
import type { Payload } from "../dataflow/change.ts";
import type { Registry } from "../dataflow/ports.ts";
import { synchronous } from "../synchronous.ts";

/** Bytes; a string stands for its UTF-8. */
export type Encoded = NonNullable<Payload>;

/** `encode` and `decode` throw for what does not fit; the app's `onError` decides what follows. */
export interface Serde<T> {
  encode(value: T): Encoded;
  decode(payload: Encoded): T;
  /** For a serde that needs the schema registry. It gets an id in front of the payload, also one that came in a header. */
  readonly schemas?: {
    /** Before these payloads are decoded. */
    prepareToRead(payloads: readonly Encoded[], registry: Registry): Promise<void>;
    /** Once, before anything is encoded. */
    prepareToWrite(registry: Registry): Promise<void>;
    /** There will be no registry: `drive()` runs the app. */
    doWithout(): void;
  };
}

/** The key of a windowed table's row. Times are ms since the Unix epoch. */
export interface Windowed<K> {
  readonly key: K;
  readonly start: number;
  readonly end: number;
}

/** What Zod, Valibot, ArkType and others implement (standardschema.dev, version 1). */
export interface StandardSchema<T> {
  readonly "~standard": {
    readonly types?: { readonly output: T } | undefined;
    readonly validate: (value: unknown) => Validated<T> | Promise<Validated<T>>;
  };
}

type Validated<T> =
  { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** UTF-8. */
export const string = (): Serde<string> => ({ encode: (text) => text, decode: textOf });

export const bytes = (): Serde<Uint8Array> => ({ encode: (array) => array, decode: bytesOf });

/**
 * JSON. With a schema, what is read is checked by it; without, `T` is the caller's word. A whole number beyond 2^53 is read as a
 * bigint, and a bigint is written as its digits.
 */
export function json<T = unknown>(schema?: StandardSchema<T>): Serde<T> {
  return {
    encode: jsonText,
    decode(payload) {
      // Trimming drops a byte order mark.
      const value = parseJson(textOf(payload).trimStart());
      return schema === undefined ? (value as T) : validated(schema, value);
    },
  };
}

/** Java's Integer, Long, Float and Double: big-endian. */
export const int32 = (): Serde<number> =>
  fixed(
    4,
    (view) => view.getInt32(0),
    (view, n) => view.setInt32(0, Number(whole(n, 32))),
  );
export const int64 = (): Serde<bigint> =>
  fixed(
    8,
    (view) => view.getBigInt64(0),
    (view, n) => view.setBigInt64(0, whole(n, 64)),
  );
export const float32 = (): Serde<number> =>
  fixed(
    4,
    (view) => view.getFloat32(0),
    (view, n) => view.setFloat32(0, n),
  );
export const float64 = (): Serde<number> =>
  fixed(
    8,
    (view) => view.getFloat64(0),
    (view, n) => view.setFloat64(0, n),
  );

/** Java's Long as a number, for counts and sums. Throws beyond 2^53. */
export const long = (): Serde<number> => fixed(8, readLong, writeLong);

/** Kafka's TimeWindowedSerde: the key, then the start. The end is not written, so it needs the windows' size to read. */
export function timeWindowed<K>(inner: Serde<K>, sizeMs: number): Serde<Windowed<K>> {
  return windowed(inner, ["start"], ([start]) => ({ start, end: start + sizeMs }));
}

/** Kafka's SessionWindowedSerde: the key, the end, the start. */
export function sessionWindowed<K>(inner: Serde<K>): Serde<Windowed<K>> {
  return windowed(inner, ["end", "start"], ([end, start]) => ({ start, end }));
}

/** For keys whose serde nobody named: a string as it is, all else as JSON. */
export const anyKey: Serde<unknown> = {
  encode: (key) => (typeof key === "string" || key instanceof Uint8Array ? key : jsonText(key)),
  decode: (payload) => textOf(payload),
};

export function jsonText(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    return JSON.stringify(value, (_, part) =>
      typeof part === "bigint" ? exactJson.rawJSON(`${part}`) : part,
    );
  }
}

/** Well below the bound of state (value-bytes.ts): a step that nests it further when a window closes has no record to fail. */
const depthMax = 400;

/** Throws SyntaxError, and RangeError for a value that is nested too deep or has too many digits. */
export function parseJson(text: string): unknown {
  const value = parseExactly(text);
  if (text.length > 2 * depthMax && isDeeper(value, depthMax))
    throw new RangeError(`Cannot read a value: it may be nested ${depthMax} deep`);
  return value;
}

function isDeeper(value: unknown, depth: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (depth === 0) return true;
  if (Array.isArray(value)) return value.some((item) => isDeeper(item, depth - 1));
  for (const name in value) if (isDeeper(value[name as keyof object], depth - 1)) return true;
  return false;
}

/** Eight times slower where 16 digits stand in a row. */
function parseExactly(text: string): unknown {
  if (!/\d{16}/.test(text)) return parseAnyNames(text);
  return parseAnyNames(text, (_, value, context) => {
    const isInexact = typeof value === "number" && !Number.isSafeInteger(value);
    const source = context?.source ?? "";
    if (!isInexact || !/^-?\d+$/.test(source)) return value;
    if (source.replace("-", "").length > digitsMax)
      throw new RangeError(`Cannot read a whole number: it may have ${digitsMax} digits`);
    return BigInt(source);
  });
}

const textOf = (payload: Encoded): string =>
  typeof payload === "string" ? payload : decoder.decode(payload);

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const exactJson = JSON as unknown as { rawJSON(text: string): unknown };

function validated<T>(schema: StandardSchema<T>, value: unknown): T {
  const result = synchronous(schema["~standard"].validate(value), "schema");
  if (result.issues === undefined) return result.value;
  const sentences = result.issues.map(({ message, path = [] }) => {
    const steps = path.map((step) => String(typeof step === "object" ? step.key : step));
    return steps.length === 0 ? message : `${steps.join(".")}: ${message}`;
  });
  throw new TypeError(`The JSON does not fit its schema: ${sentences.join("; ")}`);
}

function fixed<T>(
  size: number,
  read: (view: DataView) => T,
  write: (view: DataView, value: T) => void,
): Serde<T> {
  const scratch = new Uint8Array(size);
  const view = new DataView(scratch.buffer);
  return {
    encode(value) {
      write(view, value);
      return scratch.slice();
    },
    decode(payload) {
      const array = bytesOf(payload);
      if (array.length !== size)
        throw new RangeError(
          `Cannot read a number: it must have ${size} bytes, got ${array.length}`,
        );
      scratch.set(array);
      return read(view);
    },
  };
}

function readLong(view: DataView): number {
  const n = view.getInt32(0) * 2 ** 32 + view.getUint32(4);
  if (Number.isSafeInteger(n)) return n;
  throw new RangeError(
    `Cannot read ${view.getBigInt64(0)} as a number without losing digits: use int64()`,
  );
}

function writeLong(view: DataView, n: number): void {
  if (!Number.isSafeInteger(n))
    throw new RangeError(`Cannot write ${n}: it must be a whole number within ±2^53`);
  view.setInt32(0, Math.floor(n / 2 ** 32));
  view.setUint32(4, n);
}

function whole(n: number | bigint, bits: number): bigint {
  const isWhole = typeof n === "bigint" || Number.isSafeInteger(n);
  if (isWhole && BigInt.asIntN(bits, BigInt(n)) === BigInt(n)) return BigInt(n);
  throw new RangeError(`Cannot write ${n}: it must be a whole number of ${bits} bits`);
}

function windowed<K>(
  inner: Serde<K>,
  ends: readonly ("start" | "end")[],
  windowOf: (times: number[]) => { start: number; end: number },
): Serde<Windowed<K>> {
  const time = long();
  const keyIn = (payload: Encoded): Uint8Array => bytesOf(payload).subarray(0, -8 * ends.length);
  const { schemas } = inner;
  return {
    encode(windowed) {
      const parts = [inner.encode(windowed.key), ...ends.map((end) => time.encode(windowed[end]))];
      return Uint8Array.from(parts.flatMap((part) => [...bytesOf(part)]));
    },
    decode(payload) {
      const key = keyIn(payload);
      const tail = bytesOf(payload).subarray(key.length);
      const times = ends.map((_, at) => time.decode(tail.subarray(8 * at, 8 * at + 8)));
      return { key: inner.decode(key), ...windowOf(times) };
    },
    ...(schemas && { schemas }),
  };
}
