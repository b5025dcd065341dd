// What WITH (...) may say, and the settings that planning minds. Names and meanings are ksqlDB's.

import type { Settings } from "../catalogue.ts";
import { fail } from "../errors.ts";
import { formatTraits, type FormatName } from "../formats/format.ts";
import type { Properties } from "../syntax.ts";

/** Where a property may stand: CREATE over a topic, CREATE .. AS SELECT, INSERT INTO .. SELECT, CREATE VIEW. */
export type Place = "source" | "query" | "insert" | "view";

const both: readonly Place[] = ["source", "query"];

type Reader<T> = (value: string, name: string) => T;

const text: Reader<string> = (value) => value;

const filled: Reader<string> = (value, name) =>
  value.trim() || invalid(name, "not be empty", value);

const upper: Reader<string> = (value) => value.trim().toUpperCase();

const flag: Reader<boolean> = (value, name) =>
  /^(true|false)$/i.test(value.trim())
    ? upper(value, name) === "TRUE"
    : invalid(name, "be TRUE or FALSE", value);

const wholeFrom =
  (min: number): Reader<number> =>
  (value, name) =>
    /^-?\d+$/.test(value.trim()) && Number.isSafeInteger(Number(value)) && Number(value) >= min
      ? Number(value)
      : invalid(name, `be a whole number from ${min}`, value);

const oneOf =
  <const T extends string>(choices: readonly T[]): Reader<T> =>
  (value, name) =>
    choices.find((choice) => choice === upper(value, name)) ??
    invalid(name, `be one of ${choices.join(", ")}`, value);

const formatName = oneOf(Object.keys(formatTraits) as FormatName[]);

const nullable = oneOf(["OPTIONAL", "WRAPPER"]);

const table = {
  KAFKA_TOPIC: [filled, both],
  PARTITIONS: [wholeFrom(1), both],
  REPLICAS: [wholeFrom(-1), both],
  RETENTION_MS: [wholeFrom(-1), both],
  FORMAT: [formatName, both],
  KEY_FORMAT: [formatName, both],
  VALUE_FORMAT: [formatName, both],
  KEY_DELIMITER: [text, both],
  VALUE_DELIMITER: [text, both],
  KEY_SCHEMA_ID: [wholeFrom(0), both],
  VALUE_SCHEMA_ID: [wholeFrom(0), both],
  KEY_SCHEMA_FULL_NAME: [filled, both],
  VALUE_SCHEMA_FULL_NAME: [filled, both],
  VALUE_AVRO_SCHEMA_FULL_NAME: [filled, both],
  KEY_PROTOBUF_NULLABLE_REPRESENTATION: [nullable, both],
  VALUE_PROTOBUF_NULLABLE_REPRESENTATION: [nullable, both],
  WRAP_SINGLE_VALUE: [flag, both],
  TIMESTAMP: [filled, both],
  TIMESTAMP_FORMAT: [text, both],
  WINDOW_TYPE: [oneOf(["TUMBLING", "HOPPING", "SESSION"]), ["source"]],
  WINDOW_SIZE: [filled, ["source"]],
  QUERY_ID: [upper, ["insert"]],
} satisfies Record<string, [Reader<unknown>, readonly Place[]]>;

export type With = { readonly [Name in keyof typeof table]?: ReturnType<(typeof table)[Name][0]> };

const exclusive: readonly (readonly [keyof With, keyof With])[] = [
  ["FORMAT", "KEY_FORMAT"],
  ["FORMAT", "VALUE_FORMAT"],
  ["VALUE_SCHEMA_FULL_NAME", "VALUE_AVRO_SCHEMA_FULL_NAME"],
];

/** Throws SqlError (invalid_property). A property that is NULL counts as left out. */
export function readProperties(properties: Properties, place: Place): With {
  const allowed = new Map(
    Object.entries(table).filter(([, [, places]]) => (places as readonly Place[]).includes(place)),
  );
  const entries = Object.entries(properties).flatMap(([name, value]) => {
    const read =
      allowed.get(name)?.[0] ??
      fail(
        "invalid_property",
        `This statement has no property ${name}; it has ${[...allowed.keys()].join(", ") || "none"}`,
      );
    return value === null ? [] : [[name, read(String(value), name)]];
  });
  const found: With = Object.fromEntries(entries);
  for (const [one, other] of exclusive)
    if (one in found && other in found)
      fail("invalid_property", `Give ${one} or ${other}, not both`);
  return found;
}

const settingReaders = {
  "auto.offset.reset": oneOf(["EARLIEST", "LATEST"]),
  "ksql.streams.auto.offset.reset": oneOf(["EARLIEST", "LATEST"]),
  "ksql.output.topic.name.prefix": text,
  "ksql.persistence.default.format.key": formatName,
  "ksql.persistence.default.format.value": formatName,
  "ksql.persistence.wrap.single.values": flag,
  "ksql.timestamp.throw.on.invalid": flag,
};

/** undefined where it is not set. Throws SqlError (invalid_property). */
export function setting<Name extends keyof typeof settingReaders>(
  settings: Settings,
  name: Name,
): ReturnType<(typeof settingReaders)[Name]> | undefined {
  const value = settings[name];
  if (value === undefined || value === null) return undefined;
  const written = typeof value === "string" ? value : JSON.stringify(value);
  return settingReaders[name](written, name) as ReturnType<(typeof settingReaders)[Name]>;
}

/** Where a query begins in its streams, if the settings say. */
export function startOf(settings: Settings): "earliest" | "latest" | undefined {
  const said =
    setting(settings, "auto.offset.reset") ?? setting(settings, "ksql.streams.auto.offset.reset");
  return said && (said === "LATEST" ? "latest" : "earliest");
}

export function invalid(name: string, must: string, found: string): never {
  return fail("invalid_property", `${name} must ${must}, found '${found.slice(0, 80)}'`);
}
