// What a Fetch asks of the broker: what is there, and else a wait for more.
//
// Promise: the broker is asked about a few hundred partitions in a turn, however many the request names; only the first batch
// of an answer may exceed its limits (KIP-74). Left to others: sessions and the answer's form (apis/01-fetch.ts).

import { storedBytes, type FetchResponse } from "../broker/broker.ts";
import { waitingBatchesMax } from "../broker/fetch.ts";
import { ReadLimit } from "../broker/read-limit.ts";
import { limits } from "../limits.ts";
import { portions } from "../portions.ts";
import { nextOffsetAt } from "../records/batch-layout.ts";
import { sleep } from "../world.ts";
import type { Call } from "./api.ts";
import { stepsPerTurn } from "./budget.ts";
import { readPastEmpty, type Asked, type Fetched } from "./empty-batches.ts";
import { entriesOf, type Listing, type Wait } from "./waiting-fetches.ts";

type Partitions = FetchResponse["partitions"];

interface Waiting {
  readonly place: Wait;
  /** What is still missing, where it has seen more than a wait keeps; null: the wait reads from the start. */
  readonly rest: Pick<Asked, "positions" | "minBytes"> | null;
}

/** In one call of the broker, which may have to open them ... */
const readMax = 256;
/** ... and when they are open. */
const watchedMax = 1_024;
const crowdedWaitMs = 500;

/** What is there already may come from the disk, and many may ask for it at once: such reads share their room. What a wait
 *  brings is new, and lies in memory for all. The caller releases the answer. */
export function readOrWait(asked: Asked, listed: Listing, call: Call): Promise<Fetched> {
  // Not awaited: a function that waits would keep the records that it has given up.
  return readPastEmpty(asked, call, (from) => readEnough(from, listed, call)).then((fetched) =>
    "ok" in fetched || call.answerRoom.line.enter(call, storedBytes(fetched.partitions))
      ? fetched
      : readInTurn({ ...asked, maxBytes: giveUp(fetched), maxWaitMs: 0 }, listed, call),
  );
}

/** Releases records that cannot be sent now. Returns the bytes to read in their place: few, so that many readers get a turn. */
function giveUp(fetched: FetchResponse): number {
  const [first] = fetched.partitions.flatMap((one) => (one.ok ? one.batches.slice(0, 1) : []));
  const bytes = Math.min(
    storedBytes(fetched.partitions),
    Math.max(first.length, limits.messageBytesMax),
  );
  fetched.release();
  return bytes;
}

async function readInTurn(asked: Asked, listed: Listing, call: Call): Promise<Fetched> {
  const partitions = Math.max(asked.positions.length, entriesOf(listed));
  using place = call.waitingFetches.enter(call, { partitions, recordBytes: 0 });
  if (place !== null) await call.answerRoom.line.wait(call, asked.maxBytes, place.signal);
  await call.resume();
  const room = call.answerRoom.take(call.signal.aborted ? 0 : asked.maxBytes);
  try {
    const maxBytes = room.bytesMax;
    return await readPastEmpty(asked, call, (from) => read({ ...from, maxBytes }, call));
  } finally {
    room.release();
  }
}

async function readEnough(asked: Asked, listed: Listing, call: Call): Promise<Fetched> {
  const { world } = call.services;
  const dueAt = world.monotonic() + asked.maxWaitMs;
  const first = await readOrEnter(asked, listed, call);
  using place = "place" in first ? first.place : null;
  const fetched = "place" in first ? await readAfterWait(asked, first, call) : first;
  // The consumer of one that had no room to wait, or met an offline partition, would ask again at once.
  const leftMs = place?.signal.aborted === false ? 0 : dueAt - world.monotonic();
  if (leftMs > 0 && asked.minBytes > 0 && !call.signal.aborted && isEmpty(fetched))
    call.delayAnswer(Math.min(leftMs, crowdedWaitMs));
  return fetched;
}

/** No records, and no refusal that the client could act on at once. */
const isEmpty = (fetched: Fetched): boolean =>
  !("ok" in fetched) &&
  fetched.partitions.every((one) =>
    one.ok ? one.batches.length === 0 : Boolean(one.retryAfterMs),
  );

async function readAfterWait(asked: Asked, { place, rest }: Waiting, call: Call): Promise<Fetched> {
  const maxBytes = waitedBytesMax(asked);
  const waiting = { ...asked, ...rest, maxBytes, signal: place.signal, mayOnlyCount: true };
  const isNarrow = asked.positions.length <= watchedMax;
  const waited = await (isNarrow ? wait(waiting, call) : waitForAny(waiting, call));
  const isAnswer = waited !== null && ("ok" in waited || (rest === null && !waited.isOnlyCounted));
  if (!isAnswer) discard(waited);
  await call.resume();
  if (isAnswer) return waited;
  return await read({ ...asked, maxBytes: call.signal.aborted ? 0 : maxBytes, maxWaitMs: 0 }, call);
}

const waitedBytesMax = ({ maxBytes }: Asked): number => Math.min(maxBytes, limits.messageBytesMax);

