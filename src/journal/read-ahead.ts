// Reads the next page of a log while its reader is busy with the last one: one log at a time for each thread.
//
// Promise: it gives what a read would give now, for segments never change and the catalogue tells when it has. Who jumps about
// costs no page more. Left to others: the pages (segment-reading.ts).

import { Fault } from "../errors.ts";
import type { BlockPage } from "./segment-reading.ts";
import type { SegmentRead } from "./segments.ts";

interface PageSource {
  read(read: SegmentRead): BlockPage;
  /** Changes whenever other files hold a log. */
  version(): number;
}

export class ReadAhead {
  readonly #source: PageSource;
  /** The read that would continue the last one. */
  #next: SegmentRead | null = null;
  #isSequential = false;
  #ahead: { readonly page: BlockPage; readonly version: number } | null = null;

  constructor(source: PageSource) {
    this.#source = source;
  }

  read(read: SegmentRead): BlockPage {
    this.#isSequential = JSON.stringify(read) === JSON.stringify(this.#next);
    const ahead = this.#isSequential ? this.#ahead : null;
    this.#ahead = null;
    const isFresh = ahead !== null && ahead.version === this.#source.version();
    const page = isFresh ? ahead.page : this.#source.read(read);
    this.#next = readBehind(read, page);
    return page;
  }

  /** Called when the last page is on its way. */
  prepare(): void {
    if (!this.#isSequential || this.#next === null || this.#ahead !== null) return;
    try {
      this.#ahead = { version: this.#source.version(), page: this.#source.read(this.#next) };
    } catch (error) {
      // Who asks for the page meets it again.
      if (!(error instanceof Fault)) throw error;
    }
  }
}

function readBehind(
  read: SegmentRead,
  { blocks, damage, nextIndex }: BlockPage,
): SegmentRead | null {
  const last = blocks.at(-1);
  if (last === undefined || damage !== null || nextIndex >= read.endIndex) return null;
  return {
    ...read,
    from: "index" in read.from ? { index: nextIndex } : { offset: last.nextOffset },
  };
}
