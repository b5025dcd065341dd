// rivulet cluster upgrade --each COMMAND: the operator's own command, node by node.
//
//   nobody is behind --> the node hands its leaderships over, still nobody is behind --> COMMAND --> it is back, nobody is behind --> in service
//
// Promise: one node at a time, and none while another is down or behind; it stops at the first that does not come back. It
// asks only --url, so a credential goes to no address that a node has named. It may be run again after any end.

import type { Maintenance } from "../cluster/commands.ts";
import { plural } from "../plural.ts";
import { systemWorld } from "../world.ts";
import { Denied } from "./client.ts";
import {
  ClusterClient,
  nodeIdOf,
  partitionName,
  type GroupRow,
  type NodeRow,
} from "./cluster-answers.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { obstacleLines } from "./maintenance.ts";
import { commandFor, runInShell } from "./node-command.ts";

const lookMs = 500;
const tellMs = 10_000;
const answerMsMax = 15_000;
/** Under load a follower nearly always lacks some entries; it is behind when it has lacked one for so long. */
const behindMs = 2_000;
/** Good looks in a row, which last longer than behindMs: the others take a moment to miss a node, and a new version may die soon. */
const steadyLooks = 6;

export class RollingRestart {
  readonly #call: Invocation;
  readonly #client: ClusterClient;
  /** Node ids that are neither restarted nor waited for. */
  readonly #without: readonly number[];

  constructor(call: Invocation) {
    this.#call = call;
    this.#client = new ClusterClient(call.options, { world: systemWorld, patienceMs: answerMsMax });
    this.#without = call.options.without.map(nodeIdOf);
  }

  /** `order`: all members. Rejects with Failure, which says how far it came. */
  async run(template: string, order: readonly NodeRow[]): Promise<void> {
    const members = order.map(({ nodeId }) => nodeId).sort((a, b) => a - b);
    // A slip of the finger would restart the very node that was to be spared.
    const unknown = this.#without.find((nodeId) => !members.includes(nodeId));
    if (unknown !== undefined)
      throw new Failure(`Cannot leave node ${unknown} out: the members are ${members.join(", ")}`);
    const nodes = order.filter(({ nodeId }) => !this.#without.includes(nodeId));
    const commands = nodes.map((node) => commandFor(template, node));
    if (new Set(commands).size < commands.length)
      throw new WrongUsage(
        "--each would run the same command for two nodes: tell them apart by {node} or {host}",
      );
    await this.#until("The cluster is not whole, and no node was restarted", () => this.#trouble());
    await this.#tellUnseen();
    for (const { nodeId } of nodes) await this.#refuseNeeded(nodeId);
    const unchanged: NodeRow[] = [];
    for (const [at, node] of nodes.entries()) {
      try {
        const now = await this.#restart(node, commands[at]);
        if (programOf(now) === programOf(node)) unchanged.push(node);
      } catch (cause) {
        if (!(cause instanceof Failure)) throw cause;
        throw new Failure(`${cause.message}\n${howFar(nodes, at)}`, { cause });
      }
    }
    if (unchanged.length > 0)
      this.#call.terminal.say(
        `Nodes with the same version as before: ${named(unchanged)}. If you wanted another version there, your command did not install it, or did not restart the node`,
      );
  }

