// Audit events on their way to the topic __audit_log, as CloudEvents 1.0 in JSON.
//
// Promise: written in order and at least once (a repeated event has the same id); the queue is bounded, and what found no
// room is counted in a `gap` event. What waits here is lost in a crash. Left to others: which events there are (audit.ts).

import { refusalOf, type Refusal } from "../errors.ts";
import { Sums } from "../sums.ts";
import { within, type Timer, type World } from "../world.ts";
import type { AuditEvent, AuditSink } from "./audit.ts";

const queuedCharsMax = 4_000_000;
/** At three bytes a character it still fits the topic's largest batch. */
const batchCharsMax = 250_000;
const lingerMs = 20;
const retryMs = 1_000;
/** How long a stop waits for the last events. */
const closeMsMax = 2_000;

export interface AuditQueueParts {
  readonly world: World;
  /** The events' `source`: this node. */
  readonly source: string;
  /** null: they are committed. */
  readonly append: (events: readonly string[]) => Promise<Refusal | null>;
}

export class AuditQueue implements AuditSink {
  /** Since the start. */
  readonly counts = { written: 0, lost: 0 };
  /** Why the last write failed; null: it did not. */
  failure: string | null = null;

  readonly #parts: AuditQueueParts;
  readonly #idPrefix: string;
  readonly #queued: { readonly text: string; readonly by: string }[] = [];
  /** Of what waits, by principal; under "" what came while the topic could not be written, which is nobody's fault. */
  readonly #chars = new Sums<string>();
  #nextId = 0;
  #gap: { readonly since: string; lost: number } | null = null;
  #timer: Timer | null = null;
  #writing: Promise<void> | null = null;
  #isClosed = false;

  constructor(parts: AuditQueueParts) {
    this.#parts = parts;
    this.#idPrefix = parts.world.randomBytes(8).toHex();
  }

  get isFull(): boolean {
    return this.#chars.total >= queuedCharsMax;
  }

  shareOf(principal: string): number {
    return this.failure === null ? this.#chars.of(principal) / queuedCharsMax : 0;
  }

  add({ type, ...event }: AuditEvent): void {
    const { world, source } = this.#parts;
    const time = new Date(world.now()).toISOString();
    if (this.isFull) {
      (this.#gap ??= { since: time, lost: 0 }).lost += 1;
      this.counts.lost += 1;
      return;
    }
    const id = `${this.#idPrefix}-${this.#nextId++}`;
    const head = { specversion: "1.0", id, source, type: `rivulet.audit.${type}`, time };
    const text = JSON.stringify({ ...head, datacontenttype: "application/json", ...event });
    const by =
      this.failure === null && "principal" in event.data ? String(event.data.principal) : "";
    this.#queued.push({ text, by });
    this.#chars.add(by, text.length);
    this.#writeIn(lingerMs);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    if (this.#queued.length === 0) return;
    await within(this.#parts.world, closeMsMax, this.#writing ?? this.#writeAll());
  }

  #writeIn(ms: number): void {
    if (this.#timer !== null || this.#isClosed) return;
    this.#timer = this.#parts.world.setTimer(ms, () => {
      this.#writing = this.#writeAll().finally(() => {
        this.#timer = this.#writing = null;
        if (this.#queued.length > 0) this.#writeIn(retryMs);
      });
    });
  }

  /** Until none is left or a write fails. */
  async #writeAll(): Promise<void> {
    while (this.#queued.length > 0) {
      let [count, chars] = [0, 0];
      while (count < this.#queued.length && chars < batchCharsMax)
        chars += this.#queued[count++].text.length;
      const texts = this.#queued.slice(0, count).map(({ text }) => text);
      const refusal = await this.#parts.append(texts).catch(refusalOf);
      this.failure = refusal?.detail ?? null;
      if (refusal !== null) return;
      for (const { text, by } of this.#queued.splice(0, count)) this.#chars.add(by, -text.length);
      this.counts.written += count;
      if (this.#gap === null || this.isFull) continue;
      this.add({ type: "gap", subject: "audit log", data: this.#gap });
      this.#gap = null;
    }
  }
}
