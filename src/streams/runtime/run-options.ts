// What `app.run()` can be told, and what it refuses before it touches the cluster.

import type { Client } from "../../../edge/client/client.ts";
import type { Graph } from "../../dataflow/graph.ts";

/** How an app computes; the same in a process of its own and on the nodes. */
export interface AppSettings {
  /** Into how many parts the keys are cut, to spread over processes or nodes: 1 (default) to 256. Fixed with the state. */
  readonly shards?: number | undefined;
  /** A record that cannot be processed: "stop" (default) before it, "skip" it, or also write it to APP-dead-letters. */
  readonly onError?: "stop" | "skip" | "dead-letter" | undefined;
  /** Of a table's changes: the "net" one of each epoch (default), or "every" one. */
  readonly changes?: "net" | "every" | undefined;
  /** Stream time: the "lowest" of the partitions that are not idle (default), or the "highest" seen, as in Kafka Streams. */
  readonly time?: "lowest" | "highest" | undefined;
  /** While no input comes, stream time stands still ("wait", default) or goes on with the clock ("advance"). */
  readonly idle?: "wait" | "advance" | undefined;
  /** Where an input is begun that was never read. Default "earliest"; global tables always are. */
  readonly from?: "earliest" | "latest" | undefined;
}

export interface RunOptions extends AppSettings {
  /** Default: RIVULET_URL, else http://127.0.0.1:7480. */
  readonly url?: string | readonly string[] | undefined;
  /** Default: RIVULET_TOKEN. */
  readonly token?: string | undefined;
  /** In place of `url` and `token`. */
  readonly client?: Client | undefined;
  /** Where state is kept, below the app's name. It only saves time at a start. Default ".rivulet-state". */
  readonly stateFolder?: string | undefined;
  /** Stops it in order. Default: SIGINT and SIGTERM do. */
  readonly signal?: AbortSignal | undefined;
  /** Default: standard error. */
  readonly log?: ((level: "info" | "warn" | "error", message: string) => void) | undefined;
  /** Called when a shard has started, after each of its commits, and when its lag changes. */
  readonly report?: ((report: TaskReport) => void) | undefined;
}

/** Counted since the task last began to own its shard. */
export interface TaskReport {
  readonly shard: number;
  /** Records of the changelog that were read at the start. */
  readonly restored: number;
  readonly epochs: number;
  readonly records: number;
  /** Came after their windows had closed. */
  readonly late: number;
  /** Skipped, or written as dead letters. */
  readonly failed: number;
  /** Offsets of the input that are not dealt with yet. */
  readonly lag: number;
}

const shardsMax = 256;

const choices = {
  onError: ["stop", "skip", "dead-letter"],
  changes: ["net", "every"],
  time: ["lowest", "highest"],
  idle: ["wait", "advance"],
  from: ["earliest", "latest"],
} as const;

export const appNameRule =
  'up to 100 letters, digits, ".", "_" and "-", without "-repartition", and not sql.NAME.NUMBER';
export const isAppName = (name: string): boolean =>
  // All topics `x-repartition-*` belong to the app x, whose reset deletes them; so does a DROP the changelogs of SQL.
  /^(?!\.\.?$)[\w.-]{1,100}$/.test(name) && !/.-repartition(-|$)|^sql\.[\w-]+\.\d+$/.test(name);

/** Gives the number of shards. Throws TypeError. */
export function checkRunnable(
  { name, graph }: { name: string; graph: Graph },
  settings: AppSettings,
): number {
  const { shards = 1 } = settings;
  const refuse = (why: string): never => {
    throw new TypeError(`Cannot run ${name}: ${why}`);
  };
  if (!isAppName(name)) refuse(`its name must be ${appNameRule}`);
  if (graph.sources.length === 0) refuse("it reads no topic");
  for (const [option, values] of Object.entries<readonly unknown[]>(choices)) {
    const value = settings[option as keyof typeof choices];
    if (value !== undefined && !values.includes(value))
      refuse(`${option} must be one of ${values.join(", ")}, got ${value}`);
  }
  if (settings.time === "highest" && settings.idle === "advance")
    refuse('idle: "advance" does not go with time: "highest"');
  if (!Number.isInteger(shards) || shards < 1 || shards > shardsMax)
    refuse(`shards must be 1 to ${shardsMax}, got ${shards}`);
  if (shards > 1 && graph.needsOneShard.length > 0)
    refuse(`it needs one shard. ${graph.needsOneShard.join("; ")}`);
  return shards;
}
