// Elections that fail one after the other get more time each.
//
// Why: a vote counts once it is on the disk. With flushes of over a second, every election was overtaken by the next one.
// Promise: the first two terms behind a commit, and all pre-votes, have the usual timeouts.

import type { RawNode } from "../../raft/index.ts";

const usualTerms = 2;
/** An election timeout is 8 to 16 s then. */
const stretchMax = 8;

export class ElectionBackoff {
  #committed = -1;
  #term = -1;
  /** That have begun since the commit index last moved. */
  #terms = 0;
  #ticks = 0;

  /** At each tick: whether the core is to get it. */
  passesTick({ core }: RawNode<unknown>): boolean {
    if (core.log.committed !== this.#committed) this.#terms = 0;
    else if (core.term !== this.#term) this.#terms += 1;
    this.#committed = core.log.committed;
    this.#term = core.term;
    if (core.lead !== 0 || core.role === "preCandidate" || this.#terms <= usualTerms) return true;
    return ++this.#ticks % Math.min(2 ** (this.#terms - usualTerms), stretchMax) === 0;
  }
}
