// Hedged requests (Dean and Barroso, "The Tail at Scale"): what takes longer than the node's p95 goes to a second node too, and
// the first success counts.
//
// Promise: at most one request of 20 is hedged, none before 50 ms. Left to others: which requests may be sent twice at once.

import type { Environment } from "./environment.ts";
import { afterUnknown, RivuletError } from "./errors.ts";
import type { Node } from "./nodes.ts";

const hedgeMsMin = 50;
const requestsPerHedge = 20;

export interface Hedge<T> {
  readonly first: Node;
  /** Asked when the time has come; undefined: no hedge now. */
  readonly second: () => Node | undefined;
  /** The caller ends the one that loses. */
  readonly attempt: (node: Node) => Promise<T>;
}

/** If both fail, rejects with the first one's error, which then tells of the side effects of both. */
export async function hedged<T>(environment: Environment, hedge: Hedge<T>): Promise<T> {
  const { first, second, attempt } = hedge;
  const began = environment.monotonic();
  let other: Promise<T> | undefined;
  let cancel: (() => void) | undefined;
  try {
    const answer = await new Promise<T>((resolve, reject) => {
      attempt(first).then(resolve, reject);
      if (++first.unhedged < requestsPerHedge) return;
      cancel = environment.setTimer(Math.max(hedgeMsMin, first.p95Ms), () => {
        const node = second();
        if (node === undefined || first.unhedged < requestsPerHedge) return;
        first.unhedged = 0;
        other = attempt(node);
        other.then(resolve, () => undefined);
      });
    });
    // One step up is 19 steps down, so it settles where one answer of 20 is slower.
    const ms = environment.monotonic() - began;
    first.p95Ms = (first.p95Ms || ms) * (ms > first.p95Ms ? 1.21 : 0.99);
    return answer;
  } catch (error) {
    if (other === undefined || !(error instanceof RivuletError)) throw error;
    return await other.catch((also: unknown) => {
      if (!(also instanceof RivuletError)) throw also;
      throw also.sideEffects === "none" ? error : afterUnknown(error);
    });
  } finally {
    cancel?.();
  }
}
