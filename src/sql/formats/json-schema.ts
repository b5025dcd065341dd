// JSON_SR: JSON under a JSON Schema. What JSON Schema cannot say stands in `connect.*` and `title`, as Kafka Connect has it.

import { digitsOf, isJsonObject } from "../../registry/exact-json.ts";
import type { SchemaSource } from "../../registry/format.ts";
import { jsonCodec } from "../../registry/json-schema/codec.ts";
import {
  BIGINT,
  BOOLEAN,
  BYTES,
  DATE,
  decimal,
  DOUBLE,
  INTEGER,
  STRING,
  TIME,
  TIMESTAMP,
  type SqlType,
} from "../types.ts";
import { ByType } from "./json-values.ts";
import {
  arrayShape,
  entriesShape,
  fromPlain,
  mapShape,
  objectTextShape,
  shaping,
  structShape,
  toPlain,
  unionShape,
  unknownShape,
  type Language,
  type Member,
  type Shape,
} from "./shape.ts";

export const jsonSchema: Language = {
  type: "JSON",
  codecOf: jsonCodec,
  print: (type) => JSON.stringify(schemaOf(type)),
  shapeOf: (source) => new Shaper(source).root(),
};

const connect = "org.apache.kafka.connect.data.";

const logical = (type: string, name: string) => ({
  type: "integer",
  title: connect + name,
  "connect.version": 1,
  "connect.type": type,
});

const simpleSchemas = {
  BOOLEAN: { type: "boolean" },
  INTEGER: { type: "integer", "connect.type": "int32" },
  BIGINT: { type: "integer", "connect.type": "int64" },
  DOUBLE: { type: "number", "connect.type": "float64" },
  STRING: { type: "string" },
  BYTES: { type: "string", "connect.type": "bytes" },
  DATE: logical("int32", "Date"),
  TIME: logical("int32", "Time"),
  TIMESTAMP: logical("int64", "Timestamp"),
};

const nullable = (type: SqlType) => ({ oneOf: [{ type: "null" }, schemaOf(type)] });

function schemaOf(type: SqlType): object {
  switch (type.kind) {
    case "DECIMAL": {
      const parameters = {
        scale: String(type.scale),
        "connect.decimal.precision": String(type.precision),
      };
      return { ...logical("bytes", "Decimal"), type: "number", "connect.parameters": parameters };
    }
    case "ARRAY":
      return { type: "array", items: nullable(type.item) };
    case "MAP":
      return { type: "object", "connect.type": "map", additionalProperties: nullable(type.value) };
    case "STRUCT": {
      const properties = type.fields.map(({ name, type }, at) => [
        name,
        { "connect.index": at, ...nullable(type) },
      ]);
      return { type: "object", properties: Object.fromEntries(properties) as object };
    }
    default:
      return simpleSchemas[type.kind];
  }
}

/** By title, else by connect.type, else by type. */
const simpleTypes = new Map<unknown, SqlType>([
  [`${connect}Date`, DATE],
  [`${connect}Time`, TIME],
  [`${connect}Timestamp`, TIMESTAMP],
  ["int8", INTEGER],
  ["int16", INTEGER],
  ["int32", INTEGER],
  ["bytes", BYTES],
  ["boolean", BOOLEAN],
  ["integer", BIGINT],
  ["number", DOUBLE],
  ["string", STRING],
]);

type Schema = Record<string, unknown>;

