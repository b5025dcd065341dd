// Wakes subscriptions whose streams have grown: by a signed webhook, or by an event in the stream that their workers read.
//
// Promise: each step is in the catalog before it is taken, so the next leader goes on where this one died. A wake is told at
// least once. Left to others: when to look (durable-streams.ts), what workers answer (subscriptions.ts).

import { membersIn } from "../bytes/numeric-names.ts";
import { encodeUtf8 } from "../bytes/unicode.ts";
import { messageOf } from "../errors.ts";
import type { Outbound } from "../outbound.ts";
import { nextTurn } from "../world.ts";
import { rows, type CatalogTable, type Subscription } from "./catalog-table.ts";
import { isJsonType } from "./names.ts";
import type { StreamLog } from "./stream-log.ts";
import { baseOf, type StreamParts, type Streams } from "./streams.ts";
import { toTails, type Subscriptions } from "./subscriptions.ts";
import { beingTold, idle, isPending, notTold, told, wakeAt, wakeJson, woken } from "./wakes.ts";
import type { Link, TailedLink } from "./wakes.ts";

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
const linksPerTurn = 500;

interface Survey {
  /** Ids. */
  readonly withWork: ReadonlySet<string>;
  readonly watched: ReadonlyMap<StreamLog, number>;
}

export class Waker {
  readonly #parts: WakerParts;

  constructor(parts: WakerParts) {
    this.#parts = parts;
  }

  /** Of the subscriptions that no worker has: which have work, and how far each of their streams is known. In steps: a thousand
   *  patterns may each find all streams. */
  async survey({ subscriptions: all }: CatalogTable): Promise<Survey> {
    const { subscriptions, streams, world } = this.#parts;
    const survey = { withWork: new Set<string>(), watched: new Map<StreamLog, number>() };
    let looked = 0;
    for (const subscription of Array.from(all.values())) {
      if (wakeAt(subscription, world.now()) !== null) continue;
      const links = subscriptions.linksOf(subscription);
      if (this.#hasWork(links)) survey.withWork.add(subscription.id);
      for (const log of links.flatMap(({ stream }) => (stream ? [streams.logOf(stream)] : [])))
        if (!survey.watched.has(log)) survey.watched.set(log, log.known.end);
      looked += links.length;
      if (looked < linksPerTurn) continue;
      looked = 0;
      await nextTurn(world);
    }
    return survey;
  }

  /** Takes the steps that are due, by the tails that this node knows. Deliveries go on behind it. */
  async step(survey: Survey): Promise<void> {
    let changed: Subscription[] = [];
    await this.#parts.catalog.change((table) => {
      changed = table.subscriptions
        .values()
        .map((one) => this.#next(one, survey))
        .filter((one) => one !== null)
        .take(stepsAtOnceMax)
        .toArray();
      return changed.map((one) => rows.subscription(one.id, one));
    });
    for (const subscription of changed)
      if (subscription.wake !== null) this.#deliver(subscription).catch(() => undefined);
  }

  /** null: it stays as it is. */
  #next(subscription: Subscription, { withWork }: Survey): Subscription | null {
    const now = this.#parts.world.now();
    const wake = wakeAt(subscription, now);
    if (wake !== null) return (wake.dueAt ?? Infinity) <= now ? beingTold(subscription, now) : null;
    // A worker may have done it since.
    if (
      withWork.has(subscription.id) &&
      this.#hasWork(this.#parts.subscriptions.linksOf(subscription))
    )
      return beingTold(woken(subscription, now), now);
    return subscription.wake === null ? null : idle(subscription);
  }

  #hasWork(links: readonly Link[]): boolean {
    const { streams, subscriptions } = this.#parts;
    const hasGrown = ({ stream, acked }: Link) =>
      stream && baseOf(stream) + streams.logOf(stream).known.tail > acked;
    return links.some((link) => hasGrown(link) && subscriptions.isOnline(link));
  }

  /** Where it rejects, the catalog cannot be written, and the wake falls due again by itself. */
  async #deliver(subscription: Subscription): Promise<void> {
    const { catalog, warn } = this.#parts;
    const attempt = await this.#attempt(subscription).catch((fault: unknown): Attempt => {
      if (subscription.wake?.failures === 0)
        warn("A subscription of Durable Streams cannot be woken; it is tried again", {
          subscription: subscription.id,
          reason: messageOf(fault),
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
    const links = await subscriptions.withOnlineTails(subscriptions.linksOf(subscription));
    const pending = links.find(isPending);
    // Its streams were deleted or went offline, or its owner has lost rights.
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
    return membersIn(text)["done"] === true ? links : "told";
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
