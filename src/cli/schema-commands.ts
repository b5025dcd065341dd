// The commands about schemas: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

export const schemaCommands: readonly Command[] = [
  {
    name: "schema list",
    positionals: [],
    summary: "List the subjects of the schema registry",
    about: "Lists each subject with its latest version, that version's id and its format.",
    options: ["url", "configFile", "deleted", "json"],
    examples: [["rivulet schema list", "subject, version, id, format"]],
    load: async () => (await import("./schema.ts")).listSchemas,
  },
  {
    name: "schema get",
    positionals: ["[SUBJECT]"],
    summary: "Print a schema",
    about: "Prints the latest version of a subject, another version, or the schema with an id.",
    options: ["url", "configFile", "schemaVersion", "schemaId", "deleted", "json"],
    examples: [
      ["rivulet schema get orders-value", "the latest"],
      ["rivulet schema get --id 7", "by the id in a record"],
    ],
    load: async () => (await import("./schema.ts")).getSchema,
  },
  {
    name: "schema register",
    positionals: ["SUBJECT", "FILE"],
    summary: "Add a version to a subject",
    about:
      "Registers an Avro, Protobuf or JSON Schema file (- is standard input) and prints its id. A schema that the subject\n" +
      "already has is not added again. One that is not compatible is refused, with the reasons.",
    options: ["url", "configFile", "schemaType", "references", "normalize", "json"],
    examples: [
      ["rivulet schema register orders-value order.avsc", "Avro"],
      [
        "rivulet schema register orders-value order.proto --reference money.proto=money",
        "with an import",
      ],
    ],
    load: async () => (await import("./schema.ts")).registerSchema,
  },
  {
    name: "schema check",
    positionals: ["SUBJECT", "FILE"],
    summary: "Tell whether a schema is compatible, and why not",
    about:
      "Checks a file by the subject's compatibility level and registers nothing. The exit code is 1 if it is not compatible.",
    options: [
      "url",
      "configFile",
      "schemaVersion",
      "schemaType",
      "references",
      "normalize",
      "json",
    ],
    examples: [["rivulet schema check orders-value order.avsc", "before you merge"]],
    load: async () => (await import("./schema.ts")).checkSchema,
  },
  {
    name: "schema diff",
    positionals: ["SUBJECT", "[OLD]", "[NEW]"],
    summary: "Show what changed between two versions",
    about:
      "OLD and NEW are version numbers, latest, or files. NEW is the latest version unless given, OLD the one before it.",
    options: ["url", "configFile"],
    examples: [
      ["rivulet schema diff orders-value", "the last change"],
      ["rivulet schema diff orders-value latest order.avsc", "what a file would change"],
    ],
    load: async () => (await import("./schema.ts")).diffSchemas,
  },
  {
    name: "schema delete",
    positionals: ["SUBJECT"],
    summary: "Delete a subject or one of its versions",
    about:
      "Soft-deletes: records that were written with the schema can still be read. Only then does --permanent remove it.",
    options: ["url", "configFile", "schemaVersion", "permanent", "json"],
    examples: [["rivulet schema delete orders-value --version 3", "one version"]],
    load: async () => (await import("./schema.ts")).deleteSchema,
  },
  {
    name: "schema config",
    positionals: ["[SUBJECT]"],
    summary: "Show or set the compatibility level",
    about:
      "Shows or changes the settings of a subject, or without one those of the whole registry.",
    options: ["url", "configFile", "compatibility", "schemaSettings", "inherit", "json"],
    examples: [
      [
        "rivulet schema config orders-value --compatibility FULL",
        "old and new can read each other",
      ],
    ],
    load: async () => (await import("./schema-settings.ts")).configureSchemas,
  },
  {
    name: "schema mode",
    positionals: ["[SUBJECT]"],
    summary: "Show or set whether schemas may be changed",
    about: "Shows or changes the mode of a subject, or without one that of the whole registry.",
    options: ["url", "configFile", "schemaMode", "forceMode", "inherit", "json"],
    examples: [["rivulet schema mode --to READONLY", "no more changes"]],
    load: async () => (await import("./schema-settings.ts")).setSchemaMode,
  },
  {
    name: "schema export",
    positionals: [],
    summary: "Print all schemas and settings",
    about:
      "Prints every version of every subject with its id, soft-deleted ones too, then configs and modes: JSON, one a line.",
    options: ["url", "configFile", "otherRegistry"],
    examples: [
      ["rivulet schema export > schemas.ndjson", "a backup"],
      ["rivulet schema export --source http://localhost:8081 | rivulet schema import -", "move in"],
    ],
    load: async () => (await import("./schema-transfer.ts")).exportSchemas,
  },
  {
    name: "schema import",
    positionals: ["FILE"],
    summary: "Register what export printed, under the same ids",
    about:
      "Reads an export (- is standard input). It stops at an id or a version that is another schema's here, and can be repeated.",
    options: ["url", "configFile"],
    examples: [["rivulet schema import schemas.ndjson", "with ids, versions, configs and modes"]],
    load: async () => (await import("./schema-transfer.ts")).importSchemas,
  },
  {
    name: "schema types",
    positionals: ["SUBJECT"],
    summary: "Print TypeScript types for a schema",
    about: "Prints the types of the JSON that the HTTP door takes and gives for this schema.",
    options: ["url", "configFile", "schemaVersion", "typeName"],
    examples: [["rivulet schema types orders-value > orders.ts", "of the latest version"]],
    load: async () => (await import("./schema.ts")).printTypes,
  },
  {
    name: "schema take-over",
    positionals: [],
    summary: "Become the registry that writes _schemas",
    about:
      "Only one registry may write the topic _schemas, at first the one that made it. Stop the other one before you take over.",
    options: ["url", "configFile", "release", "json"],
    examples: [["rivulet schema take-over", "after Confluent's server or Karapace has stopped"]],
    load: async () => (await import("./schema-settings.ts")).takeOver,
  },
];
