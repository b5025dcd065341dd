// rivulet cluster upgrade: how far the nodes are on their way to a new version, and what a person may decide of it.
//
// Left to others: when the level may rise (cluster/committed-level.ts), restarts (rolling-restart.ts).

import { systemWorld } from "../world.ts";
import { isObject } from "../parsed-json.ts";
import { timeText } from "./format.ts";
import { Client, type Target } from "./client.ts";
import {
  ClusterClient,
  nodeIdOf,
  type ClusterAnswer,
  type LevelRow,
  type NodeRow,
} from "./cluster-answers.ts";
import type { Invocation } from "./commands.ts";
import { WrongUsage } from "./failure.ts";
import { RollingRestart } from "./rolling-restart.ts";

const patienceMs = 15_000;

export async function clusterUpgrade(call: Invocation): Promise<number> {
  const { options, origins, terminal } = call;
  const { plan, each, finish, hold, without, json } = options;
  if ([plan, each !== null, finish, hold].filter(Boolean).length > 1)
    throw new WrongUsage("Only one of --plan, --each, --finish and --hold is wanted");
  if (without.length > 0 && !finish && each === null)
    throw new WrongUsage("--without goes with --finish or --each");
  if (each === null && (origins.has("waitSeconds") || options.allowOutage))
    throw new WrongUsage("--wait and --allow-outage go with --each");
  if (each !== null) await new RollingRestart(call).run(each, await orderAt(options));
  if (plan) {
    const order = await orderAt(options);
    const shown = json
      ? [JSON.stringify({ order: order.map(({ nodeId }) => nodeId) })]
      : planLines(order);
    await terminal.out(`${shown.join("\n")}\n`);
    return 0;
  }
  const level =
    finish || hold ? await change(options, { finish, without }) : await levelOf(options);
  await terminal.out(
    `${json ? JSON.stringify(level) : `The cluster works in level ${levelText(level)}`}\n`,
  );
  return 0;
}

async function orderAt(target: Target): Promise<readonly NodeRow[]> {
  const client = new ClusterClient(target, { world: systemWorld, patienceMs });
  return restartOrder(await client.cluster("leaders"));
}

async function levelOf(target: Target): Promise<LevelRow> {
  return (await new ClusterClient(target, { world: systemWorld, patienceMs }).cluster("local"))
    .level;
}

async function change(
  target: Target,
  { finish, without }: { readonly finish: boolean; readonly without: readonly string[] },
): Promise<LevelRow> {
  const body = finish ? { action: "finish", without: without.map(nodeIdOf) } : { action: "hold" };
  const { json } = await new Client(target).ask("/v1/cluster/level", { method: "POST", body });
  return (isObject(json) ? json : {}) as unknown as LevelRow;
}

/** "2; level 3 waits for node 1 and 4" */
export function levelText({ level, next, missing, held, risesAt }: LevelRow): string {
  const hold = "is held until: rivulet cluster upgrade --finish";
  if (next === null)
    return `${level}, the newest that any node can do${held ? `; the next ${hold}, once all can do it` : ""}`;
  if (missing.length > 0)
    return `${level}; level ${next} waits for node ${missing.join(" and ")}${held ? `, and ${hold}` : ""}`;
  if (held || risesAt === null) return `${level}; every node can do ${next}, and it ${hold}`;
  const left = Math.max(0, risesAt - systemWorld.now());
  return `${level}; every node can do ${next}, and it rises in ${timeText(left)}. Until then each can go back`;
}

/** Region by region, the controller's leader last: it hands over once, and not to a node that is next. */
function restartOrder({ nodes, controller }: ClusterAnswer): readonly NodeRow[] {
  const last = nodes.find(({ nodeId }) => nodeId === controller.leader);
  const rank = (node: NodeRow): number =>
    node === last ? 2 : last !== undefined && node.region === last.region ? 1 : 0;
  return [...nodes].sort(
    (a, b) =>
      rank(a) - rank(b) || (a.region ?? "").localeCompare(b.region ?? "") || a.nodeId - b.nodeId,
  );
}

function planLines(order: readonly NodeRow[]): readonly string[] {
  return [
    "Restart one node after the other with the new version, in this order. Go on when rivulet cluster status shows",
    "that it is up and nobody is behind, or let --each COMMAND do it:",
    ...order.map(({ nodeId, state, version, region, http }, i) => {
      const where = [http, region].filter((text) => text !== null).join(", ");
      return `  ${i + 1}. node ${nodeId}${state === "down" ? ", DOWN" : ""}, now Rivulet ${version}${where === "" ? "" : ` (${where})`}`;
    }),
  ];
}
