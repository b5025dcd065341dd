// Where the program's own files lie that are not imported: entries of Workers, the migrations, the console.
//
//   from sources   src/program-files.ts     src/journal/write-worker.ts     drizzle/
//   as a bundle    dist/node/command.js     dist/node/write-worker.js       drizzle/      (launcher/bundle.ts)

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

const bundled = import.meta.url.endsWith(".js");

export const workerUrl = (name: WorkerName): URL =>
  new URL(bundled ? `./${name}.js` : workerFiles[name], import.meta.url);

/** `path`: from the package's root. */
export const packageUrl = (path: string): URL =>
  new URL(`${bundled ? "../.." : ".."}/${path}`, import.meta.url);

/** `path`: below drizzle/, such as "segment/0000_init.sql". */
export const migrationUrl = (path: string): URL => packageUrl(`drizzle/${path}`);
