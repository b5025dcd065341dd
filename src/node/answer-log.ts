// The HTTP door's lines in the node's log.
//
// Promise: a flood of refusals hides no unexpected error, for each level has its own quota. At debug level nothing is left out.

import type { DoorLogLine } from "../../edge/server/services.ts";
import { LogQuota } from "../log-quota.ts";
import type { World } from "../world.ts";
import type { Log } from "./logs.ts";

const linesPerMinute = 100;

export function answerLog(log: Log, world: World): (line: DoorLogLine) => void {
  const linesMax = log.level === "debug" ? Infinity : linesPerMinute;
  const [errors, others] = [new LogQuota(world, linesMax), new LogQuota(world, linesMax)];
  return ({ level, message, traceparent, ...line }) => {
    const counted = (level === "error" ? errors : others).take();
    if (counted !== null)
      log.write(level, message, { ...line, traceparent: traceparent ?? undefined, ...counted });
  };
}
