// Reads the partitions of a sink's task: one long poll a topic (several for a very wide one), each one page ahead of the sink.

import { LinkedSignal } from "../../../edge/client/attempt.ts";
import type { Client, Page } from "../../../edge/client/client.ts";
import { portions } from "../../portions.ts";
import { CursorWriter, positionsPerRequestMax } from "../../records/cursor.ts";
import type { Origin } from "../data.ts";
import type { SinkPartition } from "../plugin.ts";
import type { Letter } from "./dead-letters.ts";
import { wireOf } from "./pipeline.ts";

export interface Arrival {
  readonly topic: string;
  readonly letters: readonly Letter[];
  /** The next offsets behind them. */
  readonly next: readonly SinkPartition[];
}

/** The next offsets when the record at `origin`, and all that arrived behind it, are left for later. */
export function nextBefore({ letters, next }: Arrival, origin: Origin): SinkPartition[] {
  const left = letters.slice(letters.findIndex((letter) => letter.origin === origin));
  return next.map((place) => {
    const first = left.find((letter) => letter.origin.partition === place.partition);
    return { ...place, offset: first?.origin.offset ?? place.offset };
  });
}

/** Of `size` letters each. The last one's offsets also pass over what the log does not show, such as markers. */
function partsOf(whole: Arrival, size: number): Arrival[] {
  if (whole.letters.length <= size) return [whole];
  const places = new Map(whole.next.map((place) => [place.partition, place]));
  return portions(whole.letters, size).map((letters, at, all) => {
    const ends = new Map(letters.map(({ origin }) => [origin.partition, origin.offset + 1]));
    const next = Array.from(ends, ([partition, offset]) => ({ ...places.get(partition)!, offset }));
    return { topic: whole.topic, letters, next: at === all.length - 1 ? whole.next : next };
  });
}

/** Of one topic. `until`: where reading stops; left out: nowhere. */
export type Span = readonly (SinkPartition & { readonly until?: number })[];

/** Pages that wait for the sink share `all`; one record comes, however large. */
const pageBytes = { min: 16 * 1024, max: 1024 * 1024, all: 64 * 1024 * 1024 };

interface SinkReading {
  readonly maxRecords: number;
  /** Told why a read is being tried again; null: none is. */
  readonly warn?: (trouble: string | null) => void;
}

export class SinkReader {
  readonly #client: Client;
  readonly #warn: SinkReading["warn"];
  /** Of the polls that the client is trying again: it does so for minutes, which would look like a topic without records. */
  readonly #troubles = new Map<Span, string>();
  readonly #size: { readonly maxRecords: number; readonly maxBytes: number };
  readonly #closed = new AbortController();
  /** Each hands out its page and asks for the next, or throws. */
  readonly #arrived: (() => Arrival)[] = [];
  /** What is left of the page that was taken last, in reverse. */
  #parts: Arrival[] = [];
  #wake: () => void = () => undefined;

  constructor(client: Client, spans: Iterable<Span>, { maxRecords, warn }: SinkReading) {
    this.#client = client;
    this.#warn = warn;
    const polls = [...spans].flatMap((span) => portions(span, positionsPerRequestMax));
    const share = Math.floor(pageBytes.all / polls.length);
    this.#size = { maxRecords, maxBytes: Math.max(pageBytes.min, Math.min(share, pageBytes.max)) };
    for (const some of polls) void this.#poll(some);
  }

  /** null: nothing came before wake(). Rejects as the read did. */
  async next(lettersMax = Infinity): Promise<Arrival | null> {
    if (this.#parts.length > 0) return this.#parts.pop()!;
    if (this.#arrived.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
    const page = this.#arrived.shift()?.();
    if (page !== undefined) this.#parts = partsOf(page, lettersMax).toReversed();
    return this.#parts.pop() ?? null;
  }

  wake(): void {
    this.#wake();
  }

  close(): void {
    this.#warn?.(null);
    this.#closed.abort();
  }

  async #poll(span: Span): Promise<void> {
    const open = span.filter(({ offset, until = Infinity }) => offset < until);
    if (open.length === 0) return;
    const [{ topic, topicId }] = open;
    const link = new LinkedSignal([this.#closed.signal]);
    const onRetry = ({ message }: Error): void => {
      this.#troubles.set(open, `Cannot read ${topic}, trying again: ${message}`);
      this.#tellTrouble();
    };
    try {
      const page = await this.#client.read(topic, {
        from: { cursor: new CursorWriter(topicId, "some").write(open) },
        ...this.#size,
        waitMs: 25_000,
        signal: Object.assign(link.signal, { onRetry }),
      });
      this.#arrived.push(() => this.#take(open, page));
    } catch (thrown) {
      this.#arrived.push(() => {
        throw thrown;
      });
    }
    link.release();
    if (this.#troubles.delete(open)) this.#tellTrouble();
    this.#wake();
  }

  #tellTrouble(): void {
    if (!this.#closed.signal.aborted) this.#warn?.(this.#troubles.values().next().value ?? null);
  }

  #take(span: Span, page: Page): Arrival {
    const [{ topic }] = span;
    const reached = new Map(page.partitions.map((one) => [one.partition, one.nextOffset]));
    const next = span.map((one) => ({
      ...one,
      offset: Math.min(reached.get(one.partition) ?? one.offset, one.until ?? Infinity),
    }));
    void this.#poll(next);
    const ends = new Map(next.map(({ partition, offset }) => [partition, offset]));
    const letters = page.records
      .filter(({ partition, offset }) => offset < ends.get(partition)!)
      .map((record): Letter => {
        const origin = { topic, partition: record.partition, offset: record.offset };
        const { key, value, headers, timestamp } = wireOf(record);
        return { key, value, headers, timestamp, origin, first: origin };
      });
    return { topic, letters, next };
  }
}
