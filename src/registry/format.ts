// What the registry needs of a schema language. Avro, Protobuf and JSON Schema each implement `Format`.
//
// A format is pure and synchronous. It runs in a Worker that is ended when a job takes too long, so what crosses
// the border (`SchemaSource`, `Incompatibility`) is plain data, and parsed models never leave the thread.

export const SCHEMA_TYPES = ["AVRO", "JSON", "PROTOBUF"] as const;
export type SchemaType = (typeof SCHEMA_TYPES)[number];

/** Confluent's metadata of a schema. */
export interface Metadata {
  /** Tags by the path of a field. */
  readonly tags?: Readonly<Record<string, readonly string[]>>;
  readonly properties?: Readonly<Record<string, string>>;
  readonly sensitive?: readonly string[];
}

/** A schema with all that is needed to parse it. */
export interface SchemaSource {
  readonly type: SchemaType;
  /** For Protobuf either .proto text or a FileDescriptorProto in base64. */
  readonly text: string;
  /** Direct and indirect references, each name once, each after those that it needs. */
  readonly references: readonly { readonly name: string; readonly text: string }[];
  readonly metadata?: Metadata;
  /** For Avro's codec; default: "plain". */
  readonly jsonForm?: JsonForm;
}

export const charsOf = ({ text, references }: SchemaSource): number =>
  references.reduce((chars, one) => chars + one.text.length, text.length);

/**
 * named: a value of a union with several branches beside null is always {"its.Name": value}.
 * restProxy: Avro's own JSON is taken before the plain one, and a decimal is given as the string of its bytes.
 */
export type JsonForm = "plain" | "named" | "restProxy";

/** One reason why a reader cannot read a writer's data. */
export interface Incompatibility {
  /** Confluent's name, such as READER_FIELD_MISSING_DEFAULT_VALUE. */
  readonly errorType: string;
  readonly path: string;
  /** A sentence that names the place, the rule and, if there is one, the way out. */
  readonly description: string;
  readonly additionalInfo?: string;
}

export interface Pair<Reader, Writer = Reader> {
  readonly reader: Reader;
  readonly writer: Writer;
}

export interface CompareOptions {
  /** Which of the two the reader is, for the sentences: "new" in a backward check, "old" in a forward one. */
  readonly readerIs: "new" | "old";
  /** Only JSON Schema tells them apart. */
  readonly policy: "STRICT" | "LENIENT";
}

/** A record or field, named by Confluent's entity path. */
interface Entity {
  readonly entityType: "sr_record" | "sr_field";
  readonly entityPath: string;
}

export interface TaggedEntity extends Entity {
  readonly tags: readonly string[];
  /** What finds it in another version, in a format whose paths change when alternatives move; the surest first. */
  readonly identities?: readonly string[];
  /** In such a format: what it stands in, which comes before it. */
  readonly parent?: TaggedEntity | undefined;
}

/** Inline tags to add and to remove. */
export interface TagEdit extends Entity {
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

/** Every method may throw `InvalidSchema`. Models are cached: no method changes one. */
export interface Format<Model = unknown> {
  /** Accepts whatever a registry may have stored. */
  parse(source: SchemaSource): Model;
  /** The further checks that only a new schema must pass. `normalize` is what the request asked for. */
  validate?(model: Model, options: { readonly normalize: boolean }): void;
  /** Confluent's canonical text: what is stored and returned. Equal texts get the same id. */
  canonical(model: Model): string;
  /** The canonical text under `normalize=true`. */
  normalized(model: Model): string;
  /** The text for `?format=` (resolved, serialized, ignore_extensions); undefined for a name that it does not know. */
  formatted?(model: Model, format: string): string | undefined;
  /** Why `reader` cannot read what `writer` wrote; empty if it can. */
  compare(pair: Pair<Model>, options: CompareOptions): Incompatibility[];
  /** The names of the top-level fields, which `confluent:reserved` is checked against. */
  fieldNames(model: Model): string[];
  /** The records and fields that the schema itself defines, with their inline tags, if any. */
  entities(model: Model): Iterable<TaggedEntity>;
  /** The canonical text with its inline tags edited. */
  tagged(model: Model, edits: readonly TagEdit[]): string;
}

/** A schema that is malformed, or too costly to work on. Clients see the message, with error 42201. */
export class InvalidSchema extends Error {
  override readonly name = "InvalidSchema";
}

/** Fills in {name}, {reader}, {writer}, and {sides}: what each of the two has. */
export function sentenceOf(
  template: string,
  change: Partial<Pair<string | number>> & { readonly name?: string },
  { readerIs }: CompareOptions,
): string {
  const reader = `the ${readerIs} schema`;
  const writer = `the ${readerIs === "new" ? "old" : "new"} schema`;
  const sides = `${change.writer ?? "not set"} in ${writer} and ${change.reader} in ${reader}`;
  const words: Record<string, string> = { name: change.name ?? "", reader, writer, sides };
  return template.replace(/\{(\w+)\}/g, (_, key: string) => words[key]);
}

/** The inline tags among the members of an Avro or JSON Schema. */
export function tagsIn(members: Readonly<Record<string, unknown>>): string[] {
  return [members["confluent:tags"]].flat().filter((tag) => typeof tag === "string");
}
