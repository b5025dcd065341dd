// Kafka's transforms that take, add, rename, hide and move fields.
//
// Kafka fails on a tombstone in MaskField, ValueToKey and HeaderFrom, and a stream of changes is full of them: here they pass.

import { setMember } from "../../bytes/numeric-names.ts";
import { changeEventOf } from "../change-event.ts";
import { int, list, oneOf, text } from "../config.ts";
import type { Typed } from "../converters/wire.ts";
import { DataError, isStruct, kindOf, logical, memberOf, oncePerSchema } from "../data.ts";
import { int64, structSchema, timestampSchema } from "../data.ts";
import type { ConnectRecord, Field, Schema, SinkRecord, Struct } from "../data.ts";
import { defaultsSetting, define, defineSided, fieldOf, membersOf, notEmpty } from "./transform.ts";
import { partOf, refuseSetting, schemaChange, withFields, type Tell } from "./transform.ts";

export const extractField = defineSided(
  {
    field: text({ required: true, doc: "The field that takes the place of the whole." }),
    "field.syntax.version": oneOf(["V1", "V2"], {
      default: "V1",
      doc: "V2: a.b is b within a, and `a.b` in backticks is one name.",
    }),
    ...defaultsSetting,
  },
  (settings) => {
    const { field } = settings;
    const path = settings["field.syntax.version"] === "V1" ? [field] : stepsOf(field);
    return (part) =>
      path.reduce<Typed>(
        ({ schema, value }, name) => ({
          schema: schema && fieldOf(schema, name),
          value: value === null ? null : memberOf(membersOf({ schema, value }, settings), name),
        }),
        part,
      );
  },
);

function stepsOf(path: string): string[] {
  const steps = path.matchAll(/(?:^|\.)(?:`(.*?)(?<!\\)`(?=\.|$)|([^.]*))/g);
  return Array.from(steps, ([, quoted, plain]) => {
    if (plain?.startsWith("`")) refuseSetting("field", "must close its backtick");
    return plain ?? quoted.replaceAll(/\\`(?=\.|$)|(?<=\.)\\`/g, "`");
  });
}

export const hoistField = defineSided(
  { field: text({ required: true, doc: "The one field of the new struct." }) },
  ({ field }) => {
    const hoisted = schemaChange((schema) => structSchema(undefined, [[field, schema]]));
    return ({ schema, value }) => ({ schema: hoisted(schema), value: { [field]: value } });
  },
);

const fieldName = (what: string) =>
  text({ doc: `The field for ${what}. With ! behind its name it is required.` });

export const insertField = defineSided(
  {
    "topic.field": fieldName("the topic"),
    "partition.field": fieldName("the partition"),
    "offset.field": fieldName("the offset, in a sink"),
    "timestamp.field": fieldName("the record's timestamp"),
    "static.field": fieldName("static.value"),
    "static.value": text({ doc: "A text." }),
    ...defaultsSetting,
  },
  (settings) => {
    const kinds: [string | null, Schema, (record: ConnectRecord) => unknown][] = [
      [settings["topic.field"], { type: "string" }, ({ topic }) => topic],
      [settings["partition.field"], { type: "int32" }, ({ partition }) => partition],
      [settings["offset.field"], { type: "int64" }, offsetOf],
      [settings["timestamp.field"], timestampSchema, ({ timestamp }) => timestamp],
      [settings["static.field"], { type: "string" }, () => settings["static.value"]],
    ];
    const added = kinds.flatMap(([spec, schema, of]) => {
      if (spec === null) return [];
      return {
        name: spec.replace(/[?!]$/, ""),
        schema: { ...schema, optional: !spec.endsWith("!") },
        of,
      };
    });
    if (added.length === 0) refuseSetting("static.field", "or another .field must be given");
    if (settings["static.field"] !== null && settings["static.value"] === null)
      refuseSetting("static.value", "is required with static.field");
    const fields = added.map(({ name, schema }) => ({ name, schema }));
    const widened = schemaChange((schema) => withFields(schema, [...schema.fields!, ...fields]));
    return (part, record) => {
      if (part.value === null) return part;
      const value = { ...membersOf(part, settings) };
      for (const { name, of } of added)
        if (of(record) !== undefined) setMember(value, name, of(record));
      return { schema: widened(part.schema), value };
    };
  },
);

