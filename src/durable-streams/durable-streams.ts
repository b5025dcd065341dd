// Durable Streams on one node: who is made from what, and the round in which the catalog's leader does what nobody asks for.
//
//   creation, streams, subscriptions      any node, for the door (edge/server/compat/durable-streams)
//   catalog (__durable_streams)           settings, forks, deadlines, cursors, leases
//   a topic for each stream               its records, and in their headers its writers' state
//
// Source: the Durable Streams Protocol (durable-streams/durable-streams on GitHub), as of June 2026.

import type { LocalBroker } from "../broker/local-broker.ts";
import { durableStreamsTopic } from "../cluster/topic-names.ts";
import { Fault, granted } from "../errors.ts";
import { Outbound } from "../outbound.ts";
import type { Security } from "../security/security.ts";
import { pause, type World } from "../world.ts";
import { catalogOf, type CatalogTable, type Catalog } from "./catalog-table.ts";
import { create, type Wish } from "./creation.ts";
import { Lifetimes } from "./lifetimes.ts";
import { streamLimits } from "./limits.ts";
import type { StreamLog } from "./stream-log.ts";
import { Streams, type StreamParts } from "./streams.ts";
import { Subscriptions } from "./subscriptions.ts";
import { Waker } from "./waker.ts";
import { attemptMs } from "./wakes.ts";

/** Between rounds: so many changes are taken together. */
const roundMsMin = 20;
/** No change of the catalog tells of a right that was given, of a stream that is online again, or of a topic that another door deleted. */
const roundMsMax = 10_000;
const retryMs = 1_000;

interface DurableStreamsParts {
  readonly world: World;
  readonly broker: LocalBroker;
  readonly security: Security;
  /** Hosts that webhooks may go to though they are not public. */
  readonly allowPrivate: readonly string[];
  readonly warn: (message: string, more: Record<string, unknown>) => void;
}

export class DurableStreams {
  readonly streams: Streams;
  readonly lifetimes: Lifetimes;
  readonly subscriptions: Subscriptions;
  readonly catalog: Catalog;
  /** --allow-private */
  readonly allowPrivate: readonly string[];
  readonly #parts: DurableStreamsParts & StreamParts;
  readonly #waker: Waker;

  constructor(parts: DurableStreamsParts, signal: AbortSignal) {
    const { world, broker, allowPrivate } = parts;
    const catalog = (this.catalog = catalogOf({ world, broker }));
    const lifetimes = (this.lifetimes = new Lifetimes({ world, broker, catalog }));
    this.#parts = { ...parts, catalog, lifetimes };
    const streams = (this.streams = new Streams(this.#parts));
    const subscriptions = (this.subscriptions = new Subscriptions({ ...this.#parts, streams }));
    const { answerBytesMax } = streamLimits;
    const outbound = new Outbound({
      world,
      allowPrivate,
      signal,
      answerBytesMax,
      timeoutMs: attemptMs,
    });
    this.allowPrivate = allowPrivate;
    this.#waker = new Waker({ ...this.#parts, streams, subscriptions, outbound });
    void this.#keepHouse(signal).finally(() => outbound.close());
  }

  create(wish: Wish): ReturnType<typeof create> {
    return create({ ...this.#parts, streams: this.streams }, wish);
  }

  async #keepHouse(signal: AbortSignal): Promise<void> {
    const { world, warn } = this.#parts;
    while (!signal.aborted) {
      this.streams.forgetDeleted();
      let restMs = retryMs;
      try {
        // After a restart, a log that nobody reads elects no leader.
        await this.catalog.current();
        if (this.catalog.isLedHere) restMs = await this.#round(signal);
      } catch (cause) {
        // A Fault is the cluster's trouble, of which others tell.
        if (!(cause instanceof Fault)) warn("A round of Durable Streams failed", { cause });
      }
      await pause(world, restMs, signal);
    }
  }

  /** Does what is due, and waits for a deadline, a change of the catalog, or a record for an idle subscription. Answers the
   *  ms to rest after it. */
  async #round(signal: AbortSignal): Promise<number> {
    const { world, broker } = this.#parts;
    const { state: table, offset } = await this.catalog.current();
    // Taken before the step, so that what comes during it ends the wait.
    const survey = await this.#waker.survey(table);
    // Else all wakes and deadlines would wait for one stream's leader.
    const isOnline = ({ log }: { log: StreamLog }) => !broker.records.isOffline(log.topic, 0);
    const watched = Array.from(survey.watched, ([log, end]) => ({ log, offset: end })).filter(
      isOnline,
    );
    const dueAt = nextDeadline(table);
    await Promise.all([this.lifetimes.sweep(table), this.#waker.step(survey)]);
    const positions = [
      { topic: durableStreamsTopic, offset },
      ...watched.map((one) => ({ topic: one.log.topic, offset: one.offset })),
    ].map((place) => ({ ...place, partition: 0, maxBytes: 1 }));
    const maxWaitMs = Math.max(0, Math.min(dueAt - world.now(), roundMsMax));
    const wanted = { positions, maxBytes: 1, minBytes: 1, maxWaitMs, signal, skipsOffline: true };
    const fetched = granted(await broker.records.fetch(wanted));
    fetched.release();
    const [catalog, ...others] = fetched.partitions;
    const grown = watched.filter(
      (one, at) => !others[at].ok || others[at].lastStableOffset > one.offset,
    );
    const heads = await Promise.allSettled(grown.filter(isOnline).map(({ log }) => log.head()));
    const hasMoved =
      granted(catalog).lastStableOffset > offset ||
      heads.some(({ status }) => status === "fulfilled");
    // What is overdue or cannot be read must not keep a core busy.
    return hasMoved || (maxWaitMs > 0 && grown.length === 0) ? roundMsMin : retryMs;
  }
}

function nextDeadline({ streams, subscriptions }: CatalogTable): number {
  let next = Infinity;
  for (const { deadline } of streams.values()) next = Math.min(next, deadline ?? next);
  for (const { wake } of subscriptions.values())
    next = Math.min(next, wake?.dueAt ?? next, wake?.leaseUntil ?? next);
  return next;
}
