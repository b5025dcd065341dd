// Recent values of each key in the order of their times, forgotten when stream time has passed them.
//
//   values    key, time, number -> value        the number keeps those of one time in the order in which they came
//   expiry    time to forget, the same key

import { Deadlines } from "./clock.ts";
import type { Context } from "./graph.ts";
import { timeBytes, timeIn, type KeyBytes } from "./key-bytes.ts";
import type { Rows } from "./store/store.ts";

export interface Timed<V> {
  /** Names it among all of this timeline. */
  readonly id: KeyBytes;
  readonly time: number;
  readonly value: V;
}

export class Timeline<V> {
  readonly #values: Rows<V>;
  readonly #count: Rows<number>;
  readonly #expiry: Deadlines<true>;
  readonly #keptMs: number;

  /** A value is forgotten from stream time `time + keptMs` on. */
  constructor(context: Context, part: string, keptMs: number) {
    this.#values = context.rows(part);
    this.#count = context.rows(`${part}-count`);
    this.#expiry = new Deadlines(context.rows(`${part}-expiry`));
    this.#keptMs = keptMs;
  }

  /** Gives the value's id. */
  add(key: KeyBytes, time: number, value: V): KeyBytes {
    const number = this.#count.get("") ?? 0;
    const id = key + timeBytes(time) + timeBytes(number);
    this.#count.set("", number + 1);
    this.replace({ id, time, value });
    return id;
  }

  replace({ id, time, value }: Timed<V>): void {
    this.#values.set(id, value);
    this.#expiry.set(time + this.#keptMs, id, true);
  }

  /** Oldest first; both ends count. */
  between(key: KeyBytes, timeMin: number, timeMax: number): Timed<V>[] {
    return this.#values
      .range(key + timeBytes(timeMin), key + timeBytes(timeMax + 1))
      .map(([id, value]) => ({ id, time: timeIn(id.slice(key.length)), value }));
  }

  expire(now: number): void {
    for (const [id] of this.#expiry.takeDue(now)) this.#values.set(id, undefined);
  }
}
