// The life of a task that captures changes: a snapshot of the tables, then the database's log from that very point.
//
// A snapshot that is cut off cannot have its view of the tables again. The next task takes a new view, and first brings
// the rows that were read up to it:
//
//   the database's log   ----- view 1 ----------------------------- view 2 ----------------->
//   the topics           rows up to K | changes of rows up to K ... | rows behind K | all changes
//
// Promise: each row comes once, by the snapshot or by its insert, and each later change once, in order. When changes were
// missed, the task says so and stops; only snapshot.mode=when_needed lets it read the tables again by itself.

import type { Position, SourceBatch, SourceContext } from "../../plugin.ts";
import { heartbeat } from "./envelope.ts";
import type { CaptureConfig } from "./settings.ts";
import { noProgress, readSnapshot, type Progress, type SnapshotTable } from "./snapshot.ts";

/** The changes behind the offset cannot be had any more. The message says why. */
export class GapError extends Error {
  override readonly name = "GapError";
}

/** The server has gone back in its own log, and gives the offset's positions to other changes. Once it has written enough it
 *  looks whole again, so this is written into the offset, as `gap`. */
export class RewindError extends GapError {}

/** The tables as they were at one point of the log. */
export interface View {
  readonly position: Position;
  readonly tables: readonly SnapshotTable[];
  close(): void;
}

/** Reading the log up to a view, for the rows that a snapshot has read. */
export interface CatchUp {
  readonly end: Position;
  readonly progress: Progress;
}

export interface Database {
  /** Throws where its settings or the user's rights would let no changes be followed. Leaves nothing behind. */
  check(): Promise<void>;
  /** Makes the database keep its log for this task, and tells where it can begin. Throws GapError if `from` is lost. */
  join(from: Position | null): Promise<Position>;
  /** Without join() before, it leaves nothing behind at the database, and its position means nothing. */
  view(): Promise<View>;
  /** Yields at least once a second, without an offset when there is no news. May throw GapError. */
  stream(from: Position, catchUp: CatchUp | null): AsyncIterable<SourceBatch>;
  /** Called with each heartbeat. */
  beat?(): Promise<void>;
  /** Ends every connection, at once. */
  close(): void;
}

/** Of a table that cannot be captured rightly: a new connector is refused, and one that has begun goes on with a warning. */
export function refuseOrWarn(
  context: SourceContext<CaptureConfig>,
  name: string,
  fault: string | null,
): void {
  if (fault !== null && context.offset({ server: context.config["topic.prefix"] }) === null)
    throw new Error(fault);
  context.warn(name, fault);
}

/** A source's read(). */
export async function* capture(
  context: SourceContext<CaptureConfig>,
  database: Database,
): AsyncGenerator<SourceBatch> {
  const partition = { server: context.config["topic.prefix"] };
  const close = (): void => database.close();
  context.signal.addEventListener("abort", close);
  try {
    for await (const batch of withoutGap(context, database, context.offset(partition)))
      yield { ...batch, partition };
  } catch (error) {
    if (!context.signal.aborted) throw error;
  } finally {
    context.signal.removeEventListener("abort", close);
    close();
  }
}

async function* withoutGap(
  context: SourceContext<CaptureConfig>,
  database: Database,
  offset: Position | null,
): AsyncGenerator<SourceBatch> {
  const mode = context.config["snapshot.mode"];
  if (context.preview || mode === "initial_only") {
    if (mode !== "initial_only") await database.check();
    yield* snapshotAlone(context, database, offset);
    return;
  }
  try {
    if (typeof offset?.gap === "string") throw new RewindError(offset.gap);
    if (offset?.snapshotOnly === true)
      throw new GapError(
        "The snapshot was taken with snapshot.mode=initial_only, which follows no changes",
      );
    yield* follow(context, database, { offset, start: noProgress });
  } catch (cause) {
    if (!(cause instanceof GapError)) throw cause;
    if (mode !== "when_needed") {
      const doubt =
        'If that was the wrong server, stop the connector and PATCH its offsets without "gap". ';
      const cure = `${cause instanceof RewindError ? doubt : ""}To read the tables anew, set snapshot.mode=when_needed, or stop the connector, delete its offsets and resume it`;
      throw new Error(`${cause.message}. ${cure}; rows that were deleted meanwhile get no event`, {
        cause,
      });
    }
    context.warn(
      "gap",
      `${cause.message}. The tables were read anew; rows that were deleted meanwhile got no event`,
    );
    const start = { ...noProgress, snapshotAgain: true } as const;
    yield* follow(context, database, { offset: null, start });
  }
}

