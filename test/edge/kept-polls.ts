// Whether long polls are let go once they are answered.

import { expect } from "bun:test";
import { LongPoll } from "../../edge/server/long-poll.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";

const count = 20;

/** `poll` makes one long poll in this process, and reads its answer. The collector may overlook a few. */
export async function expectPollsCollected(poll: () => Promise<unknown>): Promise<void> {
  const polls: WeakRef<LongPoll>[] = [];
  const { prototype } = LongPoll;
  const during: LongPoll["during"] = Reflect.get(prototype, "during");
  // No spy: it would keep them.
  prototype.during = function <T>(this: LongPoll, answer: () => Promise<T>) {
    polls.push(new WeakRef(this));
    return during.call(this, answer) as Promise<T>;
  };
  try {
    for (let i = 0; i < count; i += 1) await poll();
  } finally {
    prototype.during = during;
  }
  await nextTurn(systemWorld);
  Bun.gc(true);
  expect(polls).toHaveLength(count);
  expect(polls.filter((one) => one.deref() !== undefined).length).toBeLessThan(count / 2);
}
