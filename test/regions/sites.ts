// Real nodes and programs in the three regions of net.sh. Node 1 is in eu, 2 in us, 3 in ap, 4 in eu again.
//
// Left to others: ending processes and removing folders (net.sh).

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { connect } from "../../edge/client/client.ts";
import type { PartitionsAnswer } from "../../src/cli/cluster-answers.ts";
import { startCluster, type ClusterNode } from "../nemesis/processes.ts";
import { regionOfNode, type Region } from "../simulation/distances.ts";
import type { UserEvent, UserOptions } from "./user.ts";

const script = join(import.meta.dirname, "net.sh");

/** Returns only within net.sh: elsewhere it runs this program there, and exits as that does. */
export function enterRegions(env: { TRIP_MS?: string; LOSS_PERCENT?: string } = {}): void {
  if (process.env.REGIONS_NET !== undefined) return;
  const options = { stdio: "inherit", env: { ...env, ...process.env } } as const;
  process.exit(spawnSync(script, ["run", ...process.argv], options).status ?? 1);
}

/** Returns the time at which it has taken effect, ms since the epoch. */
export function net(verb: "cut" | "heal" | "burn", region: Region): number {
  execFileSync(script, [verb, region]);
  return Date.now();
}

export async function startNodes(
  count: number,
  args: readonly string[] = [],
): Promise<readonly ClusterNode[]> {
  const network = {
    canCut: true,
    ip: (n: number) => `10.77.${((n - 1) % 3) + 1}.${Math.ceil(n / 3)}`,
    on: (n: number, command: readonly string[]) => {
      const region = regionOfNode(n);
      return [script, "in", region, ...command, "--region", region];
    },
  };
  return (await startCluster({ network, count, args, smallDisk: false })).nodes;
}

/** Resolves when each of its partitions is led in eu, and in sync everywhere. */
export async function createTopic(url: string, topic: string, partitions: number): Promise<void> {
  const client = connect(url);
  await client.admin.ensureTopic(topic, { partitions, configs: { "placement.leader": "eu" } });
  await untilLedInEu(url, topic);
}

export async function untilLedInEu(url: string, topic: string): Promise<void> {
  await until(`${topic} is led in eu`, async () => {
    const answer = await fetch(`${url}/v1/cluster/partitions?topic=${topic}`);
    return ((await answer.json()) as PartitionsAnswer).items.every(
      ({ leader, members }) =>
        regionOfNode(leader ?? 0) === "eu" && members.filter(({ inSync }) => inSync).length === 3,
    );
  });
}

export interface Program<Line> {
  /** What it has printed so far, a JSON value a line. */
  readonly lines: readonly Line[];
  endInput(): void;
}

/** Runs a file, named from this folder, by Bun. `region` null: here, where every region is near. */
export function run<Line>(region: Region | null, file: string, ...args: string[]): Program<Line> {
  const where = region === null ? [] : [script, "in", region];
  const [program, ...rest] = [...where, process.execPath, join(import.meta.dirname, file), ...args];
  const child = spawn(program, rest, { stdio: ["pipe", "pipe", "inherit"] });
  const lines: Line[] = [];
  createInterface(child.stdout).on("line", (line) => lines.push(JSON.parse(line) as Line));
  return { lines, endInput: () => void child.stdin.end() };
}

/** A program with the SDK (user.ts). */
export class User {
  readonly #program: Program<UserEvent>;

  constructor(region: Region, options: UserOptions) {
    this.#program = run(region, "user.ts", JSON.stringify(options));
  }

  /** `since`: ms since the epoch. */
  saw<Kind extends UserEvent["kind"]>(kind: Kind, since = 0) {
    const events = this.#program.lines.filter((one) => one.kind === kind && one.at >= since);
    return events as Extract<UserEvent, { kind: Kind }>[];
  }

  /** Whether a write that was sent since then is acknowledged. */
  wroteSince(since: number): boolean {
    return this.saw("write").some(({ sentAt }) => sentAt > since);
  }

  /** When it first heard region_cut_off since then. */
  toldAt(since: number): number | undefined {
    return this.saw("retry", since).find(({ code }) => code === "region_cut_off")?.at;
  }

  /** Resolves when its last writes are acknowledged. It goes on reading. */
  async stopWriting(): Promise<void> {
    this.#program.endInput();
    await until("the last writes are acknowledged", () => this.saw("stopped").length > 0);
  }
}

/** Throws after two minutes. */
export async function until(claim: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = Date.now() + 120_000; !(await holds()); await Bun.sleep(100))
    if (Date.now() > end) throw new Error(`Not so after two minutes: ${claim}`);
}
