// rivulet cluster: what the cluster looks like, and what an operator may ask of it.

import { missingRegions } from "../cluster/regions.ts";
import { regionsOf } from "../../edge/client/region-view.ts";
import { systemWorld } from "../world.ts";
import { tableLines, timeText } from "./format.ts";
import { Client, describeProblem, urlsOf } from "./client.ts";
import {
  addingCommand,
  ClusterClient,
  internalLast,
  nextNodeAdvice,
  nodeIdOf,
  partitionName,
  type ClusterAnswer,
  type GroupRow,
  type MemberRow,
  type NodeRow,
  type PartitionRow,
} from "./cluster-answers.ts";
import { limits } from "../limits.ts";
import { isObject } from "../parsed-json.ts";
import type { Invocation } from "./commands.ts";
import { levelText } from "./cluster-upgrade.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { downText, obstacleLines, removalText } from "./maintenance.ts";
import { seenPart, tell } from "./outcome.ts";

/** The node asks leaders that may be down: it answers within seconds. */
const patienceMs = 15_000;

export async function clusterStatus({ options, terminal }: Invocation): Promise<number> {
  const client = new ClusterClient(options, { world: systemWorld, patienceMs });
  // First, since partitions that nobody has used yet are given their leaders by it.
  const partitions = await Array.fromAsync(client.allPartitions());
  const cluster = await client.cluster("leaders");
  const warnings = await client.warnings();
  const regions = regionsOf(cluster);
  const told = { ...cluster, regions, warnings, partitionList: partitions };
  // Where nothing is hidden, the two differ only by a topic that was made meanwhile.
  const isPart = cluster.partitions > partitions.length && (await seenPart(options)) !== "";
  const total = isPart ? cluster.partitions : partitions.length;
  const lines = describe({ ...cluster, partitions: total }, partitions, warnings);
  await terminal.out(`${options.json ? JSON.stringify(told) : lines.join("\n")}\n`);
  const leaderless = partitions.some(({ leader }) => leader === null);
  return cluster.controller.leader === null || leaderless ? 1 : 0;
}

function describe(
  cluster: ClusterAnswer,
  partitions: readonly PartitionRow[],
  warnings: readonly string[],
): readonly string[] {
  const { clusterId, nodeId, nodes, controller } = cluster;
  return [
    `Cluster ${clusterId}, as node ${nodeId} sees it`,
    "",
    ...regionLines(cluster),
    ...nodeTable(nodes),
    ...nodes.flatMap(clockText),
    ...nodes.flatMap(maintenanceText),
    ...nodes.flatMap(deletionsText),
    ...missingRegions(nodes),
    ...warnings.map((warning) => `WARNING: ${warning}`),
    "",
    ...levelLines(cluster),
    `controller  ${groupText(controller)}`,
    `partitions  ${partitionsText(partitions, cluster)}`,
    ...partitions
      .filter((one) => one.leader === null || one.members.some(isBehind) || isCopying(one))
      .sort(internalLast)
      .slice(0, 20)
      .map((one) => `  ${partitionName(one)}: ${groupText(one)}${factorText(one)}`),
  ];
}

/** A learner is never counted as in sync. */
const isBehind = ({ voter, inSync }: MemberRow): boolean => voter && !inSync;

/** A node that is to vote does not yet, or is not even chosen. Only a leader tells the members. */
function isCopying(row: PartitionRow): boolean {
  const { assigned, members } = row;
  const votes = (node: number) => members.some(({ nodeId, voter }) => voter && nodeId === node);
  return isBelowFactor(row) || (members.length > 0 && !assigned.every(votes));
}

const isBelowFactor = ({ assigned, replicationFactor = 0 }: PartitionRow): boolean =>
  assigned.length < replicationFactor;

const factorText = (row: PartitionRow): string =>
  isBelowFactor(row) ? `; ${row.replicationFactor} replicas are wanted` : "";

