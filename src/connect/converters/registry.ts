// Converters whose schemas lie in the cluster's registry, in Confluent's framing:
//
//   | 0 | the schema's id, 4 bytes | the value in the schema's format |
//
// Promise: the registry is asked once for each schema and subject in use. What it refuses is a DataError; when it cannot be
// reached, the error is an ordinary one. Left to others: each format's mapping to Connect's schemas.

import { bytesOf } from "../../bytes/unicode.ts";
import { messageOf } from "../../errors.ts";
import {
  frame,
  schemaPathIn,
  splitId,
  subjectPath,
  withIdInFront,
  type SchemaId,
} from "../../records/schema-id.ts";
import { Mismatch, type Codec } from "../../registry/codec.ts";
import {
  charsOf,
  InvalidSchema,
  type SchemaSource,
  type SchemaType,
} from "../../registry/format.ts";
import { fetchSource, type Stored } from "../../registry/schema-body.ts";
import { SizedCache } from "../../sized-cache.ts";
import { bool, int, oneOfClasses, type ConfigOf } from "../config.ts";
import { DataError, oncePerSchema, type Schema } from "../data.ts";
import { schemaOfValue } from "../infer.ts";
import type { Writer } from "./json-writer.ts";
import type { Converter, Typed } from "./wire.ts";

/** Confluent's REST API of the cluster's registry; `path`: "/schemas/ids/1". */
export type AskRegistry = (path: string, init?: RequestInit) => Promise<Response>;

/** A schema language. Values go by way of the JSON that the registry's codecs take and give. */
export interface Format {
  readonly type: SchemaType;
  codecOf(source: SchemaSource): Codec;
  /** The further checks of a schema that print() made. Throws InvalidSchema. */
  validate?(source: SchemaSource): void;
  /** The schema in this language. Throws Mismatch for one that it cannot express. */
  print(schema: Schema): string;
  writerOf(schema: Schema | undefined): Writer;
  /** What reads the JSON that the codec of this schema decodes. */
  readerOf(source: SchemaSource): (json: string) => Typed;
}

/** A few named types that use each other twice stand for millions of fields, and each would be walked. */
export const partsMax = 100_000;

const strategy = oneOfClasses(["TopicName", "RecordName", "TopicRecordName"], /Strategy$/, {
  default: "TopicName",
  doc: "How subjects are named.",
});

export const registrySettings = {
  "auto.register.schemas": bool({ default: true, doc: "False: a schema must be there already." }),
  "normalize.schemas": bool({ default: false, doc: "Schemas are normalized by the registry." }),
  "use.latest.version": bool({
    default: false,
    doc: "With auto.register.schemas=false: write by the subject's latest schema, as it was when the task began.",
  }),
  "use.schema.id": int({
    default: -1,
    doc: "With auto.register.schemas=false: write by the schema of this id.",
  }),
  "key.subject.name.strategy": strategy,
  "value.subject.name.strategy": strategy,
};

interface Options {
  readonly side: "key" | "value";
  readonly settings: ConfigOf<typeof registrySettings>;
  readonly registry: AskRegistry;
}

interface Registered {
  readonly id: number;
  readonly codec: Codec;
  /** Of the schema. */
  readonly chars: number;
}

/** Schemas and their characters, each of which takes up to 30 bytes. */
const cachedMax = { count: 1_000, size: 16_000_000 };

export function registryConverter(format: Format, options: Options): Converter {
  const schemas = new RegistrySchemas(format, options);
  const { settings } = options;
  const isFixed =
    !settings["auto.register.schemas"] &&
    (settings["use.latest.version"] || settings["use.schema.id"] >= 0);
  const isByTopic = settings[`${options.side}.subject.name.strategy`] === "TopicName";
  const printed = oncePerSchema((schema) => format.print(schema));
  const writers = new SizedCache<string, SizedCache<string, Registered>>(cachedMax);
  const readers = new SizedCache<string, (payload: Uint8Array) => Typed>(cachedMax);
  return {
    encode(topic, given, value) {
      if (value === null || value === undefined) return null;
      const schema = given ?? (isFixed ? undefined : inferred(value));
      const json = format.writerOf(schema)(value);
      const text = isFixed ? "" : printed(schema!);
      const subject = subjectOf(topic, schema, options);
      const bySubject =
        writers.get(text) ?? writers.keep(text, new SizedCache(cachedMax), text.length);
      const known = bySubject.get(subject);
      if (known !== undefined) return framed(known, json);
      if (!subject.isWellFormed()) throw new Mismatch("has half a surrogate pair in its subject");
      const found = isFixed ? schemas.fixed(subject) : schemas.register(subject, text);
      return found.then((made) => framed(bySubject.keep(subject, made, made.chars), json));
    },
    decode(topic, wire, headers = []) {
      if (wire === null) return { value: null };
      const found = splitId(bytesOf(withIdInFront(options.side, wire, headers)!));
      if (found === null)
        throw new Mismatch("does not begin with a schema's id. Name the converter that wrote it");
      const { id, payload } = found;
      // Where subjects are named after records, one of the topic's name is another's, and would lead to its context.
      const subject = isByTopic ? `${topic}-${options.side}` : "";
      const key = `${id} ${subject}`;
      const known = readers.get(key);
      if (known !== undefined) return known(payload);
      return schemas
        .reader(subject, id)
        .then(({ read, chars }) => readers.keep(key, read, chars)(payload));
    },
  };
}

