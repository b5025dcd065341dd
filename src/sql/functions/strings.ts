// Functions of strings. Places count from 1, and in UTF-16 units, as ksqlDB's do.

import { createHash } from "node:crypto";
import { systemWorld } from "../../world.ts";
import { fail } from "../errors.ts";
import { checkItems, checkLength, quoted } from "../values.ts";
import { joinBytes, latin1, fromLatin1 } from "./bytes.ts";
import { scalar, withNulls, type Computations } from "./definition.ts";

export const strings = [
  scalar("CHR", "The character of a code point, or of escapes such as '\\u00e9'.", {
    "code INTEGER -> STRING": (code: number) =>
      code >= 0 && code <= 0x10ffff ? String.fromCodePoint(code) : null,
    "escapes STRING -> STRING": unescaped,
  }),
  scalar("CONCAT", "The arguments one after the other, without the nulls.", {
    "parts... STRING -> STRING": withNulls((...parts: (string | null)[]) => joinTexts(parts, "")),
    "parts... BYTES -> BYTES": withNulls((...parts: (Uint8Array | null)[]) => joinBytes(parts)),
  }),
  scalar("CONCAT_WS", "The parts with a separator between them, without the nulls.", {
    "separator STRING, parts... STRING -> STRING": withNulls(
      (separator: string | null, ...parts: (string | null)[]) =>
        separator === null || parts.length === 0 ? null : joinTexts(parts, separator),
    ),
    "separator BYTES, parts... BYTES -> BYTES": withNulls(
      (separator: Uint8Array | null, ...parts: (Uint8Array | null)[]) =>
        separator === null || parts.length === 0 ? null : joinBytes(parts, separator),
    ),
  }),
  scalar("ELT", "The n-th of the texts.", {
    "n INTEGER, texts... STRING -> STRING": withNulls(
      (n: number | null, ...texts: (string | null)[]) => texts[(n ?? 0) - 1] ?? null,
    ),
  }),
  scalar("FIELD", "The place of the first argument among the others, or 0.", {
    "text STRING, texts... STRING -> INTEGER": withNulls(
      (text: string | null, ...texts: (string | null)[]) =>
        text === null ? 0 : texts.indexOf(text) + 1,
    ),
  }),
  scalar("INITCAP", "Each word with a capital, the rest in lower case.", {
    "text STRING -> STRING": (text: string) =>
      text.toLowerCase().replaceAll(/(?<![^\t-\r ])[^\t-\r ]/g, (first) => first.toUpperCase()),
  }),
  scalar("INSTR", "Where a part stands in a text, or 0. A negative start searches from the end.", {
    "text STRING, part STRING, start? INTEGER, occurrence? INTEGER -> INTEGER": withNulls(placeOf),
  }),
  scalar("LCASE", "In lower case.", {
    "text STRING -> STRING": (text: string) => text.toLowerCase(),
  }),
  scalar("LEN", "The number of characters or bytes.", {
    "text STRING -> INTEGER": (text: string) => text.length,
    "bytes BYTES -> INTEGER": (bytes: Uint8Array) => bytes.length,
  }),
  scalar("LPAD", "Filled up on the left, or cut, to a length.", padding("padStart")),
  scalar(
    "MASK",
    "Upper case as X, lower case as x, digits as n, the rest as -; a null mask keeps its characters.",
    {
      "text STRING -> STRING": (text: string) => masked(text, []),
      "text STRING, upper STRING, lower STRING, digit STRING, other STRING -> STRING": withNulls(
        (text: string | null, ...masks: Masks) => text && masked(text, masks),
      ),
    },
  ),
  scalar(
    "MASK_KEEP_LEFT",
    "MASK of all but the first characters.",
    masking((count, length) => [count, length]),
  ),
  scalar(
    "MASK_KEEP_RIGHT",
    "MASK of all but the last characters.",
    masking((count, length) => [0, length - count]),
  ),
  scalar(
    "MASK_LEFT",
    "MASK of the first characters.",
    masking((count) => [0, count]),
  ),
  scalar(
    "MASK_RIGHT",
    "MASK of the last characters.",
    masking((count, length) => [length - count, length]),
  ),
  scalar("MD5", "The MD5 hash, in hexadecimal digits.", {
    "text STRING -> STRING": (text: string) => createHash("md5").update(text).digest("hex"),
  }),
  scalar("REPLACE", "With every occurrence of one text replaced by another.", {
    "text STRING, old STRING, new STRING -> STRING": (text: string, old: string, by: string) =>
      joinTexts(old === "" ? ["", ...text.split(""), ""] : text.split(old), by),
  }),
  scalar("RPAD", "Filled up on the right, or cut, to a length.", padding("padEnd")),
  scalar("SPLIT", "The parts between the delimiters; an empty delimiter gives each character.", {
    "text STRING, delimiter STRING -> ARRAY<STRING>": split,
    "bytes BYTES, delimiter BYTES -> ARRAY<BYTES>": (bytes: Uint8Array, delimiter: Uint8Array) =>
      split(latin1(bytes), latin1(delimiter)).map(fromLatin1),
  }),
  scalar("SPLIT_TO_MAP", "A text such as 'a=1,b=2' as a map.", {
    "text STRING, betweenEntries STRING, behindKey STRING -> MAP<STRING, STRING>": splitToMap,
  }),
  scalar("SUBSTRING", "The part from a place on. A negative place counts from the end.", {
    "text STRING, start INTEGER, length? INTEGER -> STRING": substring,
    "bytes BYTES, start INTEGER, length? INTEGER -> BYTES": substring,
  }),
  scalar("TRIM", "Without white space at both ends.", {
    "text STRING -> STRING": (text: string) => text.trim(),
  }),
  scalar("UCASE", "In upper case.", {
    "text STRING -> STRING": (text: string) => text.toUpperCase(),
  }),
  scalar("UUID", "A random UUID, or 16 bytes written as one.", {
    "-> STRING": () => {
      const bytes = systemWorld.randomBytes(16);
      return uuidText(bytes.with(6, (bytes[6] & 15) | 64).with(8, (bytes[8] & 63) | 128));
    },
    "bytes BYTES -> STRING": (bytes: Uint8Array) => (bytes.length === 16 ? uuidText(bytes) : null),
  }),
];

