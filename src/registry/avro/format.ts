// Avro as the registry sees it.

import { isDeepStrictEqual } from "node:util";
import { InvalidSchema, tagsIn, type Format, type TagEdit, type TaggedEntity } from "../format.ts";
import { Mismatch } from "../codec.ts";
import { shown } from "../exact-json.ts";
import { printAvro } from "./canonical.ts";
import { compareAvro } from "./compare.ts";
import { AvroEncoder } from "./encode.ts";
import { checkNames, parseAvro } from "./parse.ts";
import {
  decimalOf,
  namespaceOf,
  partsOf,
  simpleName,
  type AvroField,
  type AvroSchema,
  type AvroType,
  type NamedType,
  type Properties,
} from "./schema.ts";

export const avro: Format<AvroSchema> = {
  parse: parseAvro,
  validate(schema, { normalize }) {
    checkNames(schema);
    checkCopies(schema);
    checkFloatTexts(schema);
    // As at Confluent, only who asks for normalisation has defaults checked.
    if (normalize) checkDefaults(schema);
  },
  canonical: (schema) => printAvro(schema),
  normalized: (schema) => printAvro(schema, { sorted: true }),
  formatted: (schema, format) =>
    format === "resolved" ? printAvro({ ...schema, imported: new Set() }) : undefined,
  compare: ({ reader, writer }, options) =>
    compareAvro({ reader: reader.root, writer: writer.root }, options),
  fieldNames: ({ root }) => (root.kind === "record" ? root.fields.map(({ name }) => name) : []),
  entities,
  tagged,
};

/** References may each hold a copy of a type. The resolved text has only the first, and a client may take any, so the data of all must be alike. */
function checkCopies({ root, candidates }: AvroSchema): void {
  const layouts = new Map<string, unknown>();
  const types = new Set([root, ...candidates]);
  for (const type of types) {
    for (const part of partsOf(type)) types.add(part);
    if (!("name" in type)) continue;
    const layout = layoutOf(type);
    if (!isDeepStrictEqual(layouts.get(type.name) ?? layout, layout))
      throw new InvalidSchema(
        `Cannot redefine ${type.name}: with its references the schema uses two different types of that name`,
      );
    layouts.set(type.name, layout);
  }
}

/** What gives its bytes their meaning. Named types within it count by name. */
function layoutOf(type: AvroType): unknown {
  const parts = partsOf(type).map((part) => ("name" in part ? part.name : layoutOf(part)));
  if (type.kind === "union") return parts;
  if (type.kind === "record") return [type.kind, type.fields.map(({ name }) => name), parts];
  if (type.kind === "enum") return [type.kind, type.symbols];
  const size = type.kind === "fixed" ? type.size : null;
  return [type.kind, size, type.properties["logicalType"], decimalOf(type), parts];
}

/** What Java's Double.parseDouble() takes, but for hexadecimals. */
const javaDouble = /^\s*[+-]?(NaN|Infinity|(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?[fFdD]?)\s*$/;

/** Java's parser turns such a default into a number even when it checks none, so its consumers could read no record. */
function checkFloatTexts({ named }: AvroSchema): void {
  for (const record of named.values())
    for (const { name, type, default: text } of record.kind === "record" ? record.fields : []) {
      const isFloat = type.kind === "float" || type.kind === "double";
      if (isFloat && typeof text === "string" && !javaDouble.test(text))
        throw new InvalidSchema(
          `Invalid default for field ${name} of ${record.name}: it must be a number, got ${shown(text)}`,
        );
    }
}

function checkDefaults({ named }: AvroSchema): void {
  const encoder = new AvroEncoder();
  for (const type of named.values())
    for (const field of type.kind === "record" ? type.fields : []) {
      try {
        if (field.default !== undefined) encoder.checkDefault(field);
      } catch (thrown) {
        if (!(thrown instanceof Mismatch)) throw thrown;
        throw new InvalidSchema(
          `Invalid default for field ${field.name}${thrown.path}: it ${thrown.message}`,
        );
      }
    }
}

function* entities({ named, imported }: AvroSchema): Iterable<TaggedEntity> {
  for (const type of named.values()) {
    if (type.kind !== "record" || imported.has(type.name)) continue;
    yield { entityType: "sr_record", entityPath: type.name, tags: tagsIn(type.properties) };
    for (const { name, properties } of type.fields)
      yield {
        entityType: "sr_field",
        entityPath: `${type.name}.${name}`,
        tags: tagsIn(properties),
      };
  }
}

function tagged(schema: AvroSchema, edits: readonly TagEdit[]): string {
  const replaced = new Map<NamedType | AvroField, Properties>();
  for (const edit of edits) {
    const entity = entityOf(schema, edit);
    if (entity === undefined)
      throw new InvalidSchema(`No matching path '${edit.entityPath}' found in the schema`);
    const { "confluent:tags": old, ...others } = replaced.get(entity) ?? entity.properties;
    const all = new Set([...(Array.isArray(old) ? (old as string[]) : []), ...edit.add]);
    const tags = [...all].filter((tag) => !edit.remove.includes(tag));
    replaced.set(entity, tags.length === 0 ? others : { ...others, "confluent:tags": tags });
  }
  return printAvro(schema, { replaced });
}

function entityOf({ named, imported }: AvroSchema, { entityType, entityPath }: TagEdit) {
  const path = entityPath.replace(/^\./, "");
  const name = entityType === "sr_record" ? path : namespaceOf(path);
  const type = named.get(name) ?? [...named.values()].find((one) => simpleName(one.name) === name);
  if (type?.kind !== "record" || imported.has(type.name)) return undefined;
  return entityType === "sr_record"
    ? type
    : type.fields.find((field) => field.name === simpleName(path));
}
