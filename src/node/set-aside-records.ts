// The records that a cluster went on without, for `rivulet consume --file`.
//
//   set-aside/<time>/                              all that a node had before it began anew (node/former-data.ts)
//   set-aside/<topic id>-<partition>/<offset>.log  the end of one log (node/set-aside.ts)
//   set-aside/unconfirmed/<name>.log               likewise, not known to be committed (node/unconfirmed-records.ts)
//
// Every stored record is shown: nothing here says for certain which were acknowledged, or whose transaction committed.

import { readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { RecordJson } from "../../edge/client/read-record.ts";
import { recordText } from "../../edge/server/record-text.ts";
import { createSlabPool } from "../bytes/slab-pool.ts";
import { holesIn, lostOffsets, type OffsetRange } from "../cluster/holes.ts";
import { placeOf } from "../cluster/initial-members.ts";
import { pageAt } from "../consensus/keep-records.ts";
import { Fault, granted } from "../errors.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import { damageAt } from "../journal/lost-entries.ts";
import { openJournal } from "../journal/open-journal.ts";
import { closeStore } from "../journal/store.ts";
import { hasJournal } from "./former-data.ts";
import { openStorage } from "./storage.ts";
import { topicNames } from "./topic-names.ts";
import { eachBatch } from "../records/batch-layout.ts";
import { openInspected } from "../records/record-iterator.ts";
import { systemWorld as world } from "../world.ts";

export interface Wanted {
  /** Its name or its id. A .log file has one topic, which is not checked. */
  readonly topic: string;
  /** null: all. */
  readonly partition: number | null;
  /** The least offset, and the least timestamp (ms). */
  readonly offset: number;
  readonly since: number;
  /** A folder that has lost its newest flat file is rewritten from what is left. */
  readonly acceptLoss?: boolean;
  /** Hears of a journal's records that were passed over: it is often set aside for its damage. */
  readonly onDamage: (partition: number, lost: OffsetRange) => void;
}

/** Partition after partition. Throws Fault: invalid_request, and where a .log file is damaged or a journal does not open. */
export async function* setAsideRecords(given: string, wanted: Wanted): AsyncGenerator<RecordJson> {
  const path = resolve(given);
  const files = logFilesAt(path);
  if (files.length > 0) {
    const named = /-(\d+)_\d+\.log$/.exec(files[0]) ?? /-(\d+)$/.exec(dirname(files[0]));
    const partition = Number(named?.[1] ?? 0);
    if ((wanted.partition ?? partition) === partition)
      for (const file of files) yield* recordsIn(readFileSync(file), partition, wanted);
    return;
  }
  // Opening a journal writes a frame, which must not happen to a member behind its peers' backs.
  if (basename(dirname(path)) !== "set-aside" || !hasJournal(path))
    throw new Fault(
      "invalid_request",
      `--file must be DIR/set-aside/TIME, or a .log file under set-aside, got ${given}. To read a stopped node's folder, put a copy of it at DIR/set-aside/old`,
    );
  const slabs = createSlabPool();
  const opened = await openStorage({ dir: path }, slabs, world);
  if ("heldBy" in opened) throw new Fault("invalid_request", `Another process is reading ${given}`);
  let journal: Journal | null = null;
  try {
    if (wanted.acceptLoss === true)
      await (await import("./accept-loss.ts")).salvageForReading({ ...opened, dir: path }, world);
    journal = await openJournal({ world, store: opened.store, slabs });
    for (const log of logsOf(journal, topicNames(path), wanted))
      yield* recordsOf(journal, log, wanted);
  } finally {
    await (journal?.close() ?? closeStore(opened.store));
    opened.lock?.release();
  }
}

/** The .log file that `path` is, or those of one log's folder, by offset. */
function logFilesAt(path: string): readonly string[] {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return [];
  if (!found.isDirectory()) return path.endsWith(".log") ? [path] : [];
  const names = readdirSync(path).filter((name) => /^\d{20}(\.take\d+)?\.log$/.test(name));
  return names.toSorted().map((name) => join(path, name));
}

function logsOf(
  journal: Journal,
  names: ReadonlyMap<string, string>,
  wanted: Wanted,
): readonly ReplicaState[] {
  const held = [...journal.replicas()].flatMap((log) => {
    const place = placeOf(log.logId);
    return place === null ? [] : { ...place, log, name: names.get(place.topicId) ?? place.topicId };
  });
  const own = held.filter(({ name, topicId }) => [name, topicId].includes(wanted.topic));
  if (own.length === 0)
    throw new Fault(
      "invalid_request",
      `Nothing of ${wanted.topic} is there. Its topics: ${[...new Set(held.map(({ name }) => name))].join(", ")}`,
    );
  return own
    .filter(({ partition }) => (wanted.partition ?? partition) === partition)
    .sort((a, b) => a.partition - b.partition)
    .map(({ log }) => log);
}

async function* recordsOf(journal: Journal, log: ReplicaState, wanted: Wanted) {
  const { partition } = placeOf(log.logId)!;
  const endIndex = log.lastIndex + 1;
  let index: number = log.logStart.index;
  try {
    for (; index < endIndex; index += 1) {
      const page = await pageAt(journal, log, { index, endIndex });
      try {
        for (const { batch } of page?.entries ?? [])
          if (batch !== null) yield* recordsIn(batch.bytes, partition, wanted);
        index = page?.entries.at(-1)?.index ?? damageAt(log, index)?.lastIndex ?? index;
      } finally {
        page?.release();
      }
    }
  } finally {
    // Also for a reader that has enough before the end.
    for (const lost of lostOffsets(holesIn(log).filter((hole) => hole.index <= index)))
      if (lost.endOffset > wanted.offset) wanted.onDamage(partition, lost);
  }
}

function* recordsIn(
  batches: Uint8Array,
  partition: number,
  { topic, offset, since }: Wanted,
): Generator<RecordJson> {
  for (const header of eachBatch(batches)) {
    const cursor = granted(openInspected(batches, granted(header), { fromOffset: offset }));
    while (!cursor.batch.control && cursor.next())
      if (cursor.timestamp >= since)
        yield JSON.parse(recordText(cursor, { topic, partition }, "auto")) as RecordJson;
  }
}
