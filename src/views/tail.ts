// A view, live: its rows, then what changes.
//
// Promise: whoever applies the events in order has, after each one without `more`, the view as it was at the end of an epoch.
// Nothing is queued for a slow reader, which skips states instead. A cursor is good at every node; one that is too old for the
// deletions that are remembered gets all rows anew.

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import type { SqlValue } from "../journal/sqlite.ts";
import type { World } from "../world.ts";
import { changesIn, hasChanged } from "./changes.ts";
import { goneOffsets } from "./copy.ts";
import type { AsOf, ReadRows, ViewTable } from "./table.ts";
import type { HeldView } from "./views.ts";

export interface TailEvent {
  /** "rows" replaces all that the reader has. */
  readonly kind: "rows" | "changes";
  /** `json` null: the row is gone. */
  readonly rows: readonly { readonly id: string; readonly json: string | null }[];
  /** Events follow that belong to this one. */
  readonly more: boolean;
  readonly asOf: AsOf;
  /** Where a reader that has applied it goes on. "": it begins anew; undefined: as before. */
  readonly cursor: string | undefined;
}

/** Makes the events of one reader; asked whenever the view may have changed, and again while `hasMore`. */
export interface Tail {
  readonly hasMore: boolean;
  /** `keptBytesMax`: what it may remember of the rows until the next call. */
  next(view: HeldView, keptBytesMax: number): TailEvent | null | Promise<TailEvent | null>;
}

export type Filter = (view: ViewTable) => (cells: readonly SqlValue[]) => boolean;

/** What an id takes in a set, beside its characters. */
const idBytes = 64;
/** An event is made in one turn, and ends once it is past one of these. A short LIKE can take a second for a megabyte. */
const eventMax = { changes: 1_000, chars: 1_048_576, filterMs: 25 };

/** Every row that the filter lets through, in no order. */
export class RowTail implements Tail {
  hasMore = false;
  readonly #filter: Filter | null;
  readonly #world: World;
  #given: string | undefined;
  #build = "";
  #offsets: number[] = [];
  #goneFrom: readonly number[] = [];
  #isNew = true;
  /** The next event begins behind it, for a busy shard could fill them all. */
  #lastShard = -1;
  /** The rows that the filter let through, to say nothing of all others; null: not known. */
  #shown: Set<string> | null = null;
  #shownBytes = 0;

  constructor(parts: { filter: Filter | null; cursor?: string | undefined; world: World }) {
    this.#world = parts.world;
    this.#filter = parts.filter;
    this.#given = parts.cursor;
  }

  next(view: HeldView, keptBytesMax: number): TailEvent | null {
    const { offsets: ends, endSeenAt, trustMs } = view.follower.copy;
    const isFirst = this.#build === "";
    if (isFirst) this.#resume(view);
    const hasMissed = ends.some(
      (end, at) => Math.max(this.#offsets[at], this.#goneFrom[at]) < end - goneOffsets,
    );
    if (view.build !== this.#build || hasMissed) this.#begin(view);
    const rows = this.#readOn(view);
    if (this.#shownBytes > keptBytesMax) this.#shown = null;
    const [kind, hadMore] = [this.#isNew ? "rows" : "changes", this.hasMore] as const;
    this.hasMore = ends.some((end, at) => this.#offsets[at] < end);
    this.#isNew = false;
    const endsSeries = (hadMore || isFirst) && !this.hasMore;
    if (kind === "changes" && rows.length === 0 && !endsSeries) return null;
    const within = kind === "rows" ? "" : undefined;
    const cursor = this.hasMore
      ? within
      : [view.table, endSeenAt, Math.floor(trustMs), ...this.#offsets].join(".");
    return { kind, rows, more: this.hasMore, asOf: view.asOf, cursor };
  }

  #resume({ table, build, follower: { copy, trustMs } }: HeldView): void {
    const [name, ...numbers] = (this.#given ?? "").split(".");
    const [seenAt, trustedMs, ...offsets] = numbers.map(Number);
    const fits =
      offsets.length === copy.offsets.length && copy.offsets.every((end, at) => offsets[at] <= end);
    // A copy that was made later than that may never have heard of the deletions.
    const isRecent = copy.endSeenAt - seenAt < Math.min(trustedMs, trustMs);
    if (name !== table || !fits || !isRecent) return;
    [this.#build, this.#isNew] = [build, false];
    [this.#offsets, this.#goneFrom] = [offsets, offsets.slice()];
  }

  #begin({ build, follower: { copy } }: HeldView): void {
    [this.#build, this.#isNew] = [build, true];
    [this.#offsets, this.#goneFrom] = [copy.offsets.map(() => 0), copy.offsets];
    this.#shown = this.#filter && new Set();
    this.#shownBytes = 0;
  }

  /** Moves the offsets over one event's changes: one at least, if there is any. */
  #readOn(view: HeldView): TailEvent["rows"] {
    const rows = [];
    const room = { ...eventMax };
    const ends = [...view.follower.copy.offsets.entries()];
    for (const [shard, end] of [...ends.splice(this.#lastShard + 1), ...ends]) {
      const [from, goneFrom] = [this.#offsets[shard], this.#goneFrom[shard]];
      if (from >= end || Math.min(room.changes, room.chars, room.filterMs) <= 0) continue;
      this.#lastShard = shard;
      const { changes, next } = changesIn(view.db, view, { shard, from, goneFrom, end });
      const matches = changes.length === 0 ? undefined : this.#filter?.(view);
      for (const { offset, key, json, cells } of changes) {
        this.#offsets[shard] = offset;
        if (room.filterMs <= 0) return rows;
        const began = matches === undefined ? 0 : this.#world.monotonic();
        const isShown = json !== null && matches?.(cells) !== false;
        if (matches !== undefined) room.filterMs -= this.#world.monotonic() - began;
        room.changes -= 1;
        room.chars -= key.length + (json?.length ?? 0);
        const id = Buffer.from(key).toString("base64url");
        const wasShown = this.#shown?.delete(id);
        if (isShown) this.#shown?.add(id);
        this.#shownBytes += (Number(isShown) - Number(wasShown === true)) * (idBytes + id.length);
        if (isShown || wasShown !== false) rows.push({ id, json: isShown ? json : null });
      }
      this.#offsets[shard] = next;
    }
    return rows;
  }
}

/** The whole result of a query, such as the first ten by some order, whenever it is another. A row's id is its place. */
export class ResultTail implements Tail {
  readonly hasMore = false;
  readonly #query: (view: HeldView) => Promise<ReadRows>;
  #last: { build: string; offsets: readonly number[]; digest: string } | null = null;

  constructor(query: (view: HeldView) => Promise<ReadRows>) {
    this.#query = query;
  }

  async next(view: HeldView): Promise<TailEvent | null> {
    const [last, { build, follower }] = [this.#last, view];
    const { offsets } = follower.copy;
    const isRemembered =
      last?.build === build && offsets.every((end, at) => end - last.offsets[at] < goneOffsets);
    if (isRemembered && !hasChanged(view.db, view, last.offsets)) {
      last.offsets = offsets;
      return null;
    }
    const { rows: texts, asOf } = await this.#query(view);
    this.#last = { build, offsets, digest: hash("sha256", texts.join("\n")) };
    if (this.#last.digest === last?.digest) return null;
    const rows = texts.map((json, at) => ({ id: String(at), json }));
    return { kind: "rows", rows, more: false, asOf, cursor: undefined };
  }
}
