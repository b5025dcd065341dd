// Stream time over several inputs: the lowest time among those that are not idle; when all are, the highest.
//
// A repartition topic mixes the records of all shards, so their times say nothing of the slowest. Each shard therefore sends
// its own mark along, to every partition, and the topic's time is made of these by the same rule. The mark for a later
// repartition topic also waits for the earlier ones, whose records may still cause some.

import type { OutputRecord } from "../../dataflow/ports.ts";
import type { TimedRecord } from "./input-topic.ts";

export interface Mark {
  /** ms since the Unix epoch; -1: none yet. */
  readonly time: number;
  readonly isIdle: boolean;
}

export function lowestOf(marks: readonly Mark[]): Mark {
  let [lowest, highest] = [Infinity, -1];
  for (const { time, isIdle } of marks) {
    if (!isIdle) lowest = Math.min(lowest, time);
    highest = Math.max(highest, time);
  }
  return lowest === Infinity ? { time: highest, isIdle: true } : { time: lowest, isIdle: false };
}

/** By repartition topic, then by the shard that sent it. */
export type Heard = Readonly<Record<string, readonly Mark[]>>;

const markHeader = "rivulet.mark";

export class ShardMarks {
  readonly #shard: number;
  readonly #shards: number;
  readonly #heard: Map<string, Mark[]>;
  readonly #told = new Map<string, string>();

  /** `topics`: in the order of the graph. */
  constructor(of: {
    shard: number;
    shards: number;
    topics: readonly string[];
    heard: Heard | undefined;
  }) {
    this.#shard = of.shard;
    this.#shards = of.shards;
    const silent = Array.from({ length: of.shards }, () => ({ time: -1, isIdle: false }));
    this.#heard = new Map(of.topics.map((topic) => [topic, [...(of.heard?.[topic] ?? silent)]]));
  }

  get heard(): Heard {
    return Object.fromEntries(this.#heard);
  }

  /** True: the record was a mark, and no change. */
  hear({ topic, headers }: TimedRecord): boolean {
    if (headers[0]?.[0] !== markHeader || !this.#heard.has(topic)) return false;
    const { shard, ...mark } = JSON.parse(String(headers[0][1])) as Mark & { shard: number };
    this.#heard.get(topic)![shard] = mark;
    return true;
  }

  /** `own`: of this shard's sources. */
  streamTime(own: Mark): number {
    return lowestOf([own, ...[...this.#heard.values()].flat()]).time;
  }

  /** The marks that have changed since they were told; they belong behind the epoch's outputs. */
  tell(own: Mark): OutputRecord[] {
    const [records, before] = [[] as OutputRecord[], [own]];
    for (const [topic, heard] of this.#heard) {
      const text = JSON.stringify({ shard: this.#shard, ...lowestOf(before) });
      before.push(...heard);
      if (this.#told.get(topic) === text) continue;
      this.#told.set(topic, text);
      for (let partition = 0; partition < this.#shards; partition++)
        records.push({
          topic,
          partition,
          timestamp: 0,
          key: null,
          value: null,
          headers: [[markHeader, text]],
        });
    }
    return records;
  }
}
