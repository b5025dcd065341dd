// What a connector is: a source or a sink, as a module's default export.
//
//   source   read() yields batches --> transforms --> converters --> one atomic commit with the batch's offset --> committed()
//   sink     the log --> converters --> transforms --> write() --> flush() --> the group's offsets
//
// What a connector throws decides what happens:
//
//   DataError        of a sink's write(): the batch is halved until the record is found, which becomes a dead letter or,
//                    with errors.tolerance=none, fails the task
//   RetriableError   of a sink's open(), write() or flush(): the same call again, after a back-off, for as long as it takes
//   anything else    the task starts anew from what was committed, after a back-off; its status shows the message

import { pause as pauseUnlessAborted, type World } from "../world.ts";
import type { ConfigErrors, ConfigOf, ConfigTable, RawConfig } from "./config.ts";
import type { ConnectRecord, Origin, SinkRecord } from "./data.ts";

/** A flat JSON object: `{ server: "shop" }`, `{ lsn: "0/17A8FF0", rows: 3 }`. */
export type Position = Readonly<Record<string, string | number | boolean | null>>;

export interface ConnectorContext<Config> {
  /** With secrets filled in. */
  readonly config: Config;
  /** The same as texts, with the names that the table does not have. */
  readonly raw: RawConfig;
  /** The connector's. */
  readonly name: string;
  readonly task: { readonly index: number; readonly count: number };
  /** The task is to end. Close connections at once. */
  readonly signal: AbortSignal;
  /** Clock, timers and random. */
  readonly world: World;
  /** The real path of a file below the node's --files folder. Throws for any other. */
  file(path: string): string;
  /** The node's --allow-private: names, addresses and networks that may be called though they are not public. */
  readonly allowPrivate: readonly string[];
  log(level: "info" | "warn" | "error", message: string): void;
  /** Shown in the status until it is taken back by null. */
  warn(name: string, message: string | null): void;
  /** JSON values for the status: counters, positions. Cheap. */
  report(values: Readonly<Record<string, unknown>>): void;
}

export interface SourceContext<Config> extends ConnectorContext<Config> {
  /** What was committed last for this part of the source (default: {}), when read() was called; null: nothing. */
  offset(partition?: Position): Position | null;
  /** Only the first records are looked at, and nothing is committed: leave nothing behind at the source. */
  readonly preview: boolean;
}

/** Committed whole, with its offset, or not at all; batches that come during a commit share the next. At most 10,000
 *  records and 8 MiB, for fewer than 100 topics and 1,000 partitions; none is fine, to move the offset. */
export interface SourceBatch {
  /** Bytes in them are borrowed until the commit: the next batch needs a buffer of its own. */
  readonly records: readonly ConnectRecord[];
  /** Where to go on behind these records. Left out: as before, so that they may come again. */
  readonly offset?: Position | undefined;
  /** The part of the source that the offset is of; default {}. One task alone may use it. */
  readonly partition?: Position | undefined;
  /** Called once it is committed, in the order of the batches. Must not throw. */
  readonly committed?: (() => void) | undefined;
}

/** A partition that a sink's task reads. */
export interface SinkPartition extends Origin {
  /** Another one for a topic that was made anew, or restored from a backup. */
  readonly topicId: string;
  /** Of the whole topic. When that changes, or the topics do, the task flushes, closes and opens again. */
  readonly partitionCount: number;
  /** Its end when the task opened. Without `needsEnds` it may be 0 while its leader is away. */
  readonly end: number;
}

export interface SinkContext<Config> extends ConnectorContext<Config> {
  /** Of this task alone, each with the next offset by the group, or else the log's start. */
  readonly partitions: readonly SinkPartition[];
  /** Rises when somebody changes or resets the offsets of a connector of this name, and falls if the cluster loses that. A sink that keeps
   *  positions in its target stores this beside them, in 64 bits, and heeds none of a lower number. */
  readonly rewinds: number;
}

