// DIR/set-aside/<topic id>-<partition>/<offset>.log: records that this node alone still has, and that its cluster went
// on without (consensus/damage-reports.ts). Kafka's own batches, back to back, so that Kafka's tools read them.
//
// Promise: on the disk when it resolves; nothing here is ever used again, replaced or deleted by a node: that is for a person.

import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { KeepBatches } from "../consensus/keep-records.ts";
import { isThere } from "../file-presence.ts";
import { syncFolder } from "../journal/file-sync.ts";
import { writeWhole } from "./data-folder.ts";
import type { Log } from "./logs.ts";

const offsetDigits = 20;

export function setAsideIn(dir: string): KeepBatches {
  return ({ logId, offset }, batches) => {
    const all = join(dir, "set-aside");
    const folder = join(all, logId.replace("/", "-"));
    mkdirSync(folder, { recursive: true });
    const bytes = Buffer.concat(batches);
    const stem = join(folder, String(offset).padStart(offsetDigits, "0"));
    let file = `${stem}.log`;
    // A log that was restored gives the same offsets to other records.
    for (let n = 2; isThere(file) && !readFileSync(file).equals(bytes); n += 1)
      file = `${stem}.take${n}.log`;
    writeWhole(folder, file, bytes);
    for (const parent of [all, dir]) syncFolder(parent);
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
