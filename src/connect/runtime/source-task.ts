// The task of a source, exactly once: records and their offset are one atomic commit under the task's fence.
//
//   raise the fence --> read the offsets --> read() --> transforms --> converters --> commit --> committed()
//
// The order matters: once the fence is raised no former owner can commit, so the offsets that are read then are final.

import type { AtomicRecord, Fence } from "../../../edge/client/client.ts";
import { findTopic, lacksTopic } from "../../jobs/client-errors.ts";
import type { Task } from "../../jobs/task.ts";
import { collisionKey, topicNameFault } from "../../legal-topic-name.ts";
import { schemasTopic } from "../../registry/topic.ts";
import { nextTurn, sleep } from "../../world.ts";
import { offsetsTopicOf } from "../connector-spec.ts";
import { DataError, isStruct, kindOf, type ConnectRecord } from "../data.ts";
import { pause, type Source, type SourceBatch } from "../plugin.ts";
import { routesByRow } from "../transforms/new-record-state.ts";
import { CommitQueue, type EncodedBatch } from "./commit-queue.ts";
import type { Instance } from "./instance.ts";
import { createTopic, StoredOffsets } from "./offsets.ts";
import type { Progress } from "./progress.ts";
import { RecoveryWatch } from "./recovery-watch.ts";
import { refusedAmong } from "./refused-records.ts";
import { creationOf } from "./topic-creation.ts";

const turnMs = 50;

export class SourceSession {
  readonly #task: Task;
  readonly #instance: Instance<Source>;
  readonly #progress: Progress;
  readonly #offsets: StoredOffsets;
  readonly #knownTopics = new Set<string>();

  constructor(task: Task, instance: Instance<Source>, progress: Progress) {
    this.#task = task;
    this.#instance = instance;
    this.#progress = progress;
    this.#offsets = new StoredOffsets(task.client, task.spec.name);
  }

