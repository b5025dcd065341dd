// What is true of basins and streams beside their records: the compacted topic __s2, as one node uses it.
//
//   key             value, as JSON
//   BASIN           Basin
//   BASIN/STREAM    Stream

import { FoldedLog, type Decide, type TextRecord } from "../broker/folded-log.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { s2Topic } from "../cluster/topic-names.ts";
import { granted } from "../errors.ts";
import type { World } from "../world.ts";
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

export class Catalog extends FoldedLog<CatalogTable> {
  readonly #broker: LocalBroker;

  constructor(world: World, broker: LocalBroker) {
    // So that recent() has what was written here.
    super({ world, broker, read: () => undefined }, s2Topic, () => new CatalogTable());
    this.#broker = broker;
  }

  override write(decide: Decide<CatalogTable>): Promise<boolean> {
    return super.write((table, offset) => {
      const records = decide(table, offset);
      if (records.length > 0) granted(this.#broker.levels.refusal("S2's API", 3));
      return records;
    });
  }
}
