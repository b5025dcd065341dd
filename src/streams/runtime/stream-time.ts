// Stream time over several inputs: the lowest time among those that are not idle; when all are, the highest.
//
// A repartition topic mixes the records of all shards, so their times say nothing of the slowest. Each shard therefore sends
// its own mark along, to every partition, and the topic's time is made of these by the same rule. The mark for a later
// repartition topic also waits for the earlier ones, whose records may still cause some.
//
//   sources -> stage 0 -> topic -> stage 1 -> topic -> stage 2
//
// A shard whose sources are idle still hands records on, and lets go what falls due. So a mark also says what time the stage
// before its topic has reached, and the stage behind it waits for that of every shard, idle or not.

import type { OutputRecord } from "../../dataflow/ports.ts";
import type { TimedRecord } from "./input-partition.ts";

export interface Mark {
  /** ms since the Unix epoch; -1: none yet. */
  readonly time: number;
  readonly isIdle: boolean;
  /** Between shards: all that the sender let go up to this stream time lies before the mark. Older builds do not tell it. */
  readonly reached?: number;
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

/** Of a record of a repartition topic. */
export const isMark = ({ headers }: TimedRecord): boolean => headers[0]?.[0] === markHeader;

export class ShardMarks {
  readonly #shard: number;
  readonly #shards: number;
  readonly #heard: Map<string, Mark[]>;
  readonly #told = new Map<string, string>();
  #reached: readonly number[] = [];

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

  /** Whether the sources of some shard were not idle when it last told. */
  get isAnyBusy(): boolean {
    const [first] = this.#heard.values();
    return !lowestOf(first).isIdle;
  }

  /** True: the record was a mark, and no change. */
  hear(record: TimedRecord): boolean {
    const { topic, headers } = record;
    if (!isMark(record) || !this.#heard.has(topic)) return false;
    const told = readMark(String(headers[0][1]));
    if (told !== null && told.shard < this.#shards) this.#heard.get(topic)![told.shard] = told.mark;
    return true;
  }

  /** Stream time by stage, to which the caller is to move them before tell(). `own`: of this shard's sources. */
  advance(own: Mark): readonly number[] {
    const topics = [...this.#heard.values()];
    const times = [lowestOf([own, ...topics[0]]).time];
    for (const marks of topics)
      times.push(Math.min(times.at(-1)!, ...marks.map(({ time, reached }) => reached ?? time)));
    this.#reached = times;
    return times;
  }

  /** The marks that have changed since they were told; they belong behind the epoch's outputs.
   *  `now`: the time of day, from which the group's lag counts while one waits. */
  tell(own: Mark, now: number): OutputRecord[] {
    const [records, before] = [[] as OutputRecord[], [own]];
    for (const [stage, [topic, heard]] of [...this.#heard].entries()) {
      const reached = this.#reached[stage] ?? -1;
      const text = JSON.stringify({ shard: this.#shard, ...lowestOf(before), reached });
      before.push(...heard);
      if (this.#told.get(topic) === text) continue;
      this.#told.set(topic, text);
      for (let partition = 0; partition < this.#shards; partition++)
        records.push({
          topic,
          partition,
          timestamp: now,
          key: null,
          value: null,
          headers: [[markHeader, text]],
        });
    }
    return records;
  }
}

/** Null for what no shard writes. To throw would stop the app at every start, whatever `onError` says. */
function readMark(text: string): { shard: number; mark: Mark } | null {
  try {
    const { shard, time, isIdle, reached = time } = JSON.parse(text) as Mark & { shard: number };
    const isSound = Number.isInteger(shard) && shard >= 0 && [time, reached].every(Number.isFinite);
    return isSound && typeof isIdle === "boolean"
      ? { shard, mark: { time, isIdle, reached } }
      : null;
  } catch {
    return null;
  }
}
