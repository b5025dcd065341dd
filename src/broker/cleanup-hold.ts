// After a loss of metadata nothing is deleted by configs: the lost change may have raised retention.ms, or turned compaction off.
//
// Promise: the hold of the controller's only voter binds its learner too, which gets the same configs. It lasts for that run of
// the voter. Left to others: whether there was a loss (node/metadata-loss.ts).

import type { Controller } from "../cluster/controller.ts";
import { refusalOf, refuse } from "../errors.ts";
import type { Calls } from "../transport/calls.ts";
import type { Sessions } from "./sessions.ts";

const verb = "cleanup-hold";
const askMsMax = 3_000;

export const cleanupHeld =
  "changes of metadata may be lost, so retention, compaction and tiering delete nothing. Check the topics' configs, then restart this node";

interface CleanupHoldParts {
  readonly controller: Controller;
  readonly calls: Calls;
  readonly sessions: Pick<Sessions, "catchUp">;
  readonly isHeld: boolean;
  /** From serveHold(). */
  readonly tellHold: (isHeld: boolean) => void;
}

/** Before the metadata is opened: a voter that leads and does not know the verb yet would pass for an older program. Answers wait
 *  until the function that is returned is called. */
export function serveHold(calls: Calls): (isHeld: boolean) => void {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  calls.serve(verb, async () => ({ head: await promise }));
  return resolve;
}

/** For those who catch up with the metadata before they delete by it: refused while this node or its only voter holds cleanup. */
export function unlessHeld(parts: CleanupHoldParts): Pick<Sessions, "catchUp"> {
  const { controller, calls, sessions, isHeld, tellHold } = parts;
  tellHold(isHeld);
  const catchUp: Sessions["catchUp"] = async () => {
    if (isHeld) return heldBy(controller.replica.identity.nodeId);
    const caught = await sessions.catchUp();
    const { voters } = controller.replica.members;
    if (!caught.ok || controller.alone || voters.length !== 1) return caught;
    const to = voters[0].nodeId;
    if (to === controller.replica.identity.nodeId) return caught;
    try {
      const { head } = await calls.call({ to, verb, head: null, timeoutMs: askMsMax });
      return head === true ? heldBy(to) : caught;
    } catch (thrown) {
      // An older program knows neither the verb nor a hold.
      const refusal = refusalOf(thrown);
      return refusal.code === "invalid_request" ? caught : refusal;
    }
  };
  return { catchUp };
}

const heldBy = (nodeId: number) =>
  refuse("precondition_failed", `Cannot delete by configs. On node ${nodeId} ${cleanupHeld}`);
