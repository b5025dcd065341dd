// Records that are gathered for one commit.

import type { ConnectRecord } from "../../data.ts";
import type { CaptureConfig } from "./settings.ts";

/** A commit takes 1,000 partitions: each record may have its own, and the last change may add some records. */
const recordsMax = 950;
/** Half of what a commit takes, since weights are guessed. */
const bytesMax = 4 * 2 ** 20;
/** A commit takes 100 topics, and several batches may share it. */
const topicsMax = 10;

export class Batch {
  readonly #recordsMax: number;
  readonly #topics = new Set<string>();
  #records: ConnectRecord[] = [];
  #bytes = 0;

  constructor(config: CaptureConfig) {
    this.#recordsMax = Math.min(config["max.batch.size"], recordsMax);
  }

  get isEmpty(): boolean {
    return this.#records.length === 0;
  }

  get isFull(): boolean {
    const isLarge = this.#records.length >= this.#recordsMax || this.#bytes >= bytesMax;
    return isLarge || this.#topics.size >= topicsMax;
  }

  /** `bytes`: about what it weighs in the log. */
  add(record: ConnectRecord, bytes = 1_024): void {
    this.#records.push(record);
    this.#topics.add(record.topic);
    this.#bytes += bytes;
  }

  /** Leaves it empty. */
  take(): ConnectRecord[] {
    const records = this.#records;
    this.#records = [];
    this.#topics.clear();
    this.#bytes = 0;
    return records;
  }
}
