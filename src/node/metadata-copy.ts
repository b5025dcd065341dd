// A copy of the metadata outside the journal, for a start that finds the saved state damaged (consensus/applier.ts) or lost
// (accept-loss.ts). The only voter writes it before each cut of the metadata log, behind which that state is all there is.
//
//   | CRC-32C of the rest u32 | msgpackr [log start, the state that leads up to it] |
//
// Promise: a copy is whole, or it is not used. Cost: one synced file for 1,000 changes of metadata.

import { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";
import { pack } from "msgpackr/pack";
import { unpack } from "msgpackr/unpack";
import { crc32c } from "../bytes/crc32c.ts";
import { decodeState } from "../cluster/cluster-snapshot.ts";
import type { MetadataCopy } from "../cluster/damaged-metadata.ts";
import type { CopiedState } from "../consensus/replica.ts";
import { throwUnlessAbsent } from "../file-presence.ts";
import type { LogStart } from "../journal/journal.ts";
import { metadataCopyFile, writeWhole } from "./data-folder.ts";

/** `clusterId` null: the node does not know it, and takes any cluster's copy. */
export function metadataCopyIn(dir: string, clusterId: string | null): MetadataCopy {
  return { write: (copy) => write(dir, copy), read: () => read(dir, clusterId) };
}

/** Durable when it returns. Throws as the disk does. */
function write(dir: string, { start, state }: CopiedState): void {
  const bytes = Buffer.concat([new Uint8Array(4), pack([start, state])]);
  bytes.writeUInt32BE(crc32c(bytes.subarray(4)));
  writeWhole(dir, metadataCopyFile(dir), bytes);
}

/** Null: missing, damaged, or another cluster's. Throws Fault storage_failed where it cannot be read: the device may come back, and
 *  what a start gives up without the copy does not. */
function read(dir: string, clusterId: string | null): CopiedState | null {
  try {
    return parse(readFileSync(metadataCopyFile(dir)), clusterId);
  } catch (error) {
    throwUnlessAbsent(`read ${metadataCopyFile(dir)}`, error);
    return null;
  }
}

function parse(bytes: Buffer, clusterId: string | null): CopiedState | null {
  try {
    if (bytes.readUInt32BE() !== crc32c(bytes.subarray(4))) return null;
    const [start, state] = unpack(bytes.subarray(4)) as [LogStart, Uint8Array];
    const isOwn = decodeState(state).clusterId === clusterId;
    return isOwn || clusterId === null ? { start, state } : null;
  } catch {
    return null;
  }
}
