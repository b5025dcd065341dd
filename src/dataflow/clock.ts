// Stream time as one operator knows it, and rows that fall due by it. Nothing here reads a real clock.

import { timeBytes, timeIn, type KeyBytes } from "./key-bytes.ts";
import type { Rows } from "./store/store.ts";

/**
 * What moves stream time, beside `Topology.advance()`. "given": nothing else. "highest": every change that reaches an operator
 * moves that operator's time up to its own, as in Kafka Streams.
 */
export type TimeRule = "given" | "highest";

export class Clock {
  /** The time to which it was last moved in this run, also by a step that was taken back. */
  movedTo = -Infinity;
  readonly #row: Rows<number>;
  readonly #rule: TimeRule;
  readonly #onAdvance: (now: number) => void;

  constructor(row: Rows<number>, rule: TimeRule, onAdvance: (now: number) => void) {
    this.#row = row;
    this.#rule = rule;
    this.#onAdvance = onAdvance;
  }

  /** ms since the Unix epoch; -Infinity at first. It never goes back. */
  get now(): number {
    return this.#row.get("") ?? -Infinity;
  }

  /** A change of that time has come: gives the stream time by which to judge it. */
  observe(time: number): number {
    if (this.#rule === "highest") this.advance(time);
    return this.now;
  }

  advance(time: number): void {
    if (time <= this.now) return;
    this.movedTo = time;
    this.#row.set("", time);
    this.#onAdvance(time);
  }
}

/** Rows in the order in which they fall due: (due, id) -> value. To ask costs one look while nothing is due. */
export class Deadlines<V> {
  readonly #rows: Rows<V>;
  /** The row "" of the same rows: no deadline is earlier than what it holds. */
  readonly #earliest: Rows<number>;

  constructor(rows: Rows<V>) {
    this.#rows = rows;
    this.#earliest = rows as Rows<unknown> as Rows<number>;
  }

  get(due: number, id: KeyBytes): V | undefined {
    return this.#rows.get(timeBytes(due) + id);
  }

  /** undefined takes the row out. */
  set(due: number, id: KeyBytes, value: V | undefined): void {
    this.#rows.set(timeBytes(due) + id, value);
    if (value !== undefined && due < (this.#earliest.get("") ?? Infinity))
      this.#earliest.set("", due);
  }

  /** Takes out the rows with `due <= now` and gives them, earliest first. */
  takeDue(now: number): readonly (readonly [id: KeyBytes, value: V])[] {
    const earliest = this.#earliest.get("");
    if (earliest === undefined || now < earliest) return [];
    const end = timeBytes(now + 1);
    const due = this.#rows.range(timeBytes(earliest), end);
    for (const [key] of due) this.#rows.set(key, undefined);
    const [next] = this.#rows.range(end, "\xff", 1);
    this.#earliest.set("", next === undefined ? undefined : timeIn(next[0]));
    return due.map(([key, value]) => [key.slice(end.length), value]);
  }
}
