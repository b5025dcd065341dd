// Wakes subscriptions whose streams have grown: by a signed webhook, or by an event in the stream that their workers read.
//
// Promise: each step is in the catalog before it is taken, so the next leader goes on where this one died. A wake is told at
// least once. Left to others: when to look (durable-streams.ts), what workers answer (subscriptions.ts).

import { encodeUtf8 } from "../bytes/unicode.ts";
import type { Outbound } from "../outbound.ts";
import { rows, type CatalogTable, type Subscription } from "./catalog-table.ts";
import { isJsonType } from "./names.ts";
import { baseOf, type StreamParts, type Streams } from "./streams.ts";
import { toTails, type Subscriptions } from "./subscriptions.ts";
import { beingTold, idle, isPending, notTold, told, wakeAt, wakeJson, woken } from "./wakes.ts";
import type { TailedLink } from "./wakes.ts";

export interface WakerParts extends StreamParts {
  readonly streams: Streams;
  readonly subscriptions: Subscriptions;
  readonly outbound: Outbound;
  readonly warn: (message: string, more: Record<string, unknown>) => void;
}

/** What became of an attempt; with links, the webhook has done all their work. */
type Attempt = "failed" | "told" | readonly TailedLink[];

/** So that one batch holds their rows. */
const stepsAtOnceMax = 32;

export class Waker {
  readonly #parts: WakerParts;

  constructor(parts: WakerParts) {
    this.#parts = parts;
  }

  /** Takes the steps that are due, by the tails that this node knows. Deliveries go on behind it. */
  async step(): Promise<void> {
    let changed: Subscription[] = [];
    await this.#parts.catalog.change((table) => {
      const due = [...table.subscriptions.values()].flatMap((one) => this.#next(one) ?? []);
      changed = due.slice(0, stepsAtOnceMax);
      return changed.map((one) => rows.subscription(one.id, one));
    });
    for (const subscription of changed)
      if (subscription.wake !== null) this.#deliver(subscription).catch(() => undefined);
  }

  /** null: it stays as it is. */
  #next(subscription: Subscription): Subscription | null {
    const now = this.#parts.world.now();
    const wake = wakeAt(subscription, now);
    if (wake !== null) return (wake.dueAt ?? Infinity) <= now ? beingTold(subscription, now) : null;
    if (this.#hasWork(subscription)) return beingTold(woken(subscription, now), now);
    return subscription.wake === null ? null : idle(subscription);
  }

  #hasWork(subscription: Subscription): boolean {
    const { subscriptions, streams } = this.#parts;
    return subscriptions
      .linksOf(subscription)
      .some(
        ({ stream, acked }) => stream && baseOf(stream) + streams.logOf(stream).known.tail > acked,
      );
  }

  /** Where it rejects, the catalog cannot be written, and the wake falls due again by itself. */
  async #deliver(subscription: Subscription): Promise<void> {
    const { catalog, warn } = this.#parts;
    const attempt = await this.#attempt(subscription).catch((fault: unknown): Attempt => {
      if (subscription.wake?.failures === 0)
        warn("A subscription of Durable Streams cannot be woken; it is tried again", {
          subscription: subscription.id,
          reason: fault instanceof Error ? fault.message : String(fault),
        });
      return "failed";
    });
    await catalog.change((table) => this.#outcome(table, subscription, attempt));
  }

  #outcome(table: CatalogTable, { id, nonce, generation }: Subscription, attempt: Attempt) {
    const { world } = this.#parts;
    const current = table.subscriptions.get(id);
    if (current?.nonce !== nonce || current.generation !== generation || current.wake === null)
      return [];
    if (typeof attempt !== "string")
      return [rows.subscription(id, idle(current)), ...toTails(table, current, attempt)];
    // A worker has answered already.
    if (current.wake.dueAt === null) return [];
    const at = { now: world.now(), random: world.random() };
    return [
      rows.subscription(id, attempt === "told" ? told(current, at.now) : notTold(current, at)),
    ];
  }

  async #attempt(subscription: Subscription): Promise<Attempt> {
    const { subscriptions } = this.#parts;
    const { delivery } = subscription.config;
    const links = await subscriptions.withTails(subscriptions.linksOf(subscription));
    const pending = links.find(isPending);
    // Its streams were deleted, or its owner's rights.
    if (pending === undefined) return [];
    if (delivery.type === "webhook") return await this.#call(subscription, delivery.url, links);
    await this.#announce(subscription, { to: delivery.stream, about: pending.path });
    return "told";
  }

  async #call(subscription: Subscription, url: string, links: TailedLink[]): Promise<Attempt> {
    const { subscriptions, outbound, world } = this.#parts;
    const { id, rootUrl } = subscription;
    const signer = subscriptions.signer()!;
    const body = JSON.stringify({
      subscription_id: id,
      ...wakeJson(subscription, links),
      callback_url: `${rootUrl}__ds/subscriptions/${id}/callback`,
      callback_token: signer.token(subscription),
    });
    const signature = signer.signature(body, world.now());
    const headers = { "content-type": "application/json", "webhook-signature": signature };
    const { status, text } = await outbound.send(new URL(url), { method: "POST", headers, body });
    if (status < 200 || status > 299) throw new Error(`Its webhook answers ${status}`);
    return saysDone(text) ? links : "told";
  }

  async #announce(subscription: Subscription, { to, about }: { to: string; about: string }) {
    const { streams, subscriptions, world } = this.#parts;
    if (!subscriptions.ownerMay(subscription, "write", to))
      throw new Error(`Its owner may not write to ${to}`);
    const stream = await streams.use(to);
    const { id: subscription_id, generation } = subscription;
    const event = { type: "wake", subscription_id, stream: about, generation, ts: world.now() };
    const text = JSON.stringify(event) + (isJsonType(stream.contentType) ? "" : "\n");
    const append = { values: [encodeUtf8(text)], producer: null, seq: null, closes: false };
    if ((await streams.append(stream, append)).kind !== "written")
      throw new Error(`The stream ${to} is closed`);
  }
}

function saysDone(text: string): boolean {
  try {
    return (JSON.parse(text) as { done?: unknown } | null)?.done === true;
  } catch {
    return false;
  }
}
