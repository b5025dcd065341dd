// A change that is held up between two nodes expires on its way.
//
// Its client hears "unknown", repeats it at another node and goes on. Begun then, the old one would undo that later work.
//
//   caller                                              callee
//   knows the callee's clock from its last answer
//   question, deadline = that clock now + a second  ->  before the deadline: handled
//   asks again if somebody still waits              <-  behind it: refused, with the clock
//
// Promise: once a call has failed for its connection or its timeout, it does not begin any more. If its node dies or its client
// leaves first, it does not begin later than a second after it was sent; on a line that has just been slower, two round trips more.
// Only monotonic clocks count, and only their rates must agree. Cost: a round trip more where the callee's clock is not known.

import { assert } from "../assert.ts";
import { Fault } from "../errors.ts";
import { rememberCaller } from "../leaving.ts";
import { sleep, type World } from "../world.ts";
import type { CallAnswer, CallRequest } from "./calls.ts";

/** Above a round trip around the earth. A change whose connection breaks waits so long, ms. */
const lifeMs = 1_000;
/** What held up the question may have held up its client's hang-up too, as a pause of this process does, ms. */
const hangUpMs = 100;
/** Of another node's clock to this one's, at the least: NTP slews each by up to 0.05%. */
const rateMin = 0.999;

export class ExpiringCalls {
  readonly #world: World;
  /** By node: what its clock said in its last answer, and this node's when that came. Monotonic ms. */
  readonly #clocks = new Map<number, { readonly theirs: number; readonly ours: number }>();

  constructor(world: World) {
    this.#world = world;
  }

  /** `theirs`: an older program tells none, and ignores deadlines. */
  heard(nodeId: number, theirs: number | undefined): void {
    if (theirs !== undefined) this.#clocks.set(nodeId, { theirs, ours: this.#world.monotonic() });
  }

  /** Its next process has another clock. */
  forget(nodeId: number): void {
    this.#clocks.delete(nodeId);
  }

  /** The callee's side. null: the question may begin. */
  refusal(deadline: number | undefined): Fault | null {
    if (deadline === undefined || this.#world.monotonic() < deadline) return null;
    return new Fault("request_timed_out", "The call came late", { members: { isLate: true } });
  }

  /** Calls.call(). `send` makes one try, with a deadline by the callee's clock. */
  async call(
    request: CallRequest,
    send: (request: CallRequest, deadline: number) => Promise<CallAnswer>,
  ): Promise<CallAnswer> {
    const world = this.#world;
    const { to, verb } = request;
    assert(
      !request.release && !request.flow,
      "A call that may be sent again has no release and no flow",
    );
    const hasLeft = rememberCaller();
    let [sentAt, roundTripMs] = [world.monotonic(), 0];
    const until = sentAt + request.timeoutMs;
    do {
      const endsAt = Math.min(until, sentAt + lifeMs + 2 * roundTripMs);
      try {
        return await send({ ...request, timeoutMs: until - sentAt }, this.#clockOf(to, endsAt));
      } catch (thrown) {
        if (!(thrown instanceof Fault)) throw thrown;
        const { code, sideEffects, members } = thrown;
        const leftMs = endsAt - world.monotonic();
        const mayStillBegin = code === "node_unreachable" && sideEffects !== "none" && leftMs > 0;
        if (mayStillBegin) await sleep(world, leftMs);
        if (members["isLate"] !== true) throw thrown;
      }
      roundTripMs = world.monotonic() - sentAt;
      if (roundTripMs > lifeMs) await sleep(world, hangUpMs);
      sentAt = world.monotonic();
    } while (sentAt < until && !hasLeft(sentAt));
    throw new Fault("request_timed_out", `Call ${verb} reached node ${to} too late`);
  }

  /** What the node's clock has reached when this one's says `at`. */
  #clockOf(nodeId: number, at: number): number {
    const clock = this.#clocks.get(nodeId);
    return clock === undefined ? 0 : Math.floor(clock.theirs + (at - clock.ours) * rateMin);
  }
}
