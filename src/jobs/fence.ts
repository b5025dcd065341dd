// How a task becomes the only one that can commit under its name.
//
// Whoever raises a fence last holds it, and that may be a former owner that slept just before the call. So it asks again
// afterwards, and never uses a fence that it got without being the owner; the true owner is refused once, and raises anew.

import type { Fence } from "../../edge/client/client.ts";
import type { TaskName } from "./job.ts";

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
