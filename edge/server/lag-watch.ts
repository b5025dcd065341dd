// A replica that is stuck, or still being copied, wakes no tail. Among regions one watch for all tails of the same partitions
// looks at the replicas' age each second; while they lag it asks the leaders where the logs end, and wakes the tails.
//
// Left to others: reading at the leaders meanwhile (tail-reader.ts).

import type { Timer } from "../../src/world.ts";
import type { Services } from "./services.ts";
import type { TailSubject } from "./tail-reader.ts";

const checkMs = 1_000;

export class LagWatch {
  readonly wakes = new Set<() => void>();
  /** A replica lags, and all leaders have answered. */
  prefersLeaders = false;
  readonly #services: Services;
  readonly #subject: TailSubject;
  /** null: it is closed. */
  #timer: Timer | null;

  constructor(services: Services, subject: TailSubject) {
    this.#services = services;
    this.#subject = subject;
    this.#timer = services.world.setTimer(checkMs, () => void this.#check());
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  async #check(): Promise<void> {
    this.prefersLeaders = await this.#askLeadersIfLagging().catch(() => false);
    if (this.#timer === null) return;
    this.#timer = this.#services.world.setTimer(checkMs, () => void this.#check());
    if (this.prefersLeaders) for (const wake of this.wakes) wake();
  }

  async #askLeadersIfLagging(): Promise<boolean> {
    const { records, topics } = this.#services.broker;
    const { topic, topicId, partitions } = this.#subject;
    if (!(await records.age(topic, partitions ?? [])).lags) return false;
    const length = topics.withId(topicId)?.partitions ?? 0;
    const followed = partitions ?? Array.from({ length }, (_, partition) => partition);
    // One question each: only so does records.bounds() remember the answers.
    const ends = await Promise.all(
      followed.map(async (partition) => await records.currentBounds(topic, [partition])),
    );
    return !ends.some((end) => "ok" in end);
  }
}
