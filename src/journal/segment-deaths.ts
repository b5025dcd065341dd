// Whether a segment that the catalogue calls dead is so: a second look, by the heads of the files.
//
// Why: SQLite keeps no sums. One flipped bit made the catalogue count nothing in a file of 66 MB, and acknowledged records
// went with it. A head has a sum. Promise: a file is dead only if each run in it ended below its log's start, belongs to no
// log any more, or lies in other files by those files' own heads; and if none has the newest state of a log in it alone. Cost:
// the heads of the file and of those that took its place. Left to others: what follows for one that lives (segment-keeper.ts).

import type { Catalogue } from "./catalogue.ts";
import { wholeHead, type SegmentFiles, type SegmentHead, type Span } from "./segment-file.ts";
import type { Dead } from "./segments.ts";

export class SegmentDeaths {
  readonly #files: SegmentFiles;
  readonly #catalogue: Catalogue;
  /** Of each log that has or may get something in segments: from where on it lives. */
  readonly #logs = new Map<number, Dead>();

  constructor(files: SegmentFiles, catalogue: Catalogue) {
    this.#files = files;
    this.#catalogue = catalogue;
  }

  /** From where on all known logs live. */
  get logs(): readonly Dead[] {
    return [...this.#logs.values()];
  }

  /** The log gets its first entries here. */
  begins(log: number): void {
    if (!this.#logs.has(log)) this.#logs.set(log, { log, firstIndex: 0, stateIndex: 0 });
  }

  /** What lies below is dead; Infinity: all of it. */
  died(dead: Dead): void {
    if (dead.firstIndex === Infinity) this.#logs.delete(dead.log);
    else this.#logs.set(dead.log, dead);
  }

  /** The head of a file that must stay; null: nothing in it lives, or it has no head that could say otherwise. */
  livingHead(name: string): SegmentHead | null {
    const heads = new Map<string, SegmentHead | null>();
    const headOf = (file: string): SegmentHead | null => {
      if (!heads.has(file)) heads.set(file, wholeHead(this.#files, file));
      return heads.get(file)!;
    };
    const head = headOf(name);
    if (head === null) return null;
    const lives =
      head.spans.some((span) => !this.#liesElsewhere(span, name, headOf)) ||
      head.states.some((state) => this.#isOnlyState(state, head, headOf));
    return lives ? head : null;
  }

  /** What lives of the run is in other files. */
  #liesElsewhere(
    { log, firstIndex, lastIndex }: Span,
    name: string,
    headOf: (file: string) => SegmentHead | null,
  ): boolean {
    const start = this.#logs.get(log)?.firstIndex ?? Infinity;
    for (let index = Math.max(firstIndex, start); index <= lastIndex;) {
      const place = this.#catalogue.spanAt(log, index);
      if (place === null || place.file === name || place.firstIndex > index) return false;
      const from = index;
      const holds = (span: Span): boolean =>
        span.log === log && span.firstIndex <= from && span.lastIndex >= place.lastIndex;
      if (headOf(place.file)?.spans.some(holds) !== true) return false;
      index = place.lastIndex + 1;
    }
    return true;
  }

  /** The newest state of a log, which no merge has carried on. */
  #isOnlyState(
    { span, index }: SegmentHead["states"][number],
    { merges, spans }: SegmentHead,
    headOf: (file: string) => SegmentHead | null,
  ): boolean {
    const log = spans.find(({ id }) => id === span)?.log ?? -1;
    if (this.#logs.get(log)?.stateIndex !== index) return false;
    return !this.#catalogue
      .stateFiles(log, index)
      .some(({ file }) => (headOf(file)?.merges ?? 0) > merges);
  }
}