function inferred(value: unknown): Schema {
  if (typeof value !== "object" || value instanceof Uint8Array) return schemaOfValue(value)!;
  throw new Mismatch(
    "has no schema. Register one, and set the converter's auto.register.schemas=false and use.latest.version=true",
  );
}

function subjectOf(topic: string, schema: Schema | undefined, { side, settings }: Options): string {
  const strategy = settings[`${side}.subject.name.strategy`];
  if (strategy === "TopicName") return `${topic}-${side}`;
  if (schema?.name === undefined)
    throw new Mismatch(`needs a schema with a name for ${strategy}Strategy`);
  return strategy === "RecordName" ? schema.name : `${topic}-${schema.name}`;
}

const framed = ({ id, codec }: Registered, json: string) =>
  frame(
    id,
    coded(() => codec.encode(json)),
  );

/** The task's own advice, to pass over the record, would lose all that a changed table brings from then on. */
const incompatibleAdvice =
  "Every record with this schema is refused, until the subject takes it: rivulet schema config SUBJECT --compatibility LEVEL";

class RegistrySchemas {
  readonly #format: Format;
  readonly #options: Options;

  constructor(format: Format, options: Options) {
    this.#format = format;
    this.#options = options;
  }

  async register(subject: string, text: string): Promise<Registered> {
    const { settings } = this.#options;
    const { type } = this.#format;
    const codec = this.#codecOf({ type, text, references: [] }, "new");
    const verb = settings["auto.register.schemas"] ? "/versions" : "";
    const path = `${subjectPath(subject)}${verb}?normalize=${settings["normalize.schemas"]}`;
    const { id } = await this.#ask(path, { schemaType: type, schema: text });
    return { id, codec, chars: text.length };
  }

  async fixed(subject: string): Promise<Registered> {
    const id = this.#options.settings["use.schema.id"];
    const stored = await this.#ask(
      id < 0 ? `${subjectPath(subject)}/versions/latest` : schemaPathIn(subject, id),
    );
    const source = await this.#sourceOf(stored);
    return { id: id < 0 ? stored.id : id, codec: this.#codecOf(source), chars: charsOf(source) };
  }

  async reader(subject: string, id: SchemaId) {
    const source = await this.#sourceOf(await this.#ask(schemaPathIn(subject, id)));
    const codec = this.#codecOf(source);
    const read = this.#format.readerOf(source);
    return {
      read: (payload: Uint8Array) => read(coded(() => codec.decode(payload))),
      chars: charsOf(source),
    };
  }

  #codecOf(source: SchemaSource, age: "new" | "existing" = "existing"): Codec {
    try {
      if (age === "new") this.#format.validate?.(source);
      return this.#format.codecOf(source);
    } catch (thrown) {
      if (!(thrown instanceof InvalidSchema)) throw thrown;
      throw new Mismatch(`has a schema that ${source.type} does not allow: ${thrown.message}`);
    }
  }

  async #sourceOf(stored: Stored): Promise<SchemaSource> {
    const { schemaType: type = "AVRO" } = stored;
    if (type !== this.#format.type)
      throw new Mismatch(`has a schema of ${type}, but the converter is for ${this.#format.type}`);
    return await fetchSource(stored, (path) => this.#ask(path));
  }

  async #ask(path: string, body?: object): Promise<Stored> {
    const headers = { "content-type": "application/vnd.schemaregistry.v1+json" };
    const init = body && { method: "POST", headers, body: JSON.stringify(body) };
    const response = await this.#options.registry(path, init);
    if (response.ok) return (await response.json()) as Stored;
    const said = (await response.text()).slice(0, 1_000);
    const advice = response.status === 409 ? `. ${incompatibleAdvice}` : "";
    const message = `The registry answers ${response.status} to ${path}: ${said}${advice}`;
    throw [404, 409, 422].includes(response.status) ? new DataError(message) : new Error(message);
  }
}

/** Libraries throw errors of their own: Protobuf's for bytes that end too early, ajv for what it cannot check. */
function coded<T>(work: () => T): T {
  try {
    return work();
  } catch (thrown) {
    if (thrown instanceof Mismatch) throw thrown;
    throw new Mismatch(`does not fit its schema (${messageOf(thrown)})`);
  }
}
