// What a ShareFetch asks of the broker, so that its answer takes its turn on the network (answer-line.ts).
//
// Why: a consumer that is cut off loses all the leases of its session.
//
// Promise: who stands in line keeps neither bytes nor leases, and is answered soon, if need be with nothing.
// Left to others: sessions and rights (apis/78-share-fetch.ts).

import type { Acquired, ShareFetch } from "../broker/shares.ts";
import { returnsOf } from "../broker/shares/share-calls.ts";
import { lengthOf } from "../bytes/join.ts";
import type { Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { pause } from "../world.ts";
import type { Call } from "./api.ts";
import type { ShareSession } from "./share-sessions.ts";
import type { Wait } from "./waiting-fetches.ts";

type Asked = ShareFetch & { readonly signal: AbortSignal };
type Leased = Acquired | Refusal;

/** Asked for while others stand in line: it is likely to be copied in vain. */
const crowdedBytesMax = limits.messageBytesMax / 2;

/** Of one request in line, ms. franz-go hangs up 5 s behind its maxWaitMs, and sends no acknowledgement while its fetch is under way. */
const standMs = 500;

interface Turn {
  /** Of its place in line. */
  readonly bytes: number;
  /** What to ask for there: the broker's last batch may exceed it. */
  readonly maxBytes: number;
  readonly hasMissedTurn?: boolean;
}

/** A place in line, which may outlast its request. It ends with sent() or giveUp(). */
interface Ticket extends Turn {
  /** Aborted when its turn has come. */
  readonly called: AbortSignal;
  readonly sent: () => void;
  readonly giveUp: () => void;
}

/** By connection, between its requests. One that is called here leaves the room to others, and its consumer goes first when it is back. */
const kept = new WeakMap<object, Ticket>();

/** `wait` null: there is no room to wait, also in line. */
export async function leaseInTurn(asked: Asked, wait: Wait | null, call: Call): Promise<Leased> {
  const { line } = call.answerRoom;
  const shares = await call.services.broker.shares();
  const former = wait === null ? undefined : takeKept(call.connection);
  if (former?.called.aborted)
    return leaseWhenCalled(ticketFor({ ...former, hasMissedTurn: true }, call), asked, call);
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
    kept.set(connection, ticket);
  }
  return nothing;
}

function ticketFor(
  { bytes, maxBytes, hasMissedTurn = false }: Turn,
  { address, connection, answerRoom: { line } }: Call,
): Ticket {
  const [called, left] = [new AbortController(), new AbortController()];
  const releases: (() => void)[] = [];
  const onSent = (one: () => void): void => void releases.push(one);
  const reader = { address, connection, onSent, hasMissedTurn };
  void line.wait(reader, bytes, left.signal).finally(() => {
    called.abort();
    if (kept.get(connection)?.called === called.signal) giveUp();
  });
  const sent = (): void => {
    for (const release of releases.splice(0)) release();
  };
  const giveUp = (): void => {
    left.abort();
    line.forgetSpeed(reader);
    sent();
  };
  return { bytes, maxBytes, called: called.signal, sent, giveUp };
}

function takeKept(connection: object): Ticket | undefined {
  const own = kept.get(connection);
  kept.delete(connection);
  return own;
}

export const nothing: Acquired = { ok: true, partitions: [], leaseMs: 0 };

function turnFor(leased: Leased): Turn {
  const largest = batchesOf(leased).reduce((max, { length }) => Math.max(max, length), 0);
  const bytes = Math.min(leasedBytesOf(leased), Math.max(largest, limits.messageBytesMax));
  return { bytes, maxBytes: bytes - largest + 1 };
}

/** For records that nobody has seen: it counts as no delivery. */
export const handBack = (leased: Leased, asked: ShareFetch, call: Call): Promise<unknown> =>
  handingBack(leased, asked, call)();

/** Not once the session has begun anew: it may hold the same records again by then. */
export function handBackIfCutOff(leased: Leased, session: ShareSession, call: Call): void {
  const { connection } = call;
  const { signal } = session.ending;
  const back = handingBack(leased, session, call);
  call.onSent(() => {
    if (connection.isCutOff && !signal.aborted) session.handedBack = back();
  });
}

/** Keeps none of the records' bytes. */
function handingBack(
  leased: Leased,
  { groupId, holder }: Pick<ShareFetch, "groupId" | "holder">,
  { services: { broker, where } }: Call,
): () => Promise<unknown> {
  const partitions = (leased.ok ? leased.partitions : []).flatMap(({ outcome, ...place }) =>
    outcome.ok ? { ...place, acks: returnsOf(outcome, holder) } : [],
  );
  return async () => (await broker.shares()).acknowledge({ groupId, where, partitions });
}

export const leasedBytesOf = (leased: Leased): number => lengthOf(batchesOf(leased));

const batchesOf = (leased: Leased): readonly Uint8Array[] =>
  leased.ok ? leased.partitions.flatMap(({ outcome }) => (outcome.ok ? outcome.batches : [])) : [];
