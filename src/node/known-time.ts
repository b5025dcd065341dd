// DIR/clock.json: what the clock said in the node's last minutes (consensus/liveness/clock-readings.ts). And what the node's log
// says of a clock that is off.
//
// Promise: one sector, overwritten in place, so that a full disk takes it; it is not synced.

import { closeSync, constants, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { AgreedClockOptions } from "../consensus/liveness/agreed-clock.ts";
import type { ClockNote } from "../consensus/liveness/clock-readings.ts";
import { readHint } from "../file-presence.ts";
import { jsonOrNull } from "../parsed-json.ts";
import type { Log } from "./logs.ts";

const noteBytes = 256;

/** `dir`: null for a node in memory. */
export function clockOptions(
  dir: string | null,
  log: Log,
): Pick<AgreedClockOptions, "onFault" | "note"> {
  return {
    onFault: (fault) => tellClock(fault, log),
    note: dir === null ? undefined : noteIn(join(dir, "clock.json")),
  };
}

/** At the start; `ms`: the time that nothing has confirmed yet. */
export function tellDowntime(ms: number, log: Log): void {
  if (ms === 0) return;
  const text =
    "Nothing expires by the downtime until another machine, or ten minutes, confirm the clock";
  log.write("info", text, { downMinutes: Math.round(ms / 60_000) });
}

function tellClock(fault: string | null, log: Log): void {
  if (fault === null) log.write("info", "The clock is right again");
  else log.write("warn", "The clock is wrong: nothing expires by it", { detail: fault });
}

function noteIn(file: string): ClockNote {
  return {
    read: () => parseTimes(readHint(file) ?? "[]"),
    write(times) {
      try {
        overwrite(file, `${JSON.stringify(times).padEnd(noteBytes - 1)}\n`);
      } catch {
        // The next reading tries again.
      }
    },
  };
}

function overwrite(file: string, text: string): void {
  const handle = openSync(file, constants.O_WRONLY | constants.O_CREAT);
  try {
    writeSync(handle, text);
  } finally {
    closeSync(handle);
  }
}

function parseTimes(text: string): readonly number[] {
  const times = jsonOrNull(text.slice(0, noteBytes));
  return Array.isArray(times) && times.every(Number.isSafeInteger) ? (times as number[]) : [];
}
