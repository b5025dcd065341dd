// What a ShareFetch asks of the broker, so that its answer takes its turn on the network (answer-line.ts).
//
// Why: a consumer that is cut off uses up a delivery of records that it never saw.
//
// Promise: who stands in line keeps neither bytes nor leases, and is answered soon, if need be with nothing.
// Left to others: sessions and rights (apis/78-share-fetch.ts).

import type { Acquired, ShareFetch } from "../broker/shares.ts";
import { returnsOf } from "../broker/shares/share-calls.ts";
import type { Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { pause, type Timer } from "../world.ts";
import type { Call } from "./api.ts";
import type { Wait } from "./waiting-fetches.ts";

type Asked = ShareFetch & { readonly signal: AbortSignal };
type Leased = Acquired | Refusal;

/** Asked for while others stand in line: it is likely to be copied in vain. */
const crowdedBytesMax = limits.messageBytesMax / 2;

/** Of one request in line, ms. franz-go hangs up 5 s behind its maxWaitMs, and sends no acknowledgement while its fetch is under way. */
const standMs = 500;
/** So long a place is kept for the connection's next request, ms. */
const keptMs = 1_000;

interface Turn {
  /** Of its place in line. */
  readonly bytes: number;
  /** What to ask for there: the broker's last batch may exceed it. */
  readonly maxBytes: number;
}

/** A place in line, which may outlast its request. It ends with sent() or giveUp(). */
interface Ticket extends Turn {
  /** Aborted when its turn has come. */
  readonly called: AbortSignal;
  readonly sent: () => void;
  readonly giveUp: () => void;
}

/** By connection. */
const kept = new WeakMap<object, { readonly ticket: Ticket; readonly lapse: Timer }>();

/** `wait` null: there is no room to wait, also in line. */
export async function leaseInTurn(asked: Asked, wait: Wait | null, call: Call): Promise<Leased> {
  const { line } = call.answerRoom;
  const shares = await call.services.broker.shares();
  const former = wait === null ? undefined : takeKept(call.connection);
  if (former !== undefined) return leaseWhenCalled(former, asked, call);
  // Not kept: a fetch that waits would take it from those that read.
  const room = call.answerRoom.take(asked.maxBytes);
  room.release();
  const maxBytes = Math.min(room.bytesMax, line.isEmpty ? Infinity : crowdedBytesMax);
  // In a function of its own: this one would keep the records while it waits.
  const first = await shares
    .fetch({ ...asked, maxBytes })
    .then((leased) =>
      line.enter(call, leasedBytesOf(leased)) || wait === null
        ? leased
        : { turn: turnFor(leased), handedBack: handBack(leased, asked, call) },
    );
  if ("ok" in first) return first;
  await first.handedBack;
  return leaseWhenCalled(ticketFor(first.turn, call), asked, call);
}

/** Nothing, if that takes too long: the connection's next request goes on waiting. */
async function leaseWhenCalled(ticket: Ticket, asked: Asked, call: Call): Promise<Leased> {
  const { world, broker } = call.services;
  const { connection } = call;
  await pause(world, standMs, AbortSignal.any([ticket.called, asked.signal]));
  if (asked.signal.aborted) ticket.giveUp();
  else if (ticket.called.aborted) {
    call.onSent(ticket.sent);
    const maxBytes = Math.min(asked.maxBytes, ticket.maxBytes);
    const leased = await (await broker.shares()).fetch({ ...asked, maxBytes, waitMs: 0 });
    // Other members may have the records by now.
    if (2 * leasedBytesOf(leased) < ticket.bytes) call.answerRoom.line.forgetSpeed(call);
    return leased;
  } else {
    takeKept(connection)?.giveUp();
    const lapse = world.setTimer(keptMs, () => takeKept(connection)?.giveUp());
    kept.set(connection, { ticket, lapse });
  }
  return nothing;
}

function ticketFor(turn: Turn, { address, connection, answerRoom: { line } }: Call): Ticket {
  const [called, left] = [new AbortController(), new AbortController()];
  const releases: (() => void)[] = [];
  const reader = { address, connection, onSent: (one: () => void) => void releases.push(one) };
  void line.wait(reader, turn.bytes, left.signal).then(() => called.abort());
  const sent = (): void => {
    for (const release of releases.splice(0)) release();
  };
  const giveUp = (): void => {
    left.abort();
    line.forgetSpeed(reader);
    sent();
  };
  return { ...turn, called: called.signal, sent, giveUp };
}

function takeKept(connection: object): Ticket | undefined {
  const own = kept.get(connection);
  kept.delete(connection);
  own?.lapse.cancel();
  return own?.ticket;
}

export const nothing: Acquired = { ok: true, partitions: [], leaseMs: 0 };

function turnFor(leased: Leased): Turn {
  const largest = batchesOf(leased).reduce((max, { length }) => Math.max(max, length), 0);
  const bytes = Math.min(leasedBytesOf(leased), Math.max(largest, limits.messageBytesMax));
  return { bytes, maxBytes: bytes - largest + 1 };
}

/** For records that nobody has seen: it counts as no delivery. */
export function handBack(
  leased: Leased,
  { groupId, where, holder }: ShareFetch,
  { services }: Call,
): Promise<unknown> {
  const partitions = (leased.ok ? leased.partitions : []).flatMap(({ outcome, ...place }) =>
    outcome.ok ? { ...place, acks: returnsOf(outcome, holder) } : [],
  );
  return services.broker
    .shares()
    .then((shares) => shares.acknowledge({ groupId, where, partitions }));
}

export const leasedBytesOf = (leased: Leased): number =>
  batchesOf(leased).reduce((sum, { length }) => sum + length, 0);

const batchesOf = (leased: Leased): readonly Uint8Array[] =>
  leased.ok ? leased.partitions.flatMap(({ outcome }) => (outcome.ok ? outcome.batches : [])) : [];
