// What the cluster cannot do of the placement that is wanted, in words: to refuse a wish, and to report what is not kept.

import { refuse, type Refusal } from "../errors.ts";
import type { ClusterState, NodeState, TopicState } from "./cluster-state.ts";
import { chosenFactor, countIn, defaultFactorMax, idsOf, Layout } from "./layout.ts";
import { isEvacuated } from "./node-registry.ts";
import { allows } from "./placement-rules.ts";
import { machineOf, missingRegions } from "./regions.ts";
import type { ConfigValues } from "./topic-settings.ts";

/** What an operator is shown. */
export interface ClusterPlacement {
  /** The four placement configs of a topic that sets none. */
  readonly defaults: ConfigValues;
  /** The region, of several, that has the voters of such a topic; null: none has. */
  readonly home: string | null;
  readonly machines: readonly {
    readonly name: string;
    readonly region: string | null;
    readonly nodes: readonly number[];
  }[];
  /** The first fault of each topic that has one, by name; 100 at most. */
  readonly faults: readonly { readonly topic: string; readonly detail: string }[];
  readonly warnings: readonly string[];
}

export const isPlacementConfig = (name: string): boolean => name.startsWith("placement.");

const twoRegions =
  "Two regions cannot both survive each other. Whoever is left alone cannot know whether the other burned or the line was cut; " +
  "if both went on, one offset could mean two records. So the home region goes on without the other, never the other way round: " +
  "there reads go on, and a person decides (rivulet cluster recover). At risk is what was answered within the lag shown, and " +
  "nothing written with acks=all-regions. The way out is one small node in a third region";

/** Why no placement on today's nodes keeps the rules; null: one does. `factor` null: nobody chose one. */
export function rulesFault(layout: Layout, factor: number | null): string | null {
  const { rules, regions } = layout;
  if (layout.machines === 0)
    return `no node is within placement.only=${rules.only?.join(",")}; rivulet cluster status shows the regions`;
  const readers = typeof rules.readers === "string" ? [] : rules.readers;
  for (const [name, named] of Object.entries({ leader: rules.leader, readers })) {
    const absent = named.find((region) => !regions.has(region));
    if (absent === undefined) continue;
    const why = allows(rules, absent) ? "has no node" : "is outside placement.only";
    return `placement.${name} names ${absent}, which ${why}`;
  }
  if (
    (factor ?? defaultFactorMax) < defaultFactorMax &&
    (rules.readers === "all" || readers.length > 0)
  )
    return `placement.readers needs a replication factor of ${defaultFactorMax} or more, got ${factor}`;
  return rules.survive === "region" ? survivalFault(layout, layout.factor(factor)) : null;
}

function survivalFault(layout: Layout, size: number): string | null {
  const { regions, nodes } = layout;
  if (layout.survivesRegion(layout.choose({ size, current: [], among: nodes }))) return null;
  const needs = "placement.survive=region needs";
  if (regions.size === 2)
    return `${needs} three regions, got ${[...regions.keys()].join(" and ")}. ${twoRegions}`;
  if (!layout.spreads)
    return `${needs} three regions within placement.only, and --region on every node`;
  return `${needs} fewer than half of the voters in each region, which ${size} voters on these machines cannot have`;
}

/** invalid_config where a wish that sets these configs leads to rules that cannot be kept. One that says nothing of placement
 *  is not refused for the cluster's defaults, or for nodes that have left since. */
export function rulesRefusal(
  layout: Layout,
  wish: {
    readonly target: string;
    readonly factor: number | null;
    readonly names: readonly string[];
  },
): Refusal | null {
  const fault = wish.names.some(isPlacementConfig) ? rulesFault(layout, wish.factor) : null;
  return fault === null ? null : refuse("invalid_config", `Cannot place ${wish.target}: ${fault}`);
}

/** The first promise that is not kept for the topic; null: all are. `machines`: of the whole cluster. */
export function topicFault(
  state: ClusterState,
  topic: TopicState,
  machines: number,
): string | null {
  const layout = Layout.of(state, topic.configs);
  const wanted = topic.factor ?? Math.min(defaultFactorMax, machines);
  const seen = new Set<string>();
  for (const [partition, assignment] of topic.assignments.entries()) {
    if (topic.moves.get(partition)?.settled === false)
      return `partition ${partition} is being moved`;
    const voters = idsOf(assignment);
    if (seen.has(voters.join())) continue;
    seen.add(voters.join());
    const fault = layout.fault(voters) ?? evacuationFault(layout, layout.among(voters));
    if (fault !== null) return `partition ${partition}: ${fault}`;
    if (voters.length < wanted)
      return `partition ${partition} has ${voters.length} of ${wanted} replicas; machines that may hold it: ${layout.machines}`;
  }
  return rulesFault(layout, chosenFactor(topic));
}

/** These voters lie as well as they can, and would lie better if no node were drained or absent. */
function evacuationFault(layout: Layout, voters: readonly NodeState[]): string | null {
  const region = layout.fatalRegion(voters);
  if (region === null) return null;
  const among = layout.nodes.map((node): NodeState => ({
    ...node,
    absent: false,
    maintenance: "none",
  }));
  const best = layout.choose({ size: voters.length, current: [], among });
  const missed = layout.among(idsOf(best)).find(isEvacuated);
  if (missed === undefined || layout.fatalRegion(best) !== null) return null;
  return `it does not survive the loss of ${region}, which has ${countIn(voters, region)} of its ${voters.length} voters, while node ${missed.nodeId} is ${missed.absent ? "absent" : "drained"}`;
}

/** What is wrong with the nodes' --region and --machine, a sentence each. */
export function labelWarnings(state: ClusterState): readonly string[] {
  const nodes = [...state.nodes.values()];
  return [...missingRegions(nodes), ...sharedKernels(nodes)];
}

/** One sentence for each kernel that runs nodes which count as different machines. */
function sharedKernels(nodes: Iterable<NodeState>): readonly string[] {
  return [...Map.groupBy(nodes, ({ kernel }) => kernel)]
    .filter(([kernel, some]) => kernel !== null && new Set(some.map(machineOf)).size > 1)
    .map(
      ([, some]) =>
        `Nodes ${idsOf(some).join(", ")} run on one host and count as different machines: give them the same --machine`,
    );
}
