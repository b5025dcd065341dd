// One batch of leased records, until each is acknowledged, given up or handed back.
//
//   lane -> catch up -> request -> settle what is decided -> back-off -> catch up -> are the leases still ours? -> request ...
//
// Promise: the leases are held all the while, so that nothing overtakes them and a retry is the same message; who has lost a
// lease sends no more. A failing target keeps its lane, and so gets no new records; one that answers 207 works, and gives it up.

import type { Settlement } from "../broker/shares.ts";
import type { RateName } from "../security/quota-table.ts";
import type { Semaphore } from "../semaphore.ts";
import { pause, type Timer, type World } from "../world.ts";
import type { Settings } from "./subscription.ts";
import type { Attempt, Outcome } from "./target.ts";
import { backOffMs, verdictOf, type Tried, type Verdict } from "./verdict.ts";

export interface Pending extends Tried {
  readonly lease: string;
  /** JSON. */
  readonly text: string;
  /** Of the whole record, of which the text may show little. */
  readonly bytes: number;
}

/** What a delivery needs of its driver. Nothing rejects. */
export interface DeliveryParts {
  readonly world: World;
  readonly settings: Settings;
  readonly lanes: Semaphore;
  /** How long leases are to last, ms. */
  leaseMs(): number;
  /** How long the target has asked to be left alone, from now. */
  quietMs(): number;
  /** Asks a leader. False: the settings were replaced, or nobody tells. */
  isCurrent(): Promise<boolean>;
  /** null: nothing may be sent any more. */
  send(records: readonly Pending[], attempt: number): Promise<Outcome | null>;
  /** To the owner's quota. */
  charge(rate: RateName, bytes: number): void;
  /** False: there was a debt, and meanwhile the signal has aborted, or the settings or the owner's rights have ended. */
  waitOutDebt(rate: RateName, signal: AbortSignal): Promise<boolean>;
  /** False: one of the leases is over. */
  settle(settlements: readonly Settlement[]): Promise<boolean>;
  decided(verdict: Verdict<Pending>): void;
}

/** Of a dead letter's own headers without its reason, about (src/broker/shares/dead-letters.ts). */
const letterHeadersBytes = 200;

export class Delivery {
  readonly #parts: DeliveryParts;
  readonly #over = new AbortController();
  #records: readonly Pending[] = [];
  #renewal: Timer | null = null;
  /** A lease is over. The back-off is still waited out, for its records come again at once. */
  #isLost = false;
  /** Of one request: halved each time that the target finds one too large. */
  #recordsMax = Infinity;

  constructor(parts: DeliveryParts) {
    this.#parts = parts;
  }

