// rivulet cluster drain, undrain and rebalance.

import type { MaintenanceStatus, Obstacle } from "../cluster/membership.ts";
import type { Maintenance } from "../cluster/commands.ts";
import type { RebalancePlan } from "../cluster/rebalancer.ts";
import { regionOf } from "../cluster/regions.ts";
import { isObject } from "../parsed-json.ts";
import { systemWorld } from "../world.ts";
import { Client, type Ask } from "./client.ts";
import { ClusterClient, nodeIdOf, partitionName, type ClusterAnswer } from "./cluster-answers.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { byteText, tableLines, timeText } from "./format.ts";
import { seenPart } from "./outcome.ts";

const lookMs = 1_000;
const patienceMs = 8_000;
const triesMax = 5;
/** Of topics, and of one topic's partitions. */
const shownMax = 12;

export async function clusterDrain(call: Invocation): Promise<number> {
  const { options, positionals, terminal } = call;
  const [name] = positionals;
  const nodeIds = await nodesNamed(new Client(options), name);
  let nodes = await askNodes(call, nodeIds, options.forRestart ? "restart" : "drain");
  const asker = new ClusterClient(options, { world: systemWorld, patienceMs: lookMs });
  for (let before = -1, told = ""; ; nodes = await askNodes(call, nodeIds)) {
    const pending = pendingOf(nodes);
    // It gives up only at a second look: a node that has just started counts as silent for a moment.
    if (pending === 0 && (before === 0 || nodes.flatMap(faultsOf).length === 0)) break;
    const down = downText(await asker.cluster("local").catch(() => null), nodeIds);
    const text = `Leaderships and replicas to move: ${pending} ...${down}`;
    if (pending > 0 && text !== told) terminal.say(text);
    [before, told] = [pending, text];
    await terminal.pause(lookMs);
  }
  const faults = nodes.flatMap(faultsOf);
  if (options.json) await terminal.out(`${JSON.stringify({ nodes })}\n`);
  else
    terminal.say(
      `${faults.join("\n") || `Drained node ${nodeIds.join(", ")}.`}\nThe way back: rivulet cluster undrain ${name}`,
    );
  return faults.length === 0 ? 0 : 1;
}

export async function clusterUndrain(call: Invocation): Promise<number> {
  const { options, positionals, terminal } = call;
  const [name] = positionals;
  const client = new Client(options);
  const nodes = await askNodes(call, await nodesNamed(client, name), "none");
  const cluster = (await client.ask("/v1/cluster")).json as ClusterAnswer;
  const leaves = ({ nodeId }: MaintenanceStatus): boolean =>
    cluster.nodes.some((row) => row.nodeId === nodeId && row.removing === true);
  if (options.json) await terminal.out(`${JSON.stringify({ nodes })}\n`);
  for (const node of nodes)
    if (leaves(node)) terminal.say(removalText(node.nodeId));
    else if (!options.json) terminal.say(`Node ${node.nodeId} is in service`);
  return nodes.some(leaves) ? 1 : 0;
}

export const removalText = (nodeId: number): string =>
  `Node ${nodeId} is being removed, which cannot be taken back. To see what that waits for: rivulet cluster remove ${nodeId} --yes`;

export async function clusterRebalance({ options, terminal }: Invocation): Promise<number> {
  const { pause, resume } = options;
  if (pause && resume) throw new WrongUsage("Either --pause or --resume");
  const asker = new ClusterClient(options, { world: systemWorld, patienceMs });
  const { nodes } = await asker.cluster("local");
  const { json } = await new Client(options).ask(
    "/v1/cluster/rebalance",
    pause || resume ? { method: "PATCH", body: { paused: pause } } : {},
  );
  const plan = json as RebalancePlan;
  const lines = [
    ...nodeLines(plan),
    "",
    ...(options.plan ? plan.moves.map(moveLine) : []),
    ...summaryLines(plan, await seenPart(options, " in the topics")),
  ];
  await terminal.out(`${options.json ? JSON.stringify(plan) : lines.join("\n")}\n`);
  for (const { nodeId } of nodes)
    if (!plan.nodes.some((one) => one.nodeId === nodeId))
      terminal.say(`Node ${nodeId} did not answer: its disk and load are left out of the plan`);
  return 0;
}

async function nodesNamed(client: Client, name: string): Promise<readonly number[]> {
  if (/^\d+$/.test(name)) return [nodeIdOf(name)];
  const { nodes } = (await client.ask("/v1/cluster")).json as ClusterAnswer;
  const named = nodes.filter(({ region }) => region === name || regionOf(region) === name);
  if (named.length === 0)
    throw new Failure(`No node has the id or the region "${name}": see rivulet cluster status`);
  return named.map(({ nodeId }) => nodeId);
}

