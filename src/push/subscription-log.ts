// The topic __subscriptions as one node uses it: a change is written onto the very log that it was checked against.
//
// Every method but follow() rejects with a Fault where the broker refuses.

import { FoldedLog, type FoldParts } from "../broker/folded-log.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { subscriptionsTopic } from "../cluster/topic-names.ts";
import { Fault, faultOf } from "../errors.ts";
import { forNobody, givenUp, rememberCaller } from "../leaving.ts";
import { checkShare } from "../fair-share.ts";
import { Semaphore } from "../semaphore.ts";
import { pause, type World } from "../world.ts";
import { SubscriptionTable, type Subscription } from "./subscription.ts";

/** Every node has all of them in memory. */
const subscriptionsMax = 20_000;
const againMs = 500;
/** So that one batch of 1 MiB holds them, at three bytes a character. */
const [changesMax, subscriptionCharsMax] = [16, 20_000];

/** `all`: as they are before this change. */
type Decide<After> = (before: Subscription | undefined, all: Iterable<Subscription>) => After;

interface Change {
  readonly name: string;
  readonly decide: Decide<Subscription | null>;
  readonly resolve: (after: Subscription | null) => void;
  readonly reject: (thrown: unknown) => void;
}

export class SubscriptionLog {
  readonly #world: World;
  readonly #broker: LocalBroker;
  readonly #log: FoldedLog<SubscriptionTable>;
  /** Writers of one node would only undo each other's tries. */
  readonly #writer = new Semaphore(1);
  readonly #waiting: Change[] = [];

  /** `read` is called whenever this node has looked at the log. */
  constructor(world: World, broker: LocalBroker, read: (table: SubscriptionTable) => void) {
    this.#world = world;
    this.#broker = broker;
    const parts: FoldParts<SubscriptionTable> = { world, broker, read: ({ state }) => read(state) };
    this.#log = new FoldedLog(parts, subscriptionsTopic, () => new SubscriptionTable());
  }

  /** With all that was committed before the call; borrowed until the next await. */
  async current(): Promise<ReadonlyMap<string, Subscription>> {
    return (await this.#log.table()).byName;
  }

  /** Stores what `decide` makes of the subscription; null deletes it. It may be asked several times, and may throw. */
  change<After extends Subscription | null>(name: string, decide: Decide<After>): Promise<After> {
    const hasLeft = rememberCaller();
    const ifWanted: Decide<After> = (before, all) => {
      if (hasLeft(this.#world.monotonic())) throw faultOf(givenUp);
      return decide(before, all);
    };
    return new Promise((resolve, reject) => {
      this.#waiting.push({ name, decide: ifWanted, resolve: resolve as Change["resolve"], reject });
      void this.#writer.run(() => forNobody(() => this.#writeWaiting()));
    });
  }

  /** Reads what comes. */
  async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        if (this.#broker.topics.named(subscriptionsTopic) === null) {
          await pause(this.#world, againMs, signal);
          continue;
        }
        const { offset } = await this.#log.current();
        await this.#log.waitFor(offset, signal);
      } catch {
        // No leader.
        await pause(this.#world, againMs, signal);
      }
    }
  }

  /** Changes that came at the same time share a write. */
  async #writeWaiting(): Promise<void> {
    const changes = this.#waiting.splice(0, changesMax);
    if (changes.length === 0) return;
    let answers: readonly (() => void)[] = [];
    try {
      await this.#log.write(({ byName }) => {
        const decided = decideAll(byName, changes);
        answers = decided.answers;
        return Array.from(decided.written, ([key, one]) => ({
          key,
          value: one && JSON.stringify(one),
        }));
      });
      for (const answer of answers) answer();
    } catch (thrown) {
      for (const { reject } of changes) reject(thrown);
    }
  }
}

/** Each change sees those before it. `answers` are for when `written` is committed. */
function decideAll(stored: ReadonlyMap<string, Subscription>, changes: readonly Change[]) {
  const written = new Map<string, Subscription | null>();
  let count = stored.size;
  function* all(): Generator<Subscription> {
    for (const [name, one] of stored) if (!written.has(name)) yield one;
    for (const one of written.values()) if (one !== null) yield one;
  }
  const answers = changes.map(({ name, decide, resolve, reject }) => {
    try {
      const before = written.has(name) ? written.get(name)! : (stored.get(name) ?? null);
      const after = decide(before ?? undefined, all());
      const text = JSON.stringify(after);
      if (text.length > subscriptionCharsMax)
        throw new Fault(
          "invalid_request",
          `A subscription may have ${subscriptionCharsMax} characters, got ${text.length}`,
        );
      if (before === null && after !== null) {
        const { principal } = after.owner;
        const own = () => [...all()].filter(({ owner }) => owner.principal === principal).length;
        checkShare(principal, { noun: "subscriptions", max: subscriptionsMax, taken: count, own });
      }
      count += Number(after !== null) - Number(before !== null);
      if (text !== JSON.stringify(before)) written.set(name, after);
      return () => resolve(after);
    } catch (thrown) {
      return () => reject(thrown);
    }
  });
  return { written, answers };
}
