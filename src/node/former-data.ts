// What a node had before it began anew: moved aside, never deleted.
//
//   DIR/set-aside/2026-12-17T18-00-00-000Z/    identity.json, journal/, state.db, metadata-copy as they were
//
// The others have nearly always all of it; what they do not have is only here. Promise: nothing large is copied where files can be linked;
// `rivulet verify` reads such a folder like any other. Left to others: when a node begins anew (membership.ts), deleting
// it (a person).

import { closeSync, copyFileSync, linkSync, mkdirSync } from "node:fs";
import { openSync, readdirSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { Fault } from "../errors.ts";
import { isThere } from "../file-presence.ts";
import { ballastName, segmentsName } from "../journal/disk.ts";
import { makeFolders, syncFile, syncFolder } from "../journal/file-sync.ts";
import { walNumber } from "../journal/wal.ts";
import {
  identityFile,
  journalFolder,
  lossFile,
  metadataCopyFile,
  readModelFile,
} from "./data-folder.ts";
import { checkMovable } from "./journal-place.ts";

/** Whether the folder has a journal that may hold something. Throws where the disk does not tell. */
export function hasJournal(dir: string): boolean {
  const folder = journalFolder(dir);
  return isThere(folder) && readdirSync(folder).length > 0;
}

/** Moves what is there aside. Returns where to; null: there was nothing. Throws Fault storage_failed. */
export function setFormerAside(dir: string, now: number): string | null {
  if (hasJournal(dir)) checkMovable(dir);
  return setAside(dir, now, (kept) => {
    moveDerived(dir, kept);
    renameSync(journalFolder(dir), journalFolder(kept));
    // Else the start would fence the producers of the cluster that it joins.
    if (isThere(lossFile(dir))) renameSync(lossFile(dir), lossFile(kept));
  });
}

/** The same, but the journal stays too, to be salvaged where it is: a start that found none after a crash would keep nothing. */
export const setTwinAside = (dir: string, now: number): string | null =>
  setAside(dir, now, (kept) => {
    makeTwin(journalFolder(dir), journalFolder(kept));
    moveDerived(dir, kept);
  });

function setAside(dir: string, now: number, fill: (kept: string) => void): string | null {
  if (!hasJournal(dir)) return null;
  const kept = join(dir, "set-aside", new Date(now).toISOString().replaceAll(/[:.]/g, "-"));
  try {
    makeFolders(kept);
    if (isThere(identityFile(dir))) copyDurably(identityFile(dir), identityFile(kept));
    fill(kept);
    for (const folder of [kept, dirname(kept)]) syncFolder(folder);
    syncFolder(dir);
    return kept;
  } catch (cause) {
    const detail = `Cannot move what ${dir} holds to ${kept}: ${String(cause)}`;
    throw new Fault("storage_failed", detail, { cause });
  }
}

function moveDerived(dir: string, kept: string): void {
  for (const suffix of ["", "-wal", "-shm"])
    if (isThere(readModelFile(dir) + suffix))
      renameSync(readModelFile(dir) + suffix, readModelFile(kept) + suffix);
  if (isThere(metadataCopyFile(dir))) renameSync(metadataCopyFile(dir), metadataCopyFile(kept));
}

/** Whole or not at all. Files that are never written again are linked where the file system can, and take no room. Other folders than
 *  segments/, which may be a symbolic link, are somebody else's. */
function makeTwin(from: string, to: string): void {
  const twin = `${to}.tmp`;
  mkdirSync(join(twin, segmentsName), { recursive: true });
  for (const folder of [segmentsName, ""].filter((one) => isThere(join(from, one)))) {
    for (const found of readdirSync(join(from, folder), { withFileTypes: true })) {
      const name = join(folder, found.name);
      if (found.isDirectory() || name === segmentsName || name === ballastName) continue;
      const isFinal = folder === segmentsName || walNumber(name) !== null;
      if (!isFinal || !link(join(from, name), join(twin, name)))
        copyDurably(join(from, name), join(twin, name));
    }
    syncFolder(join(twin, folder));
  }
  renameSync(twin, to);
}

function link(from: string, to: string): boolean {
  try {
    linkSync(from, to);
    return true;
  } catch {
    return false;
  }
}

function copyDurably(from: string, to: string): void {
  copyFileSync(from, to);
  const fd = openSync(to, "r+");
  try {
    syncFile(fd);
  } finally {
    closeSync(fd);
  }
}
