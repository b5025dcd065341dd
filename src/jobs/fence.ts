// How a task becomes the only one that can commit under its name.
//
// Whoever raises a fence last holds it, and that may be a former owner that slept just before the call. So it asks again
// afterwards, and never uses a fence that it got without being the owner; the true owner is refused once, and raises anew.

import type { Fence } from "../../edge/client/client.ts";
import { pause, unlessAborted } from "../world.ts";
import type { TaskName } from "./job.ts";
import type { Task } from "./task.ts";

/** How long an answer to owns() counts, from the question on: a far leader must not cost a trip for each batch. */
export const trustMs = 1_000;
const againMs = 250;

export const fenceIdOf = ({ kind, name, task }: TaskName): string => `${kind}-${name}-${task}`;

/** Rejects unless the task is the owner before and after. */
export async function takeFence(task: {
  owns(): Promise<boolean>;
  raise(): Promise<Fence>;
}): Promise<Fence> {
  if (await task.owns()) {
    const fence = await task.raise();
    if (await task.owns()) return fence;
  }
  throw new Error("The task was moved, changed or stopped meanwhile");
}

/** Task.mayGoOn(). A task that was stopped, deleted or left over has no successor to fence it, and its node may not have heard. */
export function ownerCheck(task: Pick<Task, "world" | "signal" | "owns">): Task["mayGoOn"] {
  const { world, signal } = task;
  let [askedAt, trustedUntil] = [-Infinity, -Infinity];
  async function ask(): Promise<boolean> {
    askedAt = world.monotonic();
    const until = askedAt + trustMs;
    const owns = await unlessAborted(task.owns(), signal).catch(() => false);
    if (owns) trustedUntil = Math.max(trustedUntil, until);
    return owns;
  }
  return async () => {
    const now = world.monotonic();
    if (now < trustedUntil) {
      // Ahead, so that a busy task need not wait for the answer.
      if (now >= askedAt + trustMs / 2) void ask();
      return true;
    }
    while (!signal.aborted) {
      if (await ask()) return true;
      await pause(world, againMs, signal);
    }
    return false;
  };
}