class Shaper {
  /** By the name of a reference; the schema itself has the empty name. */
  readonly #documents: Map<string, unknown>;
  #document = "";
  readonly #shapeOf = shaping((json: unknown) =>
    isJsonObject(json) ? this.#shape(json) : unknownShape,
  );

  constructor({ text, references }: SchemaSource) {
    this.#documents = new Map(
      [{ name: "", text }, ...references].map((one) => [one.name, JSON.parse(one.text)]),
    );
  }

  root(): Shape {
    return this.#shapeOf(this.#documents.get(""));
  }

  #shape(schema: Schema): Shape {
    const { $ref, type, allOf, properties } = schema;
    if (typeof $ref === "string") return this.#reference($ref);
    if (Array.isArray(type) && !isJsonObject(properties))
      return this.#choice(type.map((one: unknown) => ({ ...schema, type: one })));
    const own = this.#uncombined(schema);
    const choices = schema.oneOf ?? schema.anyOf;
    if (Array.isArray(choices) && !isJsonObject(properties)) {
      const isSaid = simpleTypes.has(type) || own.type?.kind === "ARRAY";
      return isSaid ? narrowed(own, this.#choice(choices)) : this.#choice(choices);
    }
    return Array.isArray(allOf) ? merged([...allOf.map((part) => this.#shapeOf(part)), own]) : own;
  }

  #uncombined(schema: Schema): Shape {
    const { type, title, properties, items, additionalProperties } = schema;
    const isMap =
      type === "object" &&
      isJsonObject(additionalProperties) &&
      Object.keys(properties ?? {}).length === 0;
    if (isJsonObject(properties) && !isMap) return this.#struct(properties, schema.required);
    if (title === `${connect}Decimal`) {
      const parameters = (schema["connect.parameters"] ?? {}) as Schema;
      return {
        type: decimal(
          Number(parameters["connect.decimal.precision"] ?? 64),
          Number(parameters.scale ?? 0),
        ),
      };
    }
    if (type === "array" && schema["connect.type"] === "map") {
      const { key, value } = ((items as Schema | undefined)?.properties ?? {}) as Schema;
      return {
        ...entriesShape(this.#shapeOf(key), this.#shapeOf(value)),
        lossOf: (json) => (Array.isArray(json) ? 0 : Infinity),
      };
    }
    if (type === "array") {
      const item = this.#shapeOf(items);
      return { ...arrayShape(item), lossOf: lossOfParts(Array.isArray, () => item) };
    }
    if (isMap) {
      const value = this.#shapeOf(additionalProperties);
      return { ...mapShape(value), lossOf: lossOfParts(isJsonObject, () => value) };
    }
    if (type === "object")
      return { ...objectTextShape, lossOf: (json) => (isJsonObject(json) ? 0 : Infinity) };
    const logicalName = typeof title === "string" && title.startsWith(connect) ? title : undefined;
    const names = [
      logicalName,
      type === "string" && schema["connect.type"] !== "bytes" ? type : schema["connect.type"],
      type,
    ];
    const found = names.map((name) => simpleTypes.get(name)).find((one) => one !== undefined);
    const values = "const" in schema ? [schema.const] : schema.enum;
    return Array.isArray(values) ? enumShape(values, found) : { type: found };
  }

  #reference(reference: string): Shape {
    const [name, pointer = ""] = reference.split("#");
    const before = this.#document;
    this.#document = name || before;
    let target = this.#documents.get(this.#document);
    for (const step of pointer.split("/").slice(1))
      target = (target as Schema | undefined)?.[step.replaceAll("~1", "/").replaceAll("~0", "~")];
    const shape = this.#shapeOf(target);
    this.#document = before;
    return shape;
  }

  /** A member that need not be there is left out for a null, which it may not allow. */
  #struct(properties: Schema, required: unknown): Shape {
    const indexOf = (name: string) => Number((properties[name] as Schema)["connect.index"] ?? 0);
    const names = Object.keys(properties).toSorted((one, other) => indexOf(one) - indexOf(other));
    return objectShape(
      names.map((name) => {
        const { oneOf, anyOf, type } = properties[name] as Schema;
        const isRequired = Array.isArray(required) && required.includes(name);
        const isKept = isRequired || [oneOf, anyOf, type].flat().some(isNull);
        return {
          name,
          isRequired,
          shape: {
            ...this.#shapeOf(properties[name]),
            ...(!isKept && { forNull: { json: undefined } }),
          },
        };
      }),
    );
  }

  #choice(choices: readonly unknown[]): Shape {
    const shapes = choices.filter((one) => !isNull(one)).map((one) => this.#shapeOf(one));
    if (shapes.length < 2) return shapes[0] ?? unknownShape;
    const branches = shapes.map((shape, at) => ({ name: `connect_union_field_${at}`, shape }));
    const lossesOf = (json: unknown) =>
      shapes.map((shape) => (shape.type ? lossIn(shape, json) : Infinity));
    const union = unionShape(branches, (json) => {
      const losses = lossesOf(json);
      const least = Math.min(...losses);
      return [least === Infinity ? -1 : losses.indexOf(least), json];
    });
    return { ...union, lossOf: (json) => Math.min(...lossesOf(json)) };
  }
}

