// A rate limit for log lines that strangers can cause, so that they cannot fill the disk or hide other lines.

import type { World } from "./world.ts";

const periodMs = 60_000;

export class LogQuota {
  readonly #world: Pick<World, "monotonic">;
  readonly #linesMax: number;
  #lines = 0;
  #periodEndsAt = -Infinity;
  #unlogged = 0;

  /** `linesMax`: in one minute. */
  constructor(world: Pick<World, "monotonic">, linesMax: number) {
    this.#world = world;
    this.#linesMax = linesMax;
  }

  /** null: leave the line out. Else fields to add to it: how many were left out since the last one. */
  take(): { readonly unlogged?: number } | null {
    const now = this.#world.monotonic();
    if (now >= this.#periodEndsAt) [this.#lines, this.#periodEndsAt] = [0, now + periodMs];
    if (++this.#lines > this.#linesMax) {
      this.#unlogged += 1;
      return null;
    }
    const unlogged = this.#unlogged;
    this.#unlogged = 0;
    return unlogged > 0 ? { unlogged } : {};
  }
}