function offsetOf(record: ConnectRecord): number {
  const { origin, first = origin } = record as Partial<SinkRecord>;
  if (first !== undefined) return first.offset;
  throw new DataError("offset.field is for sinks: a source's record has no offset yet");
}

export const replaceField = defineSided(
  {
    exclude: list({ aliases: ["blacklist"], doc: "Fields to leave out." }),
    include: list({ aliases: ["whitelist"], doc: "If given, the only fields to keep." }),
    renames: list({
      doc: "Pairs such as old:new.",
      check: (pairs) =>
        pairs.every((one) => /^[^:]+:[^:]+$/.test(one)) ? null : "must be pairs such as old:new",
    }),
    ...defaultsSetting,
  },
  (settings, tell) => {
    const { exclude, include } = settings;
    const watch = unhiddenWatch(exclude, tell);
    const renames = new Map(settings.renames.map((pair) => pair.split(":") as [string, string]));
    const isKept = (name: string) =>
      !exclude.includes(name) && (include.length === 0 || include.includes(name));
    const renamed = (name: string) => renames.get(name) ?? name;
    const replaced = schemaChange((whole) => {
      const kept = whole.fields!.filter(({ name }) => isKept(name));
      return withFields(
        whole,
        kept.map(({ name, schema }) => ({ name: renamed(name), schema })),
      );
    });
    return (part) => {
      if (part.value === null) return part;
      watch(part);
      const value: Record<string, unknown> = {};
      for (const [name, member] of Object.entries(membersOf(part, settings)))
        if (isKept(name)) setMember(value, renamed(name), member);
      return { schema: replaced(part.schema), value };
    };
  },
);

export const maskField = defineSided(
  {
    fields: list({ required: true, check: notEmpty, doc: "Fields to hide." }),
    replacement: text({ doc: "For texts and numbers. Left out: 0, false, or what is empty." }),
    ...defaultsSetting,
  },
  (settings, tell) => {
    const watch = unhiddenWatch(settings.fields, tell);
    return (part) => {
      if (part.value === null) return part;
      watch(part);
      const value = { ...membersOf(part, settings) };
      for (const name of settings.fields) {
        const schema = part.schema?.fields!.find((field) => field.name === name)?.schema;
        if (part.schema !== undefined && schema === undefined) continue;
        setMember(
          value,
          name,
          masked({ schema, value: memberOf(value, name) }, settings.replacement),
        );
      }
      return { schema: part.schema, value };
    };
  },
);

/** Tells once of names that must be meant for a change event's row. A refusal would, with errors.tolerance=all, drop every event. */
function unhiddenWatch(names: readonly string[], tell: Tell): (part: Typed) => void {
  if (names.length === 0) return () => undefined;
  let isTold = false;
  return ({ value }) => {
    const event = isTold ? null : changeEventOf({ topic: "", value });
    if (event === null) return;
    const missed = names.filter((name) => !Object.hasOwn(event, name));
    isTold = missed.length > 0;
    if (isTold)
      tell(
        `does not hide ${missed.join(", ")} inside change events. Put ExtractNewRecordState before it, or use the source's column.exclude.list (MongoDB: field.exclude.list)`,
      );
  };
}