function regionLines(cluster: ClusterAnswer): readonly string[] {
  const regions = regionsOf(cluster);
  if (regions.length === 0) return [];
  const rows = regions.map(({ name, state, up, nodeIds, leads, isOwn, tripMs }) => [
    name,
    state === "up" ? state : state.toUpperCase(),
    `${up} of ${nodeIds.length}`,
    String(leads),
    isOwn ? "here" : tripMs === null ? "-" : `${tripMs} ms`,
  ]);
  const warning = regions.some(({ state }) => state === "cut off")
    ? ["This node hears no other region. Those may be working: ask a node there before you act."]
    : [];
  return [
    ...tableLines([["region", "state", "nodes up", "leads", "trip"], ...rows]),
    ...warning,
    "",
  ];
}

/** Silent where nothing is to be told: every node writes what it can. */
function levelLines({ level, nodes }: ClusterAnswer): readonly string[] {
  const behind = nodes.filter(({ levels }) => levels[1] < level.level);
  return [
    ...(level.next === null ? [] : [`level       ${levelText(level)}`]),
    ...behind.map(
      ({ nodeId, version }) =>
        `  node ${nodeId} runs Rivulet ${version}, which is too old: ${level.version} or newer is wanted`,
    ),
  ];
}

function nodeTable(nodes: readonly NodeRow[]): readonly string[] {
  const head = ["node", "state", "leads", "replicas", "http", "peer", "version", "region"];
  const rows = nodes.map(({ nodeId, state, leads, replicas, http, peer, version, region }) => [
    ...[nodeId, state, leads, replicas].map(String),
    ...[http, peer, version, region].map((cell) => cell ?? "-"),
  ]);
  return tableLines([head, ...rows]);
}

function maintenanceText({
  nodeId,
  maintenance = "none",
  absent = false,
  removing = false,
}: NodeRow): readonly string[] {
  if (removing) return [removalText(nodeId)];
  const how = maintenance === "restart" ? "drained for a restart" : "drained";
  if (maintenance !== "none")
    return [`Node ${nodeId} is ${how}, until: rivulet cluster undrain ${nodeId}`];
  return absent
    ? [`Node ${nodeId} has been silent for long: other machines take its replicas where they can`]
    : [];
}

/** Nothing for a node that no deletion waits for. */
function deletionsText({ nodeId, unconfirmedDeletions: count = 0 }: NodeRow): readonly string[] {
  if (count === 0) return [];
  const [topics, names] =
    count === 1 ? ["1 topic", "its name"] : [`${count} topics`, "their names"];
  return [
    `Node ${nodeId} has not confirmed the deletion of ${topics}: ${names} cannot be used yet, nor the node be removed. Bring it back;`,
    `  if it is lost, stop it and give it up, with all that it alone has: rivulet cluster remove ${nodeId} --force`,
  ];
}

/** Nothing for a clock that is right, or of which nothing is known. */
function clockText({ nodeId, clockAheadMs }: NodeRow): readonly string[] {
  const ms = clockAheadMs ?? 0;
  if (Math.abs(ms) <= limits.clockMsMax) return [];
  const where = ms > 0 ? "ahead" : "behind";
  return [`CLOCK: node ${nodeId} is ${timeText(Math.abs(ms))} ${where}; nothing expires by it`];
}

/** "led by node 2 in term 4; members 1 (20 entries behind for 3.20 s), 2, 3 (learner)" */
function groupText({ leader, term, members }: GroupRow): string {
  const led = leader === null ? "NO LEADER" : `led by node ${leader} in term ${term}`;
  if (members.length === 0) return led;
  const shown = members.map(({ nodeId, voter, inSync, lagEntries, lagMs }) => {
    const notes = [
      ...(voter ? [] : ["learner"]),
      ...(voter && !inSync ? [`${lagEntries} entries behind for ${timeText(lagMs)}`] : []),
    ];
    return notes.length === 0 ? String(nodeId) : `${nodeId} (${notes.join(", ")})`;
  });
  return `${led}; members ${shown.join(", ")}`;
}

