// Names of a stopped node's topics by their ids, from its read model: for messages about damage.
//
// Promise: nothing in the folder is changed (a copy is opened); a damaged or missing read model gives no names.

import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { throwUnlessAbsent } from "../file-presence.ts";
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
    if (!copyIfThere(readModelFile(dir), file)) return [];
    copyIfThere(`${readModelFile(dir)}-wal`, `${file}-wal`);
    return readUnlessDamaged(file);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

function copyIfThere(from: string, to: string): boolean {
  try {
    copyFileSync(from, to);
    return true;
  } catch (error) {
    throwUnlessAbsent(`copy ${from}`, error);
    return false;
  }
}

function readUnlessDamaged(file: string): readonly StoredTopic[] {
  try {
    return read(file);
  } catch {
    return [];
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
