// program-files.ts as the executable has it (edge/deploy/executable.ts puts this in its place): every file lies in the
// executable, which Bun shows as a folder.

import { plugin } from "bun";
import process from "node:process";
import { pathToFileURL } from "node:url";
import type * as Files from "../program-files.ts";

/** Set by the build: the entries of Workers by name, from the root. */
declare const embeddedEntries: Readonly<Record<Files.WorkerName, string>>;

/** Bun embeds a file or a folder by its last name. */
export const packageUrl: typeof Files.packageUrl = (path) =>
  new URL(`file:///$bunfs/root/${path.replace(/^dist\//, "")}`);

export const workerUrl: typeof Files.workerUrl = (name) => packageUrl(embeddedEntries[name]);

export const migrationUrl: typeof Files.migrationUrl = (path) => packageUrl(`drizzle/${path}`);

/** The first argument of a child process; executable.ts knows it. */
export const childFlag = "--as-child";

/** An upgrade replaces the file while the node runs, and a child must be of its parent's version. */
const runningFile = process.platform === "linux" ? "/proc/self/exe" : process.execPath;

export const childCommand: typeof Files.childCommand = (name, args) => [
  runningFile,
  [childFlag, name, ...args],
];

export const ownCommand: typeof Files.ownCommand = (args) => [process.execPath, args];

export const requireLate: typeof Files.requireLate = (name): unknown =>
  name === "snappy" ? require("snappy") : require("lz4-napi");

export const importBinlogEvents: typeof Files.importBinlogEvents = () => import("@vlasky/zongji");

/** No package of Rivulet is installed beside an executable: a plugin gets these from it. */
const ownModules = {
  "rivulet/client": () => import("../../edge/client/client.ts"),
  "rivulet/connect": () => import("../connect/index.ts"),
  "rivulet/sql": () => import("../sql/index.ts"),
  "rivulet/streams": () => import("../streams/index.ts"),
};
let areOffered = false;

export const importPlugin: typeof Files.importPlugin = (path) => {
  if (!areOffered) offerOwnModules();
  areOffered = true;
  return import(pathToFileURL(path).href) as Promise<object>;
};

function offerOwnModules(): void {
  plugin({
    name: "rivulet",
    setup(build) {
      for (const [name, load] of Object.entries(ownModules))
        build.module(name, async () => ({ exports: { ...(await load()) }, loader: "object" }));
    },
  });
}