const isNull = (choice: unknown): boolean =>
  choice === "null" || (isJsonObject(choice) && choice.type === "null");

/** Beside a type that is fully said, choices only narrow its values. Streams from earlier versions have them as a struct. */
function narrowed(own: Shape, choice: Shape): Shape {
  return {
    ...own,
    toPlain: (json: unknown) =>
      new ByType((kind) => toPlain(kind === "STRUCT" ? choice : own, json)),
    fromPlain: (json: unknown) => fromPlain(isJsonObject(json) ? choice : own, json),
  };
}

/** Of allOf: the fields of all structs, or the first type. */
function merged(shapes: readonly Shape[]): Shape {
  const byName = new Map<string, Member>();
  for (const member of shapes.flatMap(({ members = [] }) => members))
    if (member.shape.type || !byName.has(member.name)) byName.set(member.name, member);
  if (byName.size === 0) return shapes.find(({ type }) => type !== undefined) ?? unknownShape;
  return objectShape([...byName.values()]);
}

function objectShape(members: readonly Member[]): Shape {
  const shapes = new Map(members.map(({ name, shape }) => [name, shape]));
  const lossOf = lossOfParts(isJsonObject, (name) => shapes.get(name));
  const lacksOne = (json: unknown) =>
    isJsonObject(json) &&
    members.some(({ name, isRequired }) => isRequired && !Object.hasOwn(json, name));
  return {
    ...structShape(members),
    lossOf: (json) => lossOf(json) + (lacksOne(json) ? wrongPartLoss : 0),
  };
}

/** Without a type, its values are texts. */
function enumShape(values: readonly unknown[], type: SqlType = STRING): Shape {
  const known = new Set(values);
  const byText = new Map<unknown, unknown>(values.map((one) => [JSON.stringify(one), one]));
  return {
    type,
    fromPlain: (json: unknown) => (known.has(json) ? json : (byText.get(json) ?? json)),
    lossOf(json) {
      const digits = digitsOf(json);
      return known.has(digits === null ? json : Number(digits)) ? 0 : Infinity;
    },
  };
}

/** A part that is missing or of the wrong kind weighs more than members that a branch does not name. */
const wrongPartLoss = 1e6;

function lossOfParts(
  isKind: (json: unknown) => boolean,
  shapeAt: (name: string) => Shape | undefined,
) {
  return (json: unknown): number => {
    if (!isKind(json)) return Infinity;
    let loss = 0;
    for (const [name, part] of Object.entries(json as object)) {
      const shape = shapeAt(name);
      if (shape === undefined) loss += 1;
      else if (part !== null) loss += Math.min(lossIn(shape, part), wrongPartLoss);
    }
    return loss;
  };
}

function lossIn({ type, lossOf }: Shape, json: unknown): number {
  if (type === undefined) return 1;
  return lossOf?.(json) ?? (couldHold(type, json) ? 0 : Infinity);
}

function couldHold(type: SqlType, json: unknown): boolean {
  if (type.kind === "BOOLEAN") return typeof json === "boolean";
  if (type.kind === "STRING" || type.kind === "BYTES") return typeof json === "string";
  return (type.kind === "DOUBLE" || type.kind === "DECIMAL" ? /./ : /^-?\d+(?:\.0+)?$/).test(
    digitsOf(json) ?? "",
  );
}
