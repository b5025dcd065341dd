// How far topics reach now, and how much was written to them lately, whichever node is asked.
//
//   held here   ->  own log, own history
//   elsewhere   ->  one question to each node that knows
//
// Promise: a node that has a replica of everything asks nobody, unless its own history is younger than what is wanted. Above
// seriesMax partitions in the cluster, leaders count by topic, and their counts add up. Left to others: counting
// (written-history.ts).

import type { Controller } from "../cluster/controller.ts";
import { idsOf } from "../cluster/layout.ts";
import { topicIdOf } from "../consensus/identity.ts";
import { limits } from "../limits.ts";
import type { Partition } from "../partition/partition.ts";
import type { Partitions } from "../partition/partitions.ts";
import type { CallResult, Calls, IncomingCall } from "../transport/calls.ts";
import type { World } from "../world.ts";
import type { Assignments } from "./assignments.ts";
import { fieldsOf, list, number, oneOf, shape, text, yes } from "./call-fields.ts";
import type { PartitionReports } from "./leader-reports.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import type { CallShape } from "./partition-verbs.ts";
import { reportsAwake, type Topic, type Topics } from "./topics.ts";
import { seriesMax, steps, WrittenHistory, type Step, type Written } from "./written-history.ts";

export type { Step, Written };

/** Where a topic's partitions end, and the size of their live batches, in order of partition. */
export interface TopicEnds {
  readonly topic: string;
  /** Offsets up to which records can be read (exclusive). */
  readonly ends: readonly number[];
  readonly bytes: readonly number[];
  /** Offsets from the log starts to the ends, of all partitions. */
  readonly kept: number;
  /** Partitions whose leader was asked and has not told: their numbers are the last that were heard, or 0. */
  readonly offline: ReadonlySet<number>;
}

/** What was written to a topic in the last steps, oldest first; as far back as all have counted that were asked. */
export interface TopicWritten {
  readonly topic: string;
  readonly written: Written;
  /** In order of partition; null: there are too many, they are counted together. */
  readonly partitions: readonly Written[] | null;
}

/** One record of the last day. */
export interface PastWrite {
  readonly topic: string;
  readonly partition: number;
  readonly timestamp: number;
}

export interface StatsVerbs {
  /** Replaces this node's history by these records, each of its partition's average size: the demo loads an hour at once.
   *  For clusters whose partitions are counted one by one. */
  backfill(writes: readonly PastWrite[]): void;
  /** Topics that are not there are left out. Cost: a look at each partition; a call to each leader of those that move or
   *  have no replica here, and an election where they have none. */
  ends(topics: readonly string[]): Promise<readonly TopicEnds[]>;
  /** `at`: when the last step ended, ms since the epoch. */
  written(
    topics: readonly string[],
    step: Step,
  ): Promise<{ readonly at: number; readonly topics: readonly TopicWritten[] }>;
}

export interface StatsParts {
  readonly world: World;
  readonly nodeId: number;
  readonly calls: Calls;
  readonly controller: Controller;
  readonly topics: Topics;
  readonly assignments: Assignments;
  readonly logs: PartitionLogs;
  readonly partitions: Partitions;
  readonly reachable: (nodeId: number) => boolean;
}

/** How long another node may take to tell, ms. */
const askMs = 2_000;
/** How long partitions that nobody leads may take to elect, ms: the live feed asks each second. */
const electMs = 1_000;

/** One node's counts of some series. */
interface NodeCounts {
  /** Steps that it has counted. */
  readonly reach: number;
  /** By name; those to which nothing was written are left out. */
  readonly series: ReadonlyMap<string, Written>;
}

const writtenCall: CallShape<
  { readonly names: readonly string[]; readonly step: Step },
  NodeCounts & { readonly ok: true }
> = {
  name: "written",
  question: shape({
    names: list(text, limits.partitionsPerNodeMax),
    step: oneOf("second", "minute"),
  }),
  answer(head, name) {
    const told = shape({ ok: yes, reach: number, names: list(text) })(head, name);
    const batches = (fieldsOf(head)["batches"] ?? []) as readonly Uint8Array[];
    const series = told.names.map((one, i) => [one, unpacked(batches[i])] as const);
    return { ...told, series: new Map(series) };
  },
};

