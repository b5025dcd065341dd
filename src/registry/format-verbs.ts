// All that the registry does with the text of a schema. It runs in a Worker (format-jobs.ts).

import { createHash } from "node:crypto";
import { Fault } from "../errors.ts";
import { avro } from "./avro/format.ts";
import {
  InvalidSchema,
  type CompareOptions,
  type Format,
  type Incompatibility,
  type SchemaSource,
  type SchemaType,
  type TagEdit,
} from "./format.ts";
import { jsonSchema } from "./json-schema/format.ts";
import { protobuf } from "./protobuf/format.ts";

const formats: Readonly<Record<SchemaType, Format>> = {
  AVRO: avro,
  JSON: jsonSchema,
  PROTOBUF: protobuf,
};
/** Of the sources whose models are kept. */
const cachedCharsMax = 1_000_000;

/** Hashes by which two spellings of one schema are recognized. */
export interface Fingerprints {
  readonly canonical: string;
  /** For Avro with its references written out, as serializers send it. */
  readonly resolved: string;
  readonly normalized: string;
}

/** Each verb throws the Fault invalid_request for a schema that is malformed or too costly. */
export class FormatVerbs {
  readonly #models = new Map<string, unknown>();
  #cachedChars = 0;

  /** The text to store. */
  canonical(
    source: SchemaSource,
    how: { readonly normalize: boolean; readonly validate: boolean },
  ): string {
    return this.#with(source, (format, model) => {
      if (how.validate) format.validate?.(model, how);
      return how.normalize ? format.normalized(model) : format.canonical(model);
    });
  }

  fingerprints(source: SchemaSource): Fingerprints {
    const hash = (text: string) =>
      createHash("sha256").update(source.type).update(text).digest("base64");
    return this.#with(source, (format, model) => {
      const canonical = hash(format.canonical(model));
      const inlines = source.type === "AVRO" && source.references.length > 0;
      const resolved = inlines ? hash(this.formatted(source, "resolved")) : canonical;
      return { canonical, resolved, normalized: hash(format.normalized(model)) };
    });
  }

  formatted(source: SchemaSource, name: string): string {
    return this.#with(source, (format, model) => format.formatted?.(model, name) ?? source.text);
  }

  fieldNames(source: SchemaSource): string[] {
    return this.#with(source, (format, model) => format.fieldNames(model));
  }

  tagged(source: SchemaSource, edits: readonly TagEdit[]): string {
    return this.#with(source, (format, model) => format.tagged(model, edits));
  }

  /** Both are of one type. */
  compare(
    pair: { readonly reader: SchemaSource; readonly writer: SchemaSource },
    options: CompareOptions,
  ): Incompatibility[] {
    return this.#with(pair.reader, (format, reader) =>
      format.compare({ reader, writer: this.#modelOf(pair.writer) }, options),
    );
  }

  #with<T>(source: SchemaSource, use: (format: Format, model: unknown) => T): T {
    try {
      return use(formats[source.type], this.#modelOf(source));
    } catch (thrown) {
      if (thrown instanceof InvalidSchema) throw new Fault("invalid_request", thrown.message);
      if (thrown instanceof RangeError)
        throw new Fault("invalid_request", "it is too deep or too large");
      throw thrown;
    }
  }

  #modelOf(source: SchemaSource): unknown {
    const key = JSON.stringify(source);
    if (this.#models.has(key)) return this.#models.get(key);
    const model = formats[source.type].parse(source);
    if (this.#cachedChars > cachedCharsMax) {
      this.#models.clear();
      this.#cachedChars = 0;
    }
    this.#models.set(key, model);
    this.#cachedChars += key.length;
    return model;
  }
}
