// Fetch sessions (KIP-227): a consumer names its partitions once, then only what has changed, and hears only of what is new.
//
//   id 0, epoch 0     all partitions; a session begins            id n, epoch e   what has changed since epoch e - 1
//   id 0, epoch -1    all partitions, no session                  id n, epoch 0 or -1   that one ends; else as with id 0
//
// Promise: an answer that leaves a partition out says that nothing is new there; after an error it is told once more. At most
// `sessionsMax` are kept, who finds no room fetches without one. Left to others: reading records (apis/01-fetch.ts).

import { limits } from "../limits.ts";
import type { World } from "../world.ts";
import { errorCodes } from "./errors.ts";

/** A partition as a client asks for it; of topic and id one is there, by the version of the request. */
export interface WantedPartition {
  /** Topic, id and partition in one. */
  readonly key: string;
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly fetchOffset: number;
  readonly partitionMaxBytes: number;
  readonly currentLeaderEpoch: number;
}

/** What a client is told of a partition, as far as a session cares. */
export interface ToldPartition {
  readonly errorCode: number;
  readonly highWatermark: number;
  readonly logStartOffset?: number;
  readonly records: readonly Uint8Array[];
  /** The client shall read it there. */
  readonly preferredReadReplica?: number;
}

export interface SessionRequest {
  /** Who asks. Nobody else finds the session: its answers name topics. */
  readonly owner: string;
  /** It names topics by their ids. */
  readonly usesIds: boolean;
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly wanted: readonly WantedPartition[];
  /** Their keys. */
  readonly forgotten: readonly string[];
}

interface Followed {
  wanted: WantedPartition;
  /** As the client was told last; -1: anything is new. */
  highWatermark: number;
  logStartOffset: number;
}

/** As many as Kafka keeps (max.incremental.fetch.session.cache.slots). */
const sessionsMax = 1_000;
/** Of all sessions together. */
const partitionsMax = 200_000;
/** A session that was used within this time stays, as in Kafka: else one consumer too many would end every session in turn. */
const evictionMs = 120_000;
const int32Max = 2 ** 31 - 1;

export class FetchSession {
  readonly id: number;
  readonly owner: string;
  readonly usesIds: boolean;
  /** That the next request must have. */
  epoch = 1;
  /** The answer under way tells changes alone. */
  isIncremental = false;
  /** Monotonic, ms. */
  usedAt = 0;
  readonly #partitions = new Map<string, Followed>();

  constructor(id: number, { owner, usesIds }: SessionRequest) {
    this.owner = owner;
    this.usesIds = usesIds;
    this.id = id;
  }

  get size(): number {
    return this.#partitions.size;
  }

  /** In the order in which they are to be read. */
  get wanted(): readonly WantedPartition[] {
    return [...this.#partitions.values()].map(({ wanted }) => wanted);
  }

  follow({ wanted, forgotten }: Pick<SessionRequest, "wanted" | "forgotten">): void {
    for (const one of wanted) {
      const known = this.#partitions.get(one.key);
      if (known !== undefined) known.wanted = one;
      else this.#partitions.set(one.key, { wanted: one, highWatermark: -1, logStartOffset: -1 });
    }
    for (const key of forgotten) this.#partitions.delete(key);
  }

  /** Whether the answer has to name this partition; remembers what it says. */
  tells(wanted: WantedPartition, told: ToldPartition): boolean {
    const { key } = wanted;
    const known = this.#partitions.get(key);
    if (known === undefined) return true;
    const { errorCode, highWatermark, logStartOffset = -1, records } = told;
    // Left out, the consumer would never move on.
    const isSentAway = told.preferredReadReplica !== undefined;
    const isNews =
      !this.isIncremental ||
      errorCode !== 0 ||
      isSentAway ||
      records.length > 0 ||
      known.highWatermark !== highWatermark ||
      known.logStartOffset !== logStartOffset;
    known.highWatermark = errorCode === 0 ? highWatermark : -1;
    known.logStartOffset = logStartOffset;
    // Who had records is read last the next time, so that busy partitions leave room for the others.
    if (records.length > 0 && this.#partitions.delete(key)) this.#partitions.set(key, known);
    return isNews;
  }
}

export class FetchSessions {
  readonly #world: World;
  /** The one that was used last stands last. */
  readonly #sessions = new Map<number, FetchSession>();
  /** Of all sessions. */
  #partitions = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** The session of a request, null for none; or the error that the client hears, at which it begins anew. */
  of(request: SessionRequest): FetchSession | null | { readonly error: number } {
    const { sessionId, sessionEpoch } = request;
    const found = this.#sessions.get(sessionId);
    const session = found?.owner === request.owner ? found : undefined;
    if (sessionEpoch <= 0) {
      if (session !== undefined) this.#remove(session);
      return sessionEpoch === 0 ? this.#begin(request) : null;
    }
    if (session === undefined) return notFound;
    if (session.epoch !== sessionEpoch) return { error: errorCodes.invalidFetchSessionEpoch };
    // KIP-516. Its earlier partitions would be read a second time, and told without their topic.
    if (session.usesIds !== request.usesIds) return { error: errorCodes.fetchSessionTopicIdError };
    this.#remove(session);
    session.epoch = sessionEpoch === int32Max ? 1 : sessionEpoch + 1;
    session.isIncremental = true;
    session.follow(request);
    return this.#makeRoom(session.size) ? this.#keep(session) : notFound;
  }

  #begin(request: SessionRequest): FetchSession | null {
    if (!this.#makeRoom(request.wanted.length)) return null;
    let id = 0;
    while (id === 0 || this.#sessions.has(id)) id = Math.floor(this.#world.random() * int32Max);
    const session = new FetchSession(id, request);
    session.follow(request);
    return this.#keep(session);
  }

  /** For one more session; false: there is none. */
  #makeRoom(partitions: number): boolean {
    if (partitions > limits.partitionsPerNodeMax) return false;
    while (this.#sessions.size >= sessionsMax || this.#partitions + partitions > partitionsMax) {
      const [oldest] = this.#sessions.values();
      if (this.#world.monotonic() - oldest.usedAt < evictionMs) return false;
      this.#remove(oldest);
    }
    return true;
  }

  #keep(session: FetchSession): FetchSession {
    session.usedAt = this.#world.monotonic();
    this.#sessions.set(session.id, session);
    this.#partitions += session.size;
    return session;
  }

  #remove(session: FetchSession): void {
    this.#sessions.delete(session.id);
    this.#partitions -= session.size;
  }
}

const notFound = { error: errorCodes.fetchSessionIdNotFound };
