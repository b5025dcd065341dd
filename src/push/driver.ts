// Drives one subscription: leases its records in batches, and starts a delivery for each.
//
// Promise: its progress is the share group's and nothing else, so a driver may end anywhere, and two at once keep the order and
// lose nothing. No record is filtered or sent by settings that were replaced before it was leased. At rest it is one waiting lease.
// Left to others: where it runs (push.ts), attempts (delivery.ts).

import type { Caller } from "../authorize.ts";
import type { Broker } from "../broker/broker.ts";
import {
  bytesOfLeased,
  leaseLimits,
  type Leased,
  type LeasedRecord,
  type Settlement,
} from "../broker/shares.ts";
import { placeOf } from "../cluster/initial-members.ts";
import { granted, messageOf } from "../errors.ts";
import { waitOutDebt } from "../security/debt.ts";
import { callerFor } from "../security/owners.ts";
import type { RateName } from "../security/quota-table.ts";
import type { Security } from "../security/security.ts";
import { Semaphore } from "../semaphore.ts";
import { nextTurn, pause, unlessAborted } from "../world.ts";
import { charsOf, Delivery, type DeliveryParts, type Pending } from "./delivery.ts";
import type { History } from "./history.ts";
import { heldCharsMax, type Load } from "./load.ts";
import { rightsFault } from "./owner.ts";
import type { Form, Subscription } from "./subscription.ts";
import { Target, type Outcome, type TargetParts } from "./target.ts";
import { placeKey } from "./verdict.ts";

/** A record as JSON; null: the filter does not want it. */
export type Show = (record: LeasedRecord) => string | null;

export interface DriverParts extends TargetParts {
  readonly broker: Broker;
  readonly security: Security;
  /** Throws a Fault for a form that is wrong. */
  readonly showOf: (form: Form) => Show;
  /** The first of the records, which a Show then shows as JSON; it hands back the others. Throws a Fault. */
  readonly decode: (
    owner: Caller,
    group: string,
    records: readonly LeasedRecord[],
  ) => Promise<readonly LeasedRecord[]>;
  /** Of all subscriptions of the node. */
  readonly load: Load;
  /** Reads the subscriptions to their end, which stops the drivers of those that have changed. Rejects with a Fault. */
  readonly catchUp: () => Promise<unknown>;
  /** Its target has answered 410. Never rejects. */
  readonly end: (subscription: Subscription) => Promise<void>;
}

/** Of a lease that waits for its turn, and for room. */
const largeBytesMin = 65_536;
const batchBytes = { min: 16_384, max: 1_048_576 } as const;
/** Of records that are filtered and shown before others have their turn. */
const turnBytes = 262_144;
/** The records of a node that died go to its successor after so long. More for each subscription of the node: one write may wake
 *  them all, and leases that end while they stand in line only make the line longer. */
const leaseMs = { min: 6_000, forEach: 10 } as const;
/** Deliveries that wait for another attempt without a lane. */
const restingMax = 64;
const waitMs = { busy: 1_000, idle: 600_000, afterFault: 1_000 } as const;

export class Driver {
  readonly subscription: Subscription;
  /** It has stopped, and all that it held is settled. */
  readonly done: Promise<void>;
  readonly #parts: DriverParts;
  readonly #history: History;
  readonly #owner: Caller;
  readonly #stop = new AbortController();
  readonly #lanes: Semaphore;
  /** Each with its end. */
  readonly #deliveries = new Map<Delivery, Promise<void>>();
  readonly #byPlace = new Map<string, Delivery>();
  /** Not Promise.race(): each wait would stay in memory with the deliveries that fail for ever. */
  #onEnded = (): void => undefined;
  /** world.monotonic(), by the last Retry-After. */
  #quietUntil = 0;
  #isBusy = false;
  /** A catch-up has failed since #drive() began. */
  #isBehind = false;