/** Sets the mode, if one is given. A drain hands the controller over too, so a refusal that passes is no end.
 *  A change in doubt is looked for, not sent again: it could undo a later one. */
function askNodes(
  { options, terminal }: Invocation,
  nodeIds: readonly number[],
  mode?: Maintenance,
): Promise<readonly MaintenanceStatus[]> {
  const client = new Client(options);
  const ask = async (nodeId: number): Promise<MaintenanceStatus> => {
    const path = `/v1/cluster/nodes/${nodeId}/maintenance`;
    for (let tries = 1, isInDoubt = false; ; tries += 1) {
      const accept = tries < triesMax ? [503, 504] : [];
      const change: Ask = mode && !isInDoubt ? { method: "PUT", body: { mode } } : {};
      const { status, json } = await client.ask(path, { ...change, accept });
      const node = json as MaintenanceStatus;
      if (status === 200 && isInDoubt && node.mode !== mode)
        throw new Failure(`The change of node ${nodeId} was lost or undone: run the command again`);
      if (status === 200) return node;
      isInDoubt ||= mode !== undefined && !(isObject(json) && json.sideEffects === "none");
      await terminal.pause(lookMs);
    }
  };
  return Promise.all(nodeIds.map(ask));
}

/** Other nodes that are down: until one is absent, no obstacle names it. */
export const downText = (cluster: ClusterAnswer | null, except: readonly number[]): string =>
  (cluster?.nodes ?? [])
    .filter(({ nodeId, state, absent }) => state === "down" && !absent && !except.includes(nodeId))
    .map(({ nodeId }) => ` Node ${nodeId} is down: a move may wait for it`)
    .join(".");

const pendingOf = (nodes: readonly MaintenanceStatus[]): number =>
  nodes.reduce((sum, { pending }) => sum + pending, 0);

function faultsOf(status: MaintenanceStatus): readonly string[] {
  const { nodeId, mode, replicas, neededBy } = status;
  if (mode === "none") return [`Node ${nodeId} was put back into service meanwhile.`];
  return [
    ...(mode === "drain" && replicas > 0
      ? [
          `Replicas that stay on node ${nodeId} until another machine can take them: ${replicas}.`,
          ...obstacleLines(status, "stays"),
          "The drain goes on by itself as soon as it can; the same command waits for it again.",
        ]
      : []),
    ...(neededBy > 0
      ? [
          `Partitions, the metadata included, that fall below min.insync.replicas or have no majority without node ${nodeId}: ${neededBy}.`,
          ...obstacleLines(status, "needed"),
        ]
      : []),
  ];
}

/** A node of version 0.1 tells none. `rest`: what shows those that are left out. */
export function obstacleLines(
  { obstacles = [] }: Partial<MaintenanceStatus>,
  kind: Obstacle["kind"],
  rest = "--json",
): readonly string[] {
  const all = obstacles.filter((one) => one.kind === kind);
  const lines = all.slice(0, shownMax).map(({ topic, partitions, detail }) => {
    const numbers =
      partitions.length > shownMax
        ? `${partitions.length} partitions`
        : `partition ${partitions.join(", ")}`;
    return `  ${topic === null ? "the metadata" : `${topic} (${numbers})`}: ${detail}`;
  });
  return all.length > shownMax ? [...lines, `  and ${all.length - shownMax} more: ${rest}`] : lines;
}

function nodeLines({ nodes }: RebalancePlan): readonly string[] {
  const rows = nodes.map(({ nodeId, bytes, capacityBytes, load, cpuPercent }) => [
    String(nodeId),
    byteText(bytes),
    `${Math.round((100 * bytes) / capacityBytes)}%`,
    `${byteText(load)}/s`,
    cpuPercent === undefined ? "-" : `${cpuPercent}%`,
  ]);
  return tableLines([["node", "holds", "disk", "load", "cpu"], ...rows]);
}

function moveLine(move: RebalancePlan["moves"][number]): string {
  return `${partitionName(move)}: ${move.kind} from node ${move.from} to ${move.to}, ${byteText(move.bytes)}`;
}

function summaryLines(
  { paused, moving, moves, bytes, seconds }: RebalancePlan,
  scope: string,
): readonly string[] {
  return [
    moves.length === 0
      ? `No move is planned${scope}.`
      : `Moves planned: ${moves.length}, with ${byteText(bytes)} to copy in ${timeText(1_000 * seconds)} or more.`,
    ...(moving > 0 ? [`Partitions that are moving now: ${moving}.`] : []),
    ...(paused ? ["Paused: rivulet cluster rebalance --resume"] : []),
  ];
}
