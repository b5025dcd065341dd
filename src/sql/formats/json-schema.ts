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
import {
  arrayShape,
  entriesShape,
  mapShape,
  shaping,
  structShape,
  unionShape,
  unknownShape,
  type Language,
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
    const { $ref, type, title, allOf, items, additionalProperties } = schema;
    if (typeof $ref === "string") return this.#reference($ref);
    const choices = Array.isArray(type)
      ? type.map((one) => ({ ...schema, type: one as unknown }))
      : (schema.oneOf ?? schema.anyOf);
    if (Array.isArray(choices) && !isJsonObject(schema.properties)) return this.#choice(choices);
    if (isJsonObject(schema.properties)) return this.#struct(schema.properties, schema.required);
    if (Array.isArray(allOf)) return merged(allOf.map((part) => this.#shapeOf(part)));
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
      return entriesShape(this.#shapeOf(key), this.#shapeOf(value));
    }
    if (type === "array") return arrayShape(this.#shapeOf(items));
    if (type === "object")
      return isJsonObject(additionalProperties)
        ? mapShape(this.#shapeOf(additionalProperties))
        : { type: STRING };
    const logicalName = typeof title === "string" && title.startsWith(connect) ? title : undefined;
    const names = [
      logicalName,
      type === "string" && schema["connect.type"] !== "bytes" ? type : schema["connect.type"],
      type ?? ("enum" in schema || "const" in schema ? "string" : undefined),
    ];
    return {
      type: names.map((name) => simpleTypes.get(name)).find((found) => found !== undefined),
    };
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
    return structShape(
      names.map((name) => {
        const { oneOf, anyOf, type } = properties[name] as Schema;
        const isKept =
          [oneOf, anyOf, type].flat().some(isNull) ||
          (Array.isArray(required) && required.includes(name));
        return {
          name,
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
    return unionShape(
      shapes.map((shape, at) => ({
        name: `connect_union_field_${at}`,
        shape,
        take: (json) => (couldHold(shape.type, json) ? json : undefined),
      })),
    );
  }
}

const isNull = (choice: unknown): boolean =>
  choice === "null" || (isJsonObject(choice) && choice.type === "null");

/** Of allOf: the fields of all structs, or the first type. */
function merged(shapes: readonly Shape[]): Shape {
  const fields = shapes.flatMap(({ type }) => (type?.kind === "STRUCT" ? type.fields : []));
  if (fields.length === 0) return shapes.find(({ type }) => type !== undefined) ?? unknownShape;
  const byName = new Map(
    fields.map(({ name, type }) => [name, { name, shape: { type, forNull: { json: undefined } } }]),
  );
  return structShape([...byName.values()]);
}

function couldHold(type: SqlType | undefined, json: unknown): boolean {
  if (type === undefined) return false;
  if (type.kind === "STRUCT")
    return (
      isJsonObject(json) &&
      Object.keys(json).every((name) => type.fields.some((field) => field.name === name))
    );
  if (type.kind === "MAP") return isJsonObject(json);
  if (type.kind === "ARRAY") return Array.isArray(json);
  if (type.kind === "BOOLEAN") return typeof json === "boolean";
  if (type.kind === "STRING" || type.kind === "BYTES") return typeof json === "string";
  return (type.kind === "DOUBLE" || type.kind === "DECIMAL" ? /./ : /^-?\d+$/).test(
    digitsOf(json) ?? "",
  );
}