/** An answer that lies unsent keeps its records, and without any it keeps nothing of the read. */
export function releaseWhenSent(fetched: FetchResponse, call: Call): void {
  if (storedBytes(fetched.partitions) === 0) fetched.release();
  else call.onSent(() => fetched.release());
}

/** What is there, unless that is too little and there is room to wait. */
async function readOrEnter(asked: Asked, listed: Listing, call: Call): Promise<Fetched | Waiting> {
  const room = call.answerRoom.take();
  try {
    const maxBytes = Math.min(asked.maxBytes, room.bytesMax);
    const there = await read({ ...asked, maxBytes, maxWaitMs: 0 }, call);
    if ("ok" in there || asked.maxWaitMs <= 0 || call.signal.aborted) return there;
    const recordBytes = storedBytes(there.partitions);
    const isEnough = recordBytes >= Math.min(asked.minBytes, maxBytes, waitedBytesMax(asked));
    if (isEnough || there.isCutShort || there.partitions.some(({ ok }) => !ok)) return there;
    const size = { partitions: Math.max(asked.positions.length, entriesOf(listed)), recordBytes };
    const place = call.waitingFetches.enter(call, size);
    if (place === null) return there;
    const rest = restOf(asked, there.partitions);
    there.release();
    return { place, rest };
  } finally {
    room.release();
  }
}

function restOf(asked: Asked, seen: Partitions): Waiting["rest"] {
  const batches = seen.map((one) => (one.ok ? one.batches : []));
  if (batches.reduce((sum, { length }) => sum + length, 0) <= waitingBatchesMax) return null;
  const positions = asked.positions.map((position, at) => {
    const last = batches[at].at(-1);
    if (last === undefined) return position;
    const maxBytes = Math.max(0, position.maxBytes - storedBytes([seen[at]]));
    return { ...position, offset: nextOffsetAt(last, 0), maxBytes };
  });
  return {
    positions,
    minBytes: Math.min(asked.minBytes, waitedBytesMax(asked)) - storedBytes(seen),
  };
}

function read(asked: Asked, call: Call): Promise<Fetched> {
  const isNarrow = asked.positions.length <= readMax;
  return call.reading(isNarrow ? call.services.records.fetch(asked) : readInPortions(asked, call));
}

async function readInPortions(asked: Asked, { budget, services }: Call): Promise<Fetched> {
  const partitions: Partitions[number][] = [];
  using held = new DisposableStack();
  const limit = new ReadLimit(services.world, asked.signal);
  let bytes = 0;
  for (const positions of portions(asked.positions, readMax)) {
    await budget.spend(stepsPerTurn);
    const maxBytes = Math.max(0, asked.maxBytes - bytes);
    const some = await services.records.fetch({ ...asked, positions, maxBytes, limit });
    if ("ok" in some) return some;
    // The broker grants each call a first batch of any size.
    const kept = some.partitions.map((one, at) => {
      const isTooLarge =
        storedBytes([one]) > Math.max(0, Math.min(maxBytes, positions[at].maxBytes));
      return bytes > 0 && isTooLarge ? { ...one, batches: [], aborted: undefined } : one;
    });
    if (storedBytes(kept) === 0) some.release();
    else held.defer(() => some.release());
    bytes += storedBytes(kept);
    partitions.push(...kept);
  }
  const all = held.move();
  return { partitions, isCutShort: limit.isReached, release: () => all.dispose() };
}

/** null: it is time to read again. */
async function wait(asked: Asked, { services }: Call): Promise<Fetched | null> {
  const waited = await services.records.fetch(asked);
  if (!("ok" in waited) || waited.code !== "overloaded") return waited;
  // Too many wait already. A consumer that is refused asks again at once: this one hears of new records a little later.
  const pauseMs = Math.min(asked.maxWaitMs, crowdedWaitMs);
  await sleep(services.world, pauseMs);
  return null;
}

/** Until one portion has its share of `minBytes`, which is no later than when all together have enough. */
async function waitForAny(asked: Asked & { signal: AbortSignal }, call: Call): Promise<null> {
  const { signal } = asked;
  const all = portions(asked.positions, watchedMax);
  const minBytes = Math.ceil(asked.minBytes / all.length);
  const first = Promise.withResolvers<void>();
  const end = (): void => first.resolve();
  const timer = call.services.world.setTimer(signal.aborted ? 0 : asked.maxWaitMs, end);
  signal.addEventListener("abort", end);
  const stops: AbortController[] = [];
  try {
    for (const positions of all) {
      await call.budget.spend(stepsPerTurn);
      const stop = new AbortController();
      stops.push(stop);
      // Their own timers would end them all in the same turn.
      const until = { maxWaitMs: 2 * limits.waitMsMax, signal: stop.signal };
      // A fault is met again by the read that follows.
      wait({ ...asked, ...until, positions, minBytes }, call)
        .then(discard)
        .then(end, end);
    }
    await first.promise;
    return null;
  } finally {
    timer.cancel();
    signal.removeEventListener("abort", end);
    for (const stop of stops) {
      await call.budget.spend(stepsPerTurn);
      stop.abort();
    }
  }
}

function discard(fetched: Fetched | null): void {
  if (fetched !== null && !("ok" in fetched)) fetched.release();
}