  /** Holds these leases too, which last `leaseMs` from now. */
  add(records: readonly Pending[], leaseMs: number): void {
    this.#records = [...this.#records, ...records];
    if (this.#renewal === null) this.#renewLater(leaseMs);
  }

  get records(): readonly Pending[] {
    return this.#records;
  }

  /** A request that is under way is heard to its end; then what is left is handed back. */
  stop(): void {
    this.#over.abort();
  }

  /** Takes a lane at once. `before`: what must be over before anything is sent. Never rejects. */
  async run(before: readonly Promise<void>[]): Promise<void> {
    const { world, lanes } = this.#parts;
    // They may need a lane to end.
    if (before.length > 0) await Promise.all(before);
    await lanes.take();
    // In the lane and not between two leases, where a far leader would allow one batch a trip.
    const renewalAt = world.monotonic() + this.#parts.leaseMs() / 3;
    await this.#catchUp();
    if (this.#goesOn && world.monotonic() >= renewalAt) await this.#extend(this.#parts.leaseMs());
    for (let attempt = 1; this.#goesOn; attempt += 1) {
      while (this.#goesOn && this.#parts.quietMs() > 0) await this.#rest(this.#parts.quietMs());
      const sent = this.#records.slice(0, this.#recordsMax);
      const outcome = this.#goesOn ? await this.#parts.send(sent, attempt) : null;
      if (outcome === null || outcome.attempt.status === 410) break;
      // A node that stops cuts its requests off: that is not the target's failure, and must not be a record's last.
      if (outcome.attempt.status === null && this.#over.signal.aborted) break;
      if (outcome.attempt.status === 413 && sent.length > 1) {
        this.#recordsMax = Math.ceil(sent.length / 2);
        await this.#payRetry(sent);
        attempt = 0;
        continue;
      }
      const works = outcome.attempt.status === 207;
      const { again } = await this.#decide(sent, outcome);
      if (again.length === 0) {
        attempt = 0;
        continue;
      }
      await this.#payRetry(again);
      if (works) lanes.give();
      await this.#rest(this.#backOffMs());
      if (works) await lanes.take();
    }
    lanes.give();
    await this.handBack();
  }

  /** What it has left comes again at once. */
  async handBack(): Promise<void> {
    this.#renewal?.cancel();
    this.#renewal = null;
    const records = this.#records;
    this.#records = [];
    await this.#parts.settle(records.map(({ lease }) => ({ lease, type: "return" })));
  }

  get #goesOn(): boolean {
    return this.#records.length > 0 && !this.#isLost && !this.#over.signal.aborted;
  }

  async #catchUp(): Promise<void> {
    if (this.#goesOn && !(await this.#parts.isCurrent())) this.stop();
  }

  /** A target that fails on purpose could have records sent again, or written as dead letters, without end. */
  async #payRetry(records: readonly Pending[]): Promise<void> {
    if (!this.#goesOn) return;
    this.#parts.charge("consumer_byte_rate", charsOf(records));
    if (!(await this.#parts.waitOutDebt("consumer_byte_rate", this.#over.signal))) this.stop();
  }

  /** Before they are written: a wait behind them would end with the delivery, and so with each PUT. False: they must not be. */
  async #payLetters(givenUp: readonly Pending[], attempt: Attempt): Promise<boolean> {
    if (givenUp.length === 0 || this.#parts.settings.deadLetterTopic === null) return true;
    if (!(await this.#parts.waitOutDebt("producer_byte_rate", this.#over.signal))) return false;
    const added = letterHeadersBytes + reasonOf(attempt, givenUp[0].failures).length;
    const bytes = givenUp.reduce((sum, record) => sum + record.bytes + added, 0);
    this.#parts.charge("producer_byte_rate", bytes);
    return true;
  }

  /** `sent`: the first of its records. */
  async #decide(sent: readonly Pending[], { attempt, text }: Outcome): Promise<Verdict<Pending>> {
    let verdict = verdictOf(sent, { status: attempt.status, text }, this.#parts.settings);
    if (!(await this.#payLetters(verdict.givenUp, attempt))) {
      this.stop();
      verdict = { ...verdict, givenUp: [], again: [...verdict.givenUp, ...verdict.again] };
    }
    this.#records = [...verdict.again, ...this.#records.slice(sent.length)];
    this.#parts.decided(verdict);
    await this.#parts.settle([
      ...verdict.acknowledged.map(({ lease }) => ({ lease, type: "ack" }) as const),
      ...verdict.givenUp.map(({ lease, failures }) => {
        return { lease, type: "reject", reason: reasonOf(attempt, failures) } as const;
      }),
    ]);
    return verdict;
  }

  #backOffMs(): number {
    const { world, settings } = this.#parts;
    const failures = Math.max(...this.#records.map((record) => record.failures));
    return backOffMs(settings.retry, failures, world.random());
  }

  /** One extension covers the whole wait: thousands of failing subscriptions must not renew every two seconds. */
  async #rest(ms: number): Promise<void> {
    const leaseMs = this.#parts.leaseMs();
    this.#renewal?.cancel();
    await this.#extend(ms + leaseMs);
    await pause(this.#parts.world, ms, this.#over.signal);
    this.#renewLater(leaseMs);
    await this.#catchUp();
    if (this.#goesOn) await this.#extend(leaseMs);
  }

  #renewLater(leftMs: number): void {
    this.#renewal = this.#parts.world.setTimer(leftMs / 3, () => {
      const leaseMs = this.#parts.leaseMs();
      this.#renewLater(leaseMs);
      void this.#extend(leaseMs);
    });
  }

  async #extend(ms: number): Promise<void> {
    const records = this.#records;
    const extensions = records.map(
      ({ lease }) => ({ lease, type: "extend", leaseMs: ms }) as const,
    );
    const isHeld = await this.#parts.settle(extensions);
    // Else some were settled meanwhile, and are over for that reason.
    if (!isHeld && records === this.#records) this.#isLost = true;
  }
}

export const charsOf = (records: readonly Pending[]): number =>
  records.reduce((sum, { text }) => sum + text.length, 0);

function reasonOf({ status, error }: Attempt, failures: number): string {
  const last = status === null ? error : `The target answered ${status}: ${error}`;
  return `Attempt ${failures} failed. ${last}`;
}
