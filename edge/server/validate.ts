// Checks a JSON value against a declared schema and says everything that is wrong with it, each with its place.
//
// For small bodies of the admin routes and for query values. Records have their own parser (record-json.ts), which pays
// nothing per record for generality.
//
// Why our own, like the OpenAPI document from the same schemas: loading zod was measured at 30 ms of each start.

import { unreachable } from "../../src/assert.ts";
import { clipped } from "../../src/clipped.ts";
import { nearestName } from "../../src/cluster/nearest-name.ts";
import { Fault } from "../../src/errors.ts";
import type { JsonType, Schema } from "../contract/json-schema.ts";
import { isObject } from "../../src/parsed-json.ts";

/** Behind this many faults of one object or list its other members are not looked at. */
const faultsMax = 20;

/** What is wrong, as sentences; empty when the value is of the schema. `place` names it ("partitions"). */
export function faultsOf(schema: Schema, value: unknown, place: string): string[] {
  const { type } = schema;
  const fits =
    typeof type === "string" ? isOfType(type, value) : type?.some((one) => isOfType(one, value));
  if (fits === false)
    return [`${place} must be ${[type].flat().join(" or ")}, got ${shown(value)}`];
  if (typeof value === "number") return numberFaults(schema, value, place);
  if (typeof value === "string") return textFaults(schema, value, place);
  if (Array.isArray(value)) return listFaults(schema, value, place);
  if (isObject(value)) return objectFaults(schema, value, place);
  return [];
}

export function unknownName(what: string, name: string, known: readonly string[]): string {
  const nearest = nearestName(name, known);
  const hint =
    nearest !== null
      ? `did you mean "${nearest}"?`
      : `known here: ${known.length === 0 ? "none" : known.join(", ")}`;
  return `${what} "${clipped(name)}" is unknown; ${hint}`;
}

/** For bodies without a schema. Throws invalid_request for a member that is not `known`. */
export function checkMembers(given: unknown, known: readonly string[]): void {
  const unknown = Object.keys(isObject(given) ? given : {}).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Fault("invalid_request", unknownName("field", unknown, known));
}

/** A value in a message: short, and on one line. */
export function shown(value: unknown): string {
  if (value === undefined) return "nothing";
  if (Array.isArray(value)) return "a list";
  if (isObject(value)) return "an object";
  const plain = value as string | number | boolean | null;
  return clipped(typeof plain === "string" ? JSON.stringify(plain) : String(plain));
}

function isOfType(type: JsonType, value: unknown): boolean {
  switch (type) {
    case "null":
      return value === null;
    case "array":
      return Array.isArray(value);
    case "object":
      return isObject(value);
    case "integer":
      return Number.isSafeInteger(value);
    case "number":
    case "string":
    case "boolean":
      return typeof value === type;
    default:
      return unreachable(type);
  }
}

function numberFaults(schema: Schema, value: number, place: string): string[] {
  const { minimum = -Infinity, maximum = Infinity } = schema;
  if (value >= minimum && value <= maximum) return [];
  return [`${place} must be ${rangeText(minimum, maximum)}, got ${value}`];
}

function textFaults(schema: Schema, value: string, place: string): string[] {
  if (!value.isWellFormed()) return [`${place} is not well-formed Unicode`];
  if (schema.enum !== undefined && !schema.enum.includes(value)) {
    const nearest = nearestName(value, schema.enum.map(String));
    const hint = nearest === null ? "" : `; did you mean "${nearest}"?`;
    return [`${place} must be one of ${schema.enum.join(", ")}, got ${shown(value)}${hint}`];
  }
  const { minLength = 0, maxLength = Infinity, pattern } = schema;
  if (value.length < minLength || value.length > maxLength) {
    return [
      `${place} must have ${rangeText(minLength, maxLength)} characters, got ${value.length}`,
    ];
  }
  if (pattern !== undefined && !new RegExp(pattern).test(value)) {
    return [`${place} must match ${pattern}, got ${shown(value)}`];
  }
  return [];
}

function listFaults(
  { items, minItems = 0, maxItems = Infinity }: Schema,
  list: readonly unknown[],
  place: string,
): string[] {
  if (list.length < minItems)
    return [`${place} must have at least ${minItems}, got ${list.length}`];
  if (list.length > maxItems) return [`${place} must have up to ${maxItems}, got ${list.length}`];
  if (items === undefined) return [];
  const faults: string[] = [];
  for (let i = 0; i < list.length && faults.length < faultsMax; i += 1)
    faults.push(...faultsOf(items, list[i], `${place}[${i}]`));
  return faults;
}

function objectFaults(
  schema: Schema,
  value: Readonly<Record<string, unknown>>,
  place: string,
): string[] {
  const { properties = {}, required = [], additionalProperties = true } = schema;
  const inside = place === "body" ? "" : `${place}.`;
  const faults: string[] = [];
  for (const name of required) {
    if (!Object.hasOwn(value, name) || value[name] === undefined)
      faults.push(`${inside}${name} is missing`);
  }
  for (const name of Object.keys(value)) {
    if (faults.length >= faultsMax) return faults;
    // Not in JSON, but in a program's options.
    if (value[name] === undefined) continue;
    const known = Object.hasOwn(properties, name) ? properties[name] : additionalProperties;
    if (known === false)
      faults.push(unknownName(`field in ${place}`, name, Object.keys(properties)));
    else if (typeof known === "object")
      faults.push(...faultsOf(known, value[name], `${inside}${clipped(name)}`));
  }
  return faults;
}

function rangeText(min: number, max: number): string {
  if (max === Infinity) return `${min} or more`;
  return min === -Infinity ? `${max} or less` : `${min} to ${max}`;
}
