// Segments for the simulator: the real SegmentStore, keeper and reading over files that are arrays, and a catalogue that is a libSQL
// database in memory.
//
// Promise: what the simulator breaks is broken so: a lost file is gone, a flipped bit fails its sum, a torn file lacks its head
// and what came last. crash() gives what a start would see. Left to others: when to break what.

import { Fault } from "../../src/errors.ts";
import { openSqlite, type Connection } from "../../src/journal/sqlite.ts";
import { Catalogue, catalogueOf } from "../../src/journal/catalogue.ts";
import type { FlatFile } from "../../src/journal/flat-file.ts";
import { MemoryFiles } from "./memory-files.ts";
import { SegmentKeeper, type JobKind } from "../../src/journal/segment-keeper.ts";
import { SegmentReading } from "../../src/journal/segment-reading.ts";
import { SegmentStore, type LivingLog, type SegmentsFound } from "../../src/journal/segments.ts";
import { localPort, type Port } from "../../src/journal/worker-port.ts";

export type SegmentVerb = "open" | "write" | "merge" | "read" | "drop";

export interface SimulatedSegmentsOptions {
  /** The flat files of the same node. */
  readonly openFlat: (name: string) => FlatFile;
  /** As KeeperParts.onSeal. */
  readonly onSeal?: (name: string) => void;
  /** What lay in the folder. */
  readonly files?: MemoryFiles;
  /** Few make merges frequent, as long lives do. */
  readonly filesPerMerge?: number;
  /** Waits before each step of a call: turns of the event loop, or virtual time. */
  readonly delay?: (verb: SegmentVerb) => Promise<void>;
}

/** The calls and jobs that take time and can fail. */
const verbOf: Readonly<Record<string, SegmentVerb | undefined>> = {
  open: "open",
  write: "write",
  adopt: "write",
  merge: "merge",
  clean: "merge",
  drop: "drop",
  read: "read",
  part: "read",
  find: "read",
  spans: "read",
};

export class SimulatedSegments extends SegmentStore {
  readonly files: MemoryFiles;
  readonly #options: SimulatedSegmentsOptions;
  /** From one opening to the next: what an owner that is gone had begun never goes on. */
  #life: ReturnType<typeof lifeOver> | null = null;
  readonly #faults: {
    readonly verb: SegmentVerb;
    readonly code: "storage_full" | "storage_failed";
  }[] = [];
  #ended = false;

  constructor(options: SimulatedSegmentsOptions) {
    super({
      keeper: () => this.#port(this.#begun().keeper),
      reader: () => this.#port(this.#begun().reading),
    });
    this.#options = options;
    this.files = options.files ?? new MemoryFiles();
  }

  /** The next call of this verb rejects, after what it did so far was undone. */
  failNext(verb: SegmentVerb, code: "storage_full" | "storage_failed"): void {
    this.#faults.push({ verb, code });
  }

  /** Ends these segments, whose calls never settle, and gives the files as a start would find them. */
  crash(): MemoryFiles {
    this.#ended = true;
    this.#endLife();
    return this.files;
  }

  /** May be called again when its owner has closed it or was killed: the files are what they were. */
  override open(logs: readonly LivingLog[]): Promise<SegmentsFound> {
    void this.close();
    this.#endLife();
    return super.open(logs);
  }

  #begun(): ReturnType<typeof lifeOver> {
    return (this.#life ??= lifeOver(this.files, this.#options));
  }

  #endLife(): void {
    if (this.#life !== null) spareDatabases.push(this.#life.db);
    this.#life = null;
  }

  #port<V extends object>(verbs: V): Port<V> {
    const [port, life] = [localPort(verbs), this.#life];
    const call: Port<V>["call"] = async (name, ...args) => {
      const kind = name === "step" ? (args[0] as JobKind) : null;
      const verb = verbOf[kind ?? name];
      if (verb !== undefined) await this.#options.delay?.(verb);
      if (this.#ended || life !== this.#life) await new Promise(() => undefined);
      const next = this.#faults.findIndex((fault) => fault.verb === verb);
      if (next < 0) return port.call(name, ...args);
      const [{ code }] = this.#faults.splice(next, 1);
      throw new Fault(code, `Cannot ${verb} segments: the simulated disk says so`);
    };
    return { ...port, call };
  }
}

/** Of lives that have ended. A new schema and new statements cost more than all the rest of a start. */
const spareDatabases: Connection[] = [];

function lifeOver(files: MemoryFiles, options: SimulatedSegmentsOptions) {
  const spare = spareDatabases.pop();
  const db = spare ?? openSqlite(":memory:", "rw");
  const catalogue = spare === undefined ? catalogueOf(db) : emptied(db);
  const keeper = new SegmentKeeper({ ...options, files, catalogue });
  return { db, keeper, reading: new SegmentReading(files, catalogue) };
}

function emptied(db: Connection): Catalogue {
  for (const [table] of db.all("SELECT name FROM sqlite_schema WHERE type = 'table'"))
    db.run(`DELETE FROM ${String(table)}`, []);
  return new Catalogue(db);
}
