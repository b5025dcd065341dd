// Joins the records of two streams that have the same key and are near in time.
//
//        left.time - beforeMs  <=  right.time  <=  left.time + afterMs
//
// A record without a partner waits until none can come any more, and only then gives its result (KAFKA-10847): stream time must
// pass its window and the grace. Stream time stands still while there is no input.

import { hasKey, type Change, type Key, type Receiver, type Window } from "./change.ts";
import { Deadlines, type Clock } from "./clock.ts";
import type { Context, Flow } from "./graph.ts";
import { standsAlone, type Join } from "./join.ts";
import { rowBytes } from "./key-bytes.ts";
import { byHash } from "./repartition.ts";
import { Timeline } from "./timeline.ts";

export interface StreamJoin<L, R, V> extends Join<L, R, V> {
  readonly beforeMs: number;
  readonly afterMs: number;
  readonly graceMs: number;
  /** A record without a partner gives its result at once, and another if one comes after all: ksqlDB without GRACE PERIOD. */
  readonly eager?: boolean | undefined;
}

/** A result's time is the higher of its sides'. Records without a value are left out; those without a key have no partner. */
export function joinStreams<L, R, V>(
  left: Flow<L>,
  right: Flow<R>,
  spec: StreamJoin<L, R, V>,
): Flow<V> {
  const { type, beforeMs, afterMs, graceMs } = spec;
  return left.graph.add<V>({
    kind: "joinStreams",
    name: spec.name,
    inputs: [byHash(left), byHash(right)],
    layout: `${type}, ${beforeMs} ms before, ${afterMs} ms after, grace ${graceMs} ms`,
    delayMs: type === "inner" || spec.eager ? 0 : Math.max(beforeMs, afterMs) + graceMs + 1,
    needsOneShard:
      type === "outer" && right.placement === "all"
        ? "its right side is a global table"
        : undefined,
    start(context, send) {
      const join = new RunningJoin(spec, context, send);
      return [(change) => join.receive("left", change), (change) => join.receive("right", change)];
    },
  });
}

type SideName = "left" | "right";

interface Side {
  readonly records: Timeline<unknown>;
  /** By which its records are forgotten. */
  readonly clock: Clock;
  /** How far from one of its records a partner may lie. */
  readonly backMs: number;
  readonly aheadMs: number;
}

/** A record that has no partner yet. */
interface Lone {
  readonly side: SideName;
  readonly key: Key;
  readonly window: Window | undefined;
  readonly value: unknown;
  readonly time: number;
}

class RunningJoin<V> {
  readonly #spec: StreamJoin<unknown, unknown, V>;
  readonly #context: Context;
  readonly #send: Receiver<V>;
  readonly #sides: Readonly<Record<SideName, Side>>;
  readonly #lone: Deadlines<Lone>;
  readonly #clock: Clock;
  /** How long a record that comes behind its window may still wait for a partner. */
  readonly #lateGraceMs: number;

  constructor(spec: StreamJoin<unknown, unknown, V>, context: Context, send: Receiver<V>) {
    const { beforeMs, afterMs, graceMs } = spec;
    // With Kafka's time go its edges: it forgets a record 1 ms before the last partner may come, and gives a late one no grace.
    const isKafkas = context.time === "highest";
    const keptMs = beforeMs + afterMs + graceMs + (isKafkas ? 0 : 1);
    const side = (name: SideName, backMs: number, aheadMs: number): Side => {
      const records = new Timeline(context, name, keptMs);
      const clock = context.clock((now) => records.expire(now), `${name}-time`);
      return { records, clock, backMs, aheadMs };
    };
    this.#spec = spec;
    this.#context = context;
    this.#send = send;
    this.#sides = {
      left: side("left", beforeMs, afterMs),
      right: side("right", afterMs, beforeMs),
    };
    this.#lone = new Deadlines(context.rows("lone"));
    this.#clock = context.clock((now) => this.#giveUp(now));
    this.#lateGraceMs = isKafkas ? 0 : graceMs;
  }

  receive(side: SideName, change: Change): void {
    const { key, window, after: value, time } = change;
    const now = this.#clock.observe(time);
    if (value === undefined) return;
    const record = { side, key, window, value, time };
    const isWanted = standsAlone(this.#spec.type, side);
    if (!hasKey(change)) return isWanted ? this.#sendPair(record, undefined, time) : undefined;

    if (this.#lastChance(side, time) <= now) this.#context.late();
    const mine = this.#sides[side];
    const id = mine.records.add(rowBytes(change), time, value);
    mine.records.expire(mine.clock.observe(time));
    if (this.#sendMatches(record) || !isWanted) return;
    const isHopeless = time + mine.aheadMs + this.#lateGraceMs < now;
    if (this.#spec.eager || isHopeless) this.#sendPair(record, undefined, time);
    else this.#lone.set(this.#lastChance(side, time), side + id, record);
  }

  /** Gives whether there was any. */
  #sendMatches(record: Lone): boolean {
    const { side, time } = record;
    const { backMs, aheadMs } = this.#sides[side];
    const other = side === "left" ? "right" : "left";
    const partners = this.#sides[other].records.between(
      rowBytes(record),
      time - backMs,
      time + aheadMs,
    );
    for (const partner of partners) {
      if (standsAlone(this.#spec.type, other))
        this.#lone.set(this.#lastChance(other, partner.time), other + partner.id, undefined);
      this.#sendPair(record, partner.value, Math.max(time, partner.time));
    }
    return partners.length > 0;
  }

  #lastChance(side: SideName, time: number): number {
    return time + this.#sides[side].aheadMs + this.#spec.graceMs + 1;
  }

  #giveUp(now: number): void {
    const records = this.#lone.takeDue(now).map(([, record]) => record);
    // Kafka's order: by time, and the right side first.
    for (const record of records.sort((a, b) => a.time - b.time || b.side.localeCompare(a.side)))
      this.#sendPair(record, undefined, record.time);
  }

  #sendPair(record: Lone, partner: unknown, time: number): void {
    const { side, key, window, value } = record;
    const [left, right] = side === "left" ? [value, partner] : [partner, value];
    this.#send({
      key,
      before: undefined,
      after: this.#spec.join(left, right, record),
      time,
      window,
    });
  }
}
