// Which objects hold the older records of one partition. It is part of the partition's replicated state.
//
//   log start                    local start         tiered end                high watermark
//       | object | object | object : | object | object |                            |
//                                  | ................ on the replicas' disks ....... |
//
// Promise: pure. The objects follow one another without a gap and reach the local start at least; the log start never falls.
// A replay that lacks entries deletes nothing for that: where evicted records have no object, a placeholder stands (isLost).
// Left to others: what an object holds (tier/object-format.ts), who proposes changes (tier/partition-tiering.ts).

import { unreachable } from "../assert.ts";

/** A run of whole batches in a bucket. */
export interface TierObject {
  /** Its key behind the partition's prefix, without `.log` or `.index`. */
  readonly name: string;
  /** Of the bucket, as --tier names it; "" for the one without a region. */
  readonly region: string;
  readonly firstOffset: number;
  /** Exclusive. */
  readonly nextOffset: number;
  readonly maxTimestamp: number;
  /** Its records were written before this time, whatever their timestamps say. Since level 4. */
  readonly uploadedAt?: number;
  readonly bytes: number;
  readonly indexBytes: number;
  /** CRC-32C of the index, which has those of the blocks: nothing that the store says is believed. */
  readonly indexSum: number;
}

export interface Manifest {
  /** The local start when tiering began. Objects before it belong to a manifest that was lost, and are left alone. */
  readonly originOffset: number;
  /** Records before it are deleted, also where an object still has them. */
  readonly startOffset: number;
  readonly objects: readonly TierObject[];
  /** The last upload that each writer has begun, oldest first. A log that was put back to an older state lacks the later ones. */
  readonly uploads: readonly Upload[];
}

/** Part of an object's name. */
export interface Upload {
  /** Random; one leader in one term. */
  readonly writer: string;
  /** Counts that writer's uploads. */
  readonly serial: number;
}

/** What older ones leave behind goes when the log start passes it. */
const writersKept = 1_000;
const lostPrefix = "lost-";

export type ManifestChange =
  /** Committed before each upload, so that its object is known as this log's, and a deletion during the first is recorded. */
  | { readonly kind: "open"; readonly offset: number; readonly upload: Upload }
  /** `follows`: it is not the first of its manifest. Since level 4. */
  | { readonly kind: "add"; readonly object: TierObject; readonly follows?: boolean }
  /** The same records in another bucket, or a placeholder with a better time. */
  | { readonly kind: "move"; readonly object: TierObject }
  | { readonly kind: "trim"; readonly offset: number }
  | { readonly kind: "clear" };

/** Whole batches, back to back. Shared with other readers: never written to. */
export interface TieredBlock {
  readonly batches: Uint8Array;
  readonly nextOffset: number;
}

/** The first block that ends behind the offset and has a record of that time or a later one; null: none does. Rejects with
 *  tier_unavailable, or storage_damaged. */
export type ReadTier = (
  logId: string,
  manifest: Manifest,
  least: { readonly offset: number; readonly timestamp: number },
) => Promise<TieredBlock | null>;

const changeKinds: readonly unknown[] = ["open", "add", "move", "trim", "clear"];

export const isManifestChange = (value: unknown): value is ManifestChange =>
  changeKinds.includes((value as Partial<ManifestChange> | null | undefined)?.kind);

/** Null is a partition that was never tiered. A change that others have overtaken does nothing. Cost: O(objects). */
export function changeManifest(before: Manifest | null, change: ManifestChange): Manifest | null {
  if (change.kind === "open") return opened(before, change.offset, change.upload);
  if (before === null) return null;
  switch (change.kind) {
    case "add":
      return added(before, change);
    case "move": {
      const { object } = change;
      const objects = before.objects.map((one) =>
        one.firstOffset === object.firstOffset ? object : one,
      );
      return { ...before, objects };
    }
    case "trim":
      return trimmed(before, change.offset);
    case "clear":
      return { ...before, objects: [] };
    default:
      return unreachable(change);
  }
}

/** The local start has moved. Within the objects that only frees the disk; beyond them it deletes all before it. */
export function followLocalStart(manifest: Manifest | null, offset: number): Manifest | null {
  if (manifest === null || offset <= (tieredEnd(manifest) ?? 0)) return manifest;
  return trimmed(manifest, offset);
}

/** The same for a local start that says it deletes nothing. Beyond the objects it shows that the entries which named more are lost,
 *  or that those records were damaged. */
export function followEviction(
  before: Manifest | null,
  { offset, keptFrom, time }: Readonly<Record<"offset" | "keptFrom" | "time", number>>,
): Manifest {
  const empty = { originOffset: keptFrom, startOffset: keptFrom, objects: [], uploads: [] };
  const manifest = before ?? empty;
  const firstOffset = tieredEnd(manifest) ?? Math.max(manifest.startOffset, keptFrom);
  if (offset <= firstOffset) return manifest;
  const place = {
    name: `${lostPrefix}${firstOffset}`,
    region: "",
    firstOffset,
    nextOffset: offset,
  };
  const object = { ...place, maxTimestamp: time, bytes: 0, indexBytes: 0, indexSum: -1 };
  return added(manifest, { object });
}

/** It stands for evicted records that have no object, or none that is known. No bucket has it, and its time is at first that of their eviction. */
export const isLost = ({ name }: TierObject): boolean => name.startsWith(lostPrefix);

/** The offset behind the last object; null: there is none. */
export const tieredEnd = (manifest: Manifest | null): number | null =>
  manifest?.objects.at(-1)?.nextOffset ?? null;

/** The first offset that can be read, from the disk or from a bucket. */
export function logStartWith(manifest: Manifest | null, localStart: number): number {
  if (manifest === null || manifest.objects.length === 0) return localStart;
  return Math.min(manifest.startOffset, localStart);
}

function opened(before: Manifest | null, offset: number, upload: Upload): Manifest {
  const others = before?.uploads.filter(({ writer }) => writer !== upload.writer) ?? [];
  const uploads = [...others, upload].slice(-writersKept);
  return { originOffset: offset, startOffset: offset, objects: [], ...before, uploads };
}

function added(
  manifest: Manifest,
  { object, follows }: { readonly object: TierObject; readonly follows?: boolean },
): Manifest {
  // The entry of the one before it is lost: as the first, it would delete that one's records.
  const isFirst = manifest.objects.length === 0;
  if (follows === true && isFirst && object.firstOffset > manifest.startOffset) return manifest;
  if (object.firstOffset !== (tieredEnd(manifest) ?? object.firstOffset)) return manifest;
  const objects = [...manifest.objects, object];
  return trimmed({ ...manifest, objects }, objects[0].firstOffset);
}

function trimmed(manifest: Manifest, offset: number): Manifest {
  const startOffset = Math.max(manifest.startOffset, offset);
  const objects = manifest.objects.filter(({ nextOffset }) => nextOffset > startOffset);
  return { ...manifest, startOffset, objects };
}
