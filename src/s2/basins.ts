// Basins are made, changed and deleted. A basin is a row of the catalog and nothing else.

import { isDeepStrictEqual } from "node:util";
import { basinRecord, type Basin, type Catalog } from "./catalog.ts";
import { basinConfigOf, patched, type BasinConfig } from "./config.ts";
import { s2Error } from "./errors.ts";
import type { World } from "../world.ts";
import type { Provision, Provisioned, Streams } from "./streams.ts";

const basinsMax = 10_000;

export class Basins {
  readonly #world: World;
  readonly #catalog: Catalog;
  readonly #streams: Streams;

  constructor(world: World, catalog: Catalog, streams: Streams) {
    this.#world = world;
    this.#catalog = catalog;
    this.#streams = streams;
  }

  async provision(
    { name, location }: Pick<Basin, "name" | "location">,
    { mode, config: given, requestHash }: Provision,
  ): Promise<Provisioned<Basin>> {
    const config = basinConfigOf(given);
    let outcome!: Provisioned<Basin>;
    await this.#catalog.change((table) => {
      const before = table.basins.has(name) ? table.activeBasin(name) : undefined;
      if (before === undefined) {
        if (table.basins.size >= basinsMax)
          throw s2Error("quota_exhausted", `There may be ${basinsMax} basins`);
        const createdAt = this.#world.now();
        const row = { name, location, config, requestHash, createdAt, deletedAt: null };
        outcome = { result: "created", row };
      } else if (mode === "create" && (requestHash === null || requestHash !== before.requestHash))
        throw s2Error("resource_already_exists", `The basin ${name} is already there`);
      else if (mode === "create" || isDeepStrictEqual(before.config, config))
        outcome = { result: "noop", row: before };
      else outcome = { result: "updated", row: { ...before, config } };
      return outcome.result === "noop" ? [] : [basinRecord(name, outcome.row)];
    });
    return outcome;
  }

  async reconfigure(name: string, patch: object): Promise<BasinConfig> {
    let config!: BasinConfig;
    await this.#catalog.change((table) => {
      const before = table.activeBasin(name);
      config = basinConfigOf(patched(before.config, patch));
      return [basinRecord(name, { ...before, config })];
    });
    return config;
  }

  /** With its streams. What a failure leaves is finished by another call, or by a sweep. `check` may throw for a stream. */
  async delete(name: string, check: (stream: string) => void): Promise<void> {
    await this.#catalog.change((table) => {
      const before = table.basin(name);
      const streams = [...(table.streams.get(name)?.values() ?? [])];
      for (const stream of streams) check(stream.name);
      for (const stream of streams) this.#streams.checkDeletable(stream);
      if (before.deletedAt !== null) return [];
      return [basinRecord(name, { ...before, deletedAt: this.#world.now() })];
    });
    await this.finishDeleting(name);
  }

  async finishDeleting(name: string): Promise<void> {
    const table = await this.#catalog.table();
    if (!table.basins.get(name)?.deletedAt) return;
    for (const stream of Array.from(table.streams.get(name)?.values() ?? []))
      await this.#streams.delete(stream);
    await this.#catalog.change(({ basins, streams }) =>
      basins.get(name)?.deletedAt && !streams.has(name) ? [basinRecord(name, null)] : [],
    );
  }
}
