// Functions of dates and times. Without a zone, all is in UTC, whatever the node's own zone is.

import { fail } from "../errors.ts";
import { formatMoment } from "../time-pattern.ts";
import { readTime, timestampParser } from "../time-reader.ts";
import { dateAt, dayMs, timeOfDay, utc, zoneOf } from "../time-text.ts";
import { quoted, type Long } from "../values.ts";
import { scalar, type Computations } from "./definition.ts";

const shifts = {
  DATE: (days: number, ms: number) => Math.trunc(instant(days * dayMs + ms) / dayMs) + 0,
  TIME: (time: number, ms: number) => timeOfDay(time + ms),
  TIMESTAMP: (time: number, ms: number) => instant(time + ms),
};

export const times = [
  scalar("CONVERT_TZ", "What the clocks of one zone show when those of another show the time.", {
    "time TIMESTAMP, from STRING, to STRING -> TIMESTAMP": (
      ms: number,
      from: string,
      to: string,
    ) => {
      const at = zoneOf(from).instantOf(ms);
      return at + zoneOf(to).offsetAt(at);
    },
  }),
  scalar("DATEADD", "A date some units later: DATEADD(DAYS, 3, d).", shifted("DATE", 1)),
  scalar("DATESUB", "A date some units earlier.", shifted("DATE", -1)),
  scalar("DATETOSTRING", "FORMAT_DATE of days since 1970.", {
    "days INTEGER, pattern STRING -> STRING": formatDate,
  }),
  scalar("FORMAT_DATE", "A date as text, by a pattern such as 'yyyy-MM-dd'.", {
    "date DATE, pattern STRING -> STRING": formatDate,
  }),
  scalar("FORMAT_TIME", "A time as text, by a pattern such as 'HH:mm:ss'.", {
    "time TIME, pattern STRING -> STRING": (ms: number, pattern: string) =>
      formatMoment({ ms, zone: utc, parts: ["time"] }, pattern),
  }),
  scalar("FORMAT_TIMESTAMP", "A timestamp as text, by a pattern such as 'yyyy-MM-dd HH:mm:ss'.", {
    "time TIMESTAMP, pattern STRING, zone? STRING -> STRING": (
      ms: number,
      pattern: string,
      zone = "GMT",
    ) => formatTimestamp(ms, pattern, zone),
  }),
  scalar("FROM_DAYS", "The date that many days after 1970-01-01.", {
    "days INTEGER -> DATE": (days: number) => days,
  }),
  scalar("FROM_UNIXTIME", "The timestamp that many milliseconds after 1970.", {
    "milliseconds BIGINT -> TIMESTAMP": instant,
  }),
  scalar("PARSE_DATE", "A text as a date, by a pattern.", {
    "text STRING, pattern STRING -> DATE": (text: string, pattern: string) => {
      const { localMs, zone = utc } = readTime(text, { pattern, lenient: true });
      const ms = zone.instantOf(localMs);
      return ms % dayMs === 0
        ? ms / dayMs
        : fail("invalid_value", `The date ${quoted(text)} has a time`);
    },
  }),
  scalar("PARSE_TIME", "A text as a time, by a pattern.", {
    "text STRING, pattern STRING -> TIME": (text: string, pattern: string) => {
      const { localMs, hasDate } = readTime(text, { pattern });
      return hasDate
        ? fail("invalid_value", `The time ${quoted(text)} has a date`)
        : timeOfDay(localMs);
    },
  }),
  scalar("PARSE_TIMESTAMP", "A text as a timestamp, by a pattern.", {
    "text STRING, pattern STRING, zone? STRING -> TIMESTAMP": parseTimestamp,
  }),
  scalar("STRINGTODATE", "A text as days since 1970, by a pattern.", {
    "text STRING, pattern STRING -> INTEGER": (text: string, pattern: string) =>
      Math.floor(readTime(text, { pattern }).localMs / dayMs),
  }),
  scalar("STRINGTOTIMESTAMP", "A text as milliseconds since 1970, by a pattern.", {
    "text STRING, pattern STRING, zone? STRING -> BIGINT": parseTimestamp,
  }),
  scalar("TIMEADD", "A time some units later, around the clock.", shifted("TIME", 1)),
  scalar("TIMESTAMPADD", "A timestamp some units later.", shifted("TIMESTAMP", 1)),
  scalar("TIMESTAMPSUB", "A timestamp some units earlier.", shifted("TIMESTAMP", -1)),
  scalar("TIMESTAMPTOSTRING", "FORMAT_TIMESTAMP of milliseconds since 1970.", {
    "milliseconds BIGINT, pattern STRING, zone? STRING -> STRING": formatTimestamp,
  }),
  scalar("TIMESUB", "A time some units earlier, around the clock.", shifted("TIME", -1)),
  scalar("UNIX_DATE", "The days since 1970 of a date, or of today.", {
    "-> INTEGER": {
      make:
        ({ clock }) =>
        () =>
          Math.floor(clock.now() / dayMs),
    },
    "date DATE -> INTEGER": (days: number) => days,
  }),
  scalar("UNIX_TIMESTAMP", "The milliseconds since 1970 of a timestamp, or of now.", {
    "-> BIGINT": {
      make:
        ({ clock }) =>
        () =>
          Math.floor(clock.now()),
    },
    "time TIMESTAMP -> BIGINT": (ms: number) => ms,
  }),
];

function shifted(type: keyof typeof shifts, sign: 1 | -1): Computations {
  return {
    [`unit UNIT, count INTEGER, time ${type} -> ${type}`]: (
      unitMs: number,
      count: number,
      time: number,
    ) => shifts[type](time, sign * unitMs * count),
  };
}

function instant(ms: Long): number {
  return dateAt(Number(ms)).getTime();
}

function formatDate(days: number, pattern: string): string {
  return formatMoment({ ms: days * dayMs, zone: utc, parts: ["date"] }, pattern);
}

function formatTimestamp(ms: Long, pattern: string, zone = "UTC"): string {
  return formatMoment(
    { ms: instant(ms), zone: zoneOf(zone), parts: ["date", "time", "zone"] },
    pattern,
  );
}

function parseTimestamp(text: string, pattern: string, zone = "UTC"): number {
  return timestampParser(pattern)(text, zoneOf(zone));
}