async function* snapshotAlone(
  context: SourceContext<CaptureConfig>,
  database: Database,
  offset: Position | null,
): AsyncGenerator<SourceBatch> {
  const progress = offset === null || context.preview ? noProgress : progressOf(offset);
  if (progress === null) return;
  const { tables } = await viewOf(context, database);
  yield* readSnapshot(context, { tables, position: { snapshotOnly: true }, progress });
}

/** `start`: of a new snapshot. */
async function* follow(
  context: SourceContext<CaptureConfig>,
  database: Database,
  { offset, start }: { readonly offset: Position | null; readonly start: Progress },
): AsyncGenerator<SourceBatch> {
  const mode = context.config["snapshot.mode"];
  let position: Position;
  try {
    position = await database.join(offset);
  } catch (error) {
    if (error instanceof RewindError)
      yield { records: [], offset: { ...offset, gap: error.message } };
    throw error;
  }
  const unfinished = offset === null ? null : progressOf(offset);
  const isDue =
    mode === "always" || (offset === null && (mode === "initial" || mode === "when_needed"));
  if (unfinished !== null || isDue) {
    const progress = unfinished ?? start;
    const view = await viewOf(context, database);
    if (offset !== null) {
      // Where an earlier snapshot has sent the rows, all changes count: this one would not tell of those that were deleted.
      const isRepeated = mode === "always" || progress.snapshotAgain;
      const covered = isRepeated ? { snapshotTable: "\u{ffff}", snapshotKey: null } : progress;
      for await (const batch of database.stream(position, {
        end: view.position,
        progress: covered,
      }))
        if (batch.offset !== undefined)
          yield { ...batch, offset: { ...batch.offset, ...unfinished } };
    }
    position = view.position;
    yield* readSnapshot(context, { tables: view.tables, position, progress });
    view.close();
  } else if (offset === null) yield { records: [], offset: position };
  yield* withHeartbeats(context, database, database.stream(position, null));
}

async function viewOf(context: SourceContext<CaptureConfig>, database: Database): Promise<View> {
  const view = await database.view();
  const warning =
    "The snapshot finds nothing to read. See to the user's rights, and to the include lists: a table stands there with its schema or database, as in public.orders";
  context.warn("tables", view.tables.length === 0 ? warning : null);
  return view;
}

async function* withHeartbeats(
  context: SourceContext<CaptureConfig>,
  database: Database,
  batches: AsyncIterable<SourceBatch>,
): AsyncGenerator<SourceBatch> {
  const { config, world } = context;
  const intervalMs = config["heartbeat.interval.ms"];
  let lastMs = -Infinity;
  let hasChanges = false;
  for await (const batch of batches) {
    if (!hasChanges && batch.records.length > 0) {
      // A table may be made after the snapshot.
      context.warn("tables", null);
      hasChanges = true;
    }
    if (batch.offset !== undefined) yield batch;
    if (intervalMs === 0 || world.monotonic() - lastMs < intervalMs) continue;
    lastMs = world.monotonic();
    await database.beat?.();
    yield { records: [heartbeat(config, world.now())] };
  }
}

function progressOf({ snapshotTable, snapshotKey, snapshotAgain }: Position): Progress | null {
  if (typeof snapshotTable !== "string") return null;
  return {
    snapshotTable,
    snapshotKey: typeof snapshotKey === "string" ? snapshotKey : null,
    ...(snapshotAgain === true && { snapshotAgain }),
  };
}
