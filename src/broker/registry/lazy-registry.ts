// The schema registry of a broker, loaded at its first use: a node without schemas pays nothing for it.

import { loadLate } from "../../late-load.ts";
import type { FormatPort } from "../../registry/format-jobs.ts";
import type { Calls } from "../../transport/calls.ts";
import type { World } from "../../world.ts";
import type { LocalBroker } from "../local-broker.ts";
import type { Registry } from "./registry.ts";

export interface RegistryParts {
  readonly world: World;
  readonly calls: Calls;
  readonly nodeId: number;
  readonly settings: { readonly registryBytesMax: number };
  readonly broker: LocalBroker;
  /** Left out: a Worker. */
  readonly openFormats?: () => FormatPort;
}

export const changeVerb = "schema-change";

export class LazyRegistry {
  readonly #parts: RegistryParts;
  #registry: Promise<Registry> | null = null;

  constructor(parts: RegistryParts) {
    this.#parts = parts;
    parts.calls.serve(changeVerb, async (call) => await (await this.open()).answer(call));
  }

  open(): Promise<Registry> {
    this.#registry ??= loadLate(this.#parts.world, () => import("./registry.ts")).then(
      (loaded) => new loaded.Registry(this.#parts),
    );
    return this.#registry;
  }

  close(): void {
    // Whoever opened it has heard of a load that failed.
    void this.#registry?.catch(() => null).then((registry) => registry?.close());
  }
}
