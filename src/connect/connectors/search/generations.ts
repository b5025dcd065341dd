// A document's version is generation x 2^48 + offset, and the index refuses one that is lower than what it has. So
// neither a replay nor a task that slept can put an old document over a new one.
//
// Offsets alone stop rising for a key when its topic is made anew, is read again from the start, or gets partitions; all its
// updates would then be refused in silence. Each of these begins a generation. A topic's generations are a list in the
// cluster itself, which only grows: a task that wakes late finds its own old place in it, or fails.
//
// When a topic gets partitions, what the old ones held at that time keeps the generation before: a key that moves to a
// new partition must win over its old records, whichever are read first. So do records before the place to which
// somebody has set the offsets: they come again only as dead letters. Such a new reading has a generation for each of the
// reading before, for it meets the same growths.

import { DataError, type Origin } from "../../data.ts";
import type { SinkPartition } from "../../plugin.ts";
import type { Cluster } from "./cluster.ts";
import type { SearchContext } from "./settings.ts";

interface Generation {
  readonly connector: string;
  readonly topicId: string;
  readonly rewinds: number;
  readonly partitionCount: number;
  /** By partition, its first offset of this generation; only where the topic had grown. */
  readonly starts: Record<number, number>;
  /** The same where the offsets were changed. A partition that it lacks has not been read since. */
  readonly resumes?: Record<number, number>;
}

/** A version has 63 bits. */
const generationsMax = 2 ** 15;

/** The generations of a reading of a topic and of those before it, each with its number times 2^48. */
type Line = readonly (readonly [base: bigint, Generation])[];

export class Versions {
  readonly #context: SearchContext;
  readonly #cluster: Cluster;
  readonly #lines = new Map<string, Line>();

  constructor(context: SearchContext, cluster: Cluster) {
    this.#context = context;
    this.#cluster = cluster;
  }

  /** Finds or begins the generation of each of the task's topics. */
  async open(): Promise<void> {
    const { name: connector, rewinds } = this.#context;
    for (const [topic, partitions] of Map.groupBy(this.#context.partitions, (one) => one.topic)) {
      const all = await enter(this.#context, this.#cluster, partitions);
      this.#lines.set(topic, lineOf(all, { connector, rewinds, ...partitions[0] }));
    }
  }

  /** Before of(). A dead letter may be of a topic that another task reads. */
  async learn(topic: string): Promise<void> {
    if (this.#lines.has(topic)) return;
    const { all } = await stored(this.#context, this.#cluster, topic);
    const last = all.findLast(({ connector }) => connector === this.#context.name);
    if (last === undefined) throw new DataError(`This connector has never read the topic ${topic}`);
    this.#lines.set(topic, lineOf(all, last));
  }

  /** As digits. */
  of({ topic, partition, offset }: Origin): string {
    const line = this.#lines.get(topic)!;
    const isReached = ({ starts, resumes }: Generation) =>
      offset >= (starts[partition] ?? 0) &&
      (!resumes || offset >= (resumes[partition] ?? Infinity));
    const [base] = line.findLast(([, one]) => isReached(one)) ?? line[0];
    return String(base + BigInt(offset));
  }

  /** Whether it was there before its topic last got partitions. */
  isBeforeGrowth({ topic, partition, offset }: Origin): boolean {
    const line = this.#lines.get(topic)!;
    const { rewinds } = this.#context;
    return line.some(([, one]) => one.rewinds === rewinds && offset < (one.starts[partition] ?? 0));
  }
}

type Reading = Omit<Generation, "starts">;

function lineOf(all: readonly Generation[], own: Reading): Line {
  return all
    .map((one, index) => [BigInt(index) << 48n, one] as const)
    .filter(
      ([, one]) =>
        isOfTopic(one, own) &&
        one.rewinds <= own.rewinds &&
        one.partitionCount <= own.partitionCount,
    );
}

const isOfTopic = (one: Reading, other: Reading): boolean =>
  one.connector === other.connector && one.topicId === other.topicId;

/** A topic's generations, and the path by which to replace just these. */
async function stored({ config }: SearchContext, cluster: Cluster, topic: string) {
  const path = `/${encodeURIComponent(config["generations.index"])}/_doc/${encodeURIComponent(topic)}`;
  const found = await cluster.send(path, { method: "GET", expected: [404] });
  if (found.status === 404) return { all: [] as Generation[], path: `${path}?op_type=create` };
  const { _seq_no, _primary_term, _source } = JSON.parse(found.text) as {
    _seq_no: number;
    _primary_term: number;
    _source: { generations: string };
  };
  const all = JSON.parse(_source.generations) as Generation[];
  return { all, path: `${path}?if_seq_no=${_seq_no}&if_primary_term=${_primary_term}` };
}

/** The topic's generations, with this task's among them. Other tasks do the same at the same time: who loses reads again. */
async function enter(
  context: SearchContext,
  cluster: Cluster,
  partitions: readonly SinkPartition[],
): Promise<Generation[]> {
  for (;;) {
    const { all, path } = await stored(context, cluster, partitions[0].topic);
    const before = JSON.stringify(all);
    // As one text, so that the index makes no field of each partition.
    const generations = JSON.stringify(withOwn(all, context, partitions));
    if (generations === before) return all;
    const request = { method: "PUT", body: { generations }, expected: [409] };
    if ((await cluster.send(path, request)).status !== 409) return all;
  }
}

/** Changes `all`. */
function withOwn(
  all: Generation[],
  context: SearchContext,
  partitions: readonly SinkPartition[],
): Generation[] {
  const { name: connector, rewinds } = context;
  const [{ topic, topicId, partitionCount }] = partitions;
  const reading = { connector, topicId, rewinds, partitionCount };
  const readings = all.filter((one) => isOfTopic(one, reading));
  const latest = readings.at(-1)?.rewinds ?? rewinds;
  if (latest > rewinds)
    throw new Error(
      `The index knows a later change of the offsets of ${topic}. If the cluster has lost that, as by a recovery, stop the connector, set or delete its offsets, and resume it`,
    );
  for (const one of readings)
    if (one.rewinds === latest && latest < rewinds)
      all.push({ ...one, rewinds, starts: { ...one.starts }, resumes: {} });
  const line = all.filter((one) => isOfTopic(one, reading) && one.rewinds === rewinds);
  let own = line.find((one) => one.partitionCount === partitionCount);
  if (own === undefined) {
    if (line.some((one) => one.partitionCount > partitionCount))
      throw new Error(`A newer task has taken over the topic ${topic}`);
    all.push((own = { ...reading, starts: {} }));
  }
  if (all.length > generationsMax)
    throw new Error(
      `The topic ${topic} has used all generations: write to a new index, with a new generations.index`,
    );
  const countBefore =
    line.findLast((one) => one.partitionCount < partitionCount)?.partitionCount ?? 0;
  for (const { partition, offset, end } of partitions) {
    for (const { resumes } of line) if (resumes) resumes[partition] ??= offset;
    if (partition < countBefore) own.starts[partition] ??= end;
  }
  return all;
}
