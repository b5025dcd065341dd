// The journal's folder: flat files in it, segments and their catalogue below.

import { FileDisk, type FileDiskOptions } from "./file-disk.ts";
import { SegmentStore, type Segments } from "./segments.ts";
import type { Store } from "./store.ts";
import { WorkerPort } from "./worker-port.ts";

/** Starts the Worker that writes, which changes nothing before the journal is opened. */
export function folderStore(options: FileDiskOptions): Store {
  return { disk: new FileDisk(options), segments: folderSegments(options.dir) };
}

/** DIR/segments/0000000123-0.db and DIR/catalogue.db, each thread a Worker. */
export const folderSegments = (dir: string): Segments =>
  new SegmentStore({
    keeper: (rights) => new WorkerPort("compactor-worker", { dir, ...rights }),
    reader: () => new WorkerPort("segment-reader-worker", dir),
  });
