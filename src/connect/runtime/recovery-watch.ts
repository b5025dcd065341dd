// Warns of a recovery, which may lose a source's records and keep its offset. It makes leader epochs jump, so a task stores a
// topic's epochs before its first write there. The offsets' topic is watched too: every recovery of the whole cluster shows in
// it, even where another topic is gone or its epochs begin again.
//
// Promise: nothing here rejects. Epochs that cannot be learned count as 0, which errs towards a warning.

import { RivuletError } from "../../../edge/client/client.ts";
import type { Task } from "../../jobs/task.ts";
import { termsBehindLoss } from "../../quantities.ts";
import { incarnationOf } from "../../records/incarnation.ts";
import { abortAfter, pause } from "../../world.ts";
import type { Baseline, StoredOffsets } from "./offsets.ts";

const waitMs = { answer: 2_000, nextTopic: 20, nextRound: 60_000 } as const;
/** The copy that is left may be some terms behind. Restarts skip terms too: a baseline follows before they add up to a jump. */
const termsMin = { jump: termsBehindLoss / 2, drift: termsBehindLoss / 10 } as const;
/** A greater rise is a restore's (termBaseAt). */
const jumpTermsMax = 50 * termsBehindLoss;
/** A topic that its first write makes may be missed by meet(), and by a round just then. */
const refusalsMax = 2;

export class RecoveryWatch {
  readonly #task: Task;
  readonly #offsets: StoredOffsets;
  /** This task's, and its share of those of tasks that are no more. */
  readonly #baselines: Set<Baseline>;
  readonly #met: Set<string>;
  readonly #unsaved = new Set<Baseline>();
  /** By topic: how many looks in a row were refused, as for a deleted one. */
  readonly #refusals = new Map<string, number>();

  constructor(task: Task, offsets: StoredOffsets) {
    this.#task = task;
    this.#offsets = offsets;
    const own = offsets.baselines().filter((one) => one.task % task.spec.tasks === task.index);
    this.#baselines = new Set(own);
    this.#met = new Set(own.map(({ topic }) => topic));
  }

  /** Before they are written. Cost: three requests and a write, once for each topic. */
  async meet(records: readonly { readonly topic: string }[]): Promise<void> {
    const firsts = records.filter(({ topic }) => !this.#met.has(topic) && this.#met.add(topic));
    const found = await Promise.all(firsts.map(({ topic }) => this.#look(topic)));
    for (const one of found) this.#baselines.add(one);
    await Promise.all(found.map((one) => this.#save(one)));
  }

  async run(signal: AbortSignal): Promise<void> {
    const { world } = this.#task;
    const recovered = new Set<string>();
    for (; !signal.aborted; await pause(world, waitMs.nextRound, signal))
      for (const baseline of this.#baselines) {
        const now = await this.#look(baseline.topic);
        if (signal.aborted) return;
        if (hasJumped(baseline, now))
          this.#task.warn("recovery", warningOf(recovered.add(now.topic)));
        else if ((this.#refusals.get(now.topic) ?? 0) > refusalsMax) await this.#forget(baseline);
        else if (follow(baseline, now) || this.#unsaved.has(baseline)) await this.#save(baseline);
        await pause(world, waitMs.nextTopic, signal);
      }
  }

  async #look(topic: string): Promise<Baseline> {
    const { client, world, index: task } = this.#task;
    using late = abortAfter(world, waitMs.answer);
    try {
      const id = incarnationOf(await client.admin.describeTopic(topic, late));
      this.#refusals.delete(topic);
      const partitions = await client.admin.listPartitions(topic, late);
      return { task, topic, id, epochs: partitions.map(({ leaderEpoch }) => leaderEpoch) };
    } catch (thrown) {
      if (thrown instanceof RivuletError && !thrown.retryable)
        this.#refusals.set(topic, (this.#refusals.get(topic) ?? 0) + 1);
      return { task, topic, id: null, epochs: [] };
    }
  }

  async #forget(baseline: Baseline): Promise<void> {
    await this.#save(baseline, null);
    this.#baselines.delete(baseline);
    this.#met.delete(baseline.topic);
    this.#refusals.delete(baseline.topic);
  }

  /** Not in the source's commit, which it could make fail. It lies before the offset in one log, so it survives if that does. */
  async #save(baseline: Baseline, value: Baseline | null = baseline): Promise<void> {
    using late = abortAfter(this.#task.world, waitMs.answer);
    this.#unsaved.delete(baseline);
    await this.#offsets
      .saveBaseline(baseline, value, late.signal)
      .catch(() => this.#unsaved.add(baseline));
  }
}

/** Down too: a partition without a copy begins again at one jump. */
function hasJumped({ id, epochs }: Baseline, now: Baseline): boolean {
  const isJump = (epoch: number, partition: number) => {
    const rise = epoch - (epochs[partition] ?? 0);
    return epoch >= termsBehindLoss && Math.abs(rise) >= termsMin.jump && rise <= jumpTermsMax;
  };
  return (id === null || id === now.id) && now.epochs.some(isJump);
}

/** Whether it has changed the baseline. A partition without a leader may tell too low an epoch. */
function follow(baseline: Baseline, { id, epochs }: Baseline): boolean {
  const before = (partition: number) => (id === baseline.id && baseline.epochs[partition]) || 0;
  const hasDrifted = epochs.some((epoch, at) => epoch - before(at) >= termsMin.drift);
  if (id === null || (id === baseline.id && !hasDrifted)) return false;
  Object.assign(baseline, { id, epochs: epochs.map((epoch, at) => Math.max(epoch, before(at))) });
  return true;
}

const warningOf = (topics: ReadonlySet<string>): string =>
  `Records of this source may be lost by a recovery of ${[...topics.values().take(10)].join(", ")}${topics.size > 10 ? " and others" : ""}. ` +
  "To send them again, stop it, set its offsets back or delete them, and resume it. To end this warning alone, set them as they are";
