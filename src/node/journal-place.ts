// journal/ or journal/segments/ as a mount point or a symbolic link of its own.
//
// A node that joins anew renames journal/. A link goes along, and the next journal begins on the data folder's disk. A mount at
// segments/ goes along too, and after the next boot its old files hide the new ones. One at journal/ cannot be renamed.
// Promise: no new folder begins so; one that was in use starts as before, and is warned. Left to others: renaming (former-data.ts).

import { lstatSync, readdirSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { Fault } from "../errors.ts";
import { isThere } from "../file-presence.ts";
import { errnoOf, segmentsName } from "../journal/disk.ts";
import { identityFile, journalFolder } from "./data-folder.ts";
import type { Log } from "./logs.ts";

const advice = "Mount or link the data folder as a whole";
/** All that a new volume has. */
const emptyNames = new Set(["lost+found", segmentsName]);

/** Before a start changes anything. Throws Fault invalid_config for a new folder, storage_failed for a link to nothing. */
export function checkJournalPlace(dir: string, log: Log): void {
  for (const folder of foldersOf(dir)) {
    if (!isLink(folder) && !isMountPoint(folder)) continue;
    const found = `${folder} is a ${isLink(folder) ? "symbolic link" : "mount point"}`;
    if (!isThere(folder))
      throw new Fault(
        "storage_failed",
        `Cannot use ${dir}: ${found} to nothing. Is its disk mounted?`,
      );
    if (isNew(dir))
      throw new Fault("invalid_config", `Cannot begin in ${dir}: ${found}. ${advice}`);
    log.write("warn", `${found}: a node that has to join anew cannot go on there. ${advice}`);
  }
}

/** Throws where the journal must not be renamed. */
export function checkMovable(dir: string): void {
  const mounted = foldersOf(dir).find(isMountPoint);
  if (mounted === undefined) return;
  const detail = `Cannot set the journal aside: ${mounted} is a mount point. Unmount it for good, keep what it holds, and start again. ${advice}`;
  throw new Fault("storage_failed", detail);
}

function foldersOf(dir: string): string[] {
  return [journalFolder(dir), join(journalFolder(dir), segmentsName)];
}

function isNew(dir: string): boolean {
  if (isThere(identityFile(dir))) return false;
  const names = foldersOf(dir).flatMap((folder) => (isThere(folder) ? readdirSync(folder) : []));
  return names.every((name) => emptyNames.has(name));
}

/** False also where the disk does not tell: what uses the folder will say why. */
function isLink(path: string): boolean {
  try {
    return lstatSync(path).isSymbolicLink();
  } catch {
    return false;
  }
}

/** Linux compares the mounts before it looks for the file, which is not there. Numbers of devices would miss a bind mount, and
 *  take a subvolume for one. False on other systems. */
function isMountPoint(folder: string): boolean {
  try {
    renameSync(join(folder, "no such file"), join(dirname(folder), "no such file"));
    return false;
  } catch (error) {
    return errnoOf(error) === "EXDEV" && !isLink(folder);
  }
}
