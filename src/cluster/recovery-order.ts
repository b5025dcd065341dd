// What a survivor of a lost majority is told to do (recovery.ts), and how it does it.
//
//   start     the replicas named become the only voters of their logs, all others here stand aside (unless single
//             partitions are recovered), before anybody opens them
//   leads     whoever has the controller replaces all other replicas: none that was left behind ever counts again
//
// Promise: each half may be done again after a crash. Left to others: remembering the order (node/recovering.ts).

import type { ReplicaIdentity } from "../consensus/identity.ts";
import { appendCommand, fillUpToState, makeSoleVoter, standAside } from "./sole-survivor.ts";
import { Fault } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import type { World } from "../world.ts";
import { logIdOf } from "./initial-members.ts";
import type { Command } from "./commands.ts";
import { controllerLogId, type Controller } from "./controller.ts";
import { isSame, replicasOf } from "./topic-state.ts";

/** How long the notice of an order counts: that of a recovery which broke off must not meet a later one. */
export const noticeMs = 30_000;

/** What a survivor does at its next start. */
export interface RecoveryOrder {
  readonly recovery: number;
  /** Logs of which the replica here becomes the only voter. */
  readonly alone: readonly (readonly [logId: string, incarnation: number])[];
  /** Of the controller's holder: the replicas that stay, by log; null: another node has the controller. */
  readonly stay: Readonly<Record<string, ReplicaIdentity>> | null;
  /** Single partitions are recovered: the other replicas here go on as they are. */
  readonly othersStay?: true;
  /** The first half is done. */
  readonly obeyed?: true;
}

/** The host is not open yet. `metadataLost`: the command that each partition gets when the metadata is recovered too. */
export async function obeyOrder(
  { alone, othersStay, obeyed }: RecoveryOrder,
  node: { readonly world: World; readonly journal: Journal; readonly nodeId: number },
  metadataLost: Uint8Array,
): Promise<void> {
  if (obeyed === true) return;
  const chosen = new Set(alone.map(([logId]) => logId));
  for (const { logId, replica } of node.journal.replicas())
    if (!chosen.has(logId) && othersStay !== true) await standAside(node.journal, replica);
  for (const [logId, incarnation] of alone) {
    const replica = { nodeId: node.nodeId, incarnation };
    const records = logId !== controllerLogId;
    await fillUpToState(node.journal, logId, node.world.now());
    await makeSoleVoter(node.journal, { logId, replica, records });
    if (records && othersStay !== true) await appendCommand(node.journal, logId, metadataLost);
  }
}

/** Rejects with Fault where the controller does not lead any more: the next start goes on. */
export async function endOrder({ stay }: RecoveryOrder, controller: Controller): Promise<void> {
  for (const command of stay === null ? [] : replacements(controller, stay)) {
    const outcome = await controller.submit(command);
    if (!outcome.ok) throw new Fault(outcome.code, outcome.detail);
  }
}

function replacements(
  { state, replica: own }: Controller,
  stay: NonNullable<RecoveryOrder["stay"]>,
): readonly Command[] {
  const commands: Command[] = [];
  for (const name of state.names) {
    const { topicId, assignments } = state.topic(name)!;
    for (const partition of assignments.keys())
      for (const replica of replicasOf(state.topic(name), partition)) {
        const kept = stay[logIdOf({ topicId, partition })];
        if (kept === undefined || !isSame(kept, replica))
          commands.push({ kind: "replaceReplica", topicId, partition, replica });
      }
  }
  for (const { nodeId, controllerIncarnation: incarnation } of state.nodes.values())
    if (nodeId !== own.identity.nodeId)
      commands.push({ kind: "replaceControllerReplica", nodeId, incarnation });
  return commands;
}
