// What is true of basins and streams beside their records: the compacted topic __s2, as one node uses it.
//
//   key             value, as JSON
//   BASIN           Basin
//   BASIN/STREAM    Stream
//
// Promise: a change is written onto the very log that it was decided on. Methods reject with a Fault or an S2Error.

import { FoldedLog, type TextRecord } from "../broker/folded-log.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { s2Topic } from "../cluster/topic-names.ts";
import { granted } from "../errors.ts";
import { sleep, type World } from "../world.ts";
import type { BasinConfig, StreamConfig } from "./config.ts";
import { s2Error } from "./errors.ts";

interface Made {
  readonly name: string;
  /** ms since the epoch. */
  readonly createdAt: number;
  /** Tells a repeat of the request that made it from another request; null: it had no token. */
  readonly requestHash: string | null;
}

export interface Basin extends Made {
  readonly config: BasinConfig;
  readonly location: string | null;
  /** Set while its streams are deleted. */
  readonly deletedAt: number | null;
}

/** It exists while its topic does. */
export interface Stream extends Made {
  readonly basin: string;
  readonly topicId: string;
  readonly config: StreamConfig;
  /** A copy of the fencing token that held at the offset `at`, for when the log has no record left to tell it. */
  readonly fence?: { readonly token: string; readonly at: number };
  /** It was seen without records at that time, with its tail at `end`. */
  readonly seenEmpty?: { readonly since: number; readonly end: number };
  /** The same once that has lasted long enough: a sweep may have closed it at `end`. Older nodes write it at first sight. */
  readonly empty?: Stream["seenEmpty"];
}

export class CatalogTable {
  readonly basins = new Map<string, Basin>();
  /** By basin and name. */
  readonly streams = new Map<string, Map<string, Stream>>();

  apply({ key, value }: TextRecord): void {
    const [basin] = key.split("/", 1);
    const name = key.slice(basin.length + 1);
    if (name === "") return set(this.basins, basin, value);
    const streams = this.streams.get(basin) ?? new Map<string, Stream>();
    set(streams, name, value);
    if (streams.size === 0) this.streams.delete(basin);
    else this.streams.set(basin, streams);
  }

  /** Throws basin_not_found. */
  basin(name: string): Basin {
    const basin = this.basins.get(name);
    if (basin === undefined) throw s2Error("basin_not_found", `There is no basin ${name}`);
    return basin;
  }

  /** Throws also basin_deletion_pending. */
  activeBasin(name: string): Basin {
    const basin = this.basin(name);
    if (basin.deletedAt === null) return basin;
    throw s2Error("basin_deletion_pending", `The basin ${name} is being deleted`);
  }

  stream({ basin, name }: StreamName): Stream | undefined {
    return this.streams.get(basin)?.get(name);
  }
}

export type StreamName = Pick<Stream, "basin" | "name">;

function set<Row>(rows: Map<string, Row>, key: string, value: string | null): void {
  if (value === null) rows.delete(key);
  else rows.set(key, JSON.parse(value) as Row);
}

/** The record that sets a row, or with null removes it. */
export const basinRecord = (name: string, row: Basin | null): TextRecord => ({
  key: name,
  value: row && JSON.stringify(row),
});

export const streamRecord = ({ basin, name }: StreamName, row: Stream | null): TextRecord => ({
  key: `${basin}/${name}`,
  value: row && JSON.stringify(row),
});

const triesMax = 50;
const recentMs = 1_000;

export class Catalog extends FoldedLog<CatalogTable> {
  readonly #world: World;
  readonly #broker: LocalBroker;
  #changing: Promise<unknown> = Promise.resolve();

  constructor(world: World, broker: LocalBroker) {
    super({ world, broker }, s2Topic, () => new CatalogTable());
    this.#world = world;
    this.#broker = broker;
  }

  /** With all that was committed before the call; borrowed until the next await. */
  async table(): Promise<CatalogTable> {
    return (await this.current()).state;
  }

  /** What is in memory. It is read anew each second, and nobody waits for that: records do not depend on this topic's leader. */
  recent(): CatalogTable {
    if (this.#world.monotonic() - this.askedAt > recentMs) this.current().catch(() => undefined);
    return this.known();
  }

  /** Writes the record that `decide` gives (null: none). It is asked again when another node came first, and may throw. */
  change(decide: (table: CatalogTable) => TextRecord | null): Promise<void> {
    const changed = this.#changing.then(() => this.#change(decide));
    this.#changing = changed.catch(() => undefined);
    return changed;
  }

  async #change(decide: (table: CatalogTable) => TextRecord | null): Promise<void> {
    for (let tries = 0; tries < triesMax; tries++) {
      const fold = await this.current();
      const { offset, topicId } = fold;
      const record = decide(fold.state);
      if (record === null) return;
      if (topicId === null) {
        granted(this.#broker.levels.refusal("S2's API", 3));
        granted(await this.#broker.internals.admin.internal(s2Topic));
      } else if (await this.append({ offset, topicId }, this.encode([record])))
        // The record is written: a failure to read it back is the next reader's.
        return void (await this.current().catch(() => undefined));
      else await sleep(this.#world, tries * 4 * this.#world.random());
    }
    throw s2Error("transaction_conflict", "Too many changes at once; nothing was written");
  }
}
