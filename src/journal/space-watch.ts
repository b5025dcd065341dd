// Watches free space on the volume, so that client data is refused while there is still room for what frees the disk.
//
//   free >= 2 marks: ok      free >= mark: low (a warning)      below the mark: full (client data is refused)
//
// Promise: asks only at open, at a roll, at a refused write, and a little after bytes were written or while space is short; an idle node
// sets no timer. Left to others: what is refused (open-journal.ts), ENOSPC itself (writer.ts).

import type { Timer, World } from "../world.ts";
import type { Disk } from "./disk.ts";

/** Between two looks while bytes are written, and while space is short. */
const lookMs = { written: 5_000, short: 1_000 } as const;

export type SpaceLevel = "ok" | "low" | "full";

export interface SpaceWatchParts {
  readonly world: World;
  readonly disk: Disk;
  readonly freeBytesMin: number;
  /** The mark was crossed, either way. */
  readonly onCrossed: () => void;
  /** A look has found less than the mark. */
  readonly onFull: () => void;
}

export class SpaceWatch {
  readonly #parts: SpaceWatchParts;
  #timer: Timer | null = null;
  #closed = false;
  freeBytes = Number.MAX_SAFE_INTEGER;
  usedBytes = 0;

  constructor(parts: SpaceWatchParts) {
    this.#parts = parts;
  }

  get level(): SpaceLevel {
    if (this.freeBytes < this.#parts.freeBytesMin) return "full";
    return this.freeBytes < 2 * this.#parts.freeBytesMin ? "low" : "ok";
  }

  async look(): Promise<void> {
    try {
      const space = await this.#parts.disk.space();
      const wasFull = this.level === "full";
      ({ freeBytes: this.freeBytes, usedBytes: this.usedBytes } = space);
      if (wasFull !== (this.level === "full")) this.#parts.onCrossed();
    } catch {
      // The volume does not answer: the writer meets the same fault and says so; the last figure stays.
    }
    if (this.level === "full") this.#parts.onFull();
    if (this.level !== "ok") this.#later(lookMs.short);
  }

  /** Bytes were written. */
  onWritten(): void {
    this.#later(lookMs.written);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  #later(delayMs: number): void {
    if (this.#closed || this.#timer !== null) return;
    this.#timer = this.#parts.world.setTimer(delayMs, () => {
      this.#timer = null;
      void this.look();
    });
  }
}
