// All that the registry does with the text of a schema. It runs in a Worker (format-jobs.ts).

import { createHash } from "node:crypto";
import { Fault } from "../errors.ts";
import { avro } from "./avro/format.ts";
import { asDouble, parseExact } from "./exact-json.ts";
import {
  InvalidSchema,
  type CompareOptions,
  type Format,
  type Incompatibility,
  type Pair,
  type SchemaSource,
  type SchemaType,
  type TagEdit,
  type TaggedEntity,
} from "./format.ts";
import { jsonSchema } from "./json-schema/format.ts";
import { sortedText } from "./json-schema/text.ts";
import { protobuf } from "./protobuf/format.ts";

const formats: Readonly<Record<SchemaType, Format>> = {
  AVRO: avro,
  JSON: jsonSchema,
  PROTOBUF: protobuf,
};
/** Of the sources whose models are kept. */
const cachedCharsMax = 1_000_000;
/** Of the paths of a schema's records and fields together: each repeats the names above it. */
const pathCharsMax = 8_000_000;

/** Hashes by which two spellings of one schema are recognized. */
export interface Fingerprints {
  readonly canonical: Hashes;
  /** For Avro with its references written out, as serializers send it. */
  readonly resolved: Hashes;
  readonly normalized: string;
}

interface Hashes {
  readonly exact: string;
  /** Confluent compares Avro's properties in any order, and Karapace stores them sorted. Java sends 0.00 as 0.0. */
  readonly sorted: string;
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
    const isAvro = source.type === "AVRO";
    const hash = (text: string) =>
      createHash("sha256").update(source.type).update(text).digest("base64");
    const hashes = (text: string): Hashes => {
      const exact = hash(text);
      return { exact, sorted: isAvro ? hash(sortedText(parseExact(text, asDouble))) : exact };
    };
    return this.#with(source, (format, model) => {
      const canonical = hashes(format.canonical(model));
      const inlines = isAvro && source.references.length > 0;
      const resolved = inlines ? hashes(this.formatted(source, "resolved")) : canonical;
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

  /** The records and fields that have one of the tags; "*" stands for any. */
  findTags(source: SchemaSource, wanted: readonly string[]): TaggedEntity[] {
    const names = new Set(wanted);
    return this.#entitiesOf(source)
      .filter(({ tags }) => tags.some((tag) => names.has(tag) || names.has("*")))
      .map(({ entityType, entityPath, tags }) => ({ entityType, entityPath, tags }));
  }

  /** The inline tags of `earlier`, for the records and fields that `source` still has. Refuses where one with tags
   *  may have been renamed: rules would no longer mask it. */
  inheritedTags(source: SchemaSource, earlier: SchemaSource): TagEdit[] {
    const entities = this.#entitiesOf(source);
    const pairs = heirsAmong(entities, this.#entitiesOf(earlier));
    const heirs = new Set(pairs.map(({ heir }) => heir));
    const added = entities.find((one) => !heirs.has(one) && one.tags.length === 0);
    return pairs.flatMap(({ former: { entityType, entityPath, tags }, heir }) => {
      if (tags.length === 0) return [];
      if (heir) return [{ entityType, entityPath: heir.entityPath, add: tags, remove: [] }];
      if (added === undefined) return [];
      throw new Fault(
        "invalid_request",
        `Cannot propagate tags: ${entityPath} has tags and is gone, and ${added.entityPath} is new. Write the tags into this version, and leave propagateSchemaTags out`,
      );
    });
  }

  /** Both are of one type. */
  compare(pair: Pair<SchemaSource>, options: CompareOptions): Incompatibility[] {
    return this.#with(pair.reader, (format, reader) =>
      format.compare({ reader, writer: this.#modelOf(pair.writer) }, options),
    );
  }

  #entitiesOf(source: SchemaSource): TaggedEntity[] {
    return this.#with(source, (format, model) => {
      const entities = [...format.entities(model)];
      const lengths = entities.map(({ entityPath, identities = [] }) =>
        Math.max(entityPath.length, ...identities.map(({ length }) => length)),
      );
      if (lengths.reduce((sum, chars) => sum + chars, 0) > pathCharsMax)
        throw new InvalidSchema("the paths of its fields are too long for tags");
      return entities;
    });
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

/** What each of `formers` has become: by an identity, else by its path, unless another has moved there,
 *  or what it stands in has moved away. */
function heirsAmong(entities: readonly TaggedEntity[], formers: readonly TaggedEntity[]) {
  const byPath = new Map(entities.map((one) => [one.entityPath, one]));
  const byIdentity = new Map(
    entities.flatMap((one) => one.identities?.map((identity) => [identity, one] as const) ?? []),
  );
  const found = formers.map(({ entityPath, identities }) => {
    const identity = identities?.find((one) => byIdentity.has(one));
    if (identity === undefined) return undefined;
    const same = byPath.get(entityPath);
    return same?.identities?.includes(identity) ? same : byIdentity.get(identity);
  });
  const taken = new Set(found);
  const moved = new Set<TaggedEntity | undefined>();
  return formers.map((former, at) => {
    const same = byPath.get(former.entityPath);
    const isSurelyFound = former.identities !== undefined && byIdentity.has(former.identities[0]);
    if (moved.has(former.parent) || (isSurelyFound && found[at] !== same)) moved.add(former);
    return { former, heir: found[at] ?? (taken.has(same) || moved.has(former) ? undefined : same) };
  });
}
