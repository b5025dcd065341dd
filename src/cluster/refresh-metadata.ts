// Brings this node's metadata up to date, before a decision that would lose records if it were behind.

import type { Controller } from "./controller.ts";

const waitMsMax = 3_000;

/** Whether the controller's state has come to hold all that was committed before the call. Never rejects.
 *  Cost: a round trip to its leader, and one from there to a majority. */
export async function refreshMetadata(controller: Controller): Promise<boolean> {
  const { replica } = controller;
  const barrier = await replica.readBarrier(waitMsMax);
  return barrier.ok && replica === controller.replica && !controller.isBeingReplaced;
}
