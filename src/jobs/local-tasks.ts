// The tasks that are placed on this node, and what any node may ask about them.
//
// Promise: a state folder goes when its job is gone and its task has ended, also if the node was down meanwhile.

import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Fault } from "../errors.ts";
import type { World } from "../world.ts";
import type { JobSpec, TaskName } from "./job.ts";
import type { JobTable } from "./job-table.ts";
import type { Launcher } from "./launcher.ts";
import { copyFolder, incoming, readPiece, type Piece, type PieceWanted } from "./state-transfer.ts";
import { Supervisor } from "./supervisor.ts";

export interface LocalTasksParts {
  readonly world: World;
  readonly launcher: Launcher;
  readonly nodeId: number;
  /** For state folders; null: a temporary one. */
  readonly dir: string | null;
  readonly current: () => Promise<JobTable>;
  /** Asks a former owner to let go. Never rejects. */
  readonly release: (task: TaskName, from: number) => Promise<void>;
  /** Asks a former owner for a piece of its state folder. */
  readonly askPiece: (task: TaskName, from: number, wanted: PieceWanted | null) => Promise<Piece>;
  readonly warn: (message: string, more: Readonly<Record<string, unknown>>) => void;
}

export class LocalTasks {
  readonly #parts: LocalTasksParts;
  /** By the name of the state folder, so that a job that is made anew does not inherit anything. */
  readonly #tasks = new Map<string, Supervisor>();
  #dir: string | null;
  #table: JobTable | null = null;
  #isClosed = false;

  constructor(parts: LocalTasksParts) {
    this.#parts = parts;
    this.#dir = parts.dir;
  }

  /** Starts and stops what the table says. */
  follow(table: JobTable): void {
    if (this.#isClosed) return;
    this.#table = table;
    const wanted = new Map<string, JobSpec>();
    for (const spec of table.specs.values()) {
      for (const [task, { nodeId, from }] of table.placesOf(spec).slice(0, spec.tasks).entries()) {
        if (nodeId !== this.#parts.nodeId) continue;
        const folder = folderOf(spec, task);
        wanted.set(folder, spec);
        if (!this.#tasks.has(folder)) this.#tasks.set(folder, this.#supervise(spec, task, from));
      }
    }
    for (const [folder, supervisor] of this.#tasks) supervisor.want(wanted.get(folder) ?? null);
    this.#removeFolders();
  }

  /** Of the whole cluster, as far as this node has heard. */
  get specs(): readonly JobSpec[] {
    return [...(this.#table?.specs.values() ?? [])];
  }

  find(spec: Pick<JobSpec, "kind" | "firstRevision">, task: number): Supervisor | undefined {
    return this.#tasks.get(folderOf(spec, task));
  }

  /** Throws the Fault task_unavailable. */
  get(spec: JobSpec, task: number): Supervisor {
    const found = this.find(spec, task);
    if (found !== undefined) return found;
    throw new Fault("task_unavailable", `Task ${task} of ${spec.name} is moving to another node`);
  }

  /** For the task's next node. Throws the Fault task_unavailable while it is placed here. */
  readPiece(spec: JobSpec, task: number, wanted: PieceWanted | null): Promise<Piece> {
    if (this.#dir === null || this.find(spec, task) !== undefined)
      throw new Fault("task_unavailable", "The task's state is not at rest here");
    return readPiece(join(this.#dir, folderOf(spec, task)), wanted);
  }

  /** Settles when all have ended. Their folders stay, unless they are temporary. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const supervisor of this.#tasks.values()) supervisor.want(null);
    await Promise.all(Array.from(this.#tasks.values(), ({ done }) => done));
    if (this.#parts.dir === null && this.#dir !== null) remove(this.#dir);
  }

  #supervise(spec: JobSpec, task: number, from: number | null): Supervisor {
    const { world, launcher, nodeId, current, warn } = this.#parts;
    const name = { kind: spec.kind, name: spec.name, task };
    const folder = folderOf(spec, task);
    this.#dir ??= mkdtempSync(join(tmpdir(), "rivulet-jobs-"));
    const parts = {
      world,
      launcher,
      index: task,
      stateFolder: join(this.#dir, folder),
      released: async () => (from === null ? undefined : await this.#takeOver(spec, name, from)),
      owns: async ({ revision }: JobSpec) => (await current()).owns({ ...name, revision }, nodeId),
      failed: (trace: string) => warn("A task has failed", { ...name, trace }),
      gone: () => {
        this.#tasks.delete(folder);
        this.#removeFolders();
      },
    };
    return new Supervisor(parts, spec);
  }

  /** Never rejects. */
  async #takeOver(spec: JobSpec, task: TaskName, from: number): Promise<void> {
    const { release, askPiece, nodeId } = this.#parts;
    await release(task, from);
    const ask = (wanted: PieceWanted | null): Promise<Piece> => {
      const isWanted =
        !this.#isClosed && this.#table?.placesOf(task).at(task.task)?.nodeId === nodeId;
      return isWanted ? askPiece(task, from, wanted) : Promise.reject(new Error("It has left"));
    };
    // Without the copy, the task rebuilds its state from the log.
    await copyFolder(join(this.#dir!, folderOf(spec, task.task)), ask).catch(() => undefined);
  }

  #removeFolders(): void {
    if (this.#isClosed || this.#dir === null || this.#table === null) return;
    const jobs = new Set(this.#table.specs.values().map((spec) => folderOf(spec, "")));
    try {
      for (const folder of existsSync(this.#dir) ? readdirSync(this.#dir) : []) {
        if (!jobs.has(folder.replace(/\d+$/, "")) && !this.#tasks.has(folder.replace(incoming, "")))
          remove(join(this.#dir, folder));
      }
    } catch (fault) {
      this.#parts.warn("Cannot remove the state of a deleted job", { fault });
    }
  }
}

/** Without the job's name, which may hold anything. */
const folderOf = (
  { kind, firstRevision }: Pick<JobSpec, "kind" | "firstRevision">,
  task: number | "",
): string => `${kind}-${firstRevision}-${task}`;

const remove = (folder: string): void => rmSync(folder, { recursive: true, force: true });