function partitionsText(
  items: readonly PartitionRow[],
  { nodes, partitions }: ClusterAnswer,
): string {
  const hidden = partitions > items.length ? `${partitions}, of which you may describe ` : "";
  if (hidden !== "" && items.length === 0) return `${hidden}none`;
  const down = new Set(nodes.flatMap(({ nodeId, state }) => (state === "down" ? nodeId : [])));
  const count = (what: string, is: (row: PartitionRow) => boolean): readonly string[] => {
    const { length } = items.filter(is);
    return length > 0 ? [`${length} ${what}`] : [];
  };
  const faults = [
    ...count("without a leader", ({ leader }) => leader === null),
    // Where nothing is written, a replica that is dead is never behind.
    ...count("with a replica on a node that is down", (row) =>
      row.assigned.some((id) => down.has(id)),
    ),
    ...count("with a replica that is behind", ({ members }) => members.some(isBehind)),
    ...count("with a replica that is still to be copied", isCopying),
  ];
  return `${hidden}${items.length}${faults.length === 0 ? ", all led" : `; ${faults.join(", ")}`}`;
}

/** Prints the command line that starts the next node. */
export async function clusterAdd({ options, terminal }: Invocation): Promise<number> {
  const client = new ClusterClient(options, { world: systemWorld, patienceMs });
  const cluster = await client.cluster("local");
  const { nodes, nodeId } = cluster;
  const peer = nodes.find((node) => node.nodeId === nodeId)?.peer ?? null;
  if (peer === null)
    throw new Failure(
      `Node ${nodeId} runs alone. Start it with a peer port first, on the same folder:\n` +
        "  rivulet start --peer 127.0.0.1:7490    (the same --data and --http as now)",
    );
  const [asked] = urlsOf(options.url);
  if (asked.startsWith("https:"))
    throw new Failure(
      "With --secure a node joins by invitation: rivulet cluster invite\n" +
        `Otherwise start it with the --auth, --kafka, TLS and secret options of the others, and --join ${asked}`,
    );
  const region = nodes.find((node) => node.nodeId === nodeId)?.region ?? null;
  const command = startCommand(nodes, asked) + (region === null ? "" : ` --region ${region}`);
  if (options.json) await terminal.out(`${JSON.stringify({ command })}\n`);
  else {
    terminal.say("Start the new node with this, on its machine; it joins by itself:");
    await terminal.out(`${command}\n`);
    if (region !== null) terminal.say(`Change --region unless it stands beside node ${nodeId}.`);
    terminal.say(nextNodeAdvice);
  }
  return 0;
}

function startCommand(nodes: readonly NodeRow[], asked: string): string {
  const doors = nodes.flatMap(({ http }) => (http === null ? [] : [new URL(http)]));
  const up = nodes.find(({ state, http }) => state === "up" && http !== null)?.http ?? null;
  const join = up === null ? asked : new URL(up).origin;
  const here = doors.every(({ hostname }) => /^(127\.|localhost$|\[::1\]$)/.test(hostname));
  const data = `--data ./rivulet-data-${Math.max(...nodes.map(({ nodeId }) => nodeId)) + 1}`;
  if (!here)
    return `rivulet start --data ./rivulet-data --http HOST:7480 --insecure --peer HOST:7490 --cluster-secret-file FILE --join ${join}`;
  const http = nextPort(doors.map(({ port }) => Number(port)));
  const peer = nextPort(nodes.flatMap((node) => node.peer?.split(":").slice(-1).map(Number) ?? []));
  return `rivulet start ${data} --http 127.0.0.1:${http} --peer 127.0.0.1:${peer} --join ${join}`;
}

/** One above the highest; 0 (any free port) when there is none above. */
function nextPort(ports: readonly number[]): number {
  const next = Math.max(...ports) + 1;
  return next > 0 && next <= 65_535 ? next : 0;
}