  /** Until the task ends. */
  async run(): Promise<void> {
    const task = this.#task;
    const fence = await this.#takeOver();
    const watch = new RecoveryWatch(task, this.#offsets);
    const over = new AbortController();
    void watch.run(over.signal);
    try {
      await this.#copy((records) => watch.meet(records).then(() => this.#commit(records, fence)));
      if (!task.signal.aborted) task.log("info", "The source has ended");
      await aborted(task.signal);
    } finally {
      over.abort();
    }
  }

  /** Until the source or the task ends. */
  async #copy(commit: (records: readonly AtomicRecord[]) => Promise<void>): Promise<void> {
    const task = this.#task;
    const over = new AbortController();
    const signal = AbortSignal.any([task.signal, over.signal]);
    const queue = new CommitQueue(commit, () => over.abort());
    const reading = this.#read(queue, signal).catch((thrown: unknown) => {
      if (!signal.aborted) throw thrown;
    });
    // A connector that does not heed its signal must not hold up the last commit, or the next session.
    const givenUp = aborted(signal).then(() => sleep(task.world, 2_000));
    try {
      await Promise.race([reading, givenUp]);
    } finally {
      await queue.drain().finally(() => over.abort());
    }
  }

  /** Where a new revision shares the parts of the source out anew, a part's former owner may be any task of the old one: the
   *  first new task to come fences all others. Those of its own revision just raise theirs again. */
  async #takeOver(): Promise<Fence> {
    const { client, spec, index } = this.#task;
    const offsets = this.#offsets;
    await offsets.create();
    const fence = await this.#task.raiseFence();
    const { tasks } = await offsets.read();
    const count = Math.max(tasks.count, spec.tasks);
    if (count === 1 || tasks.revision === spec.revision) return fence;
    // So that they do not all fence each other.
    await pause(this.#task, Math.min(index, 1) * (500 + 500 * this.#task.world.random()));
    if ((await offsets.read()).tasks.revision === spec.revision) return fence;
    await offsets.fenceTasks(count, index);
    await client.atomically([offsets.record("tasks", { revision: spec.revision, count })], {
      fence,
    });
    return await this.#takeOver();
  }

  /** A record that its topic refuses is one that cannot be stored. An offset is never left out. */
  async #commit(records: readonly AtomicRecord[], fence: Fence): Promise<void> {
    const { spec } = this.#task;
    const progress: Progress = this.#progress;
    for (let left = records; left.length > 0;) {
      try {
        return await this.#write(left, fence);
      } catch (thrown) {
        const refused = refusedAmong(left, thrown);
        for (const [{ topic }, error] of refused) {
          if (topic === offsetsTopicOf(spec.name)) throw error;
          progress.skip(error, `for ${topic}`);
        }
        left = left.filter((one) => !refused.has(one));
      }
    }
  }

  /** Made by the commit, a deleted topic would get the cluster's defaults, under which rows expire. */
  async #write(records: readonly AtomicRecord[], fence: Fence): Promise<void> {
    const { client, spec } = this.#task;
    try {
      await client.atomically(records, { fence, createTopics: false });
    } catch (thrown) {
      if (!lacksTopic(thrown)) throw thrown;
      const topics = new Set(records.map(({ topic }) => topic));
      topics.delete(offsetsTopicOf(spec.name));
      for (const topic of topics) await this.#meet(topic);
      await this.#offsets.create();
      const createTopics = [...topics].some((one) => creationOf(this.#instance.raw, one) === null);
      await client.atomically(records, { fence, createTopics });
    }
  }

  async #read(queue: CommitQueue, signal: AbortSignal): Promise<void> {
    const { module, context } = this.#instance;
    const { world } = context;
    const offset = this.#offsets.offsetOf.bind(this.#offsets);
    let turnEnd = 0;
    for await (const batch of module.read({ ...context, signal, offset, preview: false })) {
      if (!(await this.#task.mayGoOn()) || signal.aborted) return;
      await queue.add(await this.#encode(batch));
      // A source that never waits would keep the answer of the commit, and the wish to stop, from being heard.
      if (world.monotonic() < turnEnd) continue;
      await nextTurn(world);
      turnEnd = world.monotonic() + turnMs;
    }
  }

  async #encode(batch: SourceBatch): Promise<EncodedBatch> {
    const { pipeline } = this.#instance;
    const progress: Progress = this.#progress;
    const records: AtomicRecord[] = [];
    for (const given of batch.records) {
      try {
        const record = pipeline.transform(given);
        if (record === null) continue;
        if (!this.#knownTopics.has(record.topic)) {
          if (record.topic !== given.topic && routesByRow(this.#instance.raw))
            await this.#checkRoute(given, record);
          await this.#meet(record.topic);
        }
        const encoded = pipeline.encode(record);
        records.push(encoded instanceof Promise ? await encoded : encoded);
        progress.used(record.topic);
      } catch (thrown) {
        progress.skip(thrown, `for ${given.topic}`);
      }
    }
    const { partition = {}, offset } = batch;
    checkPosition(batch);
    const committed = (): void => {
      progress.done(records.length);
      batch.committed?.();
    };
    return {
      records,
      // A copy: it is sent when the source has gone on, which may change its own.
      position: offset ? this.#offsets.record(partition, { ...offset }) : null,
      committed,
    };
  }

  /** Mending the row does not mend a database's log. Among a connector's offsets, a row would pass for one. */
  async #checkRoute(given: ConnectRecord, { topic }: ConnectRecord): Promise<void> {
    const key = collisionKey(topic);
    // A heartbeat's topic begins so too.
    const isKept = (key.startsWith("__") && !given.topic.startsWith("__")) || key === schemasTopic;
    const fault = isKept
      ? `${schemasTopic} and names that begin with __ are kept for the nodes' own`
      : (topicNameFault(topic) ?? (await this.#collisionOf(topic)));
    if (fault !== null) throw new DataError(`The transforms name an impossible topic: ${fault}`);
  }

  /** Also with topics that the next commit will make. */
  async #collisionOf(topic: string): Promise<string | null> {
    const { client } = this.#task;
    const [prefix] = topic.split(/[._]/);
    if (prefix === topic || (await findTopic(client, topic)) !== null) return null;
    const listed = await Array.fromAsync(client.admin.listTopics({ prefix }), ({ name }) => name);
    const other = [...this.#knownTopics, ...listed].find(
      (name) => name !== topic && collisionKey(name) === collisionKey(topic),
    );
    return other === undefined ? null : `${topic} collides with ${other}`;
  }

  async #meet(topic: string): Promise<void> {
    const options = creationOf(this.#instance.raw, topic);
    if (options !== null) await createTopic(this.#task.client, topic, options);
    this.#knownTopics.add(topic);
  }
}

/** A plugin's types are not checked: 7 would be stored as {}, and two partitions that differ in an inner object as one. */
function checkPosition({ partition = {}, offset }: SourceBatch): void {
  if (typeof (offset ?? {}) !== "object")
    throw new Error(`A batch's offset must be an object such as { at: 7 }, got ${kindOf(offset)}`);
  if (typeof partition !== "object" || Object.values(partition).some(isStruct))
    throw new Error("A batch's partition must be a flat object such as { table: 'orders' }");
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
