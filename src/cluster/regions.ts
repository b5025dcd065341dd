// Where a node stands: its region, its zone, its machine.
//
//   label     "eu", or "eu/a" with a zone: the text of --region and of Kafka's client.rack
//   region    what fails or is cut off together, and costs a far round trip
//   machine   nodes that share one; two replicas of a partition never do

/** Of a region, a zone or a machine. */
export const placeName = /^[A-Za-z0-9._-]{1,64}$/;

/** Three words are kept for the placement configs. */
export function isRegionName(text: string): boolean {
  return placeName.test(text) && !["all", "auto", "none"].includes(text);
}

/** "eu" of "eu/a" and of "eu"; null of no label. */
export function regionOf(label: string | null): string | null {
  const slash = label?.indexOf("/") ?? -1;
  return label === null || slash < 0 ? label : label.slice(0, slash);
}

/** 0: the same label, or none on both sides; 1: another zone of the region; 2: another region. */
export function distance(a: string | null, b: string | null): 0 | 1 | 2 {
  if (a === b) return 0;
  return regionOf(a) === regionOf(b) ? 1 : 2;
}

/** Equal for nodes of one machine. A node that names none is a machine of its own. */
export function machineOf(node: {
  readonly nodeId: number;
  readonly machine: string | null;
}): string {
  return node.machine ?? `node ${node.nodeId}`;
}

/** Whose clock a peer tells: its machine's; null: that of node `ownId`. Undefined while either node is not known. */
export function clockOf(
  nodes: ReadonlyMap<number, Parameters<typeof machineOf>[0]>,
  ownId: number,
  peerId: number,
): string | null | undefined {
  const [own, peer] = [nodes.get(ownId), nodes.get(peerId)];
  if (own === undefined || peer === undefined) return undefined;
  return machineOf(peer) === machineOf(own) ? null : machineOf(peer);
}

/** A sentence for each node whose missing label keeps placement from using the regions of the others (layout.ts). */
export function missingRegions(
  nodes: readonly { readonly nodeId: number; readonly region: string | null }[],
): readonly string[] {
  if (new Set(nodes.flatMap(({ region }) => regionOf(region) ?? [])).size < 2) return [];
  return nodes
    .filter(({ region }) => region === null)
    .map(
      ({ nodeId }) =>
        `Node ${nodeId} has no region, so new topics may not survive the loss of one: start it again with --region`,
    );
}
