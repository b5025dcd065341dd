// DIR/set-aside/<topic id>-<partition>/<offset>.log: records that this node alone still has, and that its cluster went
// on without (consensus/damage-reports.ts). Kafka's own batches, back to back, so that Kafka's tools read them.
//
// Promise: on the disk when it resolves; nothing here is ever used again, replaced or deleted by a node: that is for a person.

import { mkdirSync, readFileSync, statfsSync } from "node:fs";
import { join } from "node:path";
import type { LossOutlet } from "../cluster/stranded-records.ts";
import type { KeepBatches } from "../consensus/keep-records.ts";
import { Fault } from "../errors.ts";
import { isThere } from "../file-presence.ts";
import { syncFolder } from "../journal/file-sync.ts";
import { limits } from "../limits.ts";
import { writeWhole } from "./data-folder.ts";
import type { Log } from "./logs.ts";

const offsetDigits = 20;
/** What the node's other partitions need to take records: the journal's mark, and one file more. */
export const spareBytes = 4 * limits.fileBytesMax;

export const lossOutlet = (dir: string | null, log: Log): LossOutlet => ({
  keep: dir === null ? undefined : setAsideIn(dir, spareBytes),
  say: (words, logId) => log.write("warn", words, { log: logId }),
});

/** Throws storage_full where less than `freeBytesMin` would stay free. */
export function setAsideIn(dir: string, freeBytesMin = 0): KeepBatches {
  return ({ logId, offset }, batches) => {
    const all = join(dir, "set-aside");
    const folder = join(all, logId.replace("/", "-"));
    const bytes = Buffer.concat(batches);
    const stem = join(folder, String(offset).padStart(offsetDigits, "0"));
    let file = `${stem}.log`;
    // A log that was restored gives the same offsets to other records.
    for (let n = 2; isThere(file) && !readFileSync(file).equals(bytes); n += 1)
      file = `${stem}.take${n}.log`;
    // A start that came in between begins again, and needs no room for what it finds.
    if (!isThere(file)) {
      checkRoom(dir, bytes.length + freeBytesMin);
      mkdirSync(folder, { recursive: true });
      writeWhole(folder, file, bytes);
    }
    for (const parent of [folder, all, dir]) syncFolder(parent);
    return Promise.resolve(folder);
  };
}

/** For a recovery (cluster/holes.ts), whose answer does not tell of it. */
export function setAsideAloud(dir: string, log: Log): KeepBatches {
  return async (of, batches) => {
    const place = await setAsideIn(dir)(of, batches);
    const words = `Records that the best copy of a partition has lost, and could not take from here, are kept in ${place}`;
    log.write("warn", words, { log: of.logId, offset: of.offset });
    return place;
  };
}

/** Throws storage_full where less is free. */
export function checkRoom(dir: string, wantedBytes: number): void {
  const { bavail, bsize } = statfsSync(dir);
  if (bavail * bsize >= wantedBytes) return;
  const detail = `Cannot set records aside: ${bavail * bsize} bytes are free on the disk, wanted ${wantedBytes}`;
  throw new Fault("storage_full", detail);
}
