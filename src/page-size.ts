// How many bytes a reader asks for at once: what its line carries in two seconds. A page of a fixed size that is too late once
// is too late at every attempt.

const aimMs = 2_000;
/** From one page to the next: a short burst says little about a line. */
const growthMax = 8;

export class PageSize {
  readonly #bytesMin: number;
  readonly #bytesMax: number;
  /** It begins at the least. */
  bytes: number;

  constructor({ min, max }: { readonly min: number; readonly max: number }) {
    [this.#bytesMin, this.#bytesMax, this.bytes] = [min, max, min];
  }

  /** After a read that brought so many bytes, 0 if it failed. A quick one never lessens the size: there may have been no more. */
  fit({ bytes, ms }: { readonly bytes: number; readonly ms: number }): void {
    const carried = Math.floor(bytes * Math.min(growthMax, aimMs / Math.max(ms, 1)));
    const least = ms > aimMs ? this.#bytesMin : this.bytes;
    this.bytes = Math.min(Math.max(carried, least), this.#bytesMax);
  }
}
