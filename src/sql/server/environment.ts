// What a query runs with in its Worker: the functions of plugins, its settings, and a count of the rows that went wrong.

import { messageOf } from "../../errors.ts";
import { functionFiles } from "../../plugin-files.ts";
import type { TaskContext } from "../../jobs/task.ts";
import type { Settings } from "../catalogue.ts";
import type { Functions } from "../functions/catalogue.ts";
import { loadFunctions } from "../functions/plugins.ts";
import type { Environment } from "../run.ts";

export interface RunEnvironment extends Environment {
  readonly functions: Functions;
  readonly changes: "net" | "every";
  /** Of a result that cannot be written. */
  readonly onError: "stop" | "skip";
  /** Takes the error of one record or row: a query goes on behind it. */
  readonly log: (error: unknown) => void;
  /** How many there were and the last of them, in words; null: none since the last call. */
  readonly takeTrouble: () => string | null;
}

export async function environmentOf(
  { folders, world }: TaskContext,
  settings: Settings,
): Promise<RunEnvironment> {
  return {
    functions: await loadFunctions(functionFiles(folders.plugins)),
    clock: world,
    changes: Number(settings["cache.max.bytes.buffering"]) === 0 ? "every" : "net",
    onError:
      String(settings["ksql.fail.on.production.error"]).toLowerCase() === "false" ? "skip" : "stop",
    ...newTroubleLog(),
  };
}

/** One for each query, also where they share a Worker. */
export function newTroubleLog(): Pick<RunEnvironment, "log" | "takeTrouble"> {
  let count = 0;
  let last: unknown = null;
  return {
    log(error) {
      [count, last] = [count + 1, error];
    },
    takeTrouble() {
      if (last === null) return null;
      const message = messageOf(last).slice(0, 500);
      last = null;
      return count === 1
        ? `A record was left out, or a value made null: ${message}`
        : `${count} records were left out, or values made null. The last: ${message}`;
    },
  };
}
