// A replica that is stuck, or still being copied, wakes no tail. One watch for all tails of the same partitions looks for that;
// while replicas lag it asks the leaders where the logs end, and wakes the tails. It also tells when a leader is out of reach.
//
// Left to others: reading at the leaders meanwhile (tail-reader.ts).

import type { Refusal } from "../../src/errors.ts";
import type { Timer } from "../../src/world.ts";
import type { Services } from "./services.ts";
import type { TailSubject } from "./tail-reader.ts";

const checkMs = 1_000;
/** Without regions, while all is well: there a check costs a call. */
const calmCheckMs = 3_000;

export class LagWatch {
  readonly wakes = new Set<(cutOff?: Refusal) => void>();
  /** A replica lags, and the leaders of all online partitions have answered. */
  prefersLeaders = false;
  readonly #services: Services;
  readonly #subject: TailSubject;
  /** null: it is closed. */
  #timer: Timer | null;
  #later: Timer | null = null;
  readonly #also = new Set<() => void>();
  #wasCutOff = false;

  constructor(services: Services, subject: TailSubject) {
    this.#services = services;
    this.#subject = subject;
    this.#timer = services.world.setTimer(checkMs, () => void this.#check());
  }

  /** `also` is called once, beside the wakes. */
  wakeLater(also?: () => void): void {
    if (also) this.#also.add(also);
    this.#later ??= this.#services.world.setTimer(checkMs, () => {
      this.#later = null;
      const wakes = [...this.wakes, ...this.#also];
      this.#also.clear();
      for (const wake of wakes) wake();
    });
  }

  close(): void {
    this.#later?.cancel();
    this.#timer?.cancel();
    this.#timer = null;
  }

  async #check(): Promise<void> {
    const { records, cluster } = this.#services.broker;
    const cutOff = await records.cutOff(this.#subject.topic, this.#subject.partitions ?? []);
    // Not the first time: for a moment others still name a leader that has died.
    if (cutOff !== null && this.#wasCutOff) for (const wake of this.wakes) wake(cutOff);
    this.#wasCutOff = cutOff !== null;
    this.prefersLeaders = await this.#askLeadersIfLagging().catch(() => false);
    if (this.#timer === null) return;
    const ms = this.prefersLeaders || cluster.spansRegions() ? checkMs : calmCheckMs;
    this.#timer = this.#services.world.setTimer(ms, () => void this.#check());
    if (this.prefersLeaders) for (const wake of this.wakes) wake();
  }

  async #askLeadersIfLagging(): Promise<boolean> {
    const { records, topics } = this.#services.broker;
    const { topic, topicId, partitions } = this.#subject;
    if (!(await records.lags(topic, partitions ?? []))) return false;
    const length = topics.withId(topicId)?.partitions ?? 0;
    const followed = partitions ?? Array.from({ length }, (_, partition) => partition);
    const online = followed.filter((partition) => !records.mayBeOffline(topic, partition));
    // One question each: only so does records.bounds() remember the answers.
    const ends = await Promise.all(
      online.map(async (partition) => await records.currentBounds(topic, [partition])),
    );
    return ends.length > 0 && !ends.some((end) => "ok" in end);
  }
}
