// The builders of which a protocol's messages are made: a table that is data, and the TypeScript type of what it describes.
//
//   const request = { name: string({ to: 12 }), topicId: uuid({ from: 13 }), partitions: array({ index: int32() }) };
//
// A field holds what Kafka's own definitions hold: the versions that have it, from which one on it may be null, its tag, its
// default. What a version lacks is read as the default, so that a handler knows one shape; whoever writes a message may
// leave out what has a default written down. Left to others: turning the table into functions (compiler.ts).

/** Read: what a reader gets; Write: what a writer takes. */
export interface Field<Read = unknown, Write = unknown, Optional extends boolean = boolean> {
  readonly kind: Kind;
  /** Of an array of plain values, and of a struct or an array of them: its fields. */
  readonly of: Field | Fields | null;
  /** First and last version that has the field. */
  readonly from: number;
  readonly to: number;
  /** First version in which it may be null; Infinity: none. */
  readonly nullable: number;
  /** Position among the tagged fields; null: it stands in its place. */
  readonly tag: number | null;
  readonly default: unknown;
  /** Of an array: more elements are not read. Ours; Kafka has no such bound. */
  readonly max: number;
  /** Types alone; never there. */
  readonly types?: { readonly read: Read; readonly write: Write; readonly optional: Optional };
}

export type Kind =
  | "bool"
  | "int8"
  | "int16"
  | "uint16"
  | "int32"
  | "int64"
  | "float64"
  | "uuid"
  | "string"
  | "bytes"
  | "records"
  | "struct"
  | "array";

export type Fields = { readonly [name: string]: Field };

/** What a reader gets of a message. */
export type Read<F extends Fields> = { readonly [K in keyof F]: ReadOf<F[K]> };
type ReadOf<F> = F extends Field<infer T> ? T : never;

/** What a writer takes for a message. */
export type Write<F extends Fields> = {
  readonly [K in Exclude<keyof F, OptionalOf<F>>]: WriteOf<F[K]>;
} & { readonly [K in OptionalOf<F>]?: WriteOf<F[K]> };
type WriteOf<F> = F extends Field<unknown, infer T> ? T : never;
type OptionalOf<F extends Fields> = {
  [K in keyof F]: F[K] extends Field<unknown, unknown, infer O>
    ? O extends true
      ? K
      : never
    : never;
}[keyof F];

export interface FieldOptions<T> {
  /** First version that has it; 0 when left out. */
  readonly from?: number;
  /** Last version that has it; all that follow when left out. */
  readonly to?: number;
  readonly nullable?: number;
  readonly tag?: number;
  readonly max?: number;
  readonly default?: T | null;
}

type Null<O> = O extends { nullable: number } ? null : never;
type Has<O> = O extends { default: unknown } | { tag: number } ? true : false;
type Built<O, R, W = R> = Field<R | Null<O>, W | Null<O>, Has<O>>;

export const noUuid = "00000000-0000-0000-0000-000000000000";

function field(
  kind: Kind,
  zero: unknown,
  options: FieldOptions<unknown> = {},
  of: Field["of"] = null,
) {
  const { from = 0, to = Infinity, nullable = Infinity, tag = null, max = Infinity } = options;
  const given = "default" in options ? options.default : zero;
  return { kind, of, from, to, nullable, tag, max, default: given };
}

const plain =
  <T>(kind: Kind, zero: T) =>
  <const O extends FieldOptions<T>>(options?: O): Built<O, T> =>
    field(kind, zero, options);

export const bool = plain<boolean>("bool", false);
export const int8 = plain<number>("int8", 0);
export const int16 = plain<number>("int16", 0);
export const uint16 = plain<number>("uint16", 0);
export const int32 = plain<number>("int32", 0);
/** A plain number; beyond +-(2^53 - 1) it is read as the nearest that there is. */
export const int64 = plain<number>("int64", 0);
export const float64 = plain<number>("float64", 0);
/** In its canonical text form. */
export const uuid = plain<string>("uuid", noUuid);
export const string = plain<string>("string", "");
/** Read as a view over the message. */
export const bytes = plain<Uint8Array>("bytes", new Uint8Array(0));

/** Record batches: read as a view over the message, written as views that are not copied. */
export const records = <const O extends FieldOptions<null>>(
  options?: O,
): Built<O, Uint8Array, readonly Uint8Array[]> => field("records", null, options);

export const struct = <F extends Fields, const O extends FieldOptions<null>>(
  fields: F,
  options?: O,
): Built<O, Read<F>, Write<F>> => field("struct", undefined, options, fields);

/** Of structs. */
export const array = <F extends Fields, const O extends FieldOptions<readonly never[]>>(
  fields: F,
  options?: O,
): Built<O, readonly Read<F>[], readonly Write<F>[]> => field("array", [], options, fields);

/** Of plain values. */
export const list = <T, const O extends FieldOptions<readonly never[]>>(
  of: Field<T, T>,
  options?: O,
): Built<O, readonly T[]> => field("array", [], options, of);
