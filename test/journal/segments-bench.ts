// A folder of sealed data for tests, real or in memory: its flat files are given, its segments can be broken.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { FlatFile } from "../../src/journal/flat-file.ts";
import { folderSegments } from "../../src/journal/folder-store.ts";
import { memorySegments } from "../../src/journal/memory-store.ts";
import { flatOf } from "./flat-file.ts";
import { MemoryFiles } from "./memory-files.ts";
import { SimulatedSegments } from "./simulated-segments.ts";
import type { Segments } from "../../src/journal/segments.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";

export interface SegmentsBench {
  segments: Segments;
  putFlat(name: string, bytes: Uint8Array): void;
  /** Names of the segments, in order. */
  files(): string[];
  /** Ends these segments; the next ones find the folder as `broken` leaves it. */
  restart(broken?: (folder: SegmentsFolder) => void): Promise<void>;
  sweep(): Promise<void>;
}

/** What can happen to files while nobody has them open. */
export interface SegmentsFolder {
  /** Flips a bit in the middle of a block's batches. */
  flip(name: string, block: number): void;
  /** The file lost its head. */
  tear(name: string): void;
  lose(name: string): void;
  loseCatalogue(): void;
}

export function simulatedBench(filesPerMerge = 16): SegmentsBench {
  const flat = new Map<string, Uint8Array>();
  const openFlat = (name: string): FlatFile => flatOf(flat.get(name)!);
  let files = new MemoryFiles();
  const folder: SegmentsFolder = {
    flip: (name, block) => void files.flip(name, block),
    tear: (name) => files.tear(name),
    lose: (name) => files.remove([name]),
    loseCatalogue: () => undefined,
  };
  const bench: SegmentsBench = {
    segments: new SimulatedSegments({ openFlat, files, filesPerMerge }),
    putFlat: (name, bytes) => void flat.set(name, bytes),
    files: () => files.list(),
    async restart(broken) {
      files = (bench.segments as SimulatedSegments).crash();
      broken?.(folder);
      bench.segments = new SimulatedSegments({ openFlat, files, filesPerMerge });
    },
    sweep: () => bench.segments.close(),
  };
  return bench;
}

/** What a node without a folder has: nothing can happen to it. */
export function memoryBench(): SegmentsBench {
  const flat = new Map<string, Uint8Array>();
  return {
    segments: memorySegments((name) => flatOf(flat.get(name)!)),
    putFlat: (name, bytes) => void flat.set(name, bytes),
    files: () => [],
    restart: () => Promise.resolve(),
    sweep: () => Promise.resolve(),
  };
}

export function libsqlBench(): SegmentsBench {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-segments-"));
  const pathOf = (name: string): string => join(dir, "segments", `${name}.db`);
  const made = (): Segments => folderSegments(dir);
  const folder: SegmentsFolder = {
    flip: (name, block) => flipBlock(pathOf(name), block),
    tear(name) {
      const db = openSqlite(pathOf(name), "rw");
      db.exec("DELETE FROM head");
      db.close();
    },
    lose: (name) => rmSync(pathOf(name)),
    loseCatalogue() {
      for (const suffix of ["", "-wal", "-shm"])
        rmSync(join(dir, `catalogue.db${suffix}`), { force: true });
    },
  };
  const bench: SegmentsBench = {
    segments: made(),
    putFlat: (name, bytes) => writeFileSync(join(dir, name), bytes),
    files: () =>
      readdirSync(join(dir, "segments"))
        .map((file) => file.replace(/\.db$/, ""))
        .sort(),
    async restart(broken) {
      await bench.segments.close();
      broken?.(folder);
      bench.segments = made();
    },
    async sweep() {
      await bench.segments.close();
      rmSync(dir, { recursive: true, force: true });
    },
  };
  return bench;
}

/** Finds the batches in the file by bytes from their middle. */
function flipBlock(path: string, block: number): void {
  const db = openSqlite(path, "immutable");
  const row = db.get("SELECT batches FROM block WHERE id = ?", [block]);
  db.close();
  const batches = row![0] as Uint8Array;
  const middle = batches.length >> 1;
  const file = readFileSync(path);
  file[file.indexOf(batches.subarray(middle, middle + 16))] ^= 4;
  writeFileSync(path, file);
}
