// Where tasks should be, as a pure function of the jobs and the nodes.
//
// Promise: a task moves only when its node is lost or leaving, when a node of its region is there again, or to even out
// a difference of two; and for the last two only one at a time, to a node that has been up for a while. While the
// cluster has a node within the placement.only of its state, it is on no other.

import { allows, type PlacementRules } from "../cluster/placement-rules.ts";
import type { JobSpec } from "./job.ts";
import type { JobTable, Place } from "./job-table.ts";

export interface PlannedNode {
  readonly nodeId: number;
  /** "eu", or "eu/a" with a zone. */
  readonly region: string | null;
  readonly isUp: boolean;
  /** For how long it has been up, unfit or down, as far as the planner has seen; ms. */
  readonly sinceMs: number;
  /** It is being drained, about to restart, or has long been unfit. */
  readonly isLeaving: boolean;
}

/** A node that is silent for less keeps its tasks: it restarts, or its machine stood still. */
export const lostMs = 5_000;
export const steadyMs = 60_000;

/** The new places of each job for which something changes. Cost: tasks times nodes. */
export function plan(
  table: JobTable,
  nodes: readonly PlannedNode[],
  rulesOf: (spec: JobSpec) => readonly PlacementRules[] = () => [],
): Map<JobSpec, Place[]> {
  const changes = new Map<JobSpec, Place[]>();
  if (!nodes.some(({ isUp }) => isUp)) return changes;
  const loads = loadsOf(table);
  const loadOf = (nodeId: number): number => loads.get(nodeId) ?? 0;
  let mayImprove = true;
  for (const spec of table.specs.values()) {
    const before = table.placesOf(spec);
    const rules = rulesOf(spec);
    // Also one that seems down: a node elsewhere may reach it, and would restore the state from there.
    const allowed = preferring(nodes, ({ region }) => rules.every((one) => allows(one, region)));
    const up = preferring(allowed, ({ isUp }) => isUp);
    const takers = preferring(up, ({ isLeaving }) => !isLeaving);
    const near = takers.filter((node) => isIn(node, spec.region));
    const choices = near.length > 0 ? near : takers;
    const places = Array.from({ length: spec.tasks }, (_, task): Place => {
      const from = before.at(task)?.nodeId ?? null;
      const now = nodes.find(({ nodeId }) => nodeId === from);
      const best = choices.reduce((a, b) => (loadOf(b.nodeId) < loadOf(a.nodeId) ? b : a));
      if (now !== undefined && (takers.includes(now) || (!now.isUp && now.sinceMs < lostMs))) {
        const isAway = near.length > 0 && !isIn(now, spec.region);
        const isBetter = isAway || loadOf(now.nodeId) - loadOf(best.nodeId) >= 2;
        const moves = mayImprove && isBetter && best.isUp && best.sinceMs >= steadyMs;
        if (!moves || spec.target !== "running") return before[task];
        mayImprove = false;
      }
      if (from !== null) loads.set(from, loadOf(from) - weightOf(spec));
      loads.set(best.nodeId, loadOf(best.nodeId) + weightOf(spec));
      return { nodeId: best.nodeId, from };
    });
    if (places.length !== before.length || places.some((place, task) => place !== before[task]))
      changes.set(spec, places);
  }
  return changes;
}

/** All, where none is as wanted. */
function preferring(nodes: readonly PlannedNode[], isWanted: (node: PlannedNode) => boolean) {
  const wanted = nodes.filter(isWanted);
  return wanted.length > 0 ? wanted : nodes;
}

/** Running tasks by node. */
function loadsOf(table: JobTable): Map<number, number> {
  const loads = new Map<number, number>();
  for (const spec of table.specs.values()) {
    for (const { nodeId } of table.placesOf(spec).slice(0, spec.tasks))
      loads.set(nodeId, (loads.get(nodeId) ?? 0) + weightOf(spec));
  }
  return loads;
}

const weightOf = ({ target }: JobSpec): number => Number(target === "running");

function isIn({ region }: PlannedNode, wanted: string | undefined): boolean {
  return wanted !== undefined && (region === wanted || region?.split("/")[0] === wanted);
}
