// rivulet bundle: one JSON document with all that a bug report needs.
//
// Promise: it is made only of answers that hold no secret and no record, and every text in it is searched for credentials once
// more. What a node does not tell is noted, and stops nothing.

import { withoutSecrets } from "../monitoring/diagnostics.ts";
import { version } from "../version.ts";
import { systemWorld } from "../world.ts";
import type { Target } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { textOf } from "./credential.ts";
import { examine } from "./doctor.ts";
import { askAt, askCluster, targetOf } from "./node-visits.ts";

const ofCluster = { alerts: "/v1/alerts", partitions: "/v1/cluster/partitions?limit=1000" };
const ofNode = {
  ready: "/readyz",
  cluster: "/v1/cluster",
  diagnostics: "/v1/diagnostics",
  metrics: "/metrics",
};

export async function bundle({ options, terminal }: Invocation): Promise<number> {
  const cluster = await askCluster(options);
  const visits = cluster.nodes.map(async (node) => {
    return { nodeId: node.nodeId, ...(await gather(targetOf(options, cluster, node), ofNode)) };
  });
  const [doctor, shared, ...nodes] = await Promise.all([
    examine(options, cluster),
    gather(options, ofCluster),
    ...visits,
  ]);
  const made = { at: new Date(systemWorld.now()).toISOString(), version, doctor, ...shared, nodes };
  const secrets = [textOf(options.token)];
  const cleaned = (_: string, value: unknown): unknown =>
    typeof value === "string" ? withoutSecrets(value, secrets) : value;
  await terminal.out(`${JSON.stringify(made, cleaned, 2)}\n`);
  return 0;
}

async function gather(
  target: Target | null,
  paths: Readonly<Record<string, string>>,
): Promise<object> {
  const answers = Object.entries(paths).map(async ([name, path]) => {
    const told = await askAt(target, path);
    if (!told.ok) return [name, { notTold: told.why }] as const;
    const samples = () => told.text.split("\n").filter((line) => /^\w/.test(line));
    return [name, path === "/metrics" ? samples() : (JSON.parse(told.text) as unknown)] as const;
  });
  return Object.fromEntries(await Promise.all(answers));
}
