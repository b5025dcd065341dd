// Subscriptions: cursors over streams, and the lease by which one worker at a time works them off (the protocol's 6 and 7).
//
// Promise: all of it lies in the catalog, so any node answers; a worker whose wake is over moves no cursor. A subscription
// sees only streams that its owner may read now. Left to others: waking (waker.ts), who may ask (the door).

import { Buffer } from "node:buffer";
import { anonymous, ownerOf, type Action } from "../authorize.ts";
import type { TextRecord } from "../broker/folded-log.ts";
import { Fault } from "../errors.ts";
import { checkShare } from "../fair-share.ts";
import { portions } from "../portions.ts";
import { callerFor } from "../security/owners.ts";
import type { Security } from "../security/security.ts";
import { sleep, within } from "../world.ts";
import { finds, rows, type CatalogTable, type Subscription } from "./catalog-table.ts";
import { streamLimits } from "./limits.ts";
import { checkedNamed, topicOf } from "./names.ts";
import { invalid, Rejection } from "./rejection.ts";
import { Signer } from "./signing.ts";
import type { StreamParts, Streams } from "./streams.ts";
import { idle, isPending, leased, wakeAt, wakeIdOf, woken } from "./wakes.ts";
import type { Link, TailedLink } from "./wakes.ts";

type Parts = StreamParts & { readonly streams: Streams; readonly security: Security };

export type NewSubscription = Pick<Subscription, "id" | "config" | "owner" | "rootUrl">;

/** What a worker says of its wake. */
export interface Report {
  readonly token: string;
  readonly wakeId: string;
  readonly generation: number;
  /** By path. */
  readonly acks: ReadonlyMap<string, number>;
  /** False: its lease begins anew. */
  readonly isDone: boolean;
}

/** Streams whose tails are asked for at once. */
const askedAtOnce = 64;
/** Often only the question for its tail shows that a stream is offline. */
const lookAgainMs = 500;
const emptyClaimMs = 1_000;

export class Subscriptions {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async find(id: string): Promise<Subscription> {
    return rowOf(await this.#parts.catalog.table(), id);
  }

  /** Streams that are there are linked at their tails. False: it was there already, with that configuration; it goes on
   *  with this credential and address if the credential is of its owner, or the one before has ended. */
  async create(wish: NewSubscription): Promise<boolean> {
    const { catalog, world } = this.#parts;
    const { id, config } = wish;
    const made = { nonce: this.#randomText(12), createdAt: world.now(), named: config.streams };
    const subscription: Subscription = { ...wish, ...made, generation: 0, wake: null };
    const known = await catalog.table();
    const found = [...known.streams.keys()].filter((path) => finds(config, path));
    const paths = known.subscriptions.has(id) ? [] : [...config.streams, ...found];
    const links = await this.#withTails(this.#links(subscription, paths));
    let isNew = false;
    await catalog.change((table) => {
      const before = table.subscriptions.get(id);
      isNew = before === undefined;
      if (before !== undefined && JSON.stringify(before.config) === JSON.stringify(config))
        return this.#handOver(before, wish);
      if (before !== undefined)
        throw new Rejection("SUBSCRIPTION_EXISTS", `${id} exists with another configuration`);
      const { principal } = wish.owner;
      const all = [...table.subscriptions.values()];
      checkShare(principal, {
        noun: "subscriptions",
        max: streamLimits.subscriptionsMax,
        taken: all.length,
        own: () => all.filter(({ owner }) => owner.principal === principal).length,
      });
      return [
        ...(table.seed === null ? [rows.seed(this.#randomText(32))] : []),
        rows.subscription(id, subscription),
        ...toTails(table, subscription, links),
      ];
    });
    return isNew;
  }

  async delete(id: string): Promise<void> {
    await this.#parts.catalog.change((table) => {
      if (!table.subscriptions.has(id)) return [];
      const cursors = [...table.cursorsOf(id).keys()];
      return [rows.subscription(id, null), ...cursors.map((one) => rows.cursor({ id }, one, null))];
    });
  }

  /** Those that were not linked yet are linked at their tails. */
  async addStreams(id: string, paths: readonly string[]): Promise<void> {
    const links = await this.#withTails(this.#links(await this.find(id), paths));
    await this.#parts.catalog.change((table) => {
      const before = rowOf(table, id);
      const named = checkedNamed([...new Set([...before.named, ...paths])]);
      const fresh = links.filter(
        ({ path }) => !before.named.includes(path) && !finds(before.config, path),
      );
      return [rows.subscription(id, { ...before, named }), ...toTails(table, before, fresh)];
    });
  }

