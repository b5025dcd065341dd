// rivulet status: what a node says of itself; --watch is another command behind the same word (watch.ts).

import { readPage } from "../monitoring/samples.ts";
import { isObject } from "../parsed-json.ts";
import { byteText } from "./format.ts";
import { Client } from "./client.ts";
import type { Invocation } from "./commands.ts";

/** Numbers of /metrics that tell a person something, and what to call them; by their names in --json. */
const shown = {
  topics: ["rivulet_topics", "topics", String],
  partitions: ["rivulet_partitions", "partitions", String],
  journalDamage: ["rivulet_replicas_with_damage", "known damage", String],
  journalUsedBytes: ["rivulet_journal_used_bytes", "on disk", byteText],
  diskFreeBytes: ["rivulet_disk_free_bytes", "disk free", byteText],
} as const;

export async function status(call: Invocation): Promise<number> {
  const { options, terminal } = call;
  if (options.watch) return await (await import("./watch.ts")).watch(call);
  const client = new Client(options);
  // First: a removed node refuses only this, and is passed over from then on.
  const cluster = await clusterOf(client);
  const { json, headers } = await client.ask("/readyz", { accept: [503] });
  const { url } = client;
  const answer = isObject(json) ? json : {};
  const samples = readPage(await (await client.send("/metrics")).text());
  const metrics = new Map(samples.map(({ name, value }) => [name, value]));
  const told = {
    url,
    ready: answer.ready === true,
    reason: typeof answer.reason === "string" ? answer.reason : null,
    warnings: Array.isArray(answer.warnings) ? answer.warnings.map(String) : [],
    version: headers.get("rivulet-version"),
    node: headers.get("rivulet-node"),
    term: headers.get("rivulet-term"),
    cluster,
    ...Object.fromEntries(
      Object.entries(shown).map(([name, [metric]]) => [name, metrics.get(metric) ?? null]),
    ),
  };
  if (options.json) await terminal.out(`${JSON.stringify(told)}\n`);
  else await terminal.out(`${forPerson(told, metrics)}\n`);
  return told.ready ? 0 : 1;
}

function forPerson(
  told: {
    readonly url: string;
    readonly ready: boolean;
    readonly reason: string | null;
    readonly warnings: readonly string[];
    readonly version: string | null;
    readonly node: string | null;
    readonly cluster: Neighbours | null;
  },
  metrics: ReadonlyMap<string, number>,
): string {
  const state = told.ready ? "is ready" : `is not ready: ${told.reason ?? "it does not say why"}`;
  const rows = Object.values(shown).flatMap(([metric, label, text]) => {
    const value = metrics.get(metric);
    return value === undefined ? [] : [`  ${label.padEnd(14)} ${text(value)}`];
  });
  return [
    `Node ${told.node ?? "?"} at ${told.url} ${state}`,
    `  version        ${told.version ?? "?"}`,
    ...(told.cluster === null ? [] : [`  cluster        ${clusterText(told.cluster)}`]),
    ...rows,
    ...told.warnings.map((warning) => `  WARNING        ${warning}`),
  ].join("\n");
}

/** The cluster as the node sees it by itself. */
interface Neighbours {
  readonly clusterId: unknown;
  readonly nodes: number;
  /** Node ids that it does not reach. */
  readonly down: readonly number[];
}

/** null: a node of an older version. */
async function clusterOf(client: Client): Promise<Neighbours | null> {
  const headers = { "rivulet-consistency": "local" };
  const { json } = await client.ask("/v1/cluster", { headers, accept: [404, 503] });
  if (!isObject(json) || !Array.isArray(json.nodes)) return null;
  const nodes = json.nodes.filter(isObject);
  const down = nodes.filter(({ state }) => state === "down").map(({ nodeId }) => Number(nodeId));
  return { clusterId: json.clusterId, nodes: nodes.length, down };
}

function clusterText({ nodes, down }: Neighbours): string {
  if (nodes === 1) return "alone";
  const away = down.length === 0 ? "all are up" : `DOWN: node ${down.join(", node ")}`;
  return `${nodes} nodes, ${away}`;
}