function masked({ schema, value }: Typed, replacement: string | null): unknown {
  if (value === null) return null;
  const isDecimal = schema?.name === logical.decimal;
  if (typeof value === "string" && !isDecimal) return replacement ?? "";
  if (isDecimal || typeof value === "number" || typeof value === "bigint") {
    const digits = replacement ?? "0";
    const isWhole = /^-?\d+$/.test(digits);
    if (Number.isNaN(Number(digits)) || (!isWhole && schema?.type.startsWith("int")))
      throw new DataError(`the replacement must fit a field of ${schema?.type ?? "numbers"}`);
    return isDecimal ? digits : isWhole ? int64(digits) : Number(digits);
  }
  if (replacement === null && schema?.type !== "struct") {
    if (typeof value === "boolean") return false;
    if (value instanceof Date) return new Date(0);
    if (Array.isArray(value)) return [];
    if (value instanceof Map || isStruct(value)) return value instanceof Map ? new Map() : {};
  }
  throw new DataError(
    `it cannot mask ${kindOf(value)}${replacement === null ? "" : " by a replacement"}`,
  );
}

const withDefaults = { "replace.null.with.default": true };

export const flatten = defineSided(
  { delimiter: text({ default: ".", doc: "Between the names of a field and its parents." }) },
  ({ delimiter }) => {
    const flat = schemaChange((schema) => withFields(schema, leavesOf(schema, "", delimiter)));
    const gather = (part: Typed, prefix: string, into: Record<string, unknown>): Struct => {
      const members = membersOf(part, withDefaults);
      const fields: readonly Partial<Field>[] =
        part.schema?.fields ?? Object.keys(members).map((name) => ({ name }));
      for (const { name = "", schema } of fields) {
        const value = memberOf(members, name);
        if (schema === undefined ? !isStruct(value) : schema.type !== "struct")
          setMember(into, prefix + name, value);
        else if (value !== null) gather({ schema, value }, prefix + name + delimiter, into);
      }
      return into;
    };
    return (part) =>
      part.value === null ? part : { value: gather(part, "", {}), schema: flat(part.schema) };
  },
);

/** A leaf is optional where a parent is, and has its parent's default. */
function leavesOf(parent: Schema, prefix: string, delimiter: string): Field[] {
  return parent.fields!.flatMap(({ name, schema: own }) => {
    if (own.type === "map") throw new DataError(`it cannot flatten the map ${prefix}${name}`);
    const inherited = isStruct(parent.default) ? memberOf(parent.default, name) : undefined;
    const schema = {
      ...own,
      optional: own.optional || parent.optional,
      default: own.default ?? inherited,
    };
    if (own.type !== "struct") return { name: prefix + name, schema };
    return leavesOf(schema, prefix + name + delimiter, delimiter);
  });
}

export const valueToKey = define(
  {
    fields: list({ required: true, check: notEmpty, doc: "The value's fields that make the key." }),
    ...defaultsSetting,
  },
  (settings) => {
    const { fields } = settings;
    const keySchemaOf = schemaChange((schema) =>
      structSchema(
        undefined,
        fields.map((name) => [name, fieldOf(schema, name)]),
      ),
    );
    return (record: ConnectRecord) => {
      if (record.value === null) return record;
      const members = membersOf(partOf(record, "value"), settings);
      const key = Object.fromEntries(fields.map((name) => [name, memberOf(members, name)]));
      return { ...record, key, keySchema: keySchemaOf(record.valueSchema) };
    };
  },
);

export const setSchemaMetadata = defineSided(
  {
    "schema.name": text({ doc: "The schema's new name." }),
    "schema.version": int({ doc: "Its new version." }),
    ...defaultsSetting,
  },
  (settings) => {
    const { "schema.name": name, "schema.version": version } = settings;
    if (name === null && version === null)
      refuseSetting("schema.name", "or schema.version must be given");
    const named = oncePerSchema((schema) => ({
      ...schema,
      name: name ?? schema.name,
      version: version ?? schema.version,
    }));
    return (part) => {
      if (part.schema === undefined && part.value === null) return part;
      if (part.schema === undefined) throw new DataError("it needs a record with a schema");
      const isFilled = part.schema.type === "struct" && part.value !== null;
      return {
        schema: named(part.schema),
        value: isFilled ? membersOf(part, settings) : part.value,
      };
    };
  },
);
