// How streams end: by DELETE, by their time, or because their topic was deleted through another door.
//
//   live --> deleted (in the catalog) --> once no fork reads it: its topic is deleted --> its row is removed
//
// Promise: nobody hears that a stream is over before the catalog says so, so it never comes back at a node with another clock.
// Whoever meets a stream on that way takes it further; a crash leaves nothing behind. A deadline from before a loss in the catalog
// ends no stream: the lost records may have renewed it. Nor does a row "creating" end one that has content: they may have made it live.

import type { Fold } from "../broker/folded-log.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { faultOf, granted } from "../errors.ts";
import { forNobody } from "../leaving.ts";
import { offsetsSkipped } from "../quantities.ts";
import { sharedRun } from "../shared-run.ts";
import type { World } from "../world.ts";
import { rows, type CatalogTable, type Stream, type Catalog } from "./catalog-table.ts";
import { topicOf } from "./names.ts";

/** A stream may outlive its TTL by a tenth, and so its deadline is written at most ten times in each. */
const slackShare = 0.1;
const sweptMax = 20;

/** Of a stream that is made or used now. */
export function deadlineOf(
  { ttlSeconds, expiresAt }: Pick<Stream, "ttlSeconds" | "expiresAt">,
  now: number,
): number | null {
  if (ttlSeconds !== null) return now + Math.ceil(ttlSeconds * 1_000 * (1 + slackShare));
  return expiresAt === null ? null : Date.parse(expiresAt);
}

export class Lifetimes {
  readonly #world: World;
  readonly #broker: LocalBroker;
  readonly #catalog: Catalog;
  /** Paths whose deadlines go into the next change. */
  readonly #used = new Set<string>();
  readonly #renewUsed = sharedRun(() => this.#renew());
  #sweeps = 0;

  constructor(parts: { world: World; broker: LocalBroker; catalog: Catalog }) {
    this.#world = parts.world;
    this.#broker = parts.broker;
    this.#catalog = parts.catalog;
  }

  /** The row of a path, once all is done that is due. A deleted one has forks. */
  settled(path: string): Promise<Stream | undefined> {
    // Else a row written here would count as the caller's deciding step, and its own change would go on after it has left.
    return forNobody(() => this.#settle(path));
  }

  async #settle(path: string): Promise<Stream | undefined> {
    for (;;) {
      const fold = await this.#catalog.current();
      const stream = fold.state.streams.get(path);
      if (stream === undefined || !this.#needsWork(fold.state, stream)) return stream;
      if (mayLackRenewals(fold, stream)) {
        await this.#renewSoon(path);
        continue;
      }
      // Its topic may only seem to be gone.
      granted(await this.#broker.cluster.catchUp());
      if (stream.state === "deleted") await this.#remove(stream);
      else if (await this.#isMade(stream)) await this.makeLive(stream);
      else await this.#mark(stream, (current) => this.#isOver(current));
    }
  }

  /** Only in the state that the caller saw: while a creation failed, others may have made the stream live and written to it. */
  async delete(stream: Stream): Promise<void> {
    // Also a failed creation, whose content may be written all the same: it ends as one that was cut off.
    const refusal = this.#broker.topics.refuseDeletion(topicOf(stream.path));
    if (refusal !== null) throw faultOf(refusal);
    await this.#mark(stream, ({ state }) => state === stream.state);
    await this.settled(stream.path);
  }

  /** It is read or written: it lives for its TTL from now on. */
  async use({ path, ttlSeconds, deadline }: Stream): Promise<void> {
    if (ttlSeconds === null || deadline! >= this.#world.now() + ttlSeconds * 1_000) return;
    await this.#renewSoon(path);
  }

  /** Ends what nobody asks for. One that cannot be ended now does not hold up the others. */
  async sweep(table: CatalogTable): Promise<void> {
    const due = [...table.streams.values()].filter(
      (stream) => this.#needsWork(table, stream) && !this.#awaitsLeader(stream),
    );
    // Each is among the first in turn: some may fail every time.
    due.push(...due.splice(0, (this.#sweeps++ * sweptMax) % (due.length || 1)));
    await Promise.allSettled(due.slice(0, sweptMax).map(({ path }) => this.settled(path)));
  }

  /** #isMade() would wait for seconds, and all wakes with it. */
  #awaitsLeader({ state, topicId }: Stream): boolean {
    const { topics, records } = this.#broker;
    const topic = topics.withId(topicId);
    return state === "creating" && topic !== null && records.mayBeOffline(topic.name, 0);
  }

  #needsWork(table: CatalogTable, stream: Stream): boolean {
    return stream.state === "deleted" ? !table.hasForks(stream.path) : this.#isOver(stream);
  }

  #isOver({ topicId, state, deadline }: Stream): boolean {
    if (this.#broker.topics.withId(topicId) === null) return true;
    // A creation that was cut off has nothing to lose, and blocks its path.
    const passed = this.#world.now() - (state === "creating" ? 0 : this.#broker.unconfirmedMs);
    return deadline !== null && deadline <= passed && !this.#broker.isClockOff;
  }

  /** Its row says "creating", but its first content, which is one batch, is there. */
  async #isMade({ state, topicId }: Stream): Promise<boolean> {
    const { topics, records } = this.#broker;
    const topic = topics.withId(topicId);
    if (state !== "creating" || topic === null) return false;
    const [bounds] = granted(await records.currentBounds(topic.name, [0], "linearizable"));
    return bounds.highWatermark > 0;
  }

  /** False: its row no longer says "creating". */
  makeLive({ path, topicId }: Stream): Promise<boolean> {
    return this.#catalog.change(({ streams }) => {
      const current = streams.get(path);
      if (current?.topicId !== topicId || current.state !== "creating") return [];
      const deadline = deadlineOf(current, this.#world.now());
      return [rows.stream(path, { ...current, state: "live", deadline })];
    });
  }

  #mark({ path, topicId }: Stream, isWanted: (current: Stream) => boolean): Promise<boolean> {
    return this.#catalog.change(({ streams }) => {
      const current = streams.get(path);
      if (current?.topicId !== topicId || current.state === "deleted" || !isWanted(current))
        return [];
      return [rows.stream(path, { ...current, state: "deleted", deadline: null })];
    });
  }

