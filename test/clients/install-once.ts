// Somebody else's package is installed into its folder once, also when test files that run side by side ask together.

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { lockFolder } from "../../src/journal/folder-lock.ts";

interface Failure {
  readonly why: string;
}

export const isInstalled = (folder: string): boolean => existsSync(join(folder, "installed"));

/** Makes the folder and runs `install`, unless that has succeeded before; blocks while another process does. null: it is there. */
export function installOnce(folder: string, install: () => Failure | null): Failure | null {
  for (; !isInstalled(folder); Bun.sleepSync(50 + Math.random() * 50)) {
    const locked = lockFolder(folder);
    if (!("lock" in locked)) continue;
    try {
      const failure = isInstalled(folder) ? null : install();
      if (failure === null) writeFileSync(join(folder, "installed"), "");
      return failure;
    } finally {
      locked.lock.release();
    }
  }
  return null;
}
