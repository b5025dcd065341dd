// What a transform is: settings, and a function from a record to another one or to none. And what those of fields share.

import { setMember } from "../../bytes/numeric-names.ts";
import { bool, ConfigError, type ConfigOf, type ConfigTable } from "../config.ts";
import type { Typed } from "../converters/wire.ts";
import { DataError, isStruct, kindOf, memberOf, oncePerSchema } from "../data.ts";
import type { ConnectRecord, Schema, Struct } from "../data.ts";

/** null drops the record. Members that it does not know are kept. Throws DataError. */
export type Transform = (record: ConnectRecord) => ConnectRecord | null;

export type Side = "key" | "value";

/** Puts a warning into the status, where it stays. */
export type Tell = (message: string) => void;

export interface Definition<Made, Table extends ConfigTable = ConfigTable> {
  readonly settings: Table;
  /** Its class is named with $Key or $Value. */
  readonly sided?: boolean;
  /** Throws ConfigError, with the settings' own names, for those that do not go together. */
  make(settings: ConfigOf<Table>, side: Side, tell: Tell): Made;
}

export function define<Table extends ConfigTable, Made = Transform>(
  settings: Table,
  make: (settings: ConfigOf<Table>) => Made,
): Definition<Made> {
  return { settings, make };
}

/** A transform of the key or of the value alone. */
export function defineSided<Table extends ConfigTable>(
  settings: Table,
  make: (settings: ConfigOf<Table>, tell: Tell) => (part: Typed, record: ConnectRecord) => Typed,
): Definition<Transform> {
  return {
    settings,
    sided: true,
    make(given: ConfigOf<Table>, side, tell) {
      const change = make(given, tell);
      return (record) => withPart(record, side, change(partOf(record, side), record));
    },
  };
}

export const partOf = (record: ConnectRecord, side: Side): Typed =>
  side === "key"
    ? { schema: record.keySchema, value: record.key ?? null }
    : { schema: record.valueSchema, value: record.value ?? null };

export const withPart = (record: ConnectRecord, side: Side, { schema, value }: Typed) =>
  side === "key"
    ? { ...record, keySchema: schema, key: value }
    : { ...record, valueSchema: schema, value };

export const defaultsSetting = {
  "replace.null.with.default": bool({ default: true, doc: "Null becomes a field's default." }),
};

export const notEmpty = (items: readonly string[]): string | null =>
  items.length === 0 ? "must name at least one" : null;

export function refuseSetting(name: string, why: string): never {
  throw new ConfigError({ [name]: [`${name} ${why}`] });
}

const defaultedOf = oncePerSchema(({ fields = [] }) =>
  fields.filter(({ schema }) => (schema.default ?? null) !== null),
);

/** The members of a struct or an object, with defaults for null if the settings say so. Borrowed. Throws DataError. */
export function membersOf(
  { schema, value }: Typed,
  settings: ConfigOf<typeof defaultsSetting>,
): Struct {
  if (!isStruct(value) || (schema !== undefined && schema.type !== "struct"))
    throw new DataError(
      `it needs a struct or an object, got ${schema?.keys ? "a map" : kindOf(value)}`,
    );
  if (schema === undefined || !settings["replace.null.with.default"]) return value;
  const missing = defaultedOf(schema).filter(({ name }) => memberOf(value, name) === null);
  if (missing.length === 0) return value;
  const filled = { ...value };
  for (const field of missing) setMember(filled, field.name, field.schema.default);
  return filled;
}

/** Throws DataError. */
export function fieldOf({ fields = [] }: Schema, name: string): Schema {
  const field = fields.find((one) => one.name === name);
  if (field !== undefined) return field.schema;
  throw new DataError(
    `there is no field ${name}, only ${fields.map((one) => one.name).join(", ")}`,
  );
}

/** `change`, once for each schema; no schema stays none. */
export function schemaChange(
  change: (schema: Schema) => Schema,
): (schema: Schema | undefined) => Schema | undefined {
  const changed = oncePerSchema(change);
  return (schema) => schema && changed(schema);
}

/** The struct with other fields. As in Kafka, it is then neither optional nor has a default. */
export function withFields(schema: Schema, fields: NonNullable<Schema["fields"]>): Schema {
  const names = new Set(fields.map(({ name }) => name));
  const twice = fields.find(({ name }) => !names.delete(name));
  if (twice !== undefined) throw new DataError(`there would be two fields named ${twice.name}`);
  return { ...schema, optional: false, default: undefined, fields };
}