export class Stats implements StatsVerbs {
  readonly #parts: StatsParts;
  readonly #history: WrittenHistory;
  #isWide = false;

  constructor(parts: StatsParts) {
    this.#parts = parts;
    const { world, partitions, calls } = parts;
    this.#history = new WrittenHistory({
      world,
      partitions: () => partitions.all(),
      seriesOf: (partition) => this.#seriesOf(partition),
    });
    calls.serve(writtenCall.name, (call) => Promise.resolve(this.#answer(call)));
  }

  close(): void {
    this.#history.stop();
  }

  backfill(writes: readonly PastWrite[]): void {
    const { topics, logs } = this.#parts;
    const byLog = Map.groupBy(writes, (one) => topics.byName(one.topic)?.logId(one.partition));
    const records = [...byLog].flatMap(([name, own]) => {
      if (name === undefined) return [];
      const bytes = logs.bytes(name) / own.length;
      return own.map(({ timestamp }) => ({ name, timestamp, bytes }));
    });
    this.#history.backfill(records);
  }

  async ends(names: readonly string[]): Promise<readonly TopicEnds[]> {
    const { logs } = this.#parts;
    const topics = this.#topicsOf(names);
    const away = topics.flatMap((topic) =>
      topic.logIds().filter((logId) => !this.#knowsEnd(logId)),
    );
    const waking = { waitMs: electMs, mayElect: (logId: string) => logs.reachesMajority(logId) };
    const told: PartitionReports =
      away.length === 0 ? new Map() : await reportsAwake(logs, away, waking);
    return topics.map((topic) => {
      const now = topic.logIds().map((logId) => {
        const { bounds, bytes } = told.get(logId) ?? {
          bounds: logs.bounds(logId),
          bytes: logs.bytes(logId),
        };
        // Looked at again behind a wait: a replica that has left meanwhile would count as empty.
        const isOffline = away.length > 0 && !told.has(logId) && !this.#knowsEnd(logId);
        return { start: bounds.logStartOffset, end: bounds.highWatermark, bytes, isOffline };
      });
      return {
        topic: topic.name,
        ends: now.map(({ end }) => end),
        bytes: now.map(({ bytes }) => bytes),
        kept: now.reduce((sum, { start, end }) => sum + Math.max(0, end - start), 0),
        offline: new Set(now.flatMap(({ isOffline }, partition) => (isOffline ? partition : []))),
      };
    });
  }

  async written(names: readonly string[], step: Step) {
    const topics = this.#topicsOf(names);
    const isWide = this.#lookHowWide();
    const namesOf = (topic: Topic) => (isWide ? [topic.state.topicId] : topic.logIds());
    const wanted = topics.flatMap(namesOf);
    const told = await this.#askOthers(wanted, step);
    const own = this.#told(wanted, step);
    for (const name of wanted)
      if (isWide || this.#holds(name)) told.set(name, [own, ...(told.get(name) ?? [])]);
    const merged = (name: string): Written => {
      const series = (told.get(name) ?? []).map(
        (one) => one.series.get(name) ?? nothing(one.reach),
      );
      return isWide ? sumOf(series) : longestOf(series);
    };
    return {
      at: this.#history.endOf(step),
      topics: topics.map((topic) => {
        const partitions = namesOf(topic).map(merged);
        return {
          topic: topic.name,
          written: sumOf(partitions),
          partitions: isWide ? null : partitions,
        };
      }),
    };
  }

  /** Each once: a wide topic that is named a thousand times must not cost a thousand times as much. */
  #topicsOf(names: readonly string[]): readonly Topic[] {
    const { topics } = this.#parts;
    return [...new Set(names)].map((name) => topics.byName(name)).filter((topic) => topic !== null);
  }

  #holds(logId: string): boolean {
    return this.#parts.assignments.isAlone || this.#parts.logs.incarnationOf(logId) !== null;
  }

  /** During a move the replica here may be one that is still to be filled; after it, one that has left and is not deleted yet. */
  #knowsEnd(logId: string): boolean {
    const { assignments, logs, nodeId } = this.#parts;
    if (assignments.isAlone) return true;
    const own = assignments.withReaders(logId).find((one) => one.nodeId === nodeId);
    return own?.incarnation === logs.incarnationOf(logId) && assignments.settled(logId).length > 0;
  }

  /** Whether partitions are counted by topic: the same at every node, as it follows from the cluster's metadata. */
  #lookHowWide(): boolean {
    const isWide = this.#parts.controller.state.partitions > seriesMax;
    if (isWide !== this.#isWide) this.#history.clear();
    this.#isWide = isWide;
    return isWide;
  }

  #seriesOf(partition: Partition): string | null {
    const { logId } = partition;
    if (!this.#lookHowWide()) return logId;
    return partition.isConfirmedLeader ? topicIdOf(logId) : null;
  }

  #told(names: readonly string[], step: Step): NodeCounts {
    const series = new Map<string, Written>();
    for (const name of names) {
      const written = this.#history.written(name, step);
      if (written !== null) series.set(name, written);
    }
    return { reach: this.#history.reach(step), series };
  }

  #answer({ head }: IncomingCall): CallResult {
    const { names, step } = writtenCall.question(head, writtenCall.name);
    const { reach, series } = this.#told(names, step);
    const body = [...series.values()].map(packed);
    const lengths = body.map(({ length }) => length);
    return { head: { ok: true, reach, names: [...series.keys()], lengths }, body };
  }

  /** By series: what other nodes tell of it. Its leader comes first, and wins among equals: a new replica has missed records. */
  async #askOthers(
    names: readonly string[],
    step: Step,
  ): Promise<Map<string, readonly NodeCounts[]>> {
    const { logs } = this.#parts;
    const found = new Map<string, readonly NodeCounts[]>();
    const ask = async ([to, of]: readonly [number, readonly string[]]): Promise<void> => {
      const told = await logs.peers.ask(writtenCall, { names: of, step }, { to, timeoutMs: askMs });
      if (!told.ok) return;
      for (const name of of) {
        const others = found.get(name) ?? [];
        found.set(name, logs.leaderOf(name) === to ? [told, ...others] : [...others, told]);
      }
    };
    await Promise.all([...this.#whomToAsk(names, step)].map(ask));
    return found;
  }

  #whomToAsk(names: readonly string[], step: Step): ReadonlyMap<number, readonly string[]> {
    const { controller, reachable, nodeId, assignments } = this.#parts;
    const isOther = (id: number): boolean => id !== nodeId && reachable(id);
    if (this.#isWide)
      return new Map([...controller.state.nodes.keys()].filter(isOther).map((id) => [id, names]));
    const isWhole = this.#history.reach(step) === steps[step].kept;
    const byNode = new Map<number, string[]>();
    for (const logId of names) {
      if (isWhole && this.#holds(logId)) continue;
      // Any of them may have run for longest.
      for (const to of idsOf(assignments.of(logId)).filter(isOther))
        byNode.set(to, [...(byNode.get(to) ?? []), logId]);
    }
    return byNode;
  }
}

const nothing = (reach: number): Written => ({
  records: new Uint32Array(reach),
  bytes: new Float32Array(reach),
});

function longestOf(series: readonly Written[]): Written {
  return series.reduce(
    (best, one) => (one.records.length > best.records.length ? one : best),
    nothing(0),
  );
}

/** As far back as each of them reaches; what nobody could tell of is left out. */
function sumOf(series: readonly Written[]): Written {
  const known = series.filter(({ records }) => records.length > 0);
  const reach = known.reduce((least, one) => Math.min(least, one.records.length), Infinity);
  const sum = nothing(Number.isFinite(reach) ? reach : 0);
  for (const { records, bytes } of known) {
    const skipped = records.length - reach;
    for (let i = 0; i < reach; i += 1) {
      sum.records[i] += records[skipped + i];
      sum.bytes[i] += bytes[skipped + i];
    }
  }
  return sum;
}

/** Records, then bytes, as they lie in memory: every machine that this runs on has them in one order. */
function packed({ records, bytes }: Written): Uint8Array {
  const both = new Uint8Array(records.byteLength * 2);
  both.set(new Uint8Array(records.buffer));
  both.set(new Uint8Array(bytes.buffer), records.byteLength);
  return both;
}

function unpacked(both: Uint8Array): Written {
  const { buffer } = Uint8Array.from(both);
  const steps = both.length / 8;
  return { records: new Uint32Array(buffer, 0, steps), bytes: new Float32Array(buffer, steps * 4) };
}
