// A journal's files in memory: for tests, and for nodes that keep nothing. Segments are made and read by the same code as on a
// disk, in databases in memory and in the caller's thread.

import { catalogueOf, type Catalogue } from "./catalogue.ts";
import type { FlatFile } from "./flat-file.ts";
import { MemoryDisk, type MemoryFile } from "./memory-disk.ts";
import { sqlReader, sqlWriter, type SegmentFiles } from "./segment-file.ts";
import { SegmentKeeper } from "./segment-keeper.ts";
import { SegmentReading } from "./segment-reading.ts";
import { SegmentStore, type Segments } from "./segments.ts";
import { openSqlite, type Connection } from "./sqlite.ts";
import type { Store } from "./store.ts";
import { localPort } from "./worker-port.ts";

/** Empty. What is written there is there when a journal is opened over it again. */
export function createMemoryStore(): Store {
  const disk = new MemoryDisk();
  return { disk, segments: memorySegments((name) => flatFile(disk, name)) };
}

export function memorySegments(openFlat: (name: string) => FlatFile): Segments {
  const files = memoryDatabases();
  let made: Catalogue | undefined;
  const catalogue = () => (made ??= catalogueOf(openSqlite(":memory:", "rw")));
  return new SegmentStore({
    keeper: () => localPort(new SegmentKeeper({ files, catalogue: catalogue(), openFlat })),
    reader: () => localPort(new SegmentReading(files, catalogue())),
  });
}

const nothing = (): void => undefined;

function memoryDatabases(): SegmentFiles {
  const finished = new Map<string, Connection>();
  return {
    list: () => [...finished.keys()].sort(),
    create(name) {
      const db = openSqlite(":memory:", "rw");
      return sqlWriter(db, {
        sync: nothing,
        keep: () => finished.set(name, db),
        discard: () => db.close(),
      });
    },
    open: (name) => (finished.has(name) ? sqlReader(finished.get(name)!, name) : null),
    remove(names) {
      for (const name of names) {
        // Emptied, for it keeps its memory until it is collected.
        finished
          .get(name)
          ?.exec("DELETE FROM block; DELETE FROM witness; DELETE FROM state; VACUUM");
        finished.delete(name);
      }
    },
    link: () => false,
    forget: nothing,
    sync: nothing,
  };
}

/** A flat file in memory as the segments' jobs read it. */
export function flatFile(
  disk: { readonly files: Map<string, MemoryFile> },
  name: string,
): FlatFile {
  const file = disk.files.get(name);
  return {
    bytes: file?.length ?? 0,
    read(into, position) {
      const found = file?.read(position, into.length) ?? new Uint8Array(0);
      into.set(found);
      return found.length;
    },
    close: () => undefined,
  };
}
