// A request whose caller has hung up.
//
// A node may seek a leader for seconds. The caller goes on at another node meanwhile, and its old request would undo what it does
// there. But a caller may also send its last request and go, or close its sending side and still read.

import type { World } from "../world.ts";

/** Once it is aborted, no further try is begun. */
export type Leaving = Pick<AbortSignal, "aborted">;

/** Enough to wake an idle leader, and less than clients wait for one. */
const graceMs = 1_000;

/** As the signal, but not in the request's first second. `since`: when it came, monotonic ms. */
export function withGrace(world: World, signal: Leaving, since: number): Leaving {
  return {
    get aborted() {
      return world.monotonic() >= since + graceMs && signal.aborted;
    },
  };
}
