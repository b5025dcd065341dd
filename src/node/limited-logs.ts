// Lines of the node's log that may come in floods: the HTTP door's answers, failed reads, and unexpected errors.
//
// Promise: a flood of refusals hides no unexpected error, for each kind has its own quota. At debug level nothing is left out.

import type { DoorLogLine } from "../../edge/server/services.ts";
import { LogQuota } from "../log-quota.ts";
import type { World } from "../world.ts";
import type { Log } from "./logs.ts";

const linesPerMinute = 100;

const quotaFor = (log: Log, world: World): LogQuota =>
  new LogQuota(world, log.level === "debug" ? Infinity : linesPerMinute);

export function answerLog(log: Log, world: World): (line: DoorLogLine) => void {
  const [errors, others] = [quotaFor(log, world), quotaFor(log, world)];
  return ({ level, message, traceparent, ...line }) => {
    const counted = (level === "error" ? errors : others).take();
    if (counted !== null)
      log.write(level, message, { ...line, traceparent: traceparent ?? undefined, ...counted });
  };
}

/** Another replica may serve the client, and then nothing else tells of the disk. */
export function failedReadLog(log: Log, world: World): (logId: string, detail: string) => void {
  const quota = new LogQuota(world, 3);
  return (logId, detail) => {
    const counted = quota.take();
    if (counted !== null)
      log.write("error", "A read has failed", { log: logId, detail, ...counted });
  };
}

/** For reportUnexpected(): work that is tried again may fail in the same way each time. */
export function unexpectedLog(log: Log, world: World): (cause: unknown) => void {
  const quota = quotaFor(log, world);
  return (cause) => {
    const counted = quota.take();
    if (counted !== null) log.write("error", "Unexpected error", { cause, ...counted });
  };
}
