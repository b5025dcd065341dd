// Segments that were missing when a loss was accepted. New records have taken their places in the logs: put back, they would hide those.
//
//   salvage      absentSegments() --> a new catalogue: noteAbsent() --> the journal is rewritten --> noteAbsent(), all given up
//   put back     segments/0000000123-0.db --> segments/0000000123-0.db.given-up, which nobody reads
//
// Promise: no such file is deleted, and none that the catalogue has entered is touched. They are told by their names, and only the
// catalogue has those. Left to others: giving no new segment such a name (Catalogue.lastJob()).

import { renameSync } from "node:fs";
import { join } from "node:path";
import { openCatalogue, type Catalogue } from "./catalogue.ts";
import { syncFolder } from "./file-sync.ts";
import { LibsqlFiles } from "./segment-folder.ts";

interface AbsentSegments {
  /** That the catalogue knows or has missed, and the folder of segments lacks. */
  readonly names: readonly string[];
  /** Those of them without which the journal has gone on. The others are still welcome. */
  readonly givenUp: readonly string[];
}

/** Throws as the file system does. */
export function absentSegments(folder: string, catalogue: Catalogue): AbsentSegments {
  const found = new Set(new LibsqlFiles(folder).list());
  const names = catalogue.names().filter((name) => !found.has(name));
  return { names, givenUp: catalogue.givenUp() };
}

/** Throws storage_full, storage_failed or overloaded. */
export function noteAbsent(cataloguePath: string, { names, givenUp }: AbsentSegments): void {
  if (names.length === 0) return;
  const catalogue = openCatalogue(cataloguePath);
  try {
    catalogue.miss(names);
    catalogue.giveUp(givenUp);
  } finally {
    catalogue.close();
  }
}

/** Before the folder of segments is read. Answers the new paths of those that were put back. Throws as the file system does. */
export function setAsideGivenUp(folder: string, catalogue: Catalogue): string[] {
  const givenUp = new Set(catalogue.givenUp());
  if (givenUp.size === 0) return [];
  const back = new LibsqlFiles(folder).list().filter((name) => givenUp.has(name));
  const paths = back.map((name) => join(folder, `${name}.db`));
  for (const path of paths) renameSync(path, `${path}.given-up`);
  if (paths.length > 0) syncFolder(folder);
  return paths.map((path) => `${path}.given-up`);
}
