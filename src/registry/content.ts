// What an id stands for: a schema's text, references, metadata and rules; and the GUID that Confluent derives from them.

import { Buffer } from "node:buffer";
import { createHash, hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { uuidText } from "../bytes/uuid-text.ts";
import { readMetadata, readRuleSet, rulesOf, type Rule, type RuleSet } from "./data-contract.ts";
import { fail } from "./errors.ts";
import { SCHEMA_TYPES, type Metadata, type SchemaType } from "./format.ts";
import { int32, listOf, objectOf, sortedEntries, text } from "./json-fields.ts";

export interface Reference {
  readonly name: string;
  readonly subject: string;
  /** -1 in a request: the latest. */
  readonly version: number;
}

export interface Content {
  readonly schemaType: SchemaType;
  readonly references?: readonly Reference[];
  readonly metadata?: Metadata;
  readonly ruleSet?: RuleSet;
  readonly schema: string;
}

/** One version of a subject. Replaced, never changed. */
export interface Version extends Content {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  readonly guid: string;
  /** Soft-deleted: still served by its id. */
  readonly deleted: boolean;
}

export const contentReaders = {
  schemaType: readSchemaType,
  references: listOf(readReference),
  metadata: readMetadata,
  ruleSet: readRuleSet,
  schema: text,
};

function readSchemaType(value: unknown, at: string): SchemaType {
  const given = text(value, at);
  return (
    SCHEMA_TYPES.find((type) => type === given) ??
    fail(
      "invalid_schema",
      `Invalid schema type '${given.slice(0, 80)}': it must be one of ${SCHEMA_TYPES.join(", ")}`,
    )
  );
}

const referenceMembers = objectOf({ name: text, subject: text, version: int32 });

function readReference(value: unknown, at: string): Reference {
  const { name, subject, version } = referenceMembers(value, at);
  if (name === undefined || subject === undefined || version === undefined)
    fail("invalid_schema", "Invalid schema: a reference needs a name, a subject and a version");
  return { name, subject, version };
}

/** As it stands in records: in Confluent's order. */
export function contentJson({ schemaType, references, metadata, ruleSet, schema }: Content) {
  return { schemaType, references, metadata, ruleSet, schema };
}

/** Equal GUIDs do not prove this: they leave out the type, and MD5 collisions can be made. */
export function isSameContent(a: Content, b: Content): boolean {
  return a.schema === b.schema && isDeepStrictEqual(contentJson(a), contentJson(b));
}

const present = "\u0001";

/** The MD5 of all parts back to back, in the form of a UUID. */
export function guidOf({ schema, references = [], metadata, ruleSet }: Content): string {
  // The usual case, without the cost of a Hash object: a start may fold 100,000 of them.
  if (references.length === 0 && (metadata ?? ruleSet) === undefined)
    return uuidText(hash("md5", schema, "buffer"));
  const md5 = createHash("md5").update(schema);
  for (const { name, subject, version } of references) {
    const number = Buffer.alloc(4);
    number.writeInt32BE(version);
    md5.update(name + subject).update(number);
  }
  if (metadata !== undefined) {
    const { tags, properties, sensitive } = metadata;
    md5.update(
      [present, sortedEntries(tags), sortedEntries(properties), sensitive].flat(3).join(""),
    );
  }
  if (ruleSet !== undefined)
    md5.update([present, ...rulesOf(ruleSet).map(ruleText), ruleSet.enableAt].join(""));
  return uuidText(md5.digest());
}

function ruleText(rule: Rule): string {
  const { name, doc, kind, mode, type, tags, params, expr, onSuccess, onFailure } = rule;
  const parts = [
    name,
    doc,
    kind,
    mode,
    type,
    tags,
    sortedEntries(params),
    expr,
    onSuccess,
    onFailure,
  ];
  return parts.flat(2).join("") + (rule.disabled ? present : "");
}
