// Loads the rest of this folder when the cluster has a mirror, or somebody asks about one.

import type { Mirrors } from "./mirrors.ts";
import type { MirrorParts } from "./site.ts";
import { mirrorTable } from "./tables.ts";

export class LazyMirrors {
  readonly #parts: MirrorParts;
  readonly #stop = new AbortController();
  #mirrors: Promise<Mirrors> | null = null;

  constructor(parts: MirrorParts) {
    this.#parts = parts;
  }

  start(): void {
    const { security } = this.#parts;
    const look = (): void => {
      if (security.rows(mirrorTable).size > 0) void this.open();
    };
    security.onChange(look);
    look();
  }

  open(): Promise<Mirrors> {
    return (this.#mirrors ??= import("./mirrors.ts").then(
      ({ Mirrors }) => new Mirrors(this.#parts, this.#stop.signal),
    ));
  }

  close(): void {
    this.#stop.abort();
  }
}
