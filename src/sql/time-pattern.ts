// Patterns of dates and times in the letters of Java's DateTimeFormatter, in English: "yyyy-MM-dd'T'HH:mm:ss[.SSS]X".
// This file reads a pattern and prints by it; time-reader.ts reads a text by it.

import { fail } from "./errors.ts";
import { dateAt, dayMs, daysOf, timeOfDay, type Zone } from "./time-text.ts";
import { quoted, remembering } from "./values.ts";

export interface Field {
  readonly letter: string;
  readonly count: number;
}

/** Text that stands for itself, a run of one letter, or what stood in [ ] and may be absent. */
export type Piece = string | Field | { readonly optional: readonly Piece[] };

/** What a value knows: a DATE has no hours, a TIME no year, and only a TIMESTAMP has a zone. */
export type Part = "date" | "time" | "zone";

/** The letters of each part, and how often each may stand. */
const letters: Readonly<Record<Part, Readonly<Record<string, number>>>> = {
  date: {
    G: 5,
    u: 19,
    y: 19,
    Y: 19,
    Q: 5,
    q: 5,
    M: 5,
    L: 5,
    w: 2,
    W: 1,
    D: 3,
    d: 2,
    E: 5,
    e: 5,
    c: 5,
    F: 1,
  },
  time: { a: 1, H: 2, h: 2, K: 2, k: 2, m: 2, s: 2, S: 9, A: 19, n: 19, N: 19 },
  zone: { V: 2, z: 4, O: 4, X: 5, x: 5, Z: 5 },
};

export const partOf = (letter: string): Part =>
  letter in letters.date ? "date" : letter in letters.time ? "time" : "zone";

const patternLengthMax = 200;

