// Reads dates and times by the patterns of time-pattern.ts, without regard to case. What a pattern does not tell is as on
// 1970-01-01 at midnight.

import { fail } from "./errors.ts";
import { namesOf, numberOf, partOf, piecesOf, type Field, type Piece } from "./time-pattern.ts";
import {
  dayMs,
  daysInMonth,
  daysOf,
  offsetIn,
  regionOf,
  utc,
  zoneOf,
  type Zone,
} from "./time-text.ts";
import { quoted } from "./values.ts";

export interface Reading {
  /** Since 1970 on the clock that the text was written by. */
  readonly localMs: number;
  /** Where the text names one. */
  readonly zone: Zone | undefined;
  /** Whether the text told anything of a date. */
  readonly hasDate: boolean;
}

/** For TIMESTAMP_FORMAT: milliseconds since 1970. Both steps throw SqlError (invalid_value), the first for the pattern. */
export function timestampParser(pattern: string): (text: string, zone?: Zone) => number {
  piecesOf(pattern);
  return (text, zone = utc) => {
    const reading = readTime(text, { pattern });
    return (reading.zone ?? zone).instantOf(reading.localMs);
  };
}

/**
 * Throws SqlError (invalid_value). `lenient` is Java's older way, which PARSE_DATE has: numbers have any count of
 * digits, names any length, and text may follow.
 */
export function readTime(text: string, options: { pattern: string; lenient?: boolean }): Reading {
  const reader = new Reader(text, options.lenient ?? false);
  const isRead = reader.read(piecesOf(options.pattern));
  const localMs = isRead && (options.lenient || reader.at === text.length) ? reader.resolve() : NaN;
  if (Number.isNaN(localMs))
    fail(
      "invalid_value",
      `Failed to parse ${quoted(text)} with the pattern ${quoted(options.pattern)}`,
    );
  const hasDate = Object.keys(reader.values).some((letter) => partOf(letter) === "date");
  return { localMs, zone: reader.zone, hasDate };
}

/** Letters that tell the same as another. */
const synonyms: Readonly<Record<string, string>> = {
  u: "y",
  L: "M",
  q: "Q",
  e: "E",
  c: "E",
};

const ranges: Readonly<Record<string, readonly [number, number]>> = {
  M: [1, 12],
  d: [1, 31],
  D: [1, 366],
  Q: [1, 4],
  E: [1, 7],
  H: [0, 24],
  k: [0, 24],
  h: [0, 12],
  K: [0, 11],
  m: [0, 59],
  s: [0, 59],
  n: [0, 1e9 - 1],
  A: [0, dayMs - 1],
};

class Reader {
  at = 0;
  /** By letter; S in milliseconds. */
  values: Partial<Record<string, number>> = {};
  zone: Zone | undefined;
  readonly #text: string;
  readonly #isLenient: boolean;

  constructor(text: string, isLenient: boolean) {
    this.#text = text;
    this.#isLenient = isLenient;
  }

  read(pieces: readonly Piece[]): boolean {
    return pieces.every((piece, index) => {
      if (typeof piece === "string") return this.#take(piece);
      if ("optional" in piece) return this.#optional(piece.optional);
      if (partOf(piece.letter) === "zone") return this.#zone(piece);
      return namesOf(piece) ? this.#name(piece) : this.#number(piece, digitsAt(pieces, index + 1));
    });
  }

  /** NaN for values that no time has. A day that the month lacks is its last, as in Java. */
  resolve(): number {
    for (const [letter, value] of Object.entries(this.values))
      if (value! < ranges[letter]?.[0] || value! > ranges[letter]?.[1]) return NaN;
    const {
      G,
      y = this.values.Y ?? 1970,
      Q = 1,
      M = Q * 3 - 2,
      d = 1,
      D,
      a = 1,
      h = 0,
      K = h % 12,
    } = this.values;
    const { k, H = k === undefined ? K + (a - 1) * 12 : k % 24, m = 0, s = 0 } = this.values;
    const { n = 0, S = Math.floor(n / 1e6), N, A = N && Math.floor(N / 1e6) } = this.values;
    const year = G === 1 ? 1 - y : y;
    if (D === 366 && daysInMonth(year, 2) === 28) return NaN;
    const day = this.#isLenient ? d : Math.min(d, daysInMonth(year, M));
    const days =
      D === undefined
        ? (this.#dayByWeek({ year, month: M }) ?? daysOf(year, M, day))
        : daysOf(year, 1, D);
    const time = A ?? ((H * 60 + m) * 60 + s) * 1000 + S;
    const isWholeDate =
      ("y" in this.values || "Y" in this.values) && ("d" in this.values || D !== undefined);
    const date = new Date(days * dayMs);
    const isContradicted =
      (isWholeDate && this.#differs("E", date)) ||
      (D !== undefined && (this.#differs("M", date) || this.#differs("d", date))) ||
      this.#differs("a", new Date(time));
    return time > dayMs || isContradicted ? NaN : days * dayMs + time;
  }

  /** The text has told this field, and otherwise. */
  #differs(letter: string, local: Date): boolean {
    return letter in this.values && this.values[letter] !== numberOf(letter, local);
  }

  /** Where a week stands for the day: its Sunday, unless a weekday is told. NaN for a week that the year or month lacks. */
  #dayByWeek({ year, month }: { year: number; month: number }): number | undefined {
    const letter = ["w", "W", "F"].find((one) => one in this.values);
    if (letter === undefined || "d" in this.values) return undefined;
    const week = this.values[letter]!;
    const first = letter === "w" ? daysOf(this.values.Y ?? year, 1, 1) : daysOf(year, month, 1);
    const shift = (this.values.E ?? 1) - numberOf("E", new Date(first * dayMs));
    const days = first + (week - 1) * 7 + (letter === "F" ? (shift + 7) % 7 : shift);
    return numberOf(letter, new Date(Math.max(first, days) * dayMs)) === week ? days : NaN;
  }

  #take(word: string): boolean {
    const found = this.#text.slice(this.at, this.at + word.length);
    if (found !== word && found.toLowerCase() !== word.toLowerCase()) return false;
    this.at += word.length;
    return true;
  }

  #optional(pieces: readonly Piece[]): true {
    const before = { at: this.at, values: { ...this.values }, zone: this.zone };
    if (!this.read(pieces)) Object.assign(this, before);
    return true;
  }

