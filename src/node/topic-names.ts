// Names of a stopped node's topics by their ids, from its read model: for messages about damage.
//
// Promise: nothing in the folder is changed (a copy is opened); a damaged or missing read model gives no names.

import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isThere } from "../file-presence.ts";
import { errnoOf, storageFault } from "../journal/disk.ts";
import { asBytes, asNumbers, textOf } from "../journal/segment-file.ts";
import { openSqlite } from "../journal/sqlite.ts";
import { readModelFile } from "./data-folder.ts";

export interface StoredTopic {
  readonly topicId: string;
  readonly name: string;
  readonly partitions: number;
}

export function topicNames(dir: string): ReadonlyMap<string, string> {
  try {
    return new Map(storedTopics(dir).map(({ topicId, name }) => [topicId, name]));
  } catch {
    return new Map();
  }
}

/** Throws a Fault where the file system fails: a salvage must not take that for a node without topics. */
export function storedTopics(dir: string): readonly StoredTopic[] {
  const copy = mkdtempSync(join(tmpdir(), "rivulet-names-"));
  try {
    const file = join(copy, "state.db");
    for (const suffix of ["", "-wal"])
      if (isThere(readModelFile(dir) + suffix))
        copyFileSync(readModelFile(dir) + suffix, file + suffix);
    return isThere(file) ? read(file) : [];
  } catch (error) {
    if ((errnoOf(error) ?? "ENOENT") === "ENOENT") return [];
    throw storageFault(`copy ${readModelFile(dir)}`, error);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

function read(file: string): readonly StoredTopic[] {
  const connection = openSqlite(file, "rw");
  try {
    const columns = `${asBytes("topic_id, name")}, ${asNumbers("partition_count")}`;
    const rows = connection.all(`SELECT ${columns} FROM topics`);
    return rows.map(([id, name, count]) => ({
      topicId: textOf(id),
      name: textOf(name),
      partitions: Number(count),
    }));
  } finally {
    connection.close();
  }
}
