// Waiting out the debt of a quota, for who goes on afterwards: an open stream, a push subscription.

import { pause, type World } from "../world.ts";

/** The quota may be raised meanwhile, so a debt is looked at again after so long, ms. */
const lookMs = 1_000;

/** Waits for the debt of now, which the client's other requests cannot prolong, or until the signal aborts. After each second
 *  that leaves a debt it yields the ms waited so far. */
export async function* waitOutDebt(
  world: Pick<World, "setTimer">,
  debtMs: () => number,
  signal: AbortSignal,
): AsyncGenerator<number> {
  for (let [leftMs, waitedMs] = [debtMs(), 0]; leftMs > 0 && !signal.aborted; waitedMs += lookMs) {
    if (waitedMs > 0) yield waitedMs;
    await pause(world, Math.min(leftMs, lookMs), signal);
    leftMs = Math.min(leftMs - lookMs, debtMs());
  }
}
