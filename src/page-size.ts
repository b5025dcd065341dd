// How many bytes a reader asks for at once: what its line carries in two seconds. A page of a fixed size that is too late once
// is too late at every attempt.

/** Where even the least page is slow, the aim is half as long again: the time may go into a bucket, or a whole batch from afar. */
const aimMs = { min: 2_000, max: 4_000 };
/** From one page to the next: a short burst says little about a line. */
const growthMax = 8;

export class PageSize {
  readonly #bytesMin: number;
  readonly #bytesMax: number;
  #aimMs = aimMs.min;
  /** It begins at the least. */
  bytes: number;

  constructor({ min, max }: { readonly min: number; readonly max: number }) {
    [this.#bytesMin, this.#bytesMax, this.bytes] = [min, max, min];
  }

  /** After a read that brought so many bytes, 0 if it failed. A quick one never lessens the size: there may have been no more. */
  fit({ bytes, ms }: { readonly bytes: number; readonly ms: number }): void {
    if (this.bytes === this.#bytesMin && bytes > 0)
      this.#aimMs = Math.min(Math.max(1.5 * ms, aimMs.min), aimMs.max);
    const carried = Math.floor(bytes * Math.min(growthMax, this.#aimMs / Math.max(ms, 1)));
    const least = ms > this.#aimMs ? this.#bytesMin : this.bytes;
    this.bytes = Math.min(Math.max(carried, least), this.#bytesMax);
  }
}
