// One run of somebody else's programs against three nodes, each a process, which are killed meanwhile.
//
// Promise: no process is left behind. A run that fails ends with 1 and keeps its folder, with the output of every program
// and node; so does any run with --keep.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type Client } from "../../edge/client/client.ts";
import { readTopic, type TestRecord } from "../../src/testing/records.ts";
import { loopback } from "../nemesis/network.ts";
import { startCluster, type ClusterProcesses } from "../nemesis/processes.ts";
import { Program, type ProgramOptions } from "./program.ts";

export type Settings = Readonly<Record<string, string | number | boolean>>;

const waitMsMax = 420_000;
const lookMs = 1_000;

/** So that state is restored from topics that were compacted. */
const eagerCompaction: Settings = {
  "log.cleaner.backoff.ms": 2_000,
  "log.cleaner.max.compaction.lag.ms": 5_000,
};

/** Runs `body` and ends the process. `settings` are the nodes'. */
export async function runTrial(
  body: (trial: Trial) => Promise<void>,
  settings: Settings = {},
): Promise<never> {
  const args = linesOf({ ...eagerCompaction, ...settings }).flatMap((line) => ["--config", line]);
  const interrupted = new Promise((resolve) => {
    for (const event of ["SIGINT", "SIGTERM", "unhandledRejection"]) process.on(event, resolve);
  });
  const trial = new Trial(await startCluster({ network: loopback, count: 3, args }));
  say(`three nodes at ${trial.kafka}; output goes to ${trial.folder}`);
  try {
    await Promise.race([
      body(trial),
      interrupted.then((why) => Promise.reject(new Error(String(why)))),
    ]);
    say("passed");
  } catch (fault) {
    say(`FAILED: ${String(fault)}`);
    process.exitCode = 1;
  }
  await trial.close();
  if (process.exitCode !== 1 && !process.argv.includes("--keep"))
    rmSync(trial.folder, { recursive: true, force: true });
  return process.exit();
}

export class Trial {
  readonly folder = mkdtempSync(join(tmpdir(), "rivulet-estate-"));
  /** For bootstrap.servers. */
  readonly kafka: string;
  readonly client: Client;
  /** Disposed of at the end, before the nodes. */
  readonly resources = new AsyncDisposableStack();
  readonly #cluster: ClusterProcesses;
  readonly #programs: Program[] = [];

  constructor(cluster: ClusterProcesses) {
    this.#cluster = cluster;
    this.kafka = cluster.nodes.map(({ kafka }) => kafka).join();
    this.client = connect(cluster.nodes.map(({ url }) => url));
  }

  start(options: ProgramOptions): Program {
    if (this.resources.disposed) throw new Error("The run is over");
    const program = new Program(this.folder, options);
    this.#programs.push(program);
    this.resources.defer(() => program.kill());
    return program;
  }

  /** Writes a file of Java's properties, and returns its path. */
  properties(name: string, settings: Settings): string {
    const path = join(this.folder, `${name}.properties`);
    writeFileSync(path, linesOf(settings).join("\n"));
    return path;
  }

  /** Each with three partitions, so that every node leads one. */
  async createTopics(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.client.admin.ensureTopic(name, { partitions: 3 });
  }

  /** The committed records. Rejects while there is no such topic, or a partition has no leader. */
  read(topic: string): Promise<readonly TestRecord[]> {
    const { url } = this.#cluster.nodes.find(({ running }) => running)!;
    return readTopic(url, topic, { enough: () => false, waitMsMax: 0 });
  }

  /** Waits until `holds`, which may throw meanwhile. Rejects when a program fails, and after waitMsMax. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const deadline = performance.now() + waitMsMax;
    let last = "";
    while (performance.now() < deadline) {
      const failed = this.#programs.find(({ hasFailed }) => hasFailed);
      if (failed !== undefined)
        throw new Error(`${failed.name} ended:\n${failed.output().slice(-3_000)}`);
      try {
        if (await holds()) return say(what);
      } catch (fault) {
        last = `; last: ${String(fault)}`;
      }
      await Bun.sleep(lookMs);
    }
    throw new Error(`Waited ${waitMsMax} ms until ${what}${last}`);
  }

  /** Kills one node after the other (kill -9), and so every leader and coordinator. Each is away until `meanwhile` is over. */
  async killEachNode(meanwhile: () => Promise<void>): Promise<void> {
    for (const node of this.#cluster.nodes) {
      await node.kill();
      say(`node ${node.n} is killed`);
      await meanwhile();
      node.start();
      await this.#cluster.untilReady();
    }
  }

  /** Waits for `by` more committed records. Rejects unless it had fewer than `below`: a kill after the end shows nothing. */
  async untilGrown(topic: string, { by, below }: { by: number; below: number }): Promise<void> {
    let before = -1;
    await this.until(`${topic} has grown`, async () => {
      const { length } = await this.read(topic);
      if (before < 0) say(`${topic} has ${(before = length)} of ${below} records`);
      return length >= Math.min(before + by, below);
    });
    if (before >= below) throw new Error("The work was done before the last kill");
  }

  /** Rejects unless a topic without open transactions has aborted records: else the run did not show that they are hidden. */
  async expectAborted(topic: string): Promise<void> {
    let aborted = -(await this.read(topic)).length;
    const isolation = "uncommitted";
    let page = await this.client.read(topic, { isolation });
    for (
      ;
      page.records.length > 0;
      page = await this.client.read(topic, { isolation, from: { cursor: page.cursor } })
    )
      aborted += page.records.length;
    if (aborted <= 0) throw new Error(`Nothing was aborted in ${topic}`);
    say(`${topic}: ${aborted} aborted records were passed over`);
  }

  /** Waits until a topic that nobody writes to has no key twice. */
  untilCompacted(topic: string): Promise<void> {
    return this.until(`${topic} is compacted`, async () => {
      const keys = (await this.read(topic)).map(({ key }) => key);
      return new Set(keys).size === keys.length;
    });
  }

  async close(): Promise<void> {
    await this.resources.disposeAsync();
    for (const node of this.#cluster.nodes)
      writeFileSync(join(this.folder, `node-${node.n}.log`), node.tail(10_000));
    await this.#cluster.close();
  }
}

export function say(what: string): void {
  console.log(`${(performance.now() / 1_000).toFixed(0).padStart(4)} s  ${what}`);
}

const linesOf = (settings: Settings): string[] =>
  Object.entries(settings).map(([name, value]) => `${name}=${value}`);
