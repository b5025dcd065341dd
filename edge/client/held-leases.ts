// The leases that a worker holds: extended together, and settled together while the handlers go on.

import type { Client } from "./client.ts";
import { defaultEnvironment as environment } from "./environment.ts";
import { GroupRecord, type GroupRecordJson } from "./group-record.ts";

export interface LeasedRecordJson extends GroupRecordJson {
  readonly lease: string;
  readonly deliveryCount: number;
}

/** What is of its lease is no own member, for send() refuses those that it does not know. */
export class LeasedRecord extends GroupRecord {
  readonly #json: LeasedRecordJson;
  #rejection: string | null = null;
  readonly #lost = new AbortController();

  /** @internal */
  constructor(json: LeasedRecordJson) {
    super(json);
    this.#json = json;
  }

  get lease(): string {
    return this.#json.lease;
  }

  /** From 1. */
  get deliveryCount(): number {
    return this.#json.deliveryCount;
  }

  /** @internal */
  get rejection(): string | null {
    return this.#rejection;
  }

  /** Aborts when the lease is lost: the record goes to somebody else. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Another try would not help: when the handler returns, the record goes to the group's dead-letter topic. */
  reject(reason: unknown = "Rejected by its handler"): void {
    this.#rejection = String(reason);
  }

  /** @internal */
  lose(): void {
    this.#lost.abort(new Error("The lease is over"));
  }
}

/** The body of a nack, without its leases. */
interface Nack {
  readonly delayMs?: number;
  readonly reject?: true;
  readonly reason: string;
}

interface Holding {
  readonly group: string;
  readonly workMsMax: number;
  readonly onError: (error: unknown) => void;
}

const leasesMax = 2_000;
/** Under way to settle: each reason of a failure takes one of its own. */
const requestsMax = 16;
const reasonCharsMax = 1_000;

/** @internal */
export class HeldLeases {
  readonly counts = { acknowledged: 0, failed: 0, lost: 0 };
  readonly #client: Client;
  readonly #options: Holding;
  /** With the time at which each is let go; null: it waits for a handler. */
  readonly #held = new Map<LeasedRecord, number | null>();
  /** When those that wait are let go: all handlers hang by then, though their leases are long over. */
  #stuckAt = 0;
  /** Leases to settle, by the JSON of their Nack; "null": to acknowledge. */
  readonly #due = new Map<string, string[]>();
  #sending: Promise<void> | null = null;
  #cancelRenewal: (() => void) | null = null;
  /** The shortest lease since none was held sets the pace of renewals: the group's config may change. */
  #leaseMs = Infinity;
  /** When half of the leases' time is over; monotonic. */
  #overdueAt = 0;

  constructor(client: Client, options: Holding) {
    this.#client = client;
    this.#options = options;
  }

  /** Each may be sent twice: leases whose answer was lost end by themselves. */
  async ask<Answer>(
    verb: string,
    more: { readonly body: object; readonly waitMs?: number; readonly signal?: AbortSignal },
  ): Promise<Answer> {
    const path = `/v1/groups/${encodeURIComponent(this.#options.group)}/${verb}`;
    return (await this.#client.ask({ method: "POST", path, repeatable: true, ...more })) as Answer;
  }

  hold(records: readonly LeasedRecord[], leaseMs: number): void {
    for (const record of records) this.#held.set(record, null);
    if (records.length === 0 || leaseMs >= this.#leaseMs) return;
    this.#cancelRenewal?.();
    this.#leaseMs = leaseMs;
    this.#overdueAt = environment.monotonic() + leaseMs / 2;
    this.#renewLater(leaseMs);
  }

  /** A handler takes it. */
  begin(record: LeasedRecord): void {
    const { workMsMax } = this.#options;
    const until = environment.monotonic() + workMsMax;
    if (this.#held.has(record)) this.#held.set(record, until);
    this.#stuckAt = until + workMsMax;
  }

  /** Its lease should have been extended by now. */
  isOverdue(record: LeasedRecord): boolean {
    return this.#held.has(record) && environment.monotonic() > this.#overdueAt;
  }

  /** null acknowledges it. */
  settle(record: LeasedRecord, nack: Nack | null): void {
    if (!this.#letGo(record)) return;
    // A node refuses half a surrogate pair.
    const reason = nack?.reason.slice(0, reasonCharsMax).replaceAll(/\p{Cs}/gu, "?");
    const how = JSON.stringify(nack && { ...nack, reason });
    if (!this.#due.has(how)) this.#due.set(how, []);
    this.#due.get(how)!.push(record.lease);
    this.#sending ??= this.#sendDue();
  }

  get isSettling(): boolean {
    return this.#sending !== null;
  }

  /** More leases now would end while they wait to be settled. */
  get isBehind(): boolean {
    return this.#due.size > requestsMax;
  }

  /** Resolves when the node has heard of all that was settled. */
  async settled(): Promise<void> {
    await this.#sending;
  }

  async #sendDue(): Promise<void> {
    // Handlers that end at the same time share a request.
    await new Promise<void>((resolve) => environment.setTimer(0, resolve));
    while (this.#due.size > 0)
      await Promise.all([...this.#due].slice(0, requestsMax).map((due) => this.#sendSome(...due)));
    this.#sending = null;
  }

  async #sendSome(how: string, all: string[]): Promise<void> {
    const leases = all.splice(0, leasesMax);
    if (all.length === 0) this.#due.delete(how);
    const nack = JSON.parse(how) as Nack | null;
    const over = await this.#send(nack === null ? "ack" : "nack", { leases, ...nack });
    const lost = over?.size ?? leases.length;
    this.counts.lost += lost;
    this.counts[nack === null ? "acknowledged" : "failed"] += leases.length - lost;
  }

  #renewLater(leaseMs: number): void {
    this.#cancelRenewal = environment.setTimer(leaseMs / 3, () => {
      this.#renewLater(leaseMs);
      const now = environment.monotonic();
      for (const [record, until] of this.#held)
        if ((until ?? this.#stuckAt) <= now) this.#lose(record);
      const records = [...this.#held.keys()];
      while (records.length > 0) void this.#extend(records.splice(0, leasesMax), leaseMs);
    });
  }

  async #extend(records: readonly LeasedRecord[], leaseMs: number): Promise<void> {
    const over = await this.#send("extend", { leases: records.map(({ lease }) => lease) });
    this.#overdueAt = environment.monotonic() + leaseMs / 2;
    for (const record of records) if (over?.has(record.lease) ?? true) this.#lose(record);
  }

  #lose(record: LeasedRecord): void {
    if (!this.#letGo(record)) return;
    this.counts.lost += 1;
    record.lose();
  }

  /** False: it was not held. */
  #letGo(record: LeasedRecord): boolean {
    const wasHeld = this.#held.delete(record);
    if (this.#held.size === 0) {
      this.#cancelRenewal?.();
      this.#leaseMs = Infinity;
    }
    return wasHeld;
  }

  /** The leases that are over; null: the node could not be asked. */
  async #send(verb: string, body: object): Promise<ReadonlySet<string> | null> {
    try {
      const { failed } = await this.ask<{ failed: { lease: string }[] }>(verb, { body });
      return new Set(failed.map(({ lease }) => lease));
    } catch (thrown) {
      this.#options.onError(thrown);
      return null;
    }
  }
}
