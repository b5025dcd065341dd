// Whether a file or folder is there. existsSync() says no at every error, also that of a failing device: so it must not
// decide that something is made anew, overwritten or left unprotected.

import { statSync } from "node:fs";
import { Fault } from "./errors.ts";

/** Throws Fault storage_failed where the file system does not tell. */
export function isThere(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return false;
    const detail = `Cannot tell whether ${path} is there: ${String(cause)}`;
    throw new Fault("storage_failed", detail, { cause });
  }
}
