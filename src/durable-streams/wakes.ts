// The life of a subscription's wake, as pure functions, and how the protocol shows it (its section 7).
//
//   idle --work is pending--> due --told--> waiting --a worker answers--> leased --done, released, time over--> idle
//                             ^_| not told: again after 1 to 60 s        (a webhook that was told has the lease at once)

import type { Stream, Subscription, Wake } from "./catalog-table.ts";
import { offsetText } from "./names.ts";

/** One stream of a subscription. */
export interface Link {
  readonly path: string;
  /** undefined: it is named, and is not there. */
  readonly stream: Stream | undefined;
  readonly isNamed: boolean;
  readonly acked: number;
}

export type TailedLink = Link & { readonly tail: number };

/** How long a webhook may take. */
export const attemptMs = 30_000;

export const isPending = ({ acked, tail }: TailedLink): boolean => tail > acked;

export const wakeIdOf = ({ nonce, generation }: Subscription): string => `w_${nonce}_${generation}`;

/** null: there is none, or its lease is over. */
export const wakeAt = ({ wake }: Subscription, now: number): Wake | null =>
  (wake?.leaseUntil ?? Infinity) <= now ? null : wake;

export const idle = (subscription: Subscription): Subscription => ({ ...subscription, wake: null });

export function woken(subscription: Subscription, now: number): Subscription {
  const wake = { dueAt: now, failures: 0, leaseUntil: null, holder: null };
  return { ...subscription, generation: subscription.generation + 1, wake };
}

/** A node is about to tell of it. If that one dies, another tries when the attempt would have been over. */
export const beingTold = (subscription: Subscription, now: number): Subscription =>
  withWake(subscription, { dueAt: now + attemptMs + 1_000 });

export function told(subscription: Subscription, now: number): Subscription {
  if (subscription.config.delivery.type === "webhook") return leased(subscription, now);
  return withWake(subscription, { dueAt: null, failures: 0 });
}

/** `random`: in [0, 1). */
export function notTold(subscription: Subscription, at: { now: number; random: number }) {
  const { failures } = subscription.wake!;
  const delayMs = Math.min(1_000 * 2 ** failures, 60_000) * (0.8 + 0.4 * at.random);
  return withWake(subscription, { dueAt: at.now + Math.round(delayMs), failures: failures + 1 });
}

export function leased(subscription: Subscription, now: number, worker?: string): Subscription {
  const leaseUntil = now + subscription.config.leaseMs;
  const holder = worker ?? subscription.wake!.holder;
  return withWake(subscription, { dueAt: null, failures: 0, leaseUntil, holder });
}

const withWake = (subscription: Subscription, change: Partial<Wake>): Subscription => ({
  ...subscription,
  wake: { ...subscription.wake!, ...change },
});

export const linkJson = ({ path, isNamed, acked }: Link) => ({
  path,
  link_type: isNamed ? "explicit" : "glob",
  acked_offset: offsetText(acked),
});

/** What a webhook and a claim have in common. */
export const wakeJson = (subscription: Subscription, links: readonly TailedLink[]) => ({
  wake_id: wakeIdOf(subscription),
  generation: subscription.generation,
  streams: links.map((link) => ({
    ...linkJson(link),
    tail_offset: offsetText(link.tail),
    has_pending: isPending(link),
  })),
});
