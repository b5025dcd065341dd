// Options of `rivulet schema`, and those of produce and consume about schemas: rows of the one table (table.ts).

import { flag, type Row } from "./option.ts";

const number = { kind: "integer", min: 1, max: 2 ** 31 - 1, unit: "N" } as const;

export const schemaOptions = {
  schemaVersion: { ...number, flag: "version", why: "That version of the subject" },
  schemaId: { ...number, flag: "id", why: "The schema with this id" },
  schemaType: {
    kind: "choice",
    default: "auto",
    choices: ["auto", "avro", "protobuf", "json"],
    flag: "type",
    unit: "FORMAT",
    why: "The schema's format; auto: what its file's name or its text shows",
  },
  references: {
    flag: "reference",
    kind: "list",
    unit: "NAME=SUBJECT",
    why: "A schema that this one imports under NAME: the latest version, or SUBJECT@VERSION",
  },
  normalize: flag("normalize", "Ignore the order of what has no order"),
  deleted: flag("deleted", "What is soft-deleted too"),
  permanent: flag(
    "permanent",
    "Remove what is soft-deleted for good: its records can no longer be decoded",
  ),
  compatibility: {
    flag: "compatibility",
    unit: "LEVEL",
    why: "NONE, or BACKWARD, FORWARD or FULL, each also with _TRANSITIVE",
  },
  schemaSettings: {
    flag: "set",
    kind: "list",
    unit: "NAME=VALUE",
    why: "Another setting, such as compatibilityPolicy=LENIENT",
  },
  schemaMode: { flag: "to", unit: "MODE", why: "READWRITE, READONLY, READONLY_OVERRIDE or IMPORT" },
  forceMode: flag("force", "IMPORT although there are schemas"),
  inherit: flag("inherit", "Remove what is set here, so that the default holds"),
  otherRegistry: {
    form: "url",
    flag: "source",
    unit: "URL",
    why: "Another registry to read instead of the node's",
  },
  typeName: { flag: "name", unit: "NAME", why: "The type's name; without it, the subject's" },
  release: flag("release", "The other way: let another registry write, and only read here"),
  schemaFile: {
    flag: "schema",
    unit: "FILE",
    why: "Register this schema for the topic's values, and encode each line's JSON by it",
  },
  decode: flag("decode", "Give Avro, Protobuf and JSON Schema records as JSON"),
  properties: {
    flag: "property",
    kind: "list",
    unit: "NAME=VALUE",
    why: "As in kafka-avro-console-producer and -consumer: value.schema, parse.key, print.key, ...",
  },
} as const satisfies Record<string, Row>;
