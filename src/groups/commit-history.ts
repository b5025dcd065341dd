// What groups had committed in the last ten minutes, in the memory of their coordinator: for plots of lag.
//
// Offsets are replaced, never changed, so the first commit of each step keeps the columns it replaces, without a copy. What held
// at a time is the first that was kept since, or else the present.
//
// Promise: 2 MiB a coordinator, or what its node has left, so a wide group has a shorter past. Each offset has the time of its commit, so what
// was not kept (no room, another leader) is left out and never guessed.

import type { NodeRoom, Usage } from "../coordinator/node-room.ts";
import { offsetOf, type GroupOffsets } from "./group-offsets.ts";
import type { AnswerOf, RequestOf } from "./requests.ts";
import { sumOf, topicBytes } from "./sizes.ts";

const stepMs = 10_000;
const stepsKept = 60;
/** A step takes no further group beyond it. */
const stepBytesMax = 16_384;
/** Of all steps: ten minutes of a group with 1,000 partitions. */
const bytesMax = 2 * 1_024 * 1_024;

interface Step {
  /** ms since the epoch. */
  readonly start: number;
  readonly replaced: Map<string, GroupOffsets>;
  bytes: number;
}

/** A group's offsets at a time, ms since the epoch. */
interface Present {
  readonly offsets: GroupOffsets | undefined;
  readonly time: number;
}

export class CommitHistory {
  /** Oldest first. */
  #steps: readonly Step[] = [];
  readonly #room: NodeRoom;
  readonly #usage: Usage;

  constructor(room: NodeRoom, usage: Usage) {
    this.#room = room;
    this.#usage = usage;
  }

  /** Called before a commit replaces the offsets. */
  keep(groupId: string, { offsets, time }: Present): void {
    const step = this.#stepAt(time - (time % stepMs));
    // A group that begins anew under a known name has no past.
    if (offsets === undefined) for (const { replaced } of this.#steps) replaced.delete(groupId);
    if (offsets === undefined || step.bytes >= stepBytesMax || step.replaced.has(groupId)) return;
    const bare = offsets.topics
      .entries()
      .map(([name, one]) => [name, { ...one, metadata: null }] as const);
    step.replaced.set(groupId, { ...offsets, topics: new Map(bare) });
    step.bytes += sumOf(offsets.topics.values(), ({ columns }) => topicBytes + columns.byteLength);
    const max = Math.min(bytesMax, this.#room.cacheBytesFor(this.#usage));
    const keptBytes = (): number => sumOf(this.#steps, ({ bytes }) => bytes);
    while (this.#steps.length > 1 && keptBytes() > max) this.#steps = this.#steps.slice(1);
    this.#usage.cachedBytes = keptBytes();
  }

  /** Steps are longer where fewer samples are wanted. Cost: samples × partitions. */
  read(
    { groupId, partitions, samplesMax }: RequestOf<"commitHistory">,
    present: Present,
  ): AnswerOf<"commitHistory"> {
    const stride = Math.ceil(stepsKept / Math.max(1, samplesMax));
    const length = Math.min(samplesMax, Math.floor(stepsKept / stride));
    const newest = present.time - (present.time % stepMs);
    const times = Array.from({ length }, (_, i) => newest - (length - 1 - i) * stride * stepMs);
    const samples = times.flatMap((at) => {
      const step = this.#steps.find(({ start, replaced }) => start >= at && replaced.has(groupId));
      const then = step?.replaced.get(groupId) ?? present.offsets;
      const rows = partitions.map((one) => offsetOf(then?.topics.get(one.topic), one.partition));
      const isKnown = rows.some(Boolean) && rows.every((row) => row === null || row.time <= at);
      return isKnown ? [{ at, offsets: rows.map((row) => row?.offset ?? null) }] : [];
    });
    return { ok: true, stepMs: stride * stepMs, samples };
  }

  #stepAt(start: number): Step {
    const newest = this.#steps.at(-1);
    if (newest?.start === start) return newest;
    const step: Step = { start, replaced: new Map(), bytes: 0 };
    this.#steps = [...this.#steps.filter((one) => one.start > start - stepsKept * stepMs), step];
    return step;
  }
}
