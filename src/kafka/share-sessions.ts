// Share sessions (KIP-932): which partitions a member fetches here, and under which name it holds their records.
//
//   epoch 0    begins one, or anew        epoch n    one higher with each request        epoch -1    ends it
//
// Promise: a session is its caller's alone; when it ends, or the connection that began it, what it holds comes again at once.
// Left to others: who holds what (the broker).

import type { Place } from "../broker/shares.ts";
import { refuse, type Refusal } from "../errors.ts";
import { shareLeft } from "../fair-share.ts";
import { Sums } from "../sums.ts";

/** At one node, and the partitions of all of them together. */
const sessionsMax = 10_000;
const placesMax = 500_000;
/** One connection cannot take them all. */
const perConnection = { sessionsMax: 16, placesMax: 10_000 };
const epochMax = 2 ** 31 - 1;
export const finalEpoch = -1;

export const nameOfPlace = ({ topicId, partition }: Place): string => `${topicId}/${partition}`;

export interface ShareSession {
  readonly key: string;
  readonly principal: string;
  readonly groupId: string;
  readonly holder: string;
  /** Those that it fetches, and those of which it may hold records; by nameOfPlace(). */
  readonly places: Map<string, Place>;
  readonly leased: Map<string, Place>;
  /** Aborted at its end; aborted and replaced when it begins anew, for nobody waits for its earlier fetches. */
  ending: AbortController;
  /** Of an answer that was cut off. It goes before the release, which counts as a delivery. */
  handedBack?: Promise<unknown>;
  /** Of the next request. */
  epoch: number;
  /** Aborted when the connection that began it ends. */
  connection: AbortSignal;
}

export interface SessionRequest {
  readonly owner: string;
  /** Whose room it takes: one principal may have many owners. */
  readonly principal: string;
  readonly groupId: string;
  readonly memberId: string;
  readonly epoch: number;
  readonly connection: AbortSignal;
}

export interface SessionsParts {
  readonly newHolder: () => string;
  /** Never rejects. */
  readonly release: (session: ShareSession) => Promise<void>;
}

export class ShareSessions {
  readonly #parts: SessionsParts;
  readonly #sessions = new Map<string, ShareSession>();
  readonly #byConnection = new WeakMap<AbortSignal, Set<ShareSession>>();
  /** Of sessions, and of their partitions; by principal. */
  readonly #counts = new Sums<string>();
  readonly #places = new Sums<string>();

  constructor(parts: SessionsParts) {
    this.#parts = parts;
  }

  /** The session in which the request goes on; with the final epoch the caller ends it. */
  of(request: SessionRequest): ShareSession | Refusal {
    const { owner, groupId, memberId, epoch } = request;
    const key = JSON.stringify([owner, groupId, memberId]);
    if (epoch === 0) return this.#begin(key, request);
    const session = this.#sessions.get(key);
    if (session === undefined)
      return refuse("share_session_not_found", `Member ${memberId} has no share session here`);
    if (epoch === finalEpoch) return session;
    if (epoch !== session.epoch)
      return refuse("invalid_share_session_epoch", `Epoch must be ${session.epoch}, got ${epoch}`);
    session.epoch = epoch === epochMax ? 1 : epoch + 1;
    return session;
  }

  /** A refusal has ended the session. */
  change(
    session: ShareSession,
    { added, forgotten }: Readonly<Record<"added" | "forgotten", readonly Place[]>>,
  ): Refusal | null {
    const { places, principal } = session;
    if (session.ending.signal.aborted) return null;
    const before = places.size;
    for (const place of added) places.set(nameOfPlace(place), place);
    for (const place of forgotten) places.delete(nameOfPlace(place));
    const more = places.size - before;
    const fits = more <= roomFor(principal, this.#places, placesMax);
    this.#places.add(principal, more);
    if (fits && places.size <= perConnection.placesMax) return null;
    void this.end(session);
    return refuse("share_session_limit_reached", "There is no room for so many partitions");
  }

  /** May be called again, for what the session has leased since. */
  end(session: ShareSession): Promise<void> {
    if (!session.ending.signal.aborted) {
      this.#sessions.delete(session.key);
      this.#byConnection.get(session.connection)?.delete(session);
      this.#counts.add(session.principal, -1);
      this.#places.add(session.principal, -session.places.size);
      session.ending.abort();
    }
    return this.#parts.release(session);
  }

  /** Who begins anew keeps what he holds, as in Kafka. */
  #begin(key: string, request: SessionRequest): ShareSession | Refusal {
    const { principal, groupId, connection } = request;
    const own = this.#ofConnection(connection);
    const known = this.#sessions.get(key);
    if (known !== undefined) this.#byConnection.get(known.connection)?.delete(known);
    const isFull = known === undefined && roomFor(principal, this.#counts, sessionsMax) < 1;
    if (isFull || own.size >= perConnection.sessionsMax || connection.aborted) {
      if (known !== undefined) void this.end(known);
      return refuse("share_session_limit_reached", "There is no room for another share session");
    }
    if (known === undefined) this.#counts.add(principal, 1);
    else {
      known.ending.abort();
      known.ending = new AbortController();
    }
    const session = known ?? {
      key,
      principal,
      groupId,
      holder: this.#parts.newHolder(),
      places: new Map(),
      leased: new Map(),
      ending: new AbortController(),
      epoch: 1,
      connection,
    };
    this.#places.add(session.principal, -session.places.size);
    session.places.clear();
    session.epoch = 1;
    session.connection = connection;
    own.add(session);
    this.#sessions.set(key, session);
    return session;
  }

  #ofConnection(connection: AbortSignal): Set<ShareSession> {
    const known = this.#byConnection.get(connection);
    if (known !== undefined) return known;
    const own = new Set<ShareSession>();
    this.#byConnection.set(connection, own);
    connection.addEventListener("abort", () => {
      for (const session of own) void this.end(session);
    });
    return own;
  }
}

const roomFor = (principal: string, sums: Sums<string>, max: number): number =>
  shareLeft(principal, { max, taken: sums.total, own: () => sums.of(principal) });
