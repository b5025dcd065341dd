// Nodes of one cluster as real processes on this machine, for tests that kill them: the README's commands on free ports.
//
// Promise: no process outlives the test; a node that is started again has the ports and the folder that it had.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sparePort } from "../../src/testing/spare-port.ts";
import {
  startNodeProcess,
  type NodeProcess,
  type NodeProcessOptions,
} from "../durability/node-process.ts";

export interface ClusterMember {
  readonly data: string;
  readonly url: string;
  readonly peer: string;
  /** The one that runs now, or ran last. */
  process: NodeProcess;
}

export class ClusterProcesses implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "rivulet-three-"));
  readonly members: ClusterMember[] = [];
  /** Of what starts next: another program than src/main.ts. */
  program: Pick<NodeProcessOptions, "command" | "env" | "until"> = {};
  #added = 0;

  /** Starts a node that forms the cluster, or joins it by the URL of the first. */
  async add(...args: readonly string[]): Promise<ClusterMember> {
    const host = "127.0.0.1";
    const url = `http://${host}:${await sparePort()}`;
    const peer = `${host}:${await sparePort()}`;
    this.#added += 1;
    const data = join(this.#folder, `data-${this.#added}`);
    const join_ = this.members.length === 0 ? [] : ["--join", this.members[0].url];
    const place = { data, url, peer };
    const member = { ...place, process: await this.#run(place, [...join_, ...args]) };
    this.members.push(member);
    return member;
  }

  /** The same node once more, by the command that started it without --join. */
  async restart(member: ClusterMember, ...args: readonly string[]): Promise<void> {
    member.process = await this.#run(member, args);
  }

  /** Starts a node again that is to stop by itself, before it is ready or after. Resolves with what it said. */
  async lastWords(member: ClusterMember, ...args: readonly string[]): Promise<string> {
    try {
      await this.restart(member, ...args);
    } catch (failure) {
      return String(failure);
    }
    await member.process.exited;
    return member.process.output();
  }

  #run(
    { data, url, peer }: Omit<ClusterMember, "process">,
    args: readonly string[],
  ): Promise<NodeProcess> {
    const http = url.slice("http://".length);
    const all = ["--http", http, "--peer", peer, ...args];
    return startNodeProcess({ data, args: all, ...this.program });
  }

  folder(name: string): string {
    return join(this.#folder, name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.members.map(({ process }) => process[Symbol.asyncDispose]()));
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Three nodes that vote in the controller, so that any one may be lost. */
export async function threeNodes(
  program: ClusterProcesses["program"] = {},
): Promise<ClusterProcesses> {
  const cluster = new ClusterProcesses();
  cluster.program = program;
  try {
    await cluster.add();
    await Promise.all([cluster.add(), cluster.add()]);
    await untilThreeVoters(cluster.members[0].url);
    return cluster;
  } catch (fault) {
    await cluster[Symbol.asyncDispose]();
    throw fault;
  }
}

/** From then on the metadata outlives any one node, and so does each log that is to have three replicas. */
export function untilThreeVoters(url: string): Promise<void> {
  const look = async () => {
    const { controller, nodes } = await json(`${url}/v1/cluster`);
    const members = controller.members as readonly { readonly voter: boolean }[];
    if (controller.joint || members.filter(({ voter }) => voter).length !== 3) return false;
    // One more is a replica that is being replaced.
    if (members.length !== nodes.length || !(await haveMovesEnded(url))) return false;
    // A follower needs the former voters until it has applied the change, which its leader does first.
    const views = await Promise.all(nodes.map(({ http }) => json(`${http}/v1/cluster`, caughtUp)));
    return views.every((view) => view.nodes.every(({ state }) => state === "up"));
  };
  return until("three voters", look, 60_000);
}

const caughtUp = { headers: { "rivulet-consistency": "linearizable" } };

/** Also those that are yet to be planned. Until its move is reported, a log may need the nodes that it began on. */
async function haveMovesEnded(url: string): Promise<boolean> {
  const { items } = await json(`${url}/v1/cluster/partitions`, caughtUp);
  if (items.some((one) => one.assigned.length < one.replicationFactor)) return false;
  return items.length === 0 || (await json(`${url}/v1/cluster/rebalance`)).moving === 0;
}

/** What an answer holds, for tests to look into. */
export type Json = Readonly<Record<string, never>> & {
  readonly controller: {
    readonly leader: number | null;
    readonly joint: boolean;
    readonly members: readonly unknown[];
  };
  readonly moving: number;
  readonly items: readonly {
    readonly assigned: readonly number[];
    readonly replicationFactor: number;
    readonly leader: number | null;
    readonly joint: boolean;
    readonly members: readonly {
      readonly nodeId: number;
      readonly voter: boolean;
      readonly lagEntries: number;
    }[];
  }[];
  readonly nodes: readonly {
    readonly nodeId: number;
    readonly state: string;
    readonly http: string;
  }[];
  readonly records: readonly { readonly value: string }[];
  readonly reason: string | null;
};

export async function json(url: string, init?: RequestInit): Promise<Json> {
  return (await (await fetch(url, init)).json()) as Json;
}

/** Waits until the look is true; a look that fails is false. */
export async function until(
  what: string,
  look: () => Promise<boolean>,
  msMax = 20_000,
): Promise<void> {
  const deadline = performance.now() + msMax;
  let last: unknown = "it was false";
  const failed = (fault: unknown): false => {
    last = fault;
    return false;
  };
  while (!(await look().catch(failed))) {
    if (performance.now() > deadline)
      throw new Error(`Waited ${msMax} ms in vain for ${what}: ${String(last)}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}