/** Without the nulls. Throws SqlError (limit_exceeded) before too long a text is made. */
export function joinTexts(parts: readonly (string | null)[], separator: string): string {
  const texts = parts.filter((part) => part !== null);
  checkLength(texts.reduce((sum, text) => sum + text.length + separator.length, -separator.length));
  return texts.join(separator);
}

function unescaped(escapes: string): string | null {
  if (!/^\\u[\da-f]{4}/i.test(escapes)) return null;
  return escapes.replaceAll(/\\u([\da-f]{4})/gi, (_all, code: string) =>
    String.fromCharCode(Number.parseInt(code, 16)),
  );
}

function placeOf(...args: [string | null, string | null, (number | null)?, (number | null)?]) {
  const [text, part, start = 1, occurrence = 1] = args;
  if (start === null || occurrence === null) return null;
  if (text === null || part === null || Math.abs(start) > text.length || occurrence < 1) return 0;
  if (part === "") return start < 0 ? text.length + start + 2 : start;
  let at = start < 0 ? text.length + start - part.length + 2 : Math.max(start, 1) - 2;
  for (let found = 0; found < occurrence; found++) {
    if (start < 0 && at <= 0) return 0;
    at = start < 0 ? text.lastIndexOf(part, at - 1) : text.indexOf(part, at + 1);
    if (at < 0) return 0;
  }
  return at + 1;
}

function padding(side: "padStart" | "padEnd"): Computations {
  const pad = (text: string, length: number, filler: string) => {
    checkLength(length);
    return length < 0 || filler === "" ? null : text[side](length, filler).slice(0, length);
  };
  return {
    "text STRING, length INTEGER, padding STRING -> STRING": pad,
    "bytes BYTES, length INTEGER, padding BYTES -> BYTES": (
      bytes: Uint8Array,
      length: number,
      filler: Uint8Array,
    ) => fromLatin1(pad(latin1(bytes), length, latin1(filler))),
  };
}

/** For upper case, lower case, digits and the rest. */
type Masks = readonly (string | null)[];

function masked(text: string, masks: Masks): string {
  const [upper = "X", lower = "x", digit = "n", other = "-"] = masks;
  for (const mask of masks)
    if (mask !== null && mask.length !== 1)
      fail("invalid_value", `A mask must be one character, got ${quoted(mask)}`);
  return text.replaceAll(/(\p{Lu})|(\p{Ll})|(\p{Nd})|./gsu, (found, isUpper, isLower, isDigit) => {
    if (isUpper || isLower) return (isUpper ? upper : lower) ?? found;
    return (isDigit ? digit : other) ?? found;
  });
}

function masking(rangeOf: (count: number, length: number) => [number, number]): Computations {
  const mask = (text: string | null, count: number | null, ...masks: Masks) => {
    if (text === null || count === null) return null;
    if (count < 0)
      fail("invalid_value", `The number of characters must not be negative, got ${count}`);
    const [start, end] = rangeOf(Math.min(count, text.length), text.length);
    return text.slice(0, start) + masked(text.slice(start, end), masks) + text.slice(end);
  };
  return {
    "text STRING, count INTEGER -> STRING": mask,
    "text STRING, count INTEGER, upper STRING, lower STRING, digit STRING, other STRING -> STRING":
      withNulls(mask),
  };
}

function split(text: string, delimiter: string): string[] {
  const parts = text === "" ? [""] : text.split(delimiter);
  checkItems(parts.length);
  return parts;
}

function splitToMap(text: string, betweenEntries: string, behindKey: string) {
  if (betweenEntries === "" || behindKey === "" || betweenEntries === behindKey) return null;
  const entries = split(text, betweenEntries).map((entry) => entry.split(behindKey, 2));
  return [...new Map(entries.filter((entry) => entry.length === 2) as [string, string][])];
}

function substring(whole: string | Uint8Array, place: number, length = whole.length) {
  const start = Math.max(0, place < 0 ? whole.length + place : place - 1);
  return whole.slice(start, start + Math.max(0, length));
}

const uuidText = (bytes: Uint8Array): string =>
  bytes.toHex().replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
