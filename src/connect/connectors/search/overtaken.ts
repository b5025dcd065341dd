// Records that the index passed over for a higher version.
//
// After a replay, the record that made that version follows in the same partition, and is taken again. What is left has lost to
// another partition or writer, whose offsets say nothing about which is newer.

import type { Origin, SinkRecord } from "../../data.ts";

export interface Sent {
  readonly record: SinkRecord;
  /** Index and id. */
  readonly place: string;
}

const documentsMax = 10_000;

export class Overtaken {
  /** By partition and document. */
  readonly #left = new Map<string, Origin>();

  note({ record: { origin }, place }: Sent, fate: "overtaken" | "other"): void {
    if (fate === "other" && this.#left.size === 0) return;
    const key = `${origin.topic} ${origin.partition} ${place}`;
    if (fate === "other") this.#left.delete(key);
    else if (this.#left.size < documentsMax && !this.#left.has(key)) this.#left.set(key, origin);
  }

  /** Not for the log, which could not take a replay's back. */
  get warning(): string | null {
    const [oldest] = this.#left.values();
    if (oldest === undefined) return null;
    return `The index passes over records for a higher version, first ${oldest.topic}-${oldest.partition} at offset ${oldest.offset}. Unless this is a replay, their ids also come from another partition, topic or writer, and documents may be stale: keep each id in one partition, or set write.method=upsert`;
  }
}
