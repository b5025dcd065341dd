// The latest incarnation of this node's replica of the metadata that a peer has spoken to since the start. One above
// the replica here has taken its place: no leader will fill that any more.

import { refuse, type Refusal } from "../errors.ts";
import { Conditions } from "../consensus/conditions.ts";

export class WantedIncarnation {
  #latest = 0;
  readonly #conditions = new Conditions();

  note(incarnation: number): void {
    this.#latest = Math.max(this.#latest, incarnation);
    this.#conditions.check();
  }

  isAbove(incarnation: number): boolean {
    return this.#latest > incarnation;
  }

  /** Calls `look` now and after each note(), until the answer is called. */
  watch(look: () => void): () => void {
    look();
    return this.#conditions.watch(look);
  }

  /** What `wait` comes to, or a refusal as soon as a later incarnation than this one is wanted. */
  async unlessAbove<T>(incarnation: number, wait: Promise<T>): Promise<T | Refusal> {
    const { promise: replaced, resolve } = Promise.withResolvers<Refusal>();
    const unwatch = this.watch(() => {
      if (this.isAbove(incarnation))
        resolve(refuse("not_leader_or_follower", "The replica of the metadata here was replaced"));
    });
    return await Promise.race([wait, replaced]).finally(unwatch);
  }
}
