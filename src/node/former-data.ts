// What a node had before it began anew: moved aside, never deleted.
//
//   DIR/set-aside/2026-12-17T18-00-00-000Z/    identity.json, journal/, state.db, metadata-copy as they were
//
// The others have nearly always all of it; what they do not have is only here. Promise: one rename, whatever the size;
// `rivulet verify` reads such a folder like any other. Left to others: when a node begins anew (membership.ts), deleting
// it (a person).

import { copyFileSync, existsSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { Fault } from "../errors.ts";
import { syncFolder } from "../journal/file-sync.ts";
import { identityFile, journalFolder, metadataCopyFile, readModelFile } from "./data-folder.ts";

/** Whether the folder has a journal that may hold something. */
export function hasJournal(dir: string): boolean {
  const folder = journalFolder(dir);
  return existsSync(folder) && readdirSync(folder).length > 0;
}

/** Moves what is there aside. Returns where to; null: there was nothing. Throws Fault storage_failed. */
export function setFormerAside(dir: string, now: number): string | null {
  if (!hasJournal(dir)) return null;
  const kept = join(dir, "set-aside", new Date(now).toISOString().replaceAll(/[:.]/g, "-"));
  try {
    mkdirSync(kept, { recursive: true });
    if (existsSync(identityFile(dir))) copyFileSync(identityFile(dir), identityFile(kept));
    for (const suffix of ["", "-wal", "-shm"])
      if (existsSync(readModelFile(dir) + suffix))
        renameSync(readModelFile(dir) + suffix, readModelFile(kept) + suffix);
    if (existsSync(metadataCopyFile(dir)))
      renameSync(metadataCopyFile(dir), metadataCopyFile(kept));
    renameSync(journalFolder(dir), journalFolder(kept));
    syncFolder(dir);
    return kept;
  } catch (cause) {
    const detail = `Cannot move what ${dir} holds to ${kept}: ${String(cause)}`;
    throw new Fault("storage_failed", detail, { cause });
  }
}
