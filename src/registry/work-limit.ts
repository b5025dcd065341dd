// A bound on the work that one schema, or one pair of schemas, may cause. It counts steps, not time, so every node gives
// the same answer however busy it is.

import { InvalidSchema } from "./format.ts";

/** About a second of CPU at worst. */
const stepsMax = 1_000_000;
/** Well inside the stack of a Worker on Bun and Deno. */
const depthMax = 500;

/** Of one comparison: a megabyte of schema could otherwise be answered by ten of sentences. */
export const reasonsMax = 100;

export class WorkLimit {
  readonly #action: string;
  #steps = 0;
  #depth = 0;

  /** `action` completes "Cannot ...". */
  constructor(action: string) {
    this.#action = action;
  }

  /** Counts steps. Throws `InvalidSchema` when there were too many. */
  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > stepsMax)
      throw new InvalidSchema(
        `Cannot ${this.#action}: it takes more than ${stepsMax} steps. Use smaller unions, or fewer patterns, options and references`,
      );
  }

  /** Runs one level of a recursion. Throws `InvalidSchema` when it is too deep; the limit is then of no further use. */
  nested<Result>(work: () => Result): Result {
    this.spend(1);
    this.#depth += 1;
    if (this.#depth > depthMax)
      throw new InvalidSchema(
        `Cannot ${this.#action}: nesting and references go deeper than ${depthMax} levels`,
      );
    const result = work();
    this.#depth -= 1;
    return result;
  }
}
