// Requests that are small on the wire and heavy at work: over many partitions, backwards, or with a short body of many records.
// They begin in turns (turns-by-target.ts) of their own, so that those who wait hold nothing but what they sent.
//
// Why: each made its lists first and then waited for steps. 5,000 searches of a topic with 1,000 partitions took 650 MB, and 1,000
// reads backwards 900. Not the turns of large bodies: a partition without a leader holds these up for seconds.
//
// Promise: a light request pays a comparison. Left to others: ending the turn (with the answer, or by long-poll.ts).

import type { Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { shortageOf, type World } from "../../src/world.ts";
import { crowded } from "./body.ts";
import { endHeavyTurn, endTurn } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";
import { partitionsPerStep } from "./steps.ts";
import { partitionCountOf } from "./throttling.ts";
import { largeBytesMin, type Size } from "./turns.ts";
import { partitionsOf } from "./whole-topic.ts";

/** What a request holds for each of its partitions, about: a position or a batch, the question to the broker, its answer. */
const partitionBytes = 512;

/** A guess at what a pattern matches. */
const patternPartitions = 1_000;

/** So a thousand may wait. */
const waitingBytesMin = 32_768;

/** A wait for 16 partitions holds as much as a connection. */
const waiterBytes = 16 * partitionBytes;
/** A coordinator that works answers sooner. */
const overdueMs = 500;

/** How many places a request of this weight takes among those who wait: four times as many while callers make memory shortest. */
export const waiterPlacesOf = (world: World, bytes: number): number =>
  1 + Math.floor(bytes / waiterBytes) * (shortageOf(world) > 2 ? 4 : 1);

/** Of work on so many partitions; 0: they are done in one go, and wait for no step. */
export const weightOfPartitions = (count: number): number =>
  count > partitionsPerStep ? count * partitionBytes : 0;

/** Of a GET, by what its URL tells. */
export function weightOfRead(call: RouteContext): number {
  const { route, topic, query } = call;
  if (route.method !== "GET" || topic === "") return 0;
  const count = partitionsOf(call).length || partitionCountOf(call);
  // A page backwards is made in one piece, beside the windows that wait for their turn.
  const pageBytes = query["before"] === undefined ? 0 : largeBytesMin;
  return pageBytes + weightOfPartitions(count);
}

/** A read forwards has turned out to be of so many partitions: its cursor may name fewer than its URL tells. */
export function weighPartitions({ context }: RouteContext, count: number): void {
  const [{ heavy }, bytes] = [context, weightOfPartitions(count)];
  if (heavy === null) return;
  if (bytes === 0) return endHeavyTurn(context);
  heavy.turn.weigh(bytes);
  context.heavy = { ...heavy, bytes };
}

/** Of all partitions of these topics, each of which counts as `times` partitions of a read. */
export function weightOfTopics(
  { services }: RouteContext,
  names: readonly string[],
  times = 1,
): number {
  return weightOfPartitions(
    times * names.reduce((sum, topic) => sum + partitionCountOf({ services, topic }), 0),
  );
}

/** Of a member that joins: what it will be given is not known yet, nor what a pattern matches. */
export function weightOfJoin(
  call: RouteContext,
  wants: { readonly topics?: readonly string[] | undefined; readonly pattern?: string | undefined },
): number {
  const matched = wants.pattern ? weightOfPartitions(patternPartitions) : 0;
  return matched + weightOfTopics(call, wants.topics ?? []);
}

/** null: it has its turn, or weighs nothing; a promise only if it has to wait. Refused with `overloaded` when too much waits, or too
 *  many whose callers have left. */
export function takeHeavyTurn(
  call: RouteContext,
  { bytes, heldBytes = 0 }: Size,
): Promise<Refusal | null> | null {
  if (bytes === 0) return null;
  const { services, context } = call;
  const { request } = context;
  endTurn(context);
  endHeavyTurn(context);
  const { heavyTurns } = services;
  const asker = { address: request.address, target: `${request.method} ${context.path}` };
  const free = heavyTurns.now(asker, bytes);
  if (free !== null) {
    context.heavy = { turn: free, bytes };
    return null;
  }
  const size = { bytes, heldBytes: Math.max(heldBytes, waitingBytesMin) };
  return heavyTurns.take(asker, size, request.signal).then(async (turn) => {
    if (turn === null) return crowded;
    context.heavy = { turn, bytes };
    await call.step();
    return call.recheck();
  });
}

/** As takeHeavyTurn(), for a request that asks a coordinator, which may be silent for many seconds. Once it is overdue it holds
 *  up only its own target, and counts among the waiters instead, as long as these have room. */
export function takeGroupTurn(call: RouteContext, bytes: number): Promise<Refusal | null> | null {
  const waiting = takeHeavyTurn(call, { bytes });
  if (waiting !== null) return waiting.finally(() => stepAsideWhenOverdue(call));
  stepAsideWhenOverdue(call);
  return null;
}

function stepAsideWhenOverdue({ services: { world, waiters }, context }: RouteContext): void {
  if (context.heavy === null) return;
  const { turn, bytes } = context.heavy;
  const member = { address: context.request.address, drop: () => turn.stepBack() };
  // Again and again: a long poll takes no room until its caller leaves.
  const look = (): void => {
    timer = world.setTimer(overdueMs, look);
    const places = waiterPlacesOf(world, bytes);
    if (turn.sharedBytes === 0 || waiters.taken + places > limits.waitersMax) return;
    waiters.take(member, places);
    turn.stepAside();
  };
  let timer = world.setTimer(overdueMs, look);
  const ended = (): void => {
    timer.cancel();
    waiters.leave(member);
  };
  context.heavy = { turn, bytes, ended };
}