  #name(field: Field): boolean {
    for (const count of this.#isLenient ? [4, 3] : [field.count]) {
      const index = namesOf({ ...field, count })!.findIndex((name) => this.#take(name));
      if (index >= 0) return this.#keep(synonyms[field.letter] ?? field.letter, index + 1);
    }
    return false;
  }

  /** `reserved`: how many of the digits that stand here belong to the fields that follow. */
  #number(field: Field, reserved: number): boolean {
    const { letter, count } = field;
    const run = /^\d*/.exec(this.#text.slice(this.at, this.at + 40))![0];
    const isLoose = this.#isLenient && reserved === 0;
    const digits = run.slice(
      0,
      isFixed(field) && !isLoose ? count : Math.max(0, run.length - reserved),
    );
    if (digits.length < (isLoose ? 1 : count) || digits.length > 15) return false;
    const name = synonyms[letter] ?? letter;
    // Else a year takes all digits that are too many: "2021070112" by "yyyyMMdd".
    if (!isLoose && "yY".includes(name) && count >= 4 && digits.length > count) return false;
    this.at += digits.length;
    let value = Number(letter === "S" ? digits.padEnd(3, "0").slice(0, 3) : digits);
    if ("yY".includes(name) && count === 2 && digits.length === 2)
      value += this.#isLenient && value >= 50 ? 1900 : 2000;
    return this.#keep(name, value);
  }

  /** False if it was told otherwise before: by "yyyy-MM-dd HH:MM" the minute would become the month. */
  #keep(letter: string, value: number): boolean {
    return (this.values[letter] ??= value) === value;
  }

  #zone({ letter }: Field): boolean {
    const rest = this.#text.slice(this.at, this.at + 60);
    const name = "Vz".includes(letter)
      ? /^[a-z]+(?:\/[\w+-]+)+|^[a-z]{2,}(?![-+a-z])/i.exec(rest)
      : null;
    const offset =
      /^(?:GMT|UTC?)[-+]\d\d?(?::\d\d)?|^(?:GMT|UTC?|Z)|^[-+]\d\d(?::?\d\d){0,2}/i.exec(rest);
    const found = (name ?? offset)?.[0];
    if (found === undefined) return false;
    const upper = found.toUpperCase();
    this.at += found.length;
    // "+0800 CST", "+01:00[Europe/Paris]": the offset is exact, where a name may mean two places or two hours.
    if (name !== null && this.zone?.isFixed === true) return true;
    this.zone = zoneOf(offsetIn(upper) === undefined ? (regionOf.get(upper) ?? found) : upper);
    if (winterNames.has(upper)) this.zone = inWinter(this.zone);
    return true;
  }
}

const winterNames = new Set("PST MST CST EST AKST AST NZST WET CET EET AEST".split(" "));

/** Of the hour that the clocks show twice, it means the second. */
function inWinter(zone: Zone): Zone {
  return {
    ...zone,
    instantOf(localMs) {
      const first = zone.instantOf(localMs);
      const second = first + 3_600_000;
      return second + zone.offsetAt(second) === localMs ? second : first;
    },
  };
}

const isFixed = ({ letter, count }: Field): boolean =>
  letter === "S" || count === 2 || (letter === "D" && count === 3);

/** The digits of the fields that follow each other from `start` with nothing between them: "yyyyMMdd". */
function digitsAt(pieces: readonly Piece[], start: number): number {
  const piece = pieces[start];
  if (typeof piece !== "object" || "optional" in piece) return 0;
  if (partOf(piece.letter) === "zone" || namesOf(piece) !== undefined) return 0;
  return piece.count + digitsAt(pieces, start + 1);
}
