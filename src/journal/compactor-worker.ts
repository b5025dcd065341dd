// The Worker that makes, merges and deletes segments (segment-keeper.ts), a step at a time, so that a merge can stop for a
// flat file that waits.

import { join } from "node:path";
import { assert } from "../assert.ts";
import { Fault } from "../errors.ts";
import { serveVerbs } from "./worker-port.ts";
import { openCatalogue } from "./catalogue.ts";
import { LibsqlFiles } from "./segment-file.ts";
import { SegmentKeeper } from "./segment-keeper.ts";
import type { Dead, LivingLog, SealJob, Sealed } from "./segments.ts";
import type { CleanResult, LogName } from "./segments.ts";
import type { Block } from "./block.ts";
import type { CleanEnd, CleanJob, CleanSteps } from "./cleaning/clean-pass.ts";
import { openFlatFile } from "./flat-file.ts";

/** What a step came to. Only a pass of compaction tells something before it is done. */
export type StepAnswer<T> = IteratorResult<CleanEnd | void, T>;

export interface SegmentFolders {
  /** Where the flat files lie. */
  readonly flat: string;
  readonly segments: string;
  readonly catalogue: string;
}

let keeper: SegmentKeeper | null = null;
let writing: Iterator<void, Sealed> | null = null;
let merging: Iterator<void, boolean> | null = null;
let cleaning: CleanSteps<CleanResult> | null = null;

const verbs = {
  open: ({ folders, logs }: { folders: SegmentFolders; logs: readonly LivingLog[] }) =>
    storageFaults(() => {
      keeper = new SegmentKeeper({
        files: new LibsqlFiles(folders.segments),
        catalogue: openCatalogue(folders.catalogue),
        openFlat: (name) => openFlatFile(join(folders.flat, name)),
      });
      return keeper.open(logs);
    }),
  /** Begins a job with its first step; null: the next one. One of each kind at a time. */
  write: (job: SealJob | null) => step((writing = job === null ? writing : opened().write(job))),
  merge: (roomBytes: number | null) =>
    step((merging = roomBytes === null ? merging : opened().merge(roomBytes))),
  clean: (job: CleanJob | null) => step((cleaning = job === null ? cleaning : opened().clean(job))),
  /** In one step: a peer waits for it. */
  adopt: ({ name, blocks }: { name: LogName; blocks: readonly Block[] }): void =>
    storageFaults(() => void Array.from(opened().adopt(name, blocks))),
  drop: (dead: readonly Dead[]) => storageFaults(() => opened().drop(dead)),
  deadFiles: () => opened().deadFiles(),
  remove: (names: readonly string[]): void => storageFaults(() => opened().remove(names)),
};
export type CompactorVerbs = typeof verbs;
serveVerbs(verbs);

function opened(): SegmentKeeper {
  assert(keeper !== null, "Segments must be opened first");
  return keeper;
}

function step<T>(job: Iterator<CleanEnd | void, T> | null): StepAnswer<T> {
  assert(job !== null, "Cannot go on with a job: none is under way");
  return storageFaults(() => job.next());
}

/** Errors of the file system as Faults. */
function storageFaults<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error) || error instanceof Fault) throw error;
    const code =
      error.code === "ENOSPC" || error.code === "EDQUOT" ? "storage_full" : "storage_failed";
    throw new Fault(code, `Cannot write segments: ${error.message}`, { cause: error });
  }
}
