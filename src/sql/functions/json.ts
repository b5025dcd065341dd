// Functions of JSON that stands in a string. Numbers keep their digits.

import { parseAnyNames } from "../../bytes/numeric-names.ts";
import { digitsOf, isJsonObject, parseExact } from "../../registry/exact-json.ts";
import { doubleText, textOf } from "../cast.ts";
import { fail } from "../errors.ts";
import { STRING, type SqlType, type Value } from "../types.ts";
import { quoted, remembering, type Entries, type List } from "../values.ts";
import { scalar, withNulls } from "./definition.ts";

export const json = [
  scalar("EXTRACTJSONFIELD", "What stands at a path such as '$.items[0].name', as text.", {
    "json STRING, path STRING -> STRING": (text: string, path: string) => {
      const found = stepsOf(path).reduce(memberOf, parsed(text));
      return found === undefined ? null : plain(found);
    },
  }),
  scalar("IS_JSON_STRING", "Whether the text is JSON.", {
    "text STRING -> BOOLEAN": withNulls((text: string | null) => parsedOrNot(text) !== undefined),
  }),
  scalar("JSON_ARRAY_CONTAINS", "Whether the value is among the items of a JSON array.", {
    "json STRING, value T -> BOOLEAN": {
      takesNulls: true,
      make:
        ({ types }) =>
        (text: string | null, value: Value) => {
          const items = parsedOrNot(text);
          return Array.isArray(items) && items.some((item) => isSame(item, value, types[1]));
        },
    },
  }),
  scalar("JSON_ARRAY_LENGTH", "The number of items of a JSON array; null for other JSON.", {
    "json STRING -> INTEGER": (text: string) => {
      const items = parsed(text);
      return Array.isArray(items) ? items.length : null;
    },
  }),
  scalar(
    "JSON_CONCAT",
    "Objects merged into one, later members winning; anything else joined as one array.",
    {
      "json... STRING -> STRING": (...texts: string[]) => concatenated(texts.map(parsed)),
    },
  ),
  scalar("JSON_ITEMS", "The items of a JSON array, each as JSON.", {
    "json STRING -> ARRAY<STRING>": (text: string) => {
      const items = parsed(text);
      return Array.isArray(items) ? items.map((item) => JSON.stringify(item)) : null;
    },
  }),
  scalar("JSON_KEYS", "The names of the members of a JSON object; null for other JSON.", {
    "json STRING -> ARRAY<STRING>": (text: string) =>
      membersOf(text)?.map(([name]) => name) ?? null,
  }),
  scalar("JSON_RECORDS", "The members of a JSON object, each as text; null for other JSON.", {
    "json STRING -> MAP<STRING, STRING>": (text: string) =>
      membersOf(text)?.map(([name, member]) => [name, plain(member)]) ?? null,
  }),
  scalar(
    "TO_JSON_STRING",
    "A value as JSON, with members in the order of their names and times as text.",
    {
      "value T -> STRING": {
        takesNulls: true,
        make:
          ({ types }) =>
          (value: Value) =>
            written(value, types[0]),
      },
    },
  ),
];

/** undefined for an empty text. Throws SqlError (invalid_value) for one that is no JSON. */
function parsed(text: string): unknown {
  const json = parsedOrNot(text);
  if (json === undefined && text.trim() !== "")
    fail("invalid_value", `Invalid JSON: ${quoted(text)}`);
  return json;
}

function parsedOrNot(text: string | null): unknown {
  try {
    return /\d[.eE]|\d{16}/.test(text ?? "") ? parseExact(text!) : parseAnyNames(text ?? "");
  } catch {
    return undefined;
  }
}

const plain = (json: unknown): string => (typeof json === "string" ? json : JSON.stringify(json));

function membersOf(text: string): [string, unknown][] | undefined {
  const json = parsed(text);
  return isJsonObject(json) ? Object.entries(json) : undefined;
}

const stepsOf = remembering((path: string): string[] => {
  const step = /\.([\p{L}\p{Nd}_:@]+)|\[([\p{L}\p{Nd}_]+)\]|\["((?:[^"\\]|\\["\\])*)"\]/guy;
  const steps = [...path.slice(1).matchAll(step)];
  if (`$${steps.map(([all]) => all).join("")}` !== path)
    fail("invalid_value", `Invalid JSON path: ${quoted(path)}`);
  return steps.map(
    ([, name, index, escaped]) => name ?? index ?? escaped.replaceAll(/\\(.)/g, "$1"),
  );
});

function memberOf(json: unknown, step: string): unknown {
  if (Array.isArray(json)) return json[Number(step)];
  return isJsonObject(json) && Object.hasOwn(json, step) ? json[step] : undefined;
}

/** 1 and 1.0 differ, as their types do. */
function isSame(json: unknown, value: Value, type: SqlType): boolean {
  const digits = digitsOf(json);
  if (digits === null || value === null) return json === value && type.kind !== "DECIMAL";
  if (type.kind === "INTEGER" || type.kind === "BIGINT") return digits === textOf(value, type);
  return (
    ["DOUBLE", "DECIMAL"].includes(type.kind) &&
    /[.e]/i.test(digits) &&
    Number(digits) === Number(value)
  );
}

function concatenated(parts: readonly unknown[]): string | null {
  if (parts.length === 0 || parts.includes(undefined)) return null;
  if (parts.length === 1) return JSON.stringify(parts[0]);
  if (!parts.every(isJsonObject)) return JSON.stringify(parts.flat());
  return JSON.stringify(Object.fromEntries(parts.flatMap((part) => Object.entries(part))));
}

function written(value: Value, type: SqlType): string {
  if (value === null) return "null";
  switch (type.kind) {
    case "ARRAY":
      return `[${(value as List).map((item) => written(item, type.item)).join()}]`;
    case "MAP":
      return object(
        (value as Entries).map(([key, item]) => [textOf(key, type.key), written(item, type.value)]),
      );
    case "STRUCT":
      return object(
        type.fields.map((field, at) => [field.name, written((value as List)[at], field.type)]),
      );
    case "DOUBLE":
      return Number.isFinite(value) ? doubleText(value as number) : `"${value as number}"`;
    case "BOOLEAN":
    case "INTEGER":
    case "BIGINT":
    case "DECIMAL":
      return textOf(value, type);
    default:
      return JSON.stringify(textOf(value, type));
  }
}

function object(members: readonly (readonly [string, string])[]): string {
  const sorted = members.toSorted(([one], [other]) => (one < other ? -1 : 1));
  return `{${sorted.map(([name, text]) => `${written(name, STRING)}:${text}`).join()}}`;
}
