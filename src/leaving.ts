// A change whose caller has hung up, or has lost its right.
//
// A node may seek a leader for seconds. The caller goes on at another node meanwhile, and its old request would undo what it does
// there. So a door says for whom it works, and the ways to a leader (partition-log.ts, controller-route.ts, folded-log.ts) ask
// before each try. The caller travels in the async context: as a parameter, each of dozens of verbs in between could forget it.

import { AsyncLocalStorage } from "node:async_hooks";
import { refuse, type Done, type Refusal } from "./errors.ts";
import { within, type World } from "./world.ts";

/** A caller may send its last request and go, or close its sending side and still read. Enough to wake an idle leader, and less
 *  than clients wait for one. */
export const graceMs = 1_000;

export const givenUp = refuse("not_leader_or_follower", "The caller has closed its connection");

interface Behalf {
  signal: AbortSignal | null;
  /** Monotonic ms. */
  graceEnd: number;
  /** Its work has settled, and it was not released before. */
  isAnswered?: boolean;
  /** Why the door would not let it in now. Left out: auth is off, or its right is confirmed. */
  lapsed?: (() => Refusal | null) | undefined;
}

const callers = new AsyncLocalStorage<Behalf>();

/** Timers, loops and listeners that the work sets off inherit the caller until the work has settled. So those that change something
 *  must try again when refused, and those that append to a FoldedLog must begin in forNobody(). */
export async function onBehalfOf<T>(of: Readonly<Behalf>, work: () => T | Promise<T>): Promise<T> {
  const caller = { ...of };
  try {
    return await callers.run(caller, work);
  } finally {
    caller.isAnswered = caller.signal !== null;
    caller.signal = null;
  }
}

/** within(), for a change. Work that outlasts the wait has lost its caller, also in the steps that it has yet to begin. */
export async function changeWithin<T>(
  world: Pick<World, "setTimer">,
  ms: number,
  work: () => Promise<T>,
): Promise<T | undefined> {
  const caller: Behalf = { signal: null, graceEnd: 0, ...callers.getStore() };
  const working = callers.run(caller, work).finally(() => (caller.signal = null));
  const done = await within(world, ms, working);
  caller.isAnswered = true;
  return done;
}

/** For work that others wait for too, or that must follow a step that was made. */
export function forNobody<T>(work: () => T): T {
  return callers.run({ signal: null, graceEnd: 0 }, work);
}

/** hasCallerLeft() of this caller, for a change with several tries or in a batch with those of others. It has also left when its
 *  door has stopped waiting for the change, and has answered. */
export function rememberCaller(): typeof hasCallerLeft {
  const caller = callers.getStore();
  if (caller === undefined || caller.signal === null) return () => false;
  return (now) =>
    (caller.isAnswered === true || caller.signal?.aborted === true) && now >= caller.graceEnd;
}

/** Runs later work for this caller, as from a queue that others share. */
export function carryCaller(): typeof forNobody {
  const caller = callers.getStore();
  return caller === undefined ? forNobody : (work) => callers.run(caller, work);
}

/** The deciding step is made: the rest follows, whether or not the caller stays. */
export function releaseCaller(): void {
  const caller = callers.getStore();
  if (caller !== undefined) caller.signal = null;
}

/** `now`: monotonic ms. False outside onBehalfOf(). */
export function hasCallerLeft(now: number): boolean {
  return rememberCaller()(now);
}

/** A node that lags lets in a revoked key, which could make itself a new one. This asks the door again, also after it has given
 *  up waiting. One yes holds for the whole request, whose first step may end its own right. null: there is nothing to ask. */
export function rememberRight(): (() => Refusal | null) | null {
  const caller = callers.getStore();
  if (caller?.lapsed === undefined || caller.signal === null) return null;
  return () => {
    const refusal = caller.lapsed?.() ?? null;
    if (refusal === null) caller.lapsed = undefined;
    return refusal;
  };
}

/** rememberRight(), asked when all keys and ACLs are known here: before a lasting change that does not pass the controller.
 *  null, at once or later: go on. */
export function confirmRight(cluster: {
  catchUp(): Promise<Done>;
}): Promise<Refusal | null> | null {
  const lapsed = rememberRight();
  return lapsed && cluster.catchUp().then((caughtUp) => (caughtUp.ok ? lapsed() : caughtUp));
}

/** For a further step that could undo later work too: it gets a grace of its own. */
export function renewGrace(now: number): void {
  const caller = callers.getStore();
  if (caller !== undefined) caller.graceEnd = now + graceMs;
}

/** At a node that is cut off: who leaves it goes on elsewhere. */
export function endGrace(): void {
  const caller = callers.getStore();
  if (caller !== undefined) caller.graceEnd = -Infinity;
}