/** Throws SqlError (invalid_value) for an unknown letter or an open quote. */
export const piecesOf = remembering((pattern: string): readonly Piece[] => {
  const invalid = (why: string): never =>
    fail("invalid_value", `Invalid time pattern ${quoted(pattern)}: ${why}`);
  if (pattern.length > patternLengthMax) invalid(`it is longer than ${patternLengthMax}`);
  const open: Piece[][] = [[]];
  for (const [text, letter] of pattern.matchAll(/([a-zA-Z])\1*|'(?:[^']|'')*'|./gs)) {
    const pieces = open.at(-1)!;
    if (letter !== undefined) {
      if (text.length > (letters[partOf(letter)][letter] ?? 0)) invalid(`${text} has no meaning`);
      pieces.push({ letter, count: text.length });
    } else if (text === "[") {
      open.push([]);
      pieces.push({ optional: open.at(-1)! });
    } else if (text === "]" && open.length > 1) open.pop();
    else if (/^['\]{}#]$/.test(text)) invalid(`${text} must stand in quotes`);
    else pieces.push(text.length === 1 ? text : text.slice(1, -1).replaceAll("''", "'") || "'");
  }
  return open[0];
});

const words = (text: string): string[] => text.split(" ");
const months = words(
  "January February March April May June July August September October November December",
);
const weekdays = words("Sunday Monday Tuesday Wednesday Thursday Friday Saturday");

/** The words for the values 1, 2, ... of a field that is written in words; undefined for one in digits. */
export function namesOf({ letter, count }: Field): readonly string[] | undefined {
  const cut = (names: string[]) =>
    count === 4 ? names : names.map((name) => name.slice(0, count === 5 ? 1 : 3));
  if (letter === "a") return ["AM", "PM"];
  if (letter === "G") return count === 4 ? ["Before Christ", "Anno Domini"] : ["BC", "AD"];
  if (letter === "E" || ("ec".includes(letter) && count > 2)) return cut(weekdays);
  if ("ML".includes(letter) && count > 2) return cut(months);
  if ("Qq".includes(letter) && count === 3) return words("Q1 Q2 Q3 Q4");
  if ("Qq".includes(letter) && count === 4)
    return words("1st 2nd 3rd 4th").map((ordinal) => `${ordinal} quarter`);
  return undefined;
}

/** An instant as a zone sees it. */
export interface Moment {
  readonly ms: number;
  readonly zone: Zone;
  readonly parts: readonly Part[];
}

/** Throws SqlError (invalid_value) for a bad pattern, or one that asks for a part that the moment lacks. */
export function formatMoment(moment: Moment, pattern: string): string {
  const offsetMs = moment.zone.offsetAt(moment.ms);
  const local = dateAt(moment.ms + offsetMs);
  const isKnown = (piece: Piece) =>
    typeof piece === "string" || "optional" in piece || moment.parts.includes(partOf(piece.letter));
  const print = (piece: Piece): string => {
    if (typeof piece === "string") return piece;
    if ("optional" in piece)
      return piece.optional.every(isKnown) ? piece.optional.map(print).join("") : "";
    if (!isKnown(piece))
      fail(
        "invalid_value",
        `Cannot format ${piece.letter}: the value has no ${partOf(piece.letter)}`,
      );
    return partOf(piece.letter) === "zone"
      ? zoneText(piece, { ...moment, offsetMs })
      : fieldText(piece, local);
  };
  return piecesOf(pattern).map(print).join("");
}

function fieldText(field: Field, local: Date): string {
  const { letter, count } = field;
  const value = numberOf(letter, local);
  const names = namesOf(field);
  if (names !== undefined) return names[value - 1];
  if (letter === "S") return padded(value, 3).padEnd(count, "0").slice(0, count);
  if ("uyY".includes(letter) && count === 2) return padded(Math.abs(value) % 100, 2);
  return (value < 0 ? "-" : "") + padded(Math.abs(value), count);
}

/** A field's value at a local time. Weeks are those of the United States: from Sunday, the first with January 1. */
export function numberOf(letter: string, local: Date): number {
  const [year, hour, ms] = [local.getUTCFullYear(), local.getUTCHours(), local.getTime()];
  switch (letter) {
    case "G":
      return year > 0 ? 2 : 1;
    case "u":
      return year;
    case "y":
      return year > 0 ? year : 1 - year;
    case "Y":
    case "w": {
      const saturday = new Date(ms + (6 - local.getUTCDay()) * dayMs);
      return letter === "Y" ? saturday.getUTCFullYear() : Math.ceil(numberOf("D", saturday) / 7);
    }
    case "Q":
    case "q":
      return Math.floor(local.getUTCMonth() / 3) + 1;
    case "M":
    case "L":
      return local.getUTCMonth() + 1;
    case "W":
      return Math.ceil((local.getUTCDate() + 6 - local.getUTCDay()) / 7);
    case "F":
      return Math.ceil(local.getUTCDate() / 7);
    case "D":
      return Math.floor(ms / dayMs) - daysOf(year, 1, 1) + 1;
    case "d":
      return local.getUTCDate();
    case "a":
      return hour < 12 ? 1 : 2;
    case "H":
      return hour;
    case "k":
      return hour || 24;
    case "K":
      return hour % 12;
    case "h":
      return hour % 12 || 12;
    case "m":
      return local.getUTCMinutes();
    case "s":
      return local.getUTCSeconds();
    case "S":
      return local.getUTCMilliseconds();
    case "n":
      return local.getUTCMilliseconds() * 1e6;
    case "A":
      return timeOfDay(ms);
    case "N":
      return timeOfDay(ms) * 1e6;
    default:
      return local.getUTCDay() + 1;
  }
}

function zoneText({ letter, count }: Field, moment: Moment & { offsetMs: number }): string {
  const { zone, offsetMs, ms } = moment;
  if (letter === "V" || (letter === "z" && zone.isFixed)) return zone.id;
  if (letter === "z") return zoneName(zone, { ms, style: count === 4 ? "long" : "short" });
  const sign = offsetMs < 0 ? "-" : "+";
  const all = Math.floor(Math.abs(offsetMs) / 60_000);
  const [hours, minutes] = [padded(Math.floor(all / 60), 2), padded(all % 60, 2)];
  if (letter === "O" || (letter === "Z" && count === 4)) {
    if (offsetMs === 0) return "GMT";
    const short = `${Number(hours)}${minutes === "00" ? "" : `:${minutes}`}`;
    return `GMT${sign}${count === 4 ? `${hours}:${minutes}` : short}`;
  }
  if (offsetMs === 0 && (letter === "X" || (letter === "Z" && count === 5))) return "Z";
  if (letter !== "Z" && count === 1 && minutes === "00") return sign + hours;
  const hasColon = count === 5 || (count === 3 && letter !== "Z");
  return `${sign}${hours}${hasColon ? ":" : ""}${minutes}`;
}

/** Each kind of English abbreviates the zones near it alone. */
const namersOf = remembering((key: string) => {
  const [timeZoneName, timeZone] = key.split(" ") as ["long" | "short", string];
  return words("en-US en-GB en-AU en-IN en-ZA ja-JP")
    .slice(0, timeZoneName === "long" ? 1 : undefined)
    .map((locale) => new Intl.DateTimeFormat(locale, { timeZone, timeZoneName }));
});

function zoneName(zone: Zone, { ms, style }: { ms: number; style: "long" | "short" }): string {
  let name = zone.id;
  for (const namer of namersOf(`${style} ${zone.id}`)) {
    name = namer.formatToParts(ms).find(({ type }) => type === "timeZoneName")!.value;
    if (!/^GMT[-+]/.test(name)) break;
  }
  return name;
}

const padded = (value: number, digits: number): string => String(value).padStart(digits, "0");
