// A task from one fencing to the next doubt: it restores, then commits epoch after epoch. Whatever it throws, it is over.

import type { RivuletError, Topic } from "../../../edge/client/client.ts";
import { namesOf } from "../../app-names.ts";
import { passesOn } from "../../derived-placement.ts";
import { tableTopicConfigs, type InputRecord, type OutputRecord } from "../../dataflow/ports.ts";
import { Fault, messageOf } from "../../errors.ts";
import { findTopic, lacksTopic, unless } from "../../jobs/client-errors.ts";
import { findTopics, topicOrNew } from "../../jobs/derived-topics.ts";
import { limits } from "../../limits.ts";
import { deadLetterConfigs, keepingAll, keepingTimes } from "../../own-configs.ts";
import { absentInputs, positionsAfter } from "./absent-inputs.ts";
import {
  jsonRecord,
  tagged,
  tags,
  type ChangelogRecord,
  type EpochEnd,
  type Positions,
} from "./changelog-format.ts";
import { inputsOf, openChangelog, type Changelog, type Commit } from "./changelog.ts";
import { checkShape, type Shape } from "./compatibility.ts";
import { Epochs, isOurs, placeOf, type Gathered } from "./epochs.ts";
import { deadLetter, isRefusal, type Search } from "./failures.ts";
import { bytesOf, commitsAfter, commitsOf, outputsMaxOf } from "./huge-epoch.ts";
import { Progress } from "./progress.ts";
import type { StateFile } from "./state-file.ts";
import type { Task } from "./task.ts";
import { claimView, definitionOf, viewRecord } from "./view-row.ts";
import { withDeadline } from "./waiting.ts";

/** Nothing of the epoch counts, and it is run again at once: to find the record at fault, or to make a deleted topic anew. */
export class EpochRefused extends Error {}

interface Parts {
  readonly file: StateFile;
  readonly search: Search;
  /** Ends a commit that is under way. */
  readonly over: AbortSignal;
}

/** Failed records that are logged, of each epoch. */
const loggedMax = 3;
const commitMsMax = 8_000;
const slowBytesPerMs = 100;

export function shapeOf({ graph, layouts, shards }: Task): Shape {
  return {
    fingerprint: graph.fingerprint(),
    routes: shards === 1 ? undefined : graph.routes(),
    views: graph.views.map((view) => definitionOf(view, layouts?.get(view.name))),
  };
}

export class Ownership {
  readonly #task: Task;
  readonly #parts: Parts;
  readonly #shape: Shape;
  readonly #counts = { restored: 0, epochs: 0, records: 0, late: 0, failed: 0 };
  /** The output topics that have taken a commit. */
  readonly #written = new Set<string>();
  #changelog!: Changelog;
  #epochs!: Epochs;
  #start: Positions = {};
  #failedInEpoch = 0;
  #toldLag = 0;

  constructor(task: Task, parts: Parts) {
    this.#task = task;
    this.#parts = parts;
    this.#shape = shapeOf(task);
  }

  /** Resolves when the task's signal has aborted. */
  async run(): Promise<void> {
    const { signal } = this.#task;
    const { file, search, over } = this.#parts;
    const reading = new AbortController();
    try {
      this.#changelog = await openChangelog(this.#task, signal);
      const repartitionTopics = await this.#makeTopics();
      await this.#restore();
      const progress = new Progress({ ...this.#task, repartitionTopics, signal: over });
      await this.#begin(AbortSignal.any([reading.signal, signal])).catch(async (error: unknown) => {
        if (error instanceof Fault && error.code === "input_changed")
          await progress.tellUnread(file.end?.inputs ?? {});
        throw error;
      });
      const { inputs } = this.#epochs;
      while (!signal.aborted) {
        const gathered = await this.#epochs.gather(search.countMax, signal);
        await this.#end(gathered);
        file.writeIfDue();
        if (gathered.count > 0 || !inputs.isHeldUp) this.#task.warn("commit", null);
        if (gathered.stop !== undefined) {
          // Else an app that fails in its first epoch has no group, and no lag that anybody hears of.
          await progress.tellLast(inputs.positions);
          throw gathered.stop;
        }
        progress.tellIfDue(() => inputs.positions);
      }
      file.write();
      await progress.tellLast(inputs.positions);
    } finally {
      reading.abort();
    }
  }