  async #remove(stream: Stream): Promise<void> {
    const { path, topicId, fork } = stream;
    const { topics } = this.#broker;
    const topic = topics.withId(topicId);
    const isLeftover = topic !== null && (await this.#isLeftover(stream, topic.name));
    const deleted =
      topic === null ? null : await topics.delete(topic.name, { topicId, isLeftover });
    if (deleted?.ok === false && topics.withId(topicId) !== null) throw faultOf(deleted);
    await this.#catalog.change((table) => {
      if (table.streams.get(path)?.topicId !== topicId) return [];
      const readers = [...table.subscriptions.values()].filter(({ id }) =>
        table.cursorsOf(id).has(topicId),
      );
      return [rows.stream(path, null), ...readers.map((one) => rows.cursor(one, topicId, null))];
    });
    if (fork !== null) await this.settled(fork.source);
  }

  /** Where topics cannot be deleted, one with a lifetime or without a record goes all the same: it would block its path for ever. */
  async #isLeftover({ ttlSeconds, expiresAt }: Stream, topic: string): Promise<boolean> {
    const { topics, records } = this.#broker;
    if (topics.refuseDeletion(topic) === null) return false;
    if ((ttlSeconds ?? expiresAt) !== null) return true;
    const bounds = granted(await records.currentBounds(topic, undefined, "linearizable"));
    return bounds.every(({ highWatermark }) => highWatermark === 0);
  }

  #renewSoon(path: string): Promise<boolean> {
    this.#used.add(path);
    return this.#renewUsed();
  }

  #renew(): Promise<boolean> {
    const paths = [...this.#used];
    this.#used.clear();
    return this.#catalog.change(({ streams }) =>
      paths.flatMap((path) => {
        const stream = streams.get(path);
        if (stream?.state !== "live" || stream.ttlSeconds === null) return [];
        const deadline = Math.max(stream.deadline!, deadlineOf(stream, this.#world.now())!);
        return [rows.stream(path, { ...stream, deadline })];
      }),
    );
  }
}

/** The catalog's offsets have jumped since the stream's row was written, as they do behind every loss. */
function mayLackRenewals({ state, offset }: Fold<CatalogTable>, stream: Stream): boolean {
  if (stream.state !== "live" || stream.ttlSeconds === null) return false;
  return offset - state.streamOffsets.get(stream.path)! >= offsetsSkipped;
}
