// The replica of one log on another node of this region: a node without a replica reads there instead of at a far leader.
//
// Promise: it stays with one node while that answers, so reads do not go back; one that fails is passed over for a second.
// Left to others: asking the leader instead (partition-log.ts).

import type { Refusal } from "../../errors.ts";
import type { PartitionBounds } from "../../partition/append.ts";
import { hasAdvanced } from "../log-bounds.ts";
import type { LogParts } from "../log-parts.ts";
import type { CallShape } from "../partition-verbs.ts";

const passedOverMs = 1_000;
const answerMs = 5_000;

export class Neighbour {
  readonly #parts: LogParts;
  readonly #logId: string;
  readonly #onAdvance: () => void;
  #nodeId: number | null = null;
  #bounds: PartitionBounds | null = null;
  #failed = { nodeId: 0, until: 0 };

  constructor(parts: LogParts, logId: string, onAdvance: () => void) {
    this.#parts = parts;
    this.#logId = logId;
    this.#onAdvance = onAdvance;
  }

  /** null: there is none now. */
  get nodeId(): number | null {
    const { regions, world } = this.#parts;
    const failed = world.monotonic() < this.#failed.until ? this.#failed.nodeId : 0;
    const all = regions?.neighboursOf(this.#logId).filter((nodeId) => nodeId !== failed) ?? [];
    if (this.#nodeId === null || !all.includes(this.#nodeId))
      [this.#nodeId, this.#bounds] = [all[0] ?? null, null];
    return this.#nodeId;
  }

  /** As it told them last. */
  get bounds(): PartitionBounds | null {
    return this.#bounds;
  }

  /** null: it has failed, or there is none. */
  async ask<
    Question extends object,
    Answer extends { readonly ok: true; readonly bounds?: PartitionBounds },
  >(
    call: CallShape<Question, Answer>,
    question: Question & { readonly waitMs?: number },
    signal?: AbortSignal,
  ): Promise<Answer | Refusal | null> {
    const { peers, world } = this.#parts;
    const to = this.nodeId;
    if (to === null) return null;
    const asked = { to, logId: this.#logId, timeoutMs: answerMs + (question.waitMs ?? 0) };
    const before = this.#bounds;
    const answer = await peers.ask(call, { ...question, anyReplica: true }, asked, { signal });
    if (answer.ok && answer.bounds !== undefined && to === this.#nodeId)
      this.#heard(answer.bounds, before);
    if (answer.ok || answer.code === "offset_out_of_range") return answer;
    if (signal?.aborted !== true)
      this.#failed = { nodeId: to, until: world.monotonic() + passedOverMs };
    return null;
  }

  /** `before`: what was known when the question left. */
  #heard(bounds: PartitionBounds, before: PartitionBounds | null): void {
    const last = this.#bounds;
    // A long answer may be overtaken by a later one. Only a neighbour that was restarted really goes back.
    if (last !== null && bounds.highWatermark < last.highWatermark && last !== before) return;
    this.#bounds = bounds;
    if (hasAdvanced(bounds, last)) this.#onAdvance();
  }
}