  /** No refusal: an ACL on every topic does not cover the internal ones, and #refuseNeeded() hears of all. */
  async #tellUnseen(): Promise<void> {
    const { partitions } = await this.#client.cluster("local");
    const unseen = partitions - (await this.#client.partitions("local")).total;
    if (unseen > 0)
      this.#call.terminal.say(
        `You may not describe ${plural(unseen, "partition")}: replicas that are behind there are not waited for`,
      );
  }

  /** Resolves to the node as it is afterwards. */
  async #restart(before: NodeRow, command: string): Promise<NodeRow> {
    const { nodeId } = before;
    const { terminal, options } = this.#call;
    terminal.say(`Node ${nodeId}: hands its leaderships over`);
    const notReady = `Node ${nodeId} is not ready to stop`;
    let isSet = false;
    await this.#until(notReady, async () => {
      const { pending } = await (isSet
        ? this.#client.maintenance(nodeId)
        : this.#setMode(nodeId, "restart"));
      isSet = true;
      return pending > 0 ? `leaderships or replicas still to move: ${pending}` : null;
    });
    // In an idle cluster, the change of mode is the first entry that a node with a failed disk lacks.
    await this.#until(notReady, () => this.#trouble(), steadyLooks);
    await this.#refuseNeeded(nodeId);
    const bootId = await this.#bootIdOf(nodeId);
    terminal.say(`Node ${nodeId}: ${command}`);
    const failed = await runInShell(command, options.waitSeconds * 1_000);
    if (failed !== null) throw new Failure(`The command for node ${nodeId} ${failed}`);
    await this.#until(`Node ${nodeId} did not come back`, () => this.#trouble(), steadyLooks);
    if (bootId !== null && bootId === (await this.#bootIdOf(nodeId)))
      throw new Failure(
        `The command for node ${nodeId} ended well, but did not restart it: the same process still runs`,
      );
    await this.#until(`Node ${nodeId} is not in service again`, async () => {
      await this.#setMode(nodeId, "none");
      return null;
    });
    const { nodes } = await this.#client.cluster("local");
    const now = nodes.find((node) => node.nodeId === nodeId) ?? before;
    const change = programOf(now) === programOf(before) ? ", as before" : "";
    terminal.say(`Node ${nodeId}: runs ${programOf(now)}${change}; nobody is behind`);
    return now;
  }

  /** A node that a person has drained, also during the roll, stays so. */
  async #setMode(nodeId: number, wanted: Maintenance) {
    const { mode } = await this.#client.maintenance(nodeId);
    return await this.#client.maintenance(nodeId, mode === "drain" ? mode : wanted);
  }

  /** null: the node at --url cannot tell. */
  async #bootIdOf(nodeId: number): Promise<number | null> {
    const { nodes } = await this.#client.cluster("local");
    return nodes.find((node) => node.nodeId === nodeId)?.bootId ?? null;
  }

  async #refuseNeeded(nodeId: number): Promise<void> {
    if (this.#call.options.allowOutage) return;
    const status = await this.#client.maintenance(nodeId);
    if (status.neededBy > 0)
      throw new Failure(
        [
          `Partitions, the metadata included, that fall below min.insync.replicas or have no majority while node ${nodeId} restarts: ${status.neededBy}.`,
          ...obstacleLines(status, "needed", `GET /v1/cluster/nodes/${nodeId}/maintenance`),
          "Mend any full or failed disk. Give them three replicas and min.insync.replicas=2 at most, or let them wait for it: --allow-outage",
        ].join("\n"),
      );
  }

  /** The first reason why no node may be stopped now; null: there is none. */
  async #trouble(): Promise<string | null> {
    const { nodes, controller } = await this.#client.cluster("leaders");
    const down = nodes.find((node) => node.state === "down" && this.#counts(node));
    if (down !== undefined) return `node ${down.nodeId} is down`;
    const ofController = this.#troubleOf("the controller", controller);
    if (ofController !== null) return ofController;
    for await (const partition of this.#client.allPartitions()) {
      const trouble = this.#troubleOf(partitionName(partition), partition);
      if (trouble !== null) return trouble;
      const voters = partition.members.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
      const learner = partition.assigned.find(
        (id) => !voters.includes(id) && this.#counts({ nodeId: id }),
      );
      if (learner !== undefined)
        return `node ${learner} does not vote in ${partitionName(partition)} yet`;
    }
    return null;
  }

  #troubleOf(name: string, { leader, members }: GroupRow): string | null {
    if (leader === null || members.length === 0) return `${name} has no leader that answers`;
    const behind = members.find((member) => member.lagMs > behindMs && this.#counts(member));
    return behind === undefined ? null : `node ${behind.nodeId} is behind in ${name}`;
  }

  #counts({ nodeId }: { readonly nodeId: number }): boolean {
    return !this.#without.includes(nodeId);
  }

  /** Until `look` has found no reason to wait, `times` in a row. The node at --url restarts too, so no answer is one. */
  async #until(otherwise: string, look: () => Promise<string | null>, times = 1): Promise<void> {
    const { terminal, options } = this.#call;
    const deadline = systemWorld.monotonic() + options.waitSeconds * 1_000;
    let toldAt = systemWorld.monotonic();
    for (let good = 0; ; await terminal.pause(lookMs)) {
      const reason = await look().catch(reasonToWait);
      good = reason === null ? good + 1 : 0;
      if (good === times) return;
      if (reason === null) continue;
      const now = systemWorld.monotonic();
      if (now >= deadline)
        throw new Failure(`${otherwise}: after ${options.waitSeconds} s, ${reason}`);
      if (now - toldAt < tellMs) continue;
      terminal.say(`  waiting: ${reason}`);
      toldAt = now;
    }
  }
}

const programOf = ({ version, levels }: NodeRow): string =>
  `Rivulet ${version} (levels ${levels.join(" to ")})`;

function reasonToWait(thrown: unknown): string {
  if (thrown instanceof Failure && !(thrown instanceof Denied))
    return thrown.message.split("\n")[0];
  throw thrown;
}

const named = (some: readonly NodeRow[]): string =>
  some.map(({ nodeId }) => nodeId).join(", ") || "none";

function howFar(nodes: readonly NodeRow[], at: number): string {
  const { nodeId } = nodes[at];
  return (
    `Done: ${named(nodes.slice(0, at))}. Not touched: ${named(nodes.slice(at + 1))}. ` +
    `Node ${nodeId} leads nothing until this command is run again, or: rivulet cluster undrain ${nodeId}`
  );
}