  async removeStream(id: string, path: string): Promise<void> {
    await this.#parts.catalog.change((table) => {
      const before = rowOf(table, id);
      if (!before.named.includes(path)) return [];
      const named = before.named.filter((one) => one !== path);
      const unlinked = finds(before.config, path) ? undefined : table.streams.get(path);
      const cursors = unlinked === undefined ? [] : [rows.cursor(before, unlinked.topicId, null)];
      return [rows.subscription(id, { ...before, named }), ...cursors];
    });
  }

  /** The lease of a pull-wake subscription, for a worker that need not have waited for the wake's event. */
  async claim(id: string, worker: string) {
    const { catalog, world } = this.#parts;
    let subscription = await this.find(id);
    const { nonce, config } = subscription;
    if (config.delivery.type !== "pull-wake") throw invalid(`${id} is told by its webhook`);
    const tailed = await this.withOnlineTails(this.linksOf(subscription));
    // The work may be offline for this node alone: then the next wake follows at once, and a worker elsewhere should get it.
    if (!tailed.some(isPending) && !tailed.every((link) => this.isOnline(link)))
      await sleep(world, emptyClaimMs);
    let links = tailed;
    await catalog.change((table) => {
      const [before, now] = [rowOf(table, id), world.now()];
      const wake = wakeAt(before, now);
      if (wake !== null && wake.holder !== null) {
        const members = { current_holder: wake.holder, generation: before.generation };
        throw new Rejection("ALREADY_CLAIMED", `Another worker has ${id}`, members);
      }
      // The holder before may have acknowledged more while the tails were asked for.
      links = tailed.map((link) => ({ ...link, acked: ackedOf(table, id, link) }));
      if (before.nonce !== nonce || (wake === null && !links.some(isPending)))
        throw new Rejection("NO_PENDING_WORK", `All streams of ${id} are acknowledged`);
      subscription = leased(wake === null ? woken(before, now) : before, now, worker);
      return [rows.subscription(id, subscription)];
    });
    return { subscription, links };
  }

  /** Answers whether work is pending when the worker is done, so that another wake will follow. */
  async report(id: string, report: Report): Promise<boolean> {
    const { catalog, world } = this.#parts;
    const { acks, isDone } = report;
    const subscription = this.#heldBy(await catalog.table(), id, report);
    const wanted = this.linksOf(subscription).filter(({ path }) => isDone || acks.has(path));
    const reached = ({ path, acked }: Link): number => Math.max(acked, acks.get(path) ?? 0);
    const links = await this.#withTails(
      wanted,
      (link) => reached(link) > link.acked || this.isOnline(link),
    );
    const beyond = links.find((link) => link.stream !== undefined && reached(link) > link.tail);
    if (beyond !== undefined) throw invalid(`Cannot acknowledge ${beyond.path} beyond its end`);
    await catalog.change((table) => {
      const before = this.#heldBy(table, id, report);
      const acked = links.map((link) => ({ ...link, tail: reached(link) }));
      const after = isDone ? idle(before) : leased(before, world.now());
      return [rows.subscription(id, after), ...toTails(table, before, acked)];
    });
    return isDone && links.some((link) => link.tail > reached(link));
  }

  /** By the table that this node read last. null: there never was a subscription. */
  signer(): Signer | null {
    const { seed } = this.#parts.catalog.known();
    return seed === null ? null : new Signer(seed);
  }

  /** By the table that this node read last. */
  linksOf(subscription: Subscription): Link[] {
    const found = this.#parts.catalog.known().foundBy(subscription.id);
    return this.#links(subscription, [...subscription.named, ...found]);
  }

  isOnline({ path }: Link): boolean {
    return !this.#parts.broker.records.isOffline(topicOf(path), 0);
  }

  /** A stream that is offline has no work until it is back, so it holds up no other. */
  withOnlineTails(links: readonly Link[]): Promise<TailedLink[]> {
    return this.#withTails(links, (link) => this.isOnline(link));
  }

  /** Those that are not asked end at their cursors. */
  async #withTails(
    links: readonly Link[],
    isAsked: (link: Link) => boolean = () => true,
  ): Promise<TailedLink[]> {
    const withTail = async (link: Link) => {
      for (let asking: Promise<TailedLink> | undefined; isAsked(link);) {
        const told = await within(
          this.#parts.world,
          lookAgainMs,
          (asking ??= this.#withTail(link)),
        );
        if (told !== undefined) return told;
      }
      return { ...link, tail: link.acked };
    };
    const tailed: TailedLink[] = [];
    for (const some of portions(links, askedAtOnce))
      tailed.push(...(await Promise.all(some.map(withTail))));
    return tailed;
  }

  ownerMay({ owner }: Subscription, action: Action, path: string): boolean {
    const { security } = this.#parts;
    if (security.mode === "off") return true;
    const topic = { type: "topic", name: topicOf(path) } as const;
    const caller = callerFor(security, owner);
    return security.ended(caller) === null && security.allows(caller, action, topic);
  }

  #handOver(before: Subscription, { owner, rootUrl }: NewSubscription): TextRecord[] {
    const { security } = this.#parts;
    const former = callerFor(security, before.owner);
    // One from before auth was on has no credential that could end.
    const isShutOut =
      former.principal === anonymous.principal &&
      !security.allows(former, "read", { type: "group", name: before.id });
    const hasEnded = isShutOut || this.#hasOwnerEnded(before);
    const isFree = hasEnded || ownerOf(owner) === ownerOf(before.owner);
    // Else the token of its wake would work again, with the new owner's rights.
    const after = { ...(hasEnded ? idle(before) : before), owner, rootUrl };
    const isSame = JSON.stringify(after) === JSON.stringify(before);
    return isFree && !isSame ? [rows.subscription(before.id, after)] : [];
  }

  #hasOwnerEnded({ owner }: Subscription): boolean {
    const { security } = this.#parts;
    return security.ended(callerFor(security, owner))?.code === "authentication_failed";
  }

  #links(subscription: Subscription, paths: readonly string[]): Link[] {
    const table = this.#parts.catalog.known();
    return [...new Set(paths)].flatMap((path) => {
      const row = table.streams.get(path);
      const isSeen = row?.state === "live" && this.ownerMay(subscription, "read", path);
      const link = {
        path,
        stream: isSeen ? row : undefined,
        isNamed: subscription.named.includes(path),
      };
      return isSeen || link.isNamed
        ? [{ ...link, acked: ackedOf(table, subscription.id, link) }]
        : [];
    });
  }

  async #withTail(link: Link): Promise<TailedLink> {
    try {
      const extent = link.stream && (await this.#parts.streams.extentOf(link.stream));
      return { ...link, tail: extent?.tail ?? 0 };
    } catch (fault) {
      if (!(fault instanceof Fault) || fault.code !== "unknown_topic_or_partition") throw fault;
      // It was deleted a moment ago, or is too new for this node.
      const stream = await this.#parts.lifetimes.settled(link.path);
      const isThere = stream?.state === "live" && stream.topicId === link.stream?.topicId;
      return await this.#withTail({ ...link, stream: isThere ? stream : undefined });
    }
  }

  /** The subscription, and for which of its wakes the token was made. Throws for any other token. */
  signedFor(table: CatalogTable, { id, token }: { readonly id: string; readonly token: string }) {
    const subscription = table.subscriptions.get(id);
    const signed = subscription && this.signer()?.generationOf(token, subscription);
    // Who has no token does not hear whether there is such a subscription.
    if (subscription === undefined || typeof signed !== "number")
      throw new Rejection("TOKEN_INVALID", `The token is of no wake of a subscription ${id}`);
    return { subscription, signed };
  }

  #heldBy(table: CatalogTable, id: string, { token, wakeId, generation }: Report): Subscription {
    const { subscription, signed } = this.signedFor(table, { id, token });
    const isCurrent =
      signed === subscription.generation &&
      generation === subscription.generation &&
      wakeId === wakeIdOf(subscription) &&
      wakeAt(subscription, this.#parts.world.now()) !== null &&
      // A worker can renew its lease for ever.
      !this.#hasOwnerEnded(subscription);
    if (isCurrent) return subscription;
    throw new Rejection("FENCED", `This wake of ${id} is over`);
  }

  #randomText(bytes: number): string {
    return Buffer.from(this.#parts.world.randomBytes(bytes)).toString("base64url");
  }
}

/** The records that move cursors to the links' tails: never back, and of no stream that is gone. */
export function toTails(
  table: CatalogTable,
  subscription: Subscription,
  links: readonly TailedLink[],
): TextRecord[] {
  return links.flatMap((link) => {
    const { stream, tail } = link;
    if (stream === undefined || !table.topicIds.has(stream.topicId)) return [];
    const isFurther = tail > ackedOf(table, subscription.id, link);
    return isFurther ? [rows.cursor(subscription, stream.topicId, tail)] : [];
  });
}

const ackedOf = (table: CatalogTable, id: string, { stream }: Pick<Link, "stream">): number =>
  table.cursorsOf(id).get(stream?.topicId ?? "") ?? 0;

function rowOf({ subscriptions }: CatalogTable, id: string): Subscription {
  const subscription = subscriptions.get(id);
  if (subscription !== undefined) return subscription;
  throw new Rejection("SUBSCRIPTION_NOT_FOUND", `There is no subscription ${id}`);
}