  async #restore(): Promise<void> {
    const { signal, app } = this.#task;
    const { file } = this.#parts;
    const changelog = this.#changelog;
    await changelog.acquire(signal);
    this.#counts.restored = await file.catchUp(changelog, signal);
    const { parts } = file;
    for (const commit of commitsAfter(parts)) await this.#send(commit);
    if (parts.length > 0) await file.catchUp(changelog, signal);
    file.write();
    checkShape(app, file, this.#shape);
  }

  /** Resolves with the names of the repartition topics. */
  async #makeTopics(): Promise<string[]> {
    const { client, graph, signal, createTopics = true } = this.#task;
    const inputs = inputsOf(graph);
    const outputs = createTopics ? [...new Set(graph.sinks.map(({ topic }) => topic))] : [];
    const found = outputs.length > 0 ? await findTopics(client, inputs, { signal }) : [];
    // Before their first record: a consumer that subscribes until then would make them, neither restricted nor compacted.
    if (found.length === new Set(inputs).size) await this.#makeOutputs(outputs, found, signal);
    return await this.#makeOwn(signal);
  }

  /** The topics for dead letters and between shards. Resolves with the names of the latter. */
  async #makeOwn(signal: AbortSignal): Promise<string[]> {
    const { client, app, graph, shards, onError } = this.#task;
    const names = namesOf(app);
    const inputs = inputsOf(graph);
    const large = { "max.message.bytes": limits.requestBodyBytesMax };
    if (onError === "dead-letter") {
      const configs = { ...large, ...deadLetterConfigs };
      await topicOrNew(client, names.deadLetters, { configs, inputs, signal });
    }
    const topics = shards === 1 ? [] : graph.repartitions.map(names.repartition);
    const configs = { ...large, ...keepingAll, ...keepingTimes };
    for (const name of topics) {
      const topic = await topicOrNew(client, name, { partitions: shards, configs, inputs, signal });
      this.#task.warn(`configs ${name}`, riskOf(topic));
    }
    return topics;
  }

  async #begin(reading: AbortSignal): Promise<void> {
    const { app, shard, shards, graph, client, signal } = this.#task;
    const { file, search } = this.#parts;
    const { views } = this.#shape;
    const { end } = file;
    this.#start = await positionsAfter(end, this.#task);
    this.#epochs = new Epochs({
      ...this.#task,
      signal: reading,
      store: file.store,
      start: { ...end, inputs: this.#start },
      repartitionTopic: shards === 1 ? undefined : namesOf(app).repartition,
      knownFailure: search.knownFailure,
      failedAt: search.failedAt,
      onFailure: (record, error) => this.#putAside(record, error),
    });
    await this.#epochs.open();
    // At once: "latest" must not be asked again after a crash, and a view answers before its first row.
    const isNew = JSON.stringify(views) !== JSON.stringify(file.views);
    const isKnown = (topic: string): boolean => Object.hasOwn(end?.inputs ?? {}, topic);
    if (
      isNew ||
      end === null ||
      // Else an idle shard would take on a version that the others refuse, and then refuse theirs.
      (shards > 1 && end.routes === undefined) ||
      !Object.keys(this.#epochs.inputs.positions).every(isKnown) ||
      graph.sources.some(({ topic }) => !isKnown(topic) && !end.awaited?.includes(topic))
    )
      await this.#commit({ rows: [], outputs: [] }, isNew ? [jsonRecord(tags.views, views)] : []);
    if (shard === 0)
      for (const { name } of views) await claimView(client, { view: name, app }, signal);
    this.#task.log(
      "info",
      `Running${shards > 1 ? ` shard ${shard}` : ""}, after ${this.#counts.restored} records of the changelog`,
    );
    this.#report();
  }

  async #end(gathered: Gathered): Promise<void> {
    const { search } = this.#parts;
    const refused = (error: unknown): EpochRefused => {
      search.failed(gathered, this.#epochs.reached, error);
      return new EpochRefused();
    };
    let commit: Commit;
    try {
      commit = this.#results();
    } catch (error) {
      throw isOurs(error) ? error : refused(error);
    }
    const isEmpty = gathered.count + commit.rows.length + commit.outputs.length === 0;
    // Behind a jump the commit is refused, and so lost epochs are run again though no input comes.
    if (isEmpty && !(await this.#changelog.hasJumped(this.#task.signal))) {
      // Records have come behind an open transaction, or it was aborted.
      if (this.#lag !== this.#toldLag) this.#report();
      return;
    }
    await this.#commit(commit, []).catch((error: unknown) => {
      throw isRefusal(error) ? refused(error) : error;
    });
    search.committed(gathered.count);
    this.#counts.epochs += 1;
    this.#counts.records += gathered.count;
    this.#counts.failed += this.#failedInEpoch;
    this.#failedInEpoch = 0;
    this.#report();
  }

  #results(): Commit {
    const { outputs, state, views, late } = this.#epochs.end();
    this.#counts.late += late;
    const rows = [
      ...state.map(({ key, value }) => ({ key: tagged(tags.state, key), value })),
      ...views.map((change) => viewRecord(change, this.#task.layouts?.get(change.view))),
    ];
    return {
      rows,
      outputs: outputs.map(({ headers, ...output }) =>
        headers?.length ? { ...output, headers } : output,
      ),
    };
  }

  /** `own`: records that the file keeps as they are. */
  async #commit({ rows, outputs }: Commit, own: readonly ChangelogRecord[]): Promise<void> {
    const { inputs, heard } = this.#epochs;
    const { fingerprint, routes } = this.#shape;
    const { positions } = inputs;
    const end: EpochEnd = {
      format: 1,
      fingerprint,
      routes,
      time: this.#task.world.now(),
      inputs: positions,
      ...absentInputs(this.#task.graph, { start: this.#start, now: positions }),
      heard,
    };
    const kept = [...own, jsonRecord(tags.end, end)];
    const outputsMax = await outputsMaxOf(outputs, (topic) => this.#partitionsOf(topic));
    if ((await this.#task.mayGoOn?.()) === false) this.#task.signal.throwIfAborted();
    let offset = 0;
    for (const commit of commitsOf({ rows: [...rows, ...kept], outputs }, outputsMax))
      offset = await this.#send(commit);
    this.#parts.file.acknowledged(kept, offset);
  }

  /** Of one that is missing or hidden: 1. */
  async #partitionsOf(topic: string): Promise<number> {
    const { client, world } = this.#task;
    const limit = { ms: commitMsMax, signal: this.#parts.over };
    const finding = withDeadline(world, limit, (signal) => findTopic(client, topic, { signal }));
    return (await finding.catch(unless("topic_authorization_failed")))?.partitions ?? 1;
  }

  /** To give up on a node that hangs costs a new fence; the client would wait half a minute. */
  async #send(commit: Commit): Promise<number> {
    for (;;) {
      const limit = {
        ms: commitMsMax + bytesOf(commit) / slowBytesPerMs,
        signal: this.#parts.over,
      };
      try {
        return await withDeadline(this.#task.world, limit, (signal) => this.#write(commit, signal));
      } catch (error) {
        if (commit.isDecided !== true || !isRefusal(error)) throw error;
        commit = this.#withoutRefused(commit, error);
      }
    }
  }

  /** A topic that a commit makes has the cluster's defaults, under which rows expire and lie anywhere. So only a first commit to it may. */
  async #write(commit: Commit, signal: AbortSignal): Promise<number> {
    const { client, graph, createTopics = true } = this.#task;
    if (!createTopics) return await this.#changelog.commit({ ...commit, createTopics }, signal);
    const topics = [...new Set(commit.outputs.map(({ topic }) => topic))];
    const isFirst = topics.some((topic) => !this.#written.has(topic));
    if (isFirst) {
      // They may have been deleted since the start.
      await this.#makeOwn(signal);
      const found = await findTopics(client, inputsOf(graph), { signal });
      await this.#makeOutputs(topics, found, signal);
    }
    try {
      const offset = await this.#changelog.commit({ ...commit, createTopics: isFirst }, signal);
      for (const topic of topics) this.#written.add(topic);
      return offset;
    } catch (error) {
      throw !isFirst && lacksTopic(error) ? new EpochRefused() : error;
    }
  }

  /** Those for which the cluster's defaults will not do. `found`: the inputs that are there. */
  async #makeOutputs(
    topics: readonly string[],
    found: readonly Topic[],
    signal: AbortSignal,
  ): Promise<void> {
    const { client, graph } = this.#task;
    const inputs = inputsOf(graph);
    const isRestricted = passesOn(found);
    for (const topic of topics) {
      const sinks = graph.sinks.filter((sink) => sink.topic === topic);
      const isTable = sinks.length > 0 && sinks.every(({ isCompacted }) => isCompacted === true);
      const configs = isTable ? tableTopicConfigs : {};
      if (isTable || isRestricted) await topicOrNew(client, topic, { configs, inputs, signal });
    }
  }

  /** The record that caused them cannot be taken back any more, so the results that the log names are put aside. */
  #withoutRefused(commit: Commit, error: RivuletError): Commit {
    const { app, onError = "stop" } = this.#task;
    const named = new Set(error.problem?.errors?.map(({ index }) => index));
    const refused = commit.outputs.filter(
      ({ topic }, at) => named.has(at) && topic !== namesOf(app).deadLetters,
    );
    if (onError === "stop" || refused.length === 0) {
      const detail = `Cannot write a result of an epoch that is written in part: ${error.message}`;
      throw new Fault("record_failed", detail, { cause: error });
    }
    const instead = (refused as OutputRecord[]).flatMap(({ headers = [], ...output }) =>
      this.#putAside({ ...output, headers, partition: -1, offset: -1 }, error)!,
    );
    return {
      ...commit,
      outputs: [...commit.outputs.filter((one) => !refused.includes(one)), ...instead],
    };
  }

  #putAside(record: InputRecord, error: unknown): readonly OutputRecord[] | null {
    const { onError = "stop", app, world } = this.#task;
    if (onError === "stop") return null;
    if (++this.#failedInEpoch <= loggedMax)
      this.#task.log("warn", `Left out the record at ${placeOf(record)}: ${messageOf(error)}`);
    const { deadLetters } = namesOf(app);
    // A dead letter is there already. Written anew it would be read anew, for ever.
    if (onError === "skip" || record.topic === deadLetters) return [];
    return [deadLetter(deadLetters, record, { error, now: world.now() })];
  }

  #report(): void {
    this.#toldLag = this.#lag;
    this.#task.report?.({ shard: this.#task.shard, ...this.#counts, lag: this.#toldLag });
  }

  get #lag(): number {
    return this.#epochs.inputs.partitions.reduce((sum, { lag }) => sum + lag, 0);
  }
}

/** Of a repartition topic that an older build or a person has made. */
function riskOf({ name, configs }: Topic): string | null {
  const needed = { ...keepingAll, "message.timestamp.type": "CreateTime" };
  const sets = Object.entries(needed)
    .filter(([config, wanted]) => (configs[config] ?? wanted) !== wanted)
    .map(([config, wanted]) => `--set ${config}=${wanted}`);
  if (sets.length === 0) return null;
  return `Records between shards may be lost or reordered. Run: rivulet topics alter ${name} ${sets.join(" ")}`;
}
