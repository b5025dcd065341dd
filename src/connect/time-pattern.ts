// Times as texts by Java's date patterns ("yyyy-MM-dd'T'HH:mm:ss.SSSXXX"), in English.
//
//   y Y year   M month (MMM, MMMM: its name)   d day   D day of the year   E weekday   w ISO week
//   H hour 0-23   h hour 1-12   a AM or PM   m minute   s second   S ms   z Z X the offset from UTC
//
// Source: SimpleDateFormat and Joda-Time. Unlike SimpleDateFormat's, these dates are Gregorian before 1582 too, Y is the
// calendar's year unless the pattern has a w, and SSSSSS is read as a fraction, not as so many thousand ms.

const months =
  "January February March April May June July August September October November December".split(
    " ",
  );
const weekdays = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");
const [minuteMs, dayMs] = [60_000, 86_400_000];

/** A run of one letter, or a text that stands for itself. */
type Token = { readonly letter: string; readonly count: number } | string;

export interface TimePattern {
  /** `ms`: since 1970. */
  format(ms: number): string;
  /** Reads as much of the text as the pattern says; null: it does not fit. A text without an offset is in UTC. */
  parse(text: string): number | null;
}

/** `zone`: an IANA name, for format(). Throws Error, whose message says what is wanted. */
export function timePattern(pattern: string, zone = "UTC"): TimePattern {
  const tokens = tokensOf(pattern);
  const offsetAt = offsetsOf(zone);
  const runs = tokens.filter((token) => typeof token !== "string");
  const isWeekly = runs.some(({ letter }) => letter === "w");
  const hasFraction = runs.some(({ letter, count }) => letter === "S" && count > 3);
  const form = new RegExp(`^${tokens.map((one, at) => formOf(one, tokens[at + 1])).join("")}`, "i");
  return {
    format(ms) {
      const offset = offsetAt(ms);
      const local = { date: new Date(ms + offset * minuteMs), offset, isWeekly };
      return tokens.map((one) => (typeof one === "string" ? one : print(one, local))).join("");
    },
    parse(text) {
      const found = form.exec(text);
      if (found === null) return null;
      const parts = new Map(runs.map(({ letter }, at) => [letter, found[at + 1]]));
      if (hasFraction) parts.set("S", parts.get("S")!.padEnd(3, "0"));
      return instantOf(parts);
    },
  };
}

/** Minutes east of UTC at a time. Throws Error for an unknown zone. */
export function offsetsOf(timeZone: string): (ms: number) => number {
  if (timeZone === "UTC") return () => 0;
  try {
    const names = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
    let last = { minute: NaN, offset: 0 };
    return (ms) => {
      const minute = Math.floor(ms / minuteMs);
      if (minute !== last.minute)
        last = { minute, offset: offsetIn(names.format(ms).split("GMT")[1]) };
      return last.offset;
    };
  } catch {
    throw new Error("must be a time zone such as UTC or Europe/Berlin");
  }
}

function tokensOf(pattern: string): Token[] {
  return Array.from(pattern.matchAll(/'(?:[^']|'')*'|([a-zA-Z])\1*|[^]/g), ([text, letter]) => {
    if (text === "'") throw new Error("must close its quote");
    if (text === "''") return "'";
    if (letter === undefined)
      return text.length > 1 ? text.slice(1, -1).replaceAll("''", "'") : text;
    if ("yYMdDEwHhamsSzZX".includes(letter)) return { letter, count: text.length };
    throw new Error(`must be a date pattern of the letters yYMdDEwHhamsSzZX: quote '${letter}'`);
  });
}

