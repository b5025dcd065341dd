// Who waits at this node for something to lease, and hearing from the leaders that there may be.
//
//   leader --"there may be"--> the first who waits asks --it gets some--> the next asks ... --nothing--> the leader will tell
//
// Promise: a record wakes one waiter, not all; waiters cost one call every few seconds for each node that leads, however many
// they are; when that call fails, or another process answers it, all who counted on that node ask again. Left to others:
// asking (acquiring.ts).

import { sleep, type World } from "../../world.ts";
import type { Shutdown } from "../shutdown.ts";
import type { Ask } from "./share-calls.ts";

/** How long a call for news waits, and its answer may take on top: so soon a leader that is cut off is noticed, ms. */
const newsMs = 3_000;
const answerMs = 2_000;
/** After a call that failed, ms. */
const pauseMs = 200;

/** One request's wait for one share partition. */
export interface Wait {
  readonly key: string;
  /** What one finds nothing in, one with another order may. */
  readonly order: string;
  wake(): void;
}

interface Leader {
  /** Share partitions of which it is to tell. */
  readonly expected: Set<string>;
  process: string | null;
  isAsked: boolean;
}

export interface WaitsParts {
  readonly world: World;
  readonly nodeId: number;
  readonly shutdown: Shutdown;
  readonly ask: Ask;
}

export class Waits {
  readonly #parts: WaitsParts;
  /** By key, then by order, oldest first. */
  readonly #waiting = new Map<string, Map<string, Set<Wait>>>();
  readonly #leaders = new Map<number, Leader>();

  constructor(parts: WaitsParts) {
    this.#parts = parts;
  }

  /** Before that node is asked to tell. Idempotent. */
  expect(wait: Wait, nodeId: number): void {
    const byOrder = this.#waiting.get(wait.key) ?? new Map<string, Set<Wait>>();
    byOrder.set(wait.order, (byOrder.get(wait.order) ?? new Set<Wait>()).add(wait));
    this.#waiting.set(wait.key, byOrder);
    if (nodeId === this.#parts.nodeId) return;
    const leader = this.#leader(nodeId);
    leader.expected.add(wait.key);
    if (!leader.isAsked) void this.#listen(nodeId, leader);
  }

  /** `mayBeMore`: the leader may not tell again, so the next one asks. */
  leave(wait: Wait, { mayBeMore }: { readonly mayBeMore: boolean }): void {
    const byOrder = this.#waiting.get(wait.key);
    const line = byOrder?.get(wait.order);
    if (byOrder === undefined || line?.delete(wait) !== true) return;
    if (mayBeMore) wakeFirst(line);
    if (line.size === 0) byOrder.delete(wait.order);
    if (byOrder.size > 0) return;
    this.#waiting.delete(wait.key);
    for (const { expected } of this.#leaders.values()) expected.delete(wait.key);
  }

  /** There may be something to lease. */
  readonly wake = (key: string): void => {
    for (const line of this.#waiting.get(key)?.values() ?? []) wakeFirst(line);
  };

  /** That process has answered for the node: another one knows nothing of what the former was to tell. */
  heard(nodeId: number, process: string): void {
    const leader = this.#leader(nodeId);
    if (leader.process !== null && leader.process !== process)
      this.#wakeAll(leader, [...leader.expected]);
    leader.process = process;
  }

  async #listen(nodeId: number, leader: Leader): Promise<void> {
    const { ask, world, shutdown } = this.#parts;
    leader.isAsked = true;
    while (leader.expected.size > 0 && !shutdown.isOver) {
      const news = await ask(nodeId, { kind: "news", waitMs: newsMs }, newsMs + answerMs);
      if (news.ok) this.heard(nodeId, news.process);
      else await sleep(world, pauseMs);
      this.#wakeAll(leader, news.ok ? news.keys : [...leader.expected]);
    }
    leader.isAsked = false;
  }

  #wakeAll({ expected }: Leader, keys: readonly string[]): void {
    for (const key of keys) {
      expected.delete(key);
      this.wake(key);
    }
  }

  #leader(nodeId: number): Leader {
    const known = this.#leaders.get(nodeId);
    const leader = known ?? { expected: new Set<string>(), process: null, isAsked: false };
    this.#leaders.set(nodeId, leader);
    return leader;
  }
}

function wakeFirst(line: ReadonlySet<Wait>): void {
  line.values().next().value?.wake();
}
