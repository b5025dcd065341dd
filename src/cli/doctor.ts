// rivulet doctor: every node checked from where the operator stands, one line a check.
//
// Promise: nothing is changed; it works without a majority. Left to others: what metrics say (monitoring/checks.ts).

import { connect } from "node:net";
import { parseAddress } from "../address.ts";
import { checkMetrics, type CheckResult } from "../monitoring/checks.ts";
import { readPage } from "../monitoring/samples.ts";
import { plural } from "../plural.ts";
import type { AlertsAnswer } from "./alerts.ts";
import type { Target } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { escapeCell, tableLines } from "./format.ts";
import {
  askAt,
  askCluster,
  targetOf,
  type Told,
  type VisitedCluster,
  type VisitedNode,
} from "./node-visits.ts";

/** `node` null: of the cluster as a whole. */
export type Examined = CheckResult & { readonly node: number | null };

const connectMs = 3_000;

export async function doctor({ options, terminal }: Invocation): Promise<number> {
  const results = await examine(options, await askCluster(options));
  await terminal.out(`${options.json ? JSON.stringify({ items: results }) : forPerson(results)}\n`);
  return Number(results.some(({ verdict }) => verdict === "fail"));
}

export async function examine(
  target: Target,
  cluster: VisitedCluster,
): Promise<readonly Examined[]> {
  const ofNodes = cluster.nodes.map(async (node) => {
    const results = await Promise.all([
      checkNode(targetOf(target, cluster, node), node),
      checkPorts(node),
    ]);
    // Of a node that does not run, closed ports say nothing about a firewall.
    const isGone = node.state === "down" && results.flat().every(({ verdict }) => verdict !== "ok");
    return (isGone ? results[0] : results.flat()).map((result) => ({
      node: node.nodeId,
      ...result,
    }));
  });
  const ofCluster = [...checkMembers(cluster.nodes), ...(await checkAlerts(target))];
  const all = (await Promise.all(ofNodes)).flat();
  return [...ofCluster.map((result) => ({ node: null, ...result })), ...all];
}

/** `trouble` null: it is well. */
function resultOf(
  { check, found }: Pick<CheckResult, "check" | "found">,
  trouble: readonly [verdict: "warn" | "fail", advice: string] | null,
): CheckResult {
  if (trouble === null) return { check, verdict: "ok", found };
  return { check, verdict: trouble[0], found, advice: trouble[1] };
}

function checkMembers(nodes: readonly VisitedNode[]): readonly CheckResult[] {
  const down = nodes.filter(({ state }) => state === "down").map(({ nodeId }) => nodeId);
  const versions = [...new Set(nodes.map(({ version }) => version))];
  const away = down.length === 0 ? "none down" : `down: ${down.join(", ")}`;
  const pair = nodes.length === 2 ? (["warn", "Two cannot lose one: add a third"] as const) : null;
  return [
    resultOf(
      { check: "nodes", found: `${nodes.length}, ${away}` },
      down.length > 0 ? ["fail", "See NodeDown at /docs/alerts"] : pair,
    ),
    resultOf(
      { check: "versions", found: versions.join(", ") },
      versions.length > 1 ? ["warn", "Finish the upgrade: rivulet cluster upgrade --plan"] : null,
    ),
    ...checkMachines(nodes),
    ...checkLoopback(nodes),
  ];
}

/** Machines are told apart by the hosts of the peer ports, so one with two names counts twice. */
function checkMachines(nodes: readonly VisitedNode[]): readonly CheckResult[] {
  const peers = nodes.flatMap(({ peer }) => (isPort(peer) && parseAddress(peer)) || []);
  if (peers.length < 2) return [];
  const machines = Map.groupBy(peers, ({ host, loopback }) => (loopback ? "localhost" : host));
  const most = Math.max(...Array.from(machines.values(), ({ length }) => length));
  const found = `${machines.size}, with up to ${plural(most, "node")} at one address`;
  const advice =
    "Nodes that share a machine fail together, and may be a partition's majority: give each its own";
  return [resultOf({ check: "machines", found }, most > 1 ? ["warn", advice] : null)];
}

/** The nodes of the demo and of tests share a process, and have none. */
const isPort = (peer: string | null): peer is string => peer?.startsWith("memory:") === false;

/** Trying such a port tells nothing: on a member's machine, that member answers. */
function checkLoopback(nodes: readonly VisitedNode[]): readonly CheckResult[] {
  const brokers = nodes.filter(({ kafka }) => kafka !== null);
  const local = brokers.filter(({ kafka }) => parseAddress(kafka ?? "")?.loopback === true);
  if (local.length === 0 || local.length === brokers.length) return [];
  const found = `on loopback at node ${local.map(({ nodeId }) => nodeId).join(", ")}`;
  const advice =
    "Clients on other machines cannot reach what it leads: give it --kafka 0.0.0.0:9092";
  return [resultOf({ check: "Kafka ports", found }, ["warn", advice])];
}

