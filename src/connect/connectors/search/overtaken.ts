// Records that the index passed over for a higher version.
//
// After a replay, the record that made that version follows in the same partition, and is taken again. What is left has lost to
// another partition or writer, whose offsets say nothing about which is newer.

import type { Origin, SinkRecord } from "../../data.ts";
import type { SearchContext } from "./settings.ts";

export interface Sent {
  readonly record: SinkRecord;
  /** Index and id. */
  readonly place: string;
}

const documentsMax = 10_000;

export class Overtaken {
  /** By partition and document. */
  readonly #left = new Map<string, Origin>();
  #told: Origin | undefined;

  note({ record: { origin, first = origin }, place }: Sent, fate: "overtaken" | "other"): void {
    // A dead letter that is tried again is meant to lose.
    if (first.topic !== origin.topic || (fate === "other" && this.#left.size === 0)) return;
    const key = `${origin.topic} ${origin.partition} ${place}`;
    if (fate === "other") this.#left.delete(key);
    else if (this.#left.size < documentsMax && !this.#left.has(key)) this.#left.set(key, origin);
  }

  tell(context: SearchContext): void {
    const oldest = this.#left.values().next().value;
    const message =
      oldest &&
      `The index passes over records for a higher version, first ${oldest.topic}-${oldest.partition} at offset ${oldest.offset}. Unless this is a replay, their ids also come from another partition, topic or writer, and documents may be stale: keep each id in one partition, or set write.method=upsert`;
    context.warn("versions", message ?? null);
    if (message && this.#told === undefined) context.log("warn", message);
    this.#told = oldest;
  }
}