export async function clusterRemove(call: Invocation): Promise<number> {
  const { options, positionals, terminal } = call;
  const node = nodeIdOf(positionals[0]);
  const asker = new ClusterClient(options, { world: systemWorld, patienceMs });
  const { nodes } = await asker.cluster("local");
  const isUp = nodes.find(({ nodeId }) => nodeId === node)?.state === "up";
  if (isUp && !options.yes && !options.force)
    throw new Failure(
      `Node ${node} is up. Removed, it can never come back with the data that it has now.\n` +
        `If that is meant: rivulet cluster remove ${node} --yes`,
    );
  await removeAndWait(call, node, asker);
  if (options.json) await terminal.out(`${JSON.stringify({ removed: node })}\n`);
  else {
    const kept = options.force
      ? " Keep its folder, if there is one: it may have records that no other node has."
      : "";
    terminal.say(`Removed node ${node}.${kept} To add another one: ${addingCommand(options.url)}`);
  }
  return 0;
}

const drainPauseMs = 1_000;
/** In a row. The node that is asked may have been removed too, and then never hears of the end. */
const refusalsMax = 12;

/** Asks again and again: each answer comes when the node is removed, or after some seconds. */
async function removeAndWait(
  { options, terminal }: Invocation,
  node: number,
  asker: ClusterClient,
) {
  const client = new Client(options);
  const path = `/v1/cluster/nodes/${node}${options.force ? "?force=true" : ""}`;
  let { json } = await client.ask(path, { method: "DELETE" });
  while (isObject(json) && json.state === "draining") {
    terminal.say(await obstacleText(node, asker));
    json = await askAgain();
  }

  /** Once begun it goes on, also while the controller changes hands. */
  async function askAgain(): Promise<unknown> {
    const accept = [503, 504];
    for (let refusals = 1; ; refusals++) {
      await terminal.pause(drainPauseMs);
      const answer = await client.ask(path, { method: "DELETE", accept });
      if (!accept.includes(answer.status)) return answer.json;
      if (refusals > refusalsMax)
        throw new Failure(
          `Cannot follow the removal of node ${node}, which has begun. Repeat this at another node: --url URL`,
        );
      terminal.say(`Waiting: ${describeProblem(answer.status, answer.json, options.url)}`);
    }
  }
}

/** What the removal of that node waits for. */
async function obstacleText(node: number, client: ClusterClient): Promise<string> {
  // It may be removed by now, and be the one that is asked; or the controller be changing hands.
  const cluster = await client.cluster("local").catch(() => null);
  const row = cluster?.nodes.find(({ nodeId }) => nodeId === node);
  const status = await client.maintenance(node).catch(() => ({}));
  const staying = obstacleLines(status, "stays");
  const needing = row?.state === "down" ? obstacleLines(status, "needed") : [];
  const lines = row === undefined ? [] : [...deletionsText(row)];
  if (staying.length > 0) lines.push(`These replicas cannot leave node ${node} yet:`, ...staying);
  if (needing.length > 0)
    lines.push(
      `These partitions need node ${node}, which is down:`,
      ...needing,
      "Those without a majority cannot move: bring their nodes back.",
      `Only if that majority is lost for good: rivulet cluster remove ${node} --force, then rivulet cluster recover`,
    );
  const left = "replicas" in status ? `, ${status.replicas} left` : "";
  const down = downText(cluster, [node]);
  return lines.join("\n") || `The replicas of node ${node} are being moved${left} ...${down}`;
}

export async function clusterTransfer({
  options,
  positionals,
  terminal,
}: Invocation): Promise<number> {
  const to = nodeIdOf(positionals[0]);
  const { ofTopic: topic, partition, controller } = options;
  if (controller ? topic !== null || partition !== null : topic === null || partition === null)
    throw new WrongUsage("What is to be led? Either --controller, or --topic TOPIC --partition N");
  const body = controller ? { controller, to } : { topic, partition, to };
  await new Client(options).ask("/v1/cluster/transfer", { method: "POST", body });
  const what = controller ? "the controller" : `${topic}-${partition}`;
  return await tell({ options, terminal }, { leader: to }, `Node ${to} leads ${what}`);
}
