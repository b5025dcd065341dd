// The task of a sink.
//
//   raise the fence --> the group's offsets --> open(), which may know better --> deliver --> each second: flush(), commit
//
// Promise: an offset is committed only behind what the sink has stored, so every record arrives at least once. No fence reaches
// the target: exactly once is the sink's own work, by `start` and by what its target refuses. A task that fails on a record
// commits up to that record first: its next tries repeat nothing, and whoever moves the offset past it loses nothing else.

import type { AtomicRecord, Fence, Topic } from "../../../edge/client/client.ts";
import { groupOf } from "../../connector-names.ts";
import { lacksTopic } from "../../jobs/client-errors.ts";
import { topicOrNew } from "../../jobs/derived-topics.ts";
import type { Task } from "../../jobs/task.ts";
import { deadLetterConfigs } from "../../own-configs.ts";
import { portions } from "../../portions.ts";
import { positionsPerRequestMax } from "../../records/cursor.ts";
import { parseConfig } from "../config.ts";
import { sinkSettings, type ConnectorSpec } from "../connector-spec.ts";
import type { Origin } from "../data.ts";
import type { Sink, SinkPartition, SinkWriter } from "../plugin.ts";
import { assign, placeOf, readBy, seenBySink, shapeOf, topicsOf } from "./assignment.ts";
import type { Assigned, SinkSettings } from "./assignment.ts";
import { deadLetterBytesMax, revived, type Letter } from "./dead-letters.ts";
import { Delivery, persist } from "./delivery.ts";
import type { Instance } from "./instance.ts";
import { StoredOffsets } from "./offsets.ts";
import type { Progress } from "./progress.ts";
import { nextBefore, SinkReader, type Arrival } from "./sink-reader.ts";

const flushMs = 1_000;
/** How often it looks whether its topics have changed, ms: while one is missing, and else. */
const lookMs = { waiting: 1_000, usual: 10_000 } as const;
/** The sink's own signal comes so much later than the task's, so that it can still flush, ms. */
const lastFlushMs = 4_000;

/** Offsets that stand still are committed again so often, or the group would forget them after a week; ms. */
const renewMs = 3_600_000;

type Place = Assigned & { readonly until?: number };

export class SinkSession {
  readonly #task: Task<ConnectorSpec>;
  readonly #instance: Instance<Sink>;
  readonly #progress: Progress;
  readonly #settings: SinkSettings;
  /** Behind what was handed to the sink, and as the group has them; by placeOf(). */
  readonly #delivered = new Map<string, SinkPartition>();
  readonly #committed = new Map<string, number>();
  /** Those that it reads, as they were at its start. */
  #topics: readonly Topic[] = [];
  #lookAt = 0;
  #renewAt = 0;

  constructor(task: Task<ConnectorSpec>, instance: Instance<Sink>, progress: Progress) {
    this.#task = task;
    this.#instance = instance;
    this.#progress = progress;
    this.#settings = parseConfig(sinkSettings, instance.raw);
  }

