// Answers of a task that another node fetches one by one. A call between nodes has one answer and a time limit, so the
// asker comes again and again, and what is between two calls is kept here.

import { Fault } from "../errors.ts";
import { within, type Timer, type World } from "../world.ts";

/** An answer as JSON text, the end of them, or nothing yet. */
export type Fetched = { readonly text: string } | "done" | "waiting";

interface Talk {
  readonly answers: AsyncGenerator<string, void>;
  readonly left: AbortController;
  next: Promise<IteratorResult<string, void>> | null;
  expiry: Timer | null;
}

/** How long one call waits for an answer, ms. */
export const talkWaitMs = 10_000;
/** An asker that stays away for so long has gone, ms. */
const forgottenMs = 120_000;
const talksMax = 10_000;

export class Talks {
  readonly #world: World;
  readonly #talks = new Map<string, Talk>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Throws the Fault overloaded. */
  begin(id: string, ask: (signal: AbortSignal) => AsyncGenerator<string, void>): void {
    if (this.#talks.size >= talksMax)
      throw new Fault("overloaded", `${talksMax} questions to this node's tasks are open`);
    const left = new AbortController();
    this.#talks.set(id, { answers: ask(left.signal), left, next: null, expiry: null });
  }

  /** Rejects as the answers do. */
  async next(id: string): Promise<Fetched> {
    const talk = this.#talks.get(id);
    if (talk === undefined)
      throw new Fault("task_unavailable", "The task's node has forgotten the question");
    talk.expiry?.cancel();
    talk.expiry = this.#world.setTimer(forgottenMs, () => this.end(id));
    let result: IteratorResult<string, void> | undefined = { done: true, value: undefined };
    try {
      result = await within(this.#world, talkWaitMs, (talk.next ??= talk.answers.next()));
      if (result === undefined) return "waiting";
      talk.next = null;
      return result.done === true ? "done" : { text: result.value };
    } finally {
      if (result?.done === true) this.end(id);
    }
  }

  end(id: string): void {
    const talk = this.#talks.get(id);
    this.#talks.delete(id);
    talk?.expiry?.cancel();
    talk?.left.abort();
    talk?.answers.return().catch(() => undefined);
  }
}
