// A node makes itself known at its start: it forms the cluster when it is the first, and tells where it is reached.
//
// Promise: alone it is done when the answer comes, and costs no write when nothing has changed; among others it goes on
// behind the start, for it needs a leader that may not be there yet. Left to others: joining (member-service.ts).

import { Fault, type Code } from "../errors.ts";
import { sleep, type World } from "../world.ts";
import type { Command, NodeInfo } from "./commands.ts";
import type { Controller } from "./controller.ts";
import { tellsSame } from "./node-registry.ts";
import { uuidV4 } from "./uuid.ts";

/** Between two tries of a node among others. */
const againMs = 1_000;

/** Rejects with Fault policy_violation when the node was removed from the cluster, and alone with what submit()
 *  refuses. */
export async function registerNode(of: {
  readonly controller: Controller;
  readonly world: World;
  readonly nodeId: number;
  readonly told: NodeInfo;
  /** The id that a cluster without one gets; left out: a fresh one. */
  readonly clusterId?: string;
}): Promise<void> {
  const { controller, world, nodeId } = of;
  const told = { ...of.told, levels: controller.levels.range };
  const removed = controller.state.removedNodes.get(nodeId);
  if (removed !== undefined) throw removedFault(nodeId);
  if ((told.key ?? null) !== null) repeatKey({ ...of, told });
  const commands: Command[] = [];
  // Only one that decides alone may name the cluster: whoever has joined was told its name.
  if (controller.state.clusterId === null && controller.alone) {
    // Nobody is there who could not do it.
    const level = { level: told.levels[1], version: told.version };
    controller.levels.follow(level);
    commands.push({ kind: "formatCluster", clusterId: of.clusterId ?? uuidV4(world), level });
  }
  if (!isKnown(controller, nodeId, told)) commands.push({ kind: "registerNode", nodeId, ...told });
  if (commands.length === 0) return;
  if (!controller.alone) {
    void register({ ...of, told });
    return;
  }
  // Together, so that they share one flush.
  const outcomes = await Promise.all(commands.map((command) => controller.submit(command)));
  for (const outcome of outcomes) if (!outcome.ok) throw new Fault(outcome.code, outcome.detail);
}

type Registration = Parameters<typeof registerNode>[0];

/** A member that tells its first key ran a version without keys until now, which left this node's out of its snapshots. */
function repeatKey(of: Registration): void {
  of.controller.onChange((change) => {
    if (change.kind !== "nodeChanged" || change.node.nodeId === of.nodeId) return;
    if (change.before?.key === null && change.node.key !== null)
      of.world.defer(() => void register(of, { evenIfKnown: true }));
  });
}

/** Until it is known, removed, or the node stops. */
async function register(of: Registration, { evenIfKnown = false } = {}): Promise<void> {
  const { controller, world, nodeId, told } = of;
  const isDue = (): boolean => evenIfKnown || !isKnown(controller, nodeId, told);
  while (isDue()) {
    const outcome = await controller.submit({ kind: "registerNode", nodeId, ...told });
    if (outcome.ok || finalCodes.has(outcome.code)) return;
    await sleep(world, againMs);
  }
}

/** A node that is too old learns it from the metadata itself (controller.ts). */
const finalCodes: ReadonlySet<Code> = new Set([
  "policy_violation",
  "invalid_request",
  "shutting_down",
  "unsupported_version",
]);

function isKnown({ state }: Controller, nodeId: number, told: NodeInfo): boolean {
  const row = state.nodes.get(nodeId);
  return row !== undefined && tellsSame({ ...told, key: told.key ?? row.key }, row);
}

export function removedFault(nodeId: number): Fault {
  const detail = `Cannot start node ${nodeId}: it was removed from its cluster, and its id is never used again. Keep this folder: it may have records that no other node has. To join anew, start with an empty one and --join (with --secure: --invite-file)`;
  return new Fault("policy_violation", detail, { members: { nodeId, removed: true } });
}