/** One call at a time. Records of one partition come in order, with gaps between their offsets. */
export interface SinkWriter {
  /** Where the target says to go on, as next offsets; they count before the group's. */
  readonly start?: readonly Origin[] | undefined;
  /** In one write(), from 1. Between two the task commits, stops, or learns that it has a successor: a sink that makes a call
   *  for every few records names their number. Left out: as many as were read. */
  readonly recordsMax?: number;
  /** Without flush(): they are stored when it resolves. After a DataError halves of the batch come again, in order. */
  write(records: readonly SinkRecord[]): Promise<void>;
  /** For sinks that buffer: called about once a second, also when nothing comes, and with `closing` at the end. Resolves
   *  with the first record of each partition that is still not stored; none: all are. `reached`: the next offsets, also
   *  behind records that were filtered out or became dead letters; a sink that gives `start` may store those of its
   *  `partitions`, once all records before them are stored. */
  flush?(how: {
    readonly closing: boolean;
    readonly reached?: readonly Origin[];
  }): Promise<readonly Origin[] | void>;
  close?(): Promise<void>;
}

interface Definition<Table extends ConfigTable> {
  /** For `connector.class`: "postgres". */
  readonly name: string;
  /** Java class names whose configurations it takes. The list of plugins shows the first. */
  readonly aliases?: readonly string[];
  /** One sentence. */
  readonly doc?: string;
  readonly config: Table;
  /** What is wrong between settings that are each right. No I/O. */
  validate?(config: ConfigOf<Table>, raw: RawConfig): ConfigErrors;
}

export interface Source<Table extends ConfigTable = ConfigTable> extends Definition<Table> {
  readonly type: "source";
  /** How many tasks share the work, 1 to tasksMax; left out: one. */
  plan?(config: ConfigOf<Table>, tasksMax: number): number;
  /** Is asked for the next batch while earlier ones are being committed. When it ends, the task rests. When the task ends,
   *  `signal` is aborted first. */
  read(context: SourceContext<ConfigOf<Table>>): AsyncIterable<SourceBatch>;
  /** What its server keeps for it while it does not run, and how to end that: told to whoever pauses or deletes it. No I/O. */
  leaves?(config: ConfigOf<Table>): string | null;
}

export interface Sink<Table extends ConfigTable = ConfigTable> extends Definition<Table> {
  readonly type: "sink";
  /** It relies on the `end` of its partitions: a task opens only when all of them have a leader. */
  readonly needsEnds?: boolean;
  /** Left out: tasksMax. */
  plan?(config: ConfigOf<Table>, tasksMax: number): number;
  open(context: SinkContext<ConfigOf<Table>>): SinkWriter | Promise<SinkWriter>;
}

export type Connector = Source | Sink;

export function defineSource<Table extends ConfigTable>(
  source: Omit<Source<Table>, "type">,
): Source<Table> {
  return { ...source, type: "source" };
}

export function defineSink<Table extends ConfigTable>(
  sink: Omit<Sink<Table>, "type">,
): Sink<Table> {
  return { ...sink, type: "sink" };
}

/** The target cannot take it now, and nothing is wrong with the records. */
export class RetriableError extends Error {
  override readonly name = "RetriableError";
}

/** `await driver("pg", () => import("pg"))`: a package that is not installed is named with the cure. */
export async function driver<Module>(name: string, load: () => Promise<Module>): Promise<Module> {
  try {
    return await load();
  } catch (cause) {
    if ((cause as { code?: unknown }).code !== "ERR_MODULE_NOT_FOUND") throw cause;
    // Bun remembers for the whole process, new Workers too, that a package is not there.
    const cure = `On each node, beside Rivulet, run: npm install ${name}, and restart the node`;
    throw new Error(`This connector needs the package ${name}. ${cure}`, { cause });
  }
}

/** Resolves after `ms`, or as soon as the task is to end. */
export function pause(
  { world, signal }: Pick<ConnectorContext<unknown>, "world" | "signal">,
  ms: number,
): Promise<void> {
  return pauseUnlessAborted(world, ms, signal);
}

/** The same text for the same members, in whatever order. */
export function positionKey(position: Position): string {
  return JSON.stringify(position, Object.keys(position).toSorted());
}
