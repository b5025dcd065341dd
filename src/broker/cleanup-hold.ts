// After a loss of metadata nothing is deleted by configs: the lost change may have raised retention.ms, or turned compaction off.
//
// Promise: a node's hold lasts until its next start, and binds all others, which get the same configs. They find it in its row of
// the metadata. Before level 4 there is no such column, and it binds them only while that node is the controller's only voter.
// Left to others: whether there was a loss (node/metadata-loss.ts).

import type { Controller } from "../cluster/controller.ts";
import { refusalOf, refuse } from "../errors.ts";
import type { Calls } from "../transport/calls.ts";
import { sleep, type World } from "../world.ts";
import type { Sessions } from "./sessions.ts";

const verb = "cleanup-hold";
const askMsMax = 3_000;
const againMs = 1_000;

const whyHeld =
  "changes of metadata may be lost, so retention, compaction and tiering delete nothing. Check the topics' configs";
export const cleanupHeld = `${whyHeld}, then restart this node`;

interface CleanupHoldParts {
  readonly world: World;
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

/** For those who catch up with the metadata before they delete by it: refused while a node holds cleanup. */
export function unlessHeld(parts: CleanupHoldParts): Pick<Sessions, "catchUp"> {
  const { controller, calls, sessions, isHeld, tellHold } = parts;
  tellHold(isHeld);
  publishHold(parts);
  const catchUp: Sessions["catchUp"] = async () => {
    if (isHeld) return heldBy(controller.replica.identity.nodeId);
    const caught = await sessions.catchUp();
    const [holder] = otherHolders(controller);
    if (holder !== undefined) return heldBy(holder);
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

/** For /readyz. */
export function holdWarnings(parts: Pick<CleanupHoldParts, "controller" | "isHeld">): string[] {
  return [...(parts.isHeld ? [cleanupHeld] : []), ...otherHolders(parts.controller).map(heldOn)];
}

/** Keeps this node's row true. Not only at the start: the metadata here may be behind, the level may rise, and others may join. */
function publishHold({ world, controller, isHeld }: CleanupHoldParts): void {
  const { nodeId } = controller.replica.identity;
  const isDue = (): boolean => {
    const { nodes } = controller.state;
    if (nodes.get(nodeId)?.holdsCleanup !== !isHeld) return false;
    return controller.levels.writes("markNode.holdsCleanup", 4) && (nodes.size > 1 || !isHeld);
  };
  let isBusy = false;
  const publish = async (): Promise<void> => {
    while (isDue()) {
      const outcome = await controller.submit({ kind: "markNode", nodeId, holdsCleanup: isHeld });
      if (!outcome.ok && outcome.code === "shutting_down") return;
      await sleep(world, againMs);
    }
    isBusy = false;
  };
  const look = (): void => {
    if (isBusy || !isDue()) return;
    isBusy = true;
    world.defer(() => void publish());
  };
  controller.onApplied(look);
  look();
}

function otherHolders({ state, replica }: Controller): number[] {
  return [...state.nodes.values()]
    .filter(({ nodeId, holdsCleanup }) => holdsCleanup && nodeId !== replica.identity.nodeId)
    .map(({ nodeId }) => nodeId);
}

const heldOn = (nodeId: number): string => `${whyHeld}, then restart node ${nodeId}`;

const heldBy = (nodeId: number) =>
  refuse("precondition_failed", `Cannot delete by configs: ${heldOn(nodeId)}`);
