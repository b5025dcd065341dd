// Where the program's own files lie that are not imported: entries of Workers and child processes, the migrations, the
// console, packages that are loaded late.
//
//   from sources   src/program-files.ts     src/journal/write-worker.ts     drizzle/
//   as a bundle    dist/node/command.js     dist/node/write-worker.js       drizzle/      (launcher/bundle.ts)
//   as one file    launcher/embedded-files.ts takes the place of this module

import { createRequire } from "node:module";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";

/** Entries of Workers and of child processes, from here. */
export const workerFiles = {
  "write-worker": "./journal/write-worker.ts",
  "compactor-worker": "./journal/compactor-worker.ts",
  "segment-reader-worker": "./journal/segment-reader-worker.ts",
  "format-worker": "./registry/format-worker.ts",
  "large-batch-worker": "./partition/large-batch-worker.ts",
  "codec-worker": "./registry/codec-worker.ts",
  "read-model-worker": "./cluster/read-model-worker.ts",
  "job-process": "./jobs/job-process.ts",
  "task-worker": "./jobs/task-worker.ts",
  "pull-process": "./sql/pull/pull-process.ts",
} as const;

export type WorkerName = keyof typeof workerFiles;

/** Those that are started as processes. */
export type ChildName = Extract<WorkerName, `${string}-process`>;

/** A program and its arguments. */
export type CommandLine = readonly [program: string, args: readonly string[]];

const bundled = /\.c?js$/.test(import.meta.url);

export const workerUrl = (name: WorkerName): URL =>
  new URL(bundled ? `./${name}.js` : workerFiles[name], import.meta.url);

/** `path`: from the package's root. */
export const packageUrl = (path: string): URL =>
  new URL(`${bundled ? "../.." : ".."}/${path}`, import.meta.url);

/** `path`: below drizzle/, such as "segment/0000_init.sql". */
export const migrationUrl = (path: string): URL => packageUrl(`drizzle/${path}`);

/** What starts a child process, which finds `args` in process.argv from the third on. */
export function childCommand(name: ChildName, args: readonly string[]): CommandLine {
  const runtime =
    process.versions.bun === undefined
      ? ["run", "-A"]
      : [`--config=${fileURLToPath(packageUrl("bunfig.toml"))}`, "--no-env-file", "--no-install"];
  return [process.execPath, [...runtime, fileURLToPath(workerUrl(name)), ...args]];
}

/** What starts `rivulet ...args` as this process was started. */
export function ownCommand(args: readonly string[]): CommandLine {
  const runtime = process.versions.bun === undefined ? ["run", "-A"] : process.execArgv;
  return [process.execPath, [...runtime, process.argv[1], ...args]];
}

/** A package that is loaded at its first use, by code that cannot await. */
export const requireLate: (name: "snappy" | "lz4-napi") => unknown = createRequire(import.meta.url);

/** A module that its package does not export. */
export function importBinlogEvents(): Promise<unknown> {
  const index = pathToFileURL(createRequire(import.meta.url).resolve("@vlasky/zongji"));
  return import(new URL("lib/binlog_event.js", index).href);
}

/** A module of the operator's, which may import "rivulet/connect" and the like. Rejects with what it throws. */
export const importPlugin = (path: string): Promise<object> =>
  import(pathToFileURL(path).href) as Promise<object>;
