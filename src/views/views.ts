// The views of the whole cluster, at any node: it keeps a copy of those that it is asked for.
//
//   name -> topic view.NAME -> the app -> its changelog -> a follower -> tables in views.db
//
// Promise: the file is a cache, which may be deleted while the node is down. The copy of a changelog that was deleted
// goes within a minute. Left to others: who may read (the door).

import { mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { namesOf } from "../app-names.ts";
import type { Broker } from "../broker/broker.ts";
import type { Tail, TailEvent } from "./tail.ts";
import { Fault, isDamaged, stoppingFault } from "../errors.ts";
import { openSqlite, type Connection } from "../journal/sqlite.ts";
import { incarnationOf, isPastIncarnation } from "../records/incarnation.ts";
import { appIn } from "../streams/runtime/view-row.ts";
import { pause, type Timer, type World } from "../world.ts";
import { Pulls, type PullsOptions } from "../sql/pull.ts";
import { Copy } from "./copy.ts";
import { Follower } from "./follower.ts";
import { boundsOf, lastRecordOf, topicNamed } from "./log-pages.ts";
import { rowsOf, tailOf, type TailChoice } from "./queries.ts";
import { topicOfView, type ViewTable } from "./table.ts";

export interface ViewsParts extends Pick<PullsOptions, "plugins"> {
  readonly broker: Broker;
  readonly world: World;
  /** The node's data folder; null: it has none, and the file is a temporary one. */
  readonly folder: string | null;
}

export interface HeldView extends ViewTable {
  /** Another whenever this node has made the table anew. */
  readonly build: string;
  readonly follower: Follower;
  readonly db: Connection;
}

const sweepMs = 60_000;
/** SQLite begins its WAL anew only while nobody reads, and pull queries may overlap without end. */
const walBytesMax = 256 * 1_048_576;
/** A tail waits so long for a view that is gone, as it is for a moment after a reset, or whose copy stands still. */
const absenceMsMax = 30_000;
const quietMs = 5_000;
/** What one tail may remember of its rows, and all together. */
const keptBytesMax = { each: 1_048_576, all: 16 * 1_048_576 };

export class Views {
  /** The node's one runner of pull queries. */
  readonly pulls: Pulls;
  readonly #parts: ViewsParts;
  readonly #db: Connection;
  readonly #closing = new AbortController();
  /** By the changelog's incarnation. */
  readonly #followers = new Map<string, Follower>();
  #sweeper: Timer;
  #tails = 0;

  constructor(parts: ViewsParts) {
    this.#parts = parts;
    this.pulls = new Pulls(parts);
    const folder =
      parts.folder === null
        ? mkdtempSync(join(tmpdir(), "rivulet-views-"))
        : resolve(parts.folder, "views");
    mkdirSync(folder, { recursive: true });
    this.#db = openFile(join(folder, "views.db"));
    this.#sweeper = parts.world.setTimer(sweepMs, () => this.#sweep());
  }

  /** Calls `read` with a table for each name, in that order. They hold all that was committed before the call, and only
   *  whole epochs until `read` settles. The caller has asked authorize() for read on topicOfView(). Throws Fault:
   *  view_not_found, view_unavailable. */
  async read<T>(
    names: readonly string[],
    read: (tables: readonly HeldView[]) => T | Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    const found = await Promise.all(names.map((name) => this.#find(name)));
    // In one order, or two readers could each hold the copy that the other waits for.
    const wanted = [...new Map(found.map((one) => [one.follower, one.ends]))].sort(([a], [b]) =>
      a.copy.incarnation.localeCompare(b.copy.incarnation),
    );
    const entered: Follower[] = [];
    try {
      for (const [follower, ends] of wanted) {
        await follower.enter(ends, signal);
        entered.push(follower);
      }
      return await read(names.map((name, at) => this.#tableOf(name, found[at].follower)));
    } finally {
      for (const follower of entered) follower.leave();
    }
  }

  /** As read(), for some of one view's rows as JSON texts. */
  rows(
    name: string,
    asked: Parameters<typeof rowsOf>[2],
  ): Promise<{ view: ViewTable; rows: readonly string[] }> {
    return this.read(
      [name],
      async ([view]) => {
        const { rows, asOf } = await rowsOf(this.pulls, view, asked);
        return { view: { ...view, asOf }, rows };
      },
      asked.signal,
    );
  }

  /** For follow(). Throws as read() does, and Fault `invalid_request`. */
  tail(name: string, choice: TailChoice): Promise<Tail> {
    return this.read([name], ([view]) =>
      tailOf({ pulls: this.pulls, world: this.#parts.world }, view, choice),
    );
  }

  /** The tail's events as they are taken, until the signal aborts; null between them, and every few seconds. Each
   *  is made behind a `step`, for one change wakes all tails. Throws as read() does, and what the tail throws. */
  async *follow(
    name: string,
    tail: Tail,
    { signal: given, step }: { readonly signal: AbortSignal; readonly step: () => Promise<void> },
  ): AsyncGenerator<TailEvent | null, void> {
    const { world } = this.#parts;
    const signal = AbortSignal.any([given, this.#closing.signal]);
    let follower: Follower;
    let [build, offsets, tookMs] = ["", "", 0];
    const look = async (view: HeldView): Promise<TailEvent | null> => {
      const began = world.monotonic();
      [follower, build, offsets] = [view.follower, view.build, view.follower.copy.offsets.join()];
      const bytesMax = Math.min(keptBytesMax.each, keptBytesMax.all / this.#tails);
      return await Promise.resolve(tail.next(view, bytesMax)).finally(
        () => (tookMs = world.monotonic() - began),
      );
    };
    this.#tails += 1;
    try {
      [{ follower, build }] = await this.read([name], (views) => views, signal);
      for (await step(); !signal.aborted; await step()) {
        yield await this.#again({ name, follower, build, signal }, look);
        // Else the reader's loop keeps that event alive during the wait.
        yield null;
        // Together, tails leave the node most of its time.
        const restMs = tail.hasMore ? 0 : Math.min(1_000, 2 * tookMs * this.#tails);
        if (restMs >= 1) await pause(world, restMs, signal);
        if (!tail.hasMore && follower.copy.offsets.join() === offsets)
          await follower.applied.wait(quietMs, signal);
      }
    } finally {
      this.#tails -= 1;
    }
  }

  /** The app that has claimed the name; null: none has. */
  async appOf(name: string): Promise<string | null> {
    const { broker } = this.#parts;
    const topic = topicOfView(name);
    const found = await topicNamed(broker, topic);
    if (found === null) return null;
    try {
      return appIn((await lastRecordOf(broker, topic))?.value ?? null);
    } catch (thrown) {
      // A DROP may have deleted it meanwhile, which its leader may know before this node.
      if (thrown instanceof Fault && thrown.code === "unknown_topic_or_partition")
        await broker.cluster.catchUp();
      if (broker.topics.withId(found.topicId) === null) return null;
      throw thrown;
    }
  }

  close(): void {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    this.#sweeper.cancel();
    this.pulls.close();
    this.#db.close();
    if (this.#parts.folder === null)
      rmSync(dirname(this.#db.path), { recursive: true, force: true });
  }

  /** Asks no leader while the table is the same and is followed. Else it must first reach the changelog's end, or silence would pass for no change. */
  async #again<T>(
    last: Pick<HeldView, "name" | "follower" | "build"> & { signal: AbortSignal },
    look: (view: HeldView) => Promise<T>,
  ): Promise<T> {
    const { world } = this.#parts;
    const { name, follower, build, signal } = last;
    for (const until = world.monotonic() + absenceMsMax; ; await pause(world, 250, signal)) {
      try {
        if (!follower.isDeleted && !follower.mayStandStill()) {
          await follower.enter([], signal);
          try {
            const view = this.#tableOf(name, follower);
            if (view.build === build) return await look(view);
          } finally {
            follower.leave();
          }
        }
        return await this.read([name], ([view]) => look(view), signal);
      } catch (error) {
        const mayPass =
          error instanceof Fault && (error.retryable || /^(view_|unknown_topic)/.test(error.code));
        if (!mayPass || signal.aborted || world.monotonic() > until) throw error;
      }
    }
  }

  async #find(name: string): Promise<{ follower: Follower; ends: readonly number[] }> {
    const { broker, world } = this.#parts;
    const app = await this.appOf(name);
    const changelog = app === null ? null : await topicNamed(broker, namesOf(app).changelog);
    if (changelog === null) throw notFound(name);
    const { name: topic, partitions: shards } = changelog;
    const id = incarnationOf(changelog);
    const ends = (await boundsOf(broker, topic)).map((one) => one.lastStableOffset);
    const closing = this.#closing.signal;
    if (closing.aborted) throw stoppingFault();
    if (!this.#followers.has(id)) {
      const copy = new Copy(this.#db, id);
      this.#followers.set(id, new Follower({ broker, world, closing, copy, topic, shards }));
    }
    return { follower: this.#followers.get(id)!, ends };
  }

  #tableOf(name: string, follower: Follower): HeldView {
    const rows = follower.copy.views.get(name.toLowerCase());
    if (rows === undefined) throw notFound(name);
    const { asOf, builds } = follower.copy;
    const build = `${rows.state.table} ${builds}`;
    return { ...rows.shape, path: this.#db.path, asOf, build, follower, db: this.#db };
  }

  #sweep(): void {
    const { broker, world } = this.#parts;
    this.#sweeper = world.setTimer(sweepMs, () => this.#sweep());
    despiteDisk(() => {
      if (statSync(`${this.#db.path}-wal`).size > walBytesMax)
        this.pulls.betweenQueries(() =>
          despiteDisk(() => this.#db.exec("PRAGMA wal_checkpoint(TRUNCATE)")),
        );
    });
    despiteDisk(() => {
      for (const id of Copy.listed(this.#db)) {
        if (!isPastIncarnation(broker.topics, id) || this.#followers.get(id)?.isUnused === false)
          continue;
        this.#followers.delete(id);
        new Copy(this.#db, id).drop();
      }
    });
  }
}

/** The disk's trouble is told to those who read; the next sweep tries again. */
function despiteDisk(work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!(error instanceof Fault || "syscall" in (error as Error))) throw error;
  }
}

const notFound = (name: string): Fault =>
  new Fault(
    "view_not_found",
    `No view has the name ${JSON.stringify(name.slice(0, 200))}; GET /v1/views lists all`,
  );

/** A damaged file is begun anew. */
function openFile(path: string): Connection {
  const open = (): Connection => {
    const db = openSqlite(path, "rw");
    db.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA cache_size=-16000");
    Copy.prepare(db);
    return db;
  };
  try {
    return open();
  } catch (error) {
    if (!isDamaged(error)) throw error;
    for (const ending of ["", "-wal", "-shm"]) rmSync(path + ending, { force: true });
    return open();
  }
}
