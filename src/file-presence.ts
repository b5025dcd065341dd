// Whether a file or folder is there. existsSync() says no at every error, also that of a failing device: so it must not
// decide that something is made anew, overwritten or left unprotected.

import { readFileSync, statSync } from "node:fs";
import { Fault } from "./errors.ts";

/** Throws Fault storage_failed where the file system does not tell. */
export function isThere(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (cause) {
    throwUnlessAbsent(`tell whether ${path} is there`, cause);
    return false;
  }
}

/** The text of a file on which nothing depends; null also where it cannot be read. */
export function readHint(file: string): string | null {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return null;
  }
}

/** For what the file system threw at `action` ("read FILE"): returns if it says that there is no such file, else throws Fault
 *  storage_failed. */
export function throwUnlessAbsent(action: string, cause: unknown): void {
  const { code, message } = cause as NodeJS.ErrnoException;
  if (code === "ENOENT" || code === "ENOTDIR") return;
  throw new Fault("storage_failed", `Cannot ${action}: ${message}`, { cause });
}