async function checkAlerts(target: Target): Promise<readonly CheckResult[]> {
  const told = await askAt(target, "/v1/alerts");
  if (!told.ok) return [untold("alerts", told)];
  const { items, webhook } = JSON.parse(told.text) as AlertsAnswer;
  const names = [
    ...new Set(items.map(({ name, state }) => (state === "firing" ? name : `${name} (pending)`))),
  ];
  const pages = items.some(({ severity, state }) => severity === "page" && state === "firing");
  const found = names.join(", ") || (webhook ? "none" : "none; this node has no --alert-webhook");
  const advice = "rivulet alerts says what to do";
  // A node that has just joined is pending for a moment, and so is a disk after any large write.
  const fires = items.some(({ state }) => state === "firing");
  const trouble = fires ? ([pages ? "fail" : "warn", advice] as const) : null;
  return [resultOf({ check: "alerts", found }, trouble)];
}

async function checkNode(
  target: Target | null,
  { state }: VisitedNode,
): Promise<readonly CheckResult[]> {
  const [ready, page] = await Promise.all([askAt(target, "/readyz"), askAt(target, "/metrics")]);
  if (!ready.ok) {
    const first =
      state === "down"
        ? "Start it. If it runs,"
        : "The cluster hears it. Behind a proxy, run the doctor inside the nodes' network; else";
    const advice = `${first} look at its firewall and its --advertise-http, which with TLS needs a name in its certificate`;
    return [resultOf({ check: "ready", found: ready.why.split("\n")[0] }, ["fail", advice])];
  }
  const measured = page.ok ? checkMetrics(readPage(page.text)) : [untold("metrics", page)];
  return [...checkReady(ready.text, target), ...measured];
}

function untold(check: string, { why, status }: Told & { readonly ok: false }): CheckResult {
  const advice =
    status === 401 || status === 403
      ? "Use an API key that may describe the cluster: local.key opens only its own node"
      : "This was not checked: run the doctor again";
  return resultOf({ check, found: why.split("\n")[0] }, ["warn", advice]);
}

function checkReady(answer: string, target: Target | null): readonly CheckResult[] {
  const { reason, warnings } = JSON.parse(answer) as {
    readonly reason: string | null;
    readonly warnings: unknown;
  };
  return [
    resultOf(
      { check: "ready", found: reason ?? `at ${target?.url}` },
      reason === null ? null : ["fail", "See NodeNotReady at /docs/alerts"],
    ),
    ...(Array.isArray(warnings) ? warnings : []).map((one): CheckResult => ({
      check: "status",
      verdict: "warn",
      found: String(one),
    })),
  ];
}

function checkPorts({ kafka, peer }: VisitedNode): Promise<readonly CheckResult[]> {
  const ports = [
    [
      "Kafka port",
      kafka,
      "A node that a bad disk keeps behind closes this port itself. If it is ready, see its firewall and --kafka-advertise",
    ],
    [
      "peer port",
      isPort(peer) ? peer : null,
      "Fine if this machine is outside the nodes' network; else see its firewall",
    ],
  ] as const;
  const tried = ports.flatMap(([check, address, advice]) =>
    address === null
      ? []
      : refusalAt(address).then((why) =>
          why === null
            ? resultOf({ check, found: address }, null)
            : resultOf({ check, found: `${address}: ${why}` }, ["warn", advice]),
        ),
  );
  return Promise.all(tried);
}

/** null: a connection is taken. */
function refusalAt(text: string): Promise<string | null> {
  const address = parseAddress(text);
  if (address === null) return Promise.resolve("no address");
  return new Promise((resolve) => {
    const socket = connect({ host: address.host, port: address.port, timeout: connectMs });
    const end = (why: string | null): void => {
      socket.destroy();
      resolve(why);
    };
    socket.on("connect", () => end(null));
    socket.on("timeout", () => end("no answer"));
    socket.on("error", (fault: NodeJS.ErrnoException) => end(fault.code ?? fault.message));
  });
}

function forPerson(results: readonly Examined[]): string {
  const rows = results.flatMap(({ node, check, verdict, found, advice }) => [
    [
      verdict === "ok" ? "ok" : verdict.toUpperCase(),
      node ? `node ${node}` : "cluster",
      check,
      escapeCell(found),
    ],
    ...(advice === undefined ? [] : [["", "", "", `-> ${advice}`]]),
  ]);
  const count = (wanted: string) => results.filter(({ verdict }) => verdict === wanted).length;
  const sum = `${plural(count("fail"), "failure")}, ${plural(count("warn"), "warning")}`;
  return [...tableLines(rows), "", sum].join("\n");
}
