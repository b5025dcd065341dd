// The regions of a cluster, from one node's view of it: for the commands and the console, so that they say the same.

interface NodeView {
  readonly nodeId: number;
  readonly state: "up" | "down";
  readonly region: string | null;
  readonly leads: number;
  readonly tripMs?: number | null;
}

interface View {
  /** The node whose view it is. */
  readonly nodeId: number;
  readonly nodes: readonly NodeView[];
  readonly controller: { readonly leader: number | null };
}

export interface RegionView {
  readonly name: string;
  /** "cut off": the node's own, which hears no other region and has no controller. "unreachable": another one, of which it hears
   *  no node; whether that is down or cut off, it cannot know. */
  readonly state: "up" | "cut off" | "unreachable";
  readonly isOwn: boolean;
  readonly nodeIds: readonly number[];
  /** How many of them are heard. */
  readonly up: number;
  readonly leads: number;
  /** To its nearest node; null: the own region, or not measured. */
  readonly tripMs: number | null;
}

/** By name; none where the cluster has only one. Nodes without a region stand together as "-". */
export function regionsOf({ nodeId: own, nodes, controller }: View): readonly RegionView[] {
  const byName = Map.groupBy(nodes, ({ region }) => region?.split("/")[0] ?? "-");
  if (byName.size < 2) return [];
  const heard = nodes.filter(({ state }) => state === "up");
  const hasController = heard.some(({ nodeId }) => nodeId === controller.leader);
  const regions = Array.from(byName, ([name, members]): RegionView => {
    const nodeIds = members.map(({ nodeId }) => nodeId);
    const up = members.filter(({ state }) => state === "up");
    const isOwn = nodeIds.includes(own);
    const trips = isOwn ? [] : up.flatMap(({ tripMs }) => tripMs ?? []);
    const isCutOff = up.length === heard.length && !hasController;
    return {
      name,
      state: up.length === 0 ? "unreachable" : isCutOff ? "cut off" : "up",
      isOwn,
      nodeIds,
      up: up.length,
      leads: up.reduce((sum, { leads }) => sum + leads, 0),
      tripMs: trips.length === 0 ? null : Math.round(Math.min(...trips)),
    };
  });
  return regions.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The node's own region, if that is cut off. */
export const cutOffRegion = (view: View): RegionView | undefined =>
  regionsOf(view).find(({ state }) => state === "cut off");
