// A copy of the metadata outside the journal, for `start --accept-loss` alone. A node without peers writes it before each
// cut of the metadata log: the journal's own saved state then lies in the newest flat file and nowhere else.
//
//   | CRC-32C of the rest u32 | msgpackr [log start, the state that leads up to it] |
//
// Promise: a copy is whole, or it is not used. Cost: one synced file for 1,000 changes of metadata.

import { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pack } from "msgpackr/pack";
import { unpack } from "msgpackr/unpack";
import { crc32c } from "../bytes/crc32c.ts";
import type { LogStart } from "../journal/journal.ts";
import { writeWhole } from "./data-folder.ts";

const copyFile = (dir: string): string => join(dir, "metadata-copy");

/** Durable when it returns. Throws as the disk does. */
export function writeMetadataCopy(dir: string, start: LogStart, state: Uint8Array): void {
  const bytes = Buffer.concat([new Uint8Array(4), pack([start, state])]);
  bytes.writeUInt32BE(crc32c(bytes.subarray(4)));
  writeWhole(dir, copyFile(dir), bytes);
}

/** Null: missing, unreadable or damaged. */
export function readMetadataCopy(
  dir: string,
): { readonly start: LogStart; readonly state: Uint8Array } | null {
  try {
    const bytes = readFileSync(copyFile(dir));
    if (bytes.readUInt32BE() !== crc32c(bytes.subarray(4))) return null;
    const [start, state] = unpack(bytes.subarray(4)) as [LogStart, Uint8Array];
    return { start, state };
  } catch {
    return null;
  }
}