  /** `after`: the end of the driver before it. */
  constructor(
    parts: DriverParts,
    subscription: Subscription,
    { history, after }: { readonly history: History; readonly after: Promise<void> | undefined },
  ) {
    this.subscription = subscription;
    this.#parts = parts;
    this.#history = history;
    this.#owner = callerFor(parts.security, subscription.owner);
    this.#lanes = new Semaphore(subscription.settings.concurrency);
    this.done = this.#run(after);
  }

  /** Requests that are under way are heard to their end. */
  stop(): void {
    this.#stop.abort();
    for (const delivery of this.#deliveries.keys()) delivery.stop();
  }

  async #run(after: Promise<void> | undefined): Promise<void> {
    const { world, load } = this.#parts;
    await after;
    load.drivers += 1;
    while (!this.#stop.signal.aborted) {
      try {
        await this.#drive();
      } catch (thrown) {
        // The history is its successor's too.
        if (this.#stop.signal.aborted) break;
        this.#history.cannotLease(messageOf(thrown), world.now());
        await this.#waitAfter(thrown);
      }
    }
    this.#history.forgetPartitions();
    await Promise.all(this.#deliveries.values());
    load.drivers -= 1;
  }

  async #waitAfter(thrown: unknown): Promise<void> {
    const { world, load } = this.#parts;
    const { signal } = this.#stop;
    const mustWait = () => thrown instanceof NoRoom && !load.hasRoomForLarge(this.subscription);
    do await pause(world, waitMs.afterFault * (1 + world.random()), signal);
    while (mustWait() && !signal.aborted);
  }

  /** Until it is stopped, or something is in the way. */
  async #drive(): Promise<void> {
    const { world, security, showOf } = this.#parts;
    // Else a node that cannot tell would take records from those that can, again and again.
    await this.#catchUp();
    this.#isBehind = false;
    const { settings } = this.subscription;
    const [target, show] = [new Target(this.#parts, this.subscription), showOf(settings)];
    const parts: DeliveryParts = {
      world,
      settings,
      lanes: this.#lanes,
      leaseMs: () => this.#leaseMs,
      quietMs: () => Math.ceil(this.#quietUntil - world.monotonic()),
      isCurrent: () => this.#isCurrent(),
      send: (records, attempt) => this.#send(() => target.deliver(records, attempt)),
      charge: (rate, bytes) => void security.quotas.charge(this.#owner, rate, bytes),
      waitOutDebt: (rate, signal) => this.#waitOutDebt(rate, signal),
      settle: (settlements) => this.#settle(settlements),
      decided: (verdict) => this.#history.count(verdict, world.now()),
    };
    while (this.#goesOn) {
      await this.#room();
      const delivery = new Delivery(parts);
      try {
        await this.#fill(delivery, show);
      } finally {
        if (delivery.records.length > 0) this.#start(delivery);
      }
    }
  }

  get #goesOn(): boolean {
    return !this.#stop.signal.aborted && !this.#isBehind;
  }

  async #room(): Promise<void> {
    const { world, security, load } = this.#parts;
    const heldMax = this.subscription.settings.concurrency + restingMax;
    while (this.#deliveries.size >= (load.isCrowded ? 1 : heldMax))
      await new Promise<void>((resolve) => (this.#onEnded = resolve));
    await this.#lanes.run(() => Promise.resolve());
    const debtMs = () => security.quotas.charge(this.#owner, "consumer_byte_rate", 0);
    for await (const _ of waitOutDebt(world, debtMs, this.#stop.signal));
  }

  /** As DeliveryParts.waitOutDebt(). */
  async #waitOutDebt(rate: RateName, signal: AbortSignal): Promise<boolean> {
    const { world, security } = this.#parts;
    const debtMs = () => security.quotas.charge(this.#owner, rate, 0);
    if (debtMs() === 0) return true;
    for await (const _ of waitOutDebt(world, debtMs, signal));
    return !signal.aborted && (await this.#isCurrent()) && this.#mayAct;
  }

  get #mayAct(): boolean {
    return (
      !this.#stop.signal.aborted &&
      rightsFault(this.#parts.security, this.#owner, this.subscription.settings) === null
    );
  }

  get #leaseMs(): number {
    return leaseMs.min + leaseMs.forEach * this.#parts.load.drivers;
  }

  /** Waits for a first record, and then lingers for more. */
  async #fill(delivery: Delivery, show: Show): Promise<void> {
    const { world } = this.#parts;
    const { batch, ordered } = this.subscription.settings;
    const add = async (ms: number): Promise<void> => {
      const leased = await this.#lease(batch.maxRecords - delivery.records.length, ms);
      await this.#keepWanted(delivery, leased, show);
    };
    const hasRoom = (): boolean =>
      delivery.records.length < batch.maxRecords && charsOf(delivery.records) < batchBytes.max / 2;
    await add(this.#isBusy ? waitMs.busy : Math.round(waitMs.idle * (1 + world.random())));
    if (batch.lingerMs === 0 || delivery.records.length === 0 || !hasRoom()) return;
    if (ordered === "partition") {
      // A partition gives no more while some of it is leased.
      await pause(world, batch.lingerMs, this.#stop.signal);
      await delivery.handBack();
      return await add(0);
    }
    const until = world.monotonic() + batch.lingerMs;
    while (hasRoom() && world.monotonic() < until && this.#goesOn)
      await add(Math.max(1, Math.ceil(until - world.monotonic())));
  }

  async #lease(maxRecords: number, ms: number): Promise<Leased> {
    const { world, broker, security, load } = this.#parts;
    const { settings } = this.subscription;
    const { signal } = this.#stop;
    if (signal.aborted) return { ok: true, records: [], leaseMs: 0 };
    const fault = rightsFault(security, this.#owner, settings);
    if (fault !== null) throw new Error(fault);
    // A topic may have been made anew since the last lease.
    this.#history.forgetPartitions(
      (logId) => broker.topics.withId(placeOf(logId)!.topicId) !== null,
    );
    // One write may wake every subscription that rests.
    const share = load.isCrowded ? 0 : this.#isBusy ? Infinity : heldCharsMax.ofNode / load.drivers;
    const leased = await (
      await broker.shares()
    ).lease({
      groupId: settings.group,
      topics: settings.topics,
      order: settings.ordered,
      maxRecords,
      maxBytes: Math.floor(Math.min(batchBytes.max, Math.max(batchBytes.min, share))),
      // After a fault it does not wait: an answer ends the problem.
      waitMs: this.#history.hasFault ? 0 : ms,
      leaseMs: this.#leaseMs,
      // Of partitions that are added later. Where the others begin was fixed when it was stored.
      from: "earliest",
      // Attempts are counted here; there, only how often a record changed hands.
      deliveryLimit: settings.retry.attempts === null ? Infinity : leaseLimits.deliveryLimitMax,
      deadLetterTopic: settings.deadLetterTopic ?? undefined,
      internal: true,
      // A search for a leader may outlast its lease, and the driver.
      onAsked: (logId, trouble) => {
        if (!signal.aborted) this.#history.asked(logId, trouble?.detail ?? null, world.now());
      },
      signal,
    });
    const taken = granted(leased);
    this.#history.leased();
    this.#isBusy = taken.records.length > 0;
    return settings.decode ? await this.#decoded(taken) : taken;
  }

  async #decoded(leased: Leased): Promise<Leased> {
    const { world, decode } = this.#parts;
    const endsAt = world.monotonic() + leased.leaseMs;
    const records = await decode(this.#owner, this.subscription.settings.group, leased.records);
    return { ok: true, records, leaseMs: Math.max(0, endsAt - world.monotonic()) };
  }

  async #keepWanted(delivery: Delivery, leased: Leased, show: Show) {
    if (bytesOfLeased(leased.records) >= largeBytesMin) {
      const { world, load } = this.#parts;
      await load.turns.run(() => nextTurn(world));
      if (!load.hasRoomForLarge(this.subscription)) {
        await this.#settle(leased.records.map(({ lease }) => ({ lease, type: "return" })));
        throw new NoRoom("The node holds too many records for targets that do not take them");
      }
    }
    const wanted: Pending[] = [];
    const passed: string[] = [];
    let inTurn = 0;
    for (const record of leased.records) {
      if (inTurn > turnBytes) {
        await nextTurn(this.#parts.world);
        inTurn = 0;
      }
      const bytes = bytesOfLeased([record]);
      inTurn += bytes;
      const { topic, partition, offset, lease } = record;
      const text = show(record);
      if (text === null) passed.push(lease);
      else wanted.push({ topic, partition, offset, lease, text, bytes, failures: 0 });
    }
    if (wanted.length > 0) delivery.add(wanted, leased.leaseMs);
    if (passed.length === 0) return;
    const type = (await this.#isCurrent()) && this.#mayAct ? "ack" : "return";
    // Else it might overtake those that go back.
    if (type === "return") delivery.stop();
    await this.#settle(passed.map((lease) => ({ lease, type })));
  }

  /** A node that was cut off or stood still may get records before it hears of a change. */
  async #isCurrent(): Promise<boolean> {
    try {
      await this.#catchUp();
      return !this.#stop.signal.aborted;
    } catch {
      this.#isBehind = true;
      return false;
    }
  }

  /** Without a leader it takes many seconds, for which a stop does not wait. */
  #catchUp(): Promise<unknown> {
    return unlessAborted(this.#parts.catchUp(), this.#stop.signal);
  }

  #start(delivery: Delivery): void {
    const { load, security } = this.#parts;
    const [places, chars] = [delivery.records.map(placeKey), charsOf(delivery.records)];
    // A partition's new leader knows no leases, and hands out again what may be on its way to the target.
    const overtaken = new Set(places.flatMap((place) => this.#byPlace.get(place) ?? []));
    for (const earlier of overtaken) earlier.stop();
    for (const place of places) this.#byPlace.set(place, delivery);
    const letGo = load.hold(this.subscription, chars);
    security.quotas.charge(this.#owner, "consumer_byte_rate", chars);
    if (this.#stop.signal.aborted) delivery.stop();
    const ended = (): void => {
      letGo();
      this.#deliveries.delete(delivery);
      for (const place of places)
        if (this.#byPlace.get(place) === delivery) this.#byPlace.delete(place);
      this.#onEnded();
    };
    const before = Array.from(overtaken, (earlier) => this.#deliveries.get(earlier)!);
    this.#deliveries.set(delivery, delivery.run(before).finally(ended));
  }

  async #send(request: () => Promise<Outcome>): Promise<Outcome | null> {
    const { world, load, end } = this.#parts;
    const outcome = await load.request(this.subscription, async () =>
      this.#mayAct ? await request() : null,
    );
    if (outcome === null) return null;
    this.#history.add(outcome.attempt);
    if (outcome.retryAfterMs > 0)
      this.#quietUntil = Math.max(this.#quietUntil, world.monotonic() + outcome.retryAfterMs);
    if (outcome.attempt.status === 410) {
      // Should that not be written, the target is asked again, but not at once.
      this.#quietUntil = world.monotonic() + this.subscription.settings.retry.maxMs;
      await end(this.subscription);
    }
    return outcome;
  }

  /** False: a lease is over, or the group cannot be reached. Then its records come again. */
  async #settle(settlements: readonly Settlement[]): Promise<boolean> {
    if (settlements.length === 0) return true;
    const { broker } = this.#parts;
    const groupId = this.subscription.settings.group;
    const settled = await (await broker.shares()).settle({ groupId, settlements });
    return settled.ok && settled.outcomes.every((outcome) => outcome === null);
  }
}

/** One record always comes, however few bytes a lease asks for. */
class NoRoom extends Error {}