function print(
  { letter, count }: Exclude<Token, string>,
  { date, offset, isWeekly }: { date: Date; offset: number; isWeekly: boolean },
): string {
  const padded = (value: number, width = count) => String(value).padStart(width, "0");
  const named = (name: string) => (count > 3 ? name : name.slice(0, 3));
  const thursday = () => new Date(+date + (3 - ((date.getUTCDay() + 6) % 7)) * dayMs);
  const [sign, east] = [offset < 0 ? "-" : "+", Math.abs(offset)];
  const zone = [sign + padded(Math.floor(east / 60), 2), padded(east % 60, 2)];
  switch (letter) {
    case "y":
    case "Y": {
      const year = (letter === "Y" && isWeekly ? thursday() : date).getUTCFullYear();
      return padded(count === 2 ? year % 100 : year);
    }
    case "M":
      return count > 2 ? named(months[date.getUTCMonth()]) : padded(date.getUTCMonth() + 1);
    case "d":
      return padded(date.getUTCDate());
    case "D":
      return padded(dayOfYear(date));
    case "E":
      return named(weekdays[date.getUTCDay()]);
    case "w":
      return padded(Math.ceil(dayOfYear(thursday()) / 7));
    case "H":
      return padded(date.getUTCHours());
    case "h":
      return padded(date.getUTCHours() % 12 || 12);
    case "a":
      return date.getUTCHours() < 12 ? "AM" : "PM";
    case "m":
      return padded(date.getUTCMinutes());
    case "s":
      return padded(date.getUTCSeconds());
    case "S":
      return padded(date.getUTCMilliseconds());
    case "z":
      return offset === 0 ? "UTC" : `GMT${zone.join(":")}`;
    case "Z":
      return zone.join("");
    default:
      return offset === 0 ? "Z" : count === 1 ? zone[0] : zone.join(count === 2 ? "" : ":");
  }
}

const dayOfYear = (date: Date): number => (+date - new Date(date).setUTCMonth(0, 1)) / dayMs + 1;

/** A number takes all digits, unless another number follows at once. */
function formOf(token: Token, next: Token | undefined): string {
  if (typeof token === "string") return token.replaceAll(/[^\w\s]/g, "\\$&");
  if ("zZX".includes(token.letter)) return String.raw`((?:UTC|GMT)?[+-]\d\d(?::?\d\d)?|Z|UTC|GMT)`;
  if (!isNumber(token)) return "([a-z]{2,9})";
  return isNumber(next) ? `(\\d{${token.count}})` : String.raw`(\d{1,9})`;
}

function isNumber(token: Token | undefined): boolean {
  if (typeof token !== "object") return false;
  return token.letter === "M" ? token.count < 3 : !"EazZX".includes(token.letter);
}

function instantOf(parts: ReadonlyMap<string, string>): number | null {
  const number = (letter: string, absent = 0) => Number(parts.get(letter) ?? absent);
  const years = parts.get("y") ?? parts.get("Y") ?? "1970";
  const year = years.length === 2 ? +years + (+years < 50 ? 2000 : 1900) : +years;
  const name = (parts.get("M") ?? "1").toLowerCase();
  const month = +name || months.findIndex((one) => one.toLowerCase().startsWith(name)) + 1;
  const hour = number("H", (number("h") % 12) + (/^p/i.test(parts.get("a") ?? "") ? 12 : 0));
  const date = new Date(0);
  if (parts.has("w") && !parts.has("d") && !parts.has("D"))
    date.setUTCFullYear(year, 0, dayOfWeekDate(year, number("w"), parts.get("E")));
  else date.setUTCFullYear(year, month - 1, number("d", number("D", 1)));
  date.setUTCHours(hour, number("m"), number("s"), Number((parts.get("S") ?? "0").slice(0, 3)));
  const ms = +date - offsetIn(parts.get("X") ?? parts.get("Z") ?? parts.get("z") ?? "") * minuteMs;
  return month === 0 || Number.isNaN(ms) ? null : ms;
}

/** Counted from January 1 as 1; NaN: no such weekday. January 4 is in the first week, which begins on a Monday. */
function dayOfWeekDate(year: number, week: number, weekday = "Mon"): number {
  const named = weekdays.findIndex((one) => one.toLowerCase().startsWith(weekday.toLowerCase()));
  const fourth = new Date(new Date(0).setUTCFullYear(year, 0, 4)).getUTCDay();
  return named < 0 ? NaN : 4 - ((fourth + 6) % 7) + 7 * (week - 1) + ((named + 6) % 7);
}

function offsetIn(text: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d):?(\d\d)?/.exec(text) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}
