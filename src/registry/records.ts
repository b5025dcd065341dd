// The records of `_schemas`, in Confluent's format: JSON keys and values; a null value removes what the key names.
//
// One kind is ours: a NOOP with a value, which keeps a context's highest id once compaction has taken the schema that
// had it. Other registries pass over NOOPs.

import { parseAnyNames } from "../bytes/numeric-names.ts";
import { contentJson, contentReaders, guidOf, type Version } from "./content.ts";
import { readMetadata, readRuleSet } from "./data-contract.ts";
import { RegistryError } from "./errors.ts";
import { flag, int32, members, objectOf, oneOf, text } from "./json-fields.ts";
import { registryLimits } from "./limits.ts";
import { contextOf, qualify } from "./subject-names.ts";

export const readConfig = objectOf({
  alias: text,
  aliasForDeks: text,
  normalize: flag,
  validateFields: flag,
  validateNewSchemas: flag,
  validateRules: flag,
  compatibilityLevel: oneOf(
    [
      "NONE",
      "BACKWARD",
      "BACKWARD_TRANSITIVE",
      "FORWARD",
      "FORWARD_TRANSITIVE",
      "FULL",
      "FULL_TRANSITIVE",
    ],
    "invalid_compatibility",
  ),
  compatibilityPolicy: oneOf(["STRICT", "LENIENT"], "invalid_compatibility"),
  compatibilityGroup: text,
  defaultMetadata: readMetadata,
  overrideMetadata: readMetadata,
  defaultRuleSet: readRuleSet,
  overrideRuleSet: readRuleSet,
});
export type Config = ReturnType<typeof readConfig>;

export const readMode = oneOf(
  ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT", "FORWARD"],
  "invalid_mode",
);
export type Mode = ReturnType<typeof readMode>;

interface Keyed<Type, Value> {
  readonly keytype: Type;
  /** A subject, or a context as subject-names.ts spells it. */
  readonly subject: string;
  readonly value: Value | null;
}

export type RegistryRecord =
  | (Keyed<"SCHEMA", Version> & { readonly version: number })
  | Keyed<"CONFIG", Config>
  | Keyed<"MODE", { readonly mode: Mode }>
  /** Soft-deletes all versions up to this one. */
  | Keyed<"DELETE_SUBJECT", { readonly version: number }>
  /** Removes the soft-deleted versions. */
  | Keyed<"CLEAR_SUBJECT", object>
  | Keyed<"CONTEXT", object>
  | Keyed<"NOOP", { readonly maxId: number }>;

export interface RecordText {
  readonly key: string;
  readonly value: string | null;
}

/** What a change writes, all or nothing, and what is answered once that is committed. */
export interface Decision<Answer> {
  readonly records: readonly RegistryRecord[];
  readonly answer: Answer;
}

export function schemaRecord(value: Version): RegistryRecord {
  return { keytype: "SCHEMA", subject: value.subject, version: value.version, value };
}

export function tombstoneOf({ subject, version }: Version): RegistryRecord {
  return { keytype: "SCHEMA", subject, version, value: null };
}

export function maxIdRecord(context: string, maxId: number): RegistryRecord {
  return { keytype: "NOOP", subject: qualify("__rivulet_max_id", context), value: { maxId } };
}

/** Byte for byte as Confluent writes it, since compaction compares bytes. */
export function encodeKey(record: RegistryRecord): string {
  const { keytype, subject } = record;
  if (keytype === "SCHEMA")
    return JSON.stringify({ keytype, subject, version: record.version, magic: 1 });
  if (keytype === "CONTEXT") return JSON.stringify({ keytype, ...contextJson(subject), magic: 0 });
  return JSON.stringify({ keytype, subject: subject || null, magic: 0 });
}

export function encodeValue({ keytype, subject, value }: RegistryRecord): string | null {
  if (value === null) return null;
  if (keytype === "CONTEXT") return JSON.stringify(contextJson(subject));
  if (keytype !== "SCHEMA") return JSON.stringify({ subject: subject || undefined, ...value });
  const { version, id, deleted } = value;
  const schemaType = value.schemaType === "AVRO" ? undefined : value.schemaType;
  return JSON.stringify({ subject, version, id, ...contentJson(value), schemaType, deleted });
}

const contextJson = (subject: string) => ({ tenant: "default", context: contextOf(subject) });

/** null: malformed, or of a kind that means nothing here. */
export function decodeRecord({ key, value }: RecordText): RegistryRecord | null {
  try {
    // Karapace has written tombstones as empty values.
    const parsed: unknown = value === null || value === "" ? null : parseAnyNames(value);
    return recordOf(
      members(parseAnyNames(key), "key"),
      parsed === null ? null : members(parsed, "value"),
    );
  } catch (thrown) {
    if ([SyntaxError, RangeError, RegistryError].some((kind) => thrown instanceof kind))
      return null;
    throw thrown;
  }
}

/** The offset at which Redpanda meant to write a record, which decodeRecord() has read. null: another registry wrote it. */
export function seqOf({ key }: RecordText): number | null {
  const { seq } = members(parseAnyNames(key), "key");
  return typeof seq === "number" ? seq : null;
}

type Json = ReturnType<typeof members>;

function recordOf(key: Json, value: Json | null): RegistryRecord | null {
  const { keytype } = key;
  const subject = qualify(text(key.subject ?? "", "subject"));
  // The index repeats the context for each of a schema's references.
  if (contextOf(subject).length > registryLimits.subjectCharsMax) return null;
  switch (keytype) {
    case "SCHEMA": {
      const version = int32(key.version, "version");
      return { keytype, subject, version, value: value && versionOf(subject, version, value) };
    }
    case "CONFIG":
      return { keytype, subject, value: value && readConfig(value, "value") };
    case "MODE":
      return { keytype, subject, value: value && { mode: readMode(value.mode, "mode") } };
    case "DELETE_SUBJECT":
      return { keytype, subject, value: value && { version: int32(value.version, "version") } };
    case "CLEAR_SUBJECT":
      return { keytype, subject, value };
    case "CONTEXT":
      return { keytype, subject: qualify("", text(key.context, "context")), value };
    case "NOOP":
      return value && { keytype, subject, value: { maxId: int32(value.maxId, "maxId") } };
    default:
      return null;
  }
}

const readContent = objectOf(contentReaders);

function versionOf(subject: string, version: number, value: Json): Version {
  const {
    schemaType = "AVRO",
    schema = "",
    references,
    metadata,
    ruleSet,
  } = readContent(value, "value");
  const guid = guidOf({ schemaType, references, metadata, ruleSet, schema });
  const id = int32(value.id, "id");
  const deleted = value.deleted === true;
  return { subject, version, id, guid, schemaType, references, metadata, ruleSet, schema, deleted };
}