  /** Until the task ends, or its topics change. */
  async run(): Promise<void> {
    const { client, spec, world, signal } = this.#task;
    const { module, context } = this.#instance;
    const fence = await this.#task.raiseFence();
    const { rewinds } = await new StoredOffsets(client, spec.name).read();
    this.#topics = await this.#look();
    const partitions = [...(await this.#assign()), ...(await this.#assignDeadLetters())];
    // Else each try would begin at a later end.
    if (this.#settings["consumer.override.auto.offset.reset"] === "latest") {
      this.#reach(partitions.filter(({ offset, end }) => offset === end));
      await this.#commit([], fence);
    }
    const over = new AbortController();
    const hurry = (): void => void world.setTimer(lastFlushMs, () => over.abort());
    signal.addEventListener("abort", hurry);
    let writer: SinkWriter | undefined;
    try {
      const seen = partitions.map(seenBySink);
      const given = { ...context, signal: over.signal, partitions: seen, rewinds };
      writer = await persist(this.#instance, async () => await module.open(given));
      const starts = this.#starts(partitions, writer);
      this.#reach(starts);
      // After a crash the target is ahead of the group, and a change of offsets goes on from the group's.
      await this.#commit([], fence);
      await this.#deliverAll(writer, starts, fence);
    } finally {
      signal.removeEventListener("abort", hurry);
      over.abort();
      try {
        await writer?.close?.();
      } catch (thrown) {
        context.log("warn", String(thrown));
      }
    }
  }

  async #deliverAll(writer: SinkWriter, places: readonly Place[], fence: Fence): Promise<void> {
    const { client, world, signal } = this.#task;
    const { recordsMax = Infinity } = writer;
    // Else it would read on and on, and deliver nothing.
    if (!(recordsMax >= 1))
      throw new Error(`The sink's recordsMax must be 1 or more, got ${recordsMax}`);
    const [instance, settings, progress] = [this.#instance, this.#settings, this.#progress];
    const bury = (letters: readonly AtomicRecord[]) => this.#bury(letters, fence);
    const delivery = new Delivery({ instance, settings, progress, writer, bury });
    const spans = Map.groupBy(places, ({ topic }) => topic).values();
    const reader = new SinkReader(client, spans, {
      maxRecords: settings["consumer.override.max.poll.records"],
      warn: (trouble) => this.#task.warn("reading", trouble),
    });
    const wake = (): void => reader.wake();
    signal.addEventListener("abort", wake);
    try {
      do {
        let isDue = false;
        world.setTimer(flushMs, () => {
          isDue = true;
          wake();
        });
        const goesOn = (): boolean => !isDue && !signal.aborted;
        while (goesOn()) await this.#deliver(delivery, await reader.next(writer.recordsMax), fence);
        await this.#flush(delivery, fence, { closing: false });
      } while (!signal.aborted && !(await this.#haveTopicsChanged()));
      await this.#flush(delivery, fence, { closing: true });
    } finally {
      signal.removeEventListener("abort", wake);
      reader.close();
    }
  }

  async #deliver(delivery: Delivery, arrival: Arrival | null, fence: Fence): Promise<void> {
    if (arrival === null || !(await this.#task.mayGoOn())) return;
    const { topic, letters, next } = arrival;
    const areDead = topic === this.#settings["errors.deadletterqueue.topic.name"];
    const obstacle = await delivery.deliver(areDead ? this.#revive(letters) : letters);
    this.#reach(obstacle === null ? next : nextBefore(arrival, obstacle.origin));
    if (letters.length > 0) this.#progress.used(topic);
    if (obstacle === null) return;
    await this.#flush(delivery, fence, { closing: true });
    throw obstacle.error;
  }

  /** A letter's topic chooses the target's table, index or folder, and whoever may write dead letters can name any. */
  #revive(letters: readonly Letter[]): Letter[] {
    const isRead = readBy(this.#settings);
    const own = letters.flatMap((one) => revived(one, this.#task.spec.name) ?? []);
    const wanted = own.filter(({ first }) => isRead(first.topic));
    const others = own.length - wanted.length;
    if (others > 0)
      this.#task.log("warn", `Passed over ${others} dead letters of topics that it does not read`);
    return wanted;
  }

  async #flush(delivery: Delivery, fence: Fence, { closing }: { closing: boolean }): Promise<void> {
    const reached = [...this.#delivered.values()];
    await this.#commit(await delivery.flush({ closing, reached }), fence);
  }

  #reach(places: readonly SinkPartition[]): void {
    for (const place of places) this.#delivered.set(placeOf(place), place);
  }

  async #commit(unstored: readonly Origin[], fence: Fence): Promise<void> {
    const now = this.#task.world.monotonic();
    if (now >= this.#renewAt) {
      this.#renewAt = now + renewMs;
      this.#committed.clear();
    }
    const held = new Map(unstored.map((one) => [placeOf(one), one.offset]));
    const offsets = Array.from(
      this.#delivered,
      ([place, { topic, topicId, partition, offset }]) => {
        return { topic, topicId, partition, offset: Math.min(offset, held.get(place) ?? Infinity) };
      },
    ).filter((one) => one.offset !== this.#committed.get(placeOf(one)));
    const group = groupOf(this.#task.spec.name);
    for (const some of portions(offsets, positionsPerRequestMax))
      await this.#task.client.atomically([], { fence, offsets: { group, offsets: some } });
    for (const one of offsets) this.#committed.set(placeOf(one), one.offset);
  }

  #starts(partitions: readonly Place[], { start = [] }: SinkWriter): Place[] {
    const known = new Map(start.map((one) => [placeOf(one), one.offset]));
    return partitions.map((one) => {
      const place = placeOf(one);
      const wanted = known.get(place) ?? one.offset;
      if (wanted < one.logStartOffset) {
        const gone = `${place}: offsets ${wanted} to ${one.logStartOffset - 1} were deleted before they were read`;
        this.#task.warn(`gap ${place}`, gone);
        this.#task.log("warn", gone);
      }
      return { ...one, offset: Math.max(wanted, one.logStartOffset) };
    });
  }

  async #assign(): Promise<Place[]> {
    const reset = this.#settings["consumer.override.auto.offset.reset"];
    const { module, context } = this.#instance;
    const mayLackEnds = module.needsEnds !== true;
    return await assign(this.#task.client, context, { topics: this.#topics, reset, mayLackEnds });
  }

  /** Makes their topic, and finds those that somebody wants tried again. */
  async #assignDeadLetters(): Promise<Place[]> {
    const { client, spec } = this.#task;
    const name = this.#settings["errors.deadletterqueue.topic.name"];
    if (name === null) return [];
    const topic = await this.#makeDeadLetters(name);
    const { retryEnds } = spec.config;
    if (retryEnds === undefined) return [];
    const of = { topics: [topic], reset: "earliest" } as const;
    const places = (await assign(client, this.#instance.context, of)).map((one) => ({
      ...one,
      until: retryEnds[one.partition] ?? 0,
    }));
    // Their offsets are renewed too: if they expired, all these letters would be tried once more.
    this.#reach(places.filter(({ offset, until }) => offset >= until));
    // An end beyond the log's is of a deleted topic. A letter that fails again would go round until this one is as long.
    return places.filter(({ offset, until, end }) => offset < until && until <= end);
  }

  /** Their topic may have been deleted. One that a commit made anew would have the cluster's defaults, and lie anywhere. */
  async #bury(letters: readonly AtomicRecord[], fence: Fence): Promise<void> {
    const { client } = this.#task;
    const write = () => client.atomically(letters, { fence, createTopics: false });
    try {
      await write();
    } catch (thrown) {
      if (!lacksTopic(thrown)) throw thrown;
      await this.#makeDeadLetters(letters[0].topic);
      await write();
    }
  }

  #makeDeadLetters(name: string): Promise<Topic> {
    const replicationFactor =
      this.#settings["errors.deadletterqueue.topic.replication.factor"] ?? 0;
    const configs = { ...deadLetterConfigs, "max.message.bytes": String(deadLetterBytesMax) };
    return topicOrNew(this.#task.client, name, {
      configs,
      inputs: this.#topics.map((input) => input.name),
      ...(replicationFactor > 0 && { replicationFactor }),
    });
  }

  async #haveTopicsChanged(): Promise<boolean> {
    if (this.#task.world.monotonic() < this.#lookAt) return false;
    return shapeOf(await this.#look()) !== shapeOf(this.#topics);
  }

  async #look() {
    const { client, world } = this.#task;
    const topics = await topicsOf(client, this.#settings);
    const missing = this.#settings.topics.filter(
      (name) => !topics.some((one) => one.name === name),
    );
    const isWaiting = missing.length > 0 || topics.length === 0;
    const awaited = missing.join(", ") || this.#settings["topics.regex"];
    this.#task.warn("topics", isWaiting ? `Waiting for a topic: ${awaited}` : null);
    this.#lookAt = world.monotonic() + (isWaiting ? lookMs.waiting : lookMs.usual);
    return topics;
  }
}
