// rivulet/test: a cluster inside a test: whole nodes in one process, on a network in memory that fails when told to.
//
//   await using cluster = await startCluster();        // three nodes, in memory, on free ports
//   await cluster.createTopic("orders");
//   await cluster.kill(await cluster.leaderOf("orders", 0));
//   await cluster.send("orders", { value: "still here" });
//
// Promise: the same nodes as `rivulet start --peer` runs, each with its own HTTP door; only the sockets between them are
// replaced. Elections take the time that they take: about a second for a node that falls silent, less for one that dies.
// Left to others: one node (test-node.ts), the network's behaviour (transport/memory-network.ts).

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isFormed } from "../cluster/voters.ts";
import { MemoryMeeting } from "../node/memory-peers.ts";
import { MemoryNetwork, type RoundTrips } from "../transport/memory-network.ts";
import { sleep, systemWorld, withWallClock } from "../world.ts";
import { checkOptions } from "./start-options.ts";
import { pageOrigins } from "./surroundings.ts";
import { TestClient } from "./test-client.ts";
import type { TestJobOptions } from "./test-jobs.ts";
import { TestNode } from "./test-node.ts";

export interface TestClusterOptions {
  /** 1 to 9; 3 when left out. */
  readonly nodes?: number;
  /** "memory" (default); "disk": folders of its own, removed at the end; or a folder for the nodes' folders, which stays. */
  readonly storage?: "memory" | "disk" | { readonly dir: string };
  /** Region of each node, as --region names it; left out: none. */
  readonly regions?: readonly string[];
  /** There and back between two regions, ms: one time for all, or one for each pair, as {"eu us": 80}. Left out: 0. */
  readonly roundTripMs?: RoundTrips;
  /** Broker settings of every node under Kafka's names, e.g. {"num.partitions": "3"}. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Pages that may call it, as --cors-origin names them. Left out: the test's own, where it has a DOM. */
  readonly corsOrigins?: readonly string[];
  /** What connectors and apps may use, as the flags of `rivulet start` of the same names. */
  readonly jobs?: TestJobOptions;
  /** HTTP port of the first node; left out or 0: a free one. */
  readonly port?: number;
  /** The nodes' wall clock, ms since the epoch; timers keep to real time. Left out: this machine's. */
  readonly now?: () => number;
}

const nodesMax = 9;
/** How long leaderOf() and the start wait. */
const waitMsMax = 20_000;
const lookMs = 2;

/** Starts nodes that form a cluster; resolves when each votes as it is to and any one may be lost. Rejects with Fault for
 *  wrong options. Three in memory take about 0.1 s. */
export async function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  checkOptions("cluster", options);
  const { nodes = 3, storage = "memory", settings = {}, regions = [], port = 0 } = options;
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > nodesMax)
    throw new RangeError(`A cluster in a test has 1 to ${nodesMax} nodes, wanted ${nodes}`);
  checkRegions(nodes, options);
  const scratch = storage === "disk" ? mkdtempSync(join(tmpdir(), "rivulet-test-")) : null;
  const folder = typeof storage === "object" ? storage.dir : scratch;
  const network = new MemoryNetwork(systemWorld);
  const meeting = new MemoryMeeting(network);
  const world = options.now === undefined ? systemWorld : withWallClock(systemWorld, options.now);
  const made = Array.from(
    { length: nodes },
    (_, i) =>
      new TestNode({
        meeting,
        world,
        place: i + 1,
        folder,
        settings,
        jobs: options.jobs ?? {},
        corsOrigins: options.corsOrigins ?? pageOrigins(),
        region: regions[i] ?? null,
        port: i === 0 ? port : 0,
      }),
  );
  const cluster = new TestCluster(network, made, scratch);
  try {
    for (const [i, node] of made.entries()) await node.start(i === 0 ? undefined : made[0].url);
    await cluster.formed();
    for (const [i, node] of made.entries()) network.locate(node.id, regions[i] ?? null);
    network.roundTripMs = options.roundTripMs ?? 0;
    return cluster;
  } catch (fault) {
    await cluster[Symbol.asyncDispose]();
    throw fault;
  }
}

/** An option that is ignored would let a test pass without the distance that it is about. */
function checkRegions(nodes: number, { regions = [], roundTripMs = 0 }: TestClusterOptions): void {
  if (regions.length > nodes)
    throw new RangeError(`${regions.length} regions are given for ${nodes} nodes: set nodes too`);
  if (roundTripMs === 0) return;
  const places = [
    ...new Set(Array.from({ length: nodes }, (_, i) => regions.at(i)?.split("/")[0])),
  ];
  const pairs = places.flatMap((a) => places.flatMap((b) => (a === b ? [] : `${a} ${b}`)));
  if (pairs.length === 0)
    throw new RangeError(
      "roundTripMs sets regions apart, and all nodes are in one. Give regions, or use delay()",
    );
  const stray = Object.keys(roundTripMs).find((pair) => !pairs.includes(pair));
  if (stray !== undefined)
    throw new RangeError(
      `roundTripMs takes pairs of regions, such as "${pairs[0]}", got "${stray}"`,
    );
}

/** Nodes are named by their ids, from 1; what is asked of the cluster itself goes to the first node that runs. */
export class TestCluster extends TestClient implements AsyncDisposable {
  readonly nodes: readonly TestNode[];
  readonly #network: MemoryNetwork;
  readonly #scratch: string | null;

  /** @internal */
  constructor(network: MemoryNetwork, nodes: readonly TestNode[], scratch: string | null) {
    super();
    this.#network = network;
    this.nodes = nodes;
    this.#scratch = scratch;
  }

  /** Of the first node that runs. */
  override get url(): string {
    const node = this.nodes.find(({ isRunning }) => isRunning);
    if (node === undefined) throw new Error("No node of the cluster runs");
    return node.url;
  }

  /** Of every node, whether it runs or not, in the order of their ids. */
  get urls(): readonly string[] {
    return this.nodes.map(({ url }) => url);
  }

  /** What a Kafka client takes as `bootstrap.servers`: every node's address, parted by commas. */
  get kafka(): string {
    return this.nodes.map(({ kafka }) => kafka).join(",");
  }

  node(id: number): TestNode {
    const node = this.nodes.find((one) => one.id === id);
    if (node !== undefined) return node;
    const ids = this.nodes.map((one) => one.id).join(", ");
    throw new RangeError(`The cluster has nodes ${ids}, wanted ${id}`);
  }

  /** As kill -9: what was acknowledged is on its disk, its connections end, nobody is told. */
  async kill(id: number): Promise<void> {
    const node = this.node(id);
    this.#network.kill(id);
    // A pause ends with the life that it held up.
    for (const other of this.nodes) if (other !== node) this.#network.unclog(other.id, id);
    await node.kill();
  }

  /** The node once more, on its disk and at its port: after kill(), or, when it runs, after a stop in order. Resolves when
   *  it answers. */
  async restart(id: number): Promise<void> {
    const node = this.node(id);
    if (node.isPaused) this.resume(id);
    await node.stop(graceMs);
    const others = this.nodes.filter((one) => one !== node);
    await node.start(
      undefined,
      others.map((one) => ({ nodeId: one.id, host: "memory", port: one.id })),
    );
  }

  /** As SIGSTOP: it answers nobody and hears nobody, its connections stay. */
  pause(id: number): void {
    const node = this.node(id);
    for (const other of this.nodes) if (other !== node) this.#network.clog(other.id, id);
    node.pause();
  }

  resume(id: number): void {
    const node = this.node(id);
    if (!node.isPaused) return;
    node.resume();
    for (const other of this.nodes) if (other !== node) this.#network.unclog(other.id, id);
  }

  /** Nothing passes between the two. Clients reach both. */
  cut(a: number, b: number): void {
    this.#network.cut(this.node(a).id, this.node(b).id);
  }

  /** Nothing passes from the one to the other; the way back is open. */
  cutOneWay(from: number, to: number): void {
    this.#network.cutOneWay(this.node(from).id, this.node(to).id);
  }

  /** Nothing passes between the node and any other. */
  isolate(id: number): void {
    for (const other of this.nodes) if (other.id !== id) this.cut(id, other.id);
  }

  /** Nothing passes between the region's nodes and the others. Clients reach both sides. */
  cutOff(region: string): void {
    this.#network.cutOff(region);
  }

  /** Every packet between nodes takes so long from now on, one way, ms; of a range, a random time each. */
  delay(ms: number | { readonly minMs: number; readonly maxMs: number }): void {
    const delay = typeof ms === "number" ? { minMs: ms, maxMs: ms } : ms;
    for (const from of this.nodes)
      for (const to of this.nodes) if (from !== to) this.#network.delay(from.id, to.id, delay);
  }

  /** Ends cuts and delays. Nodes that are dead or paused stay so, and regions stay apart. */
  heal(): void {
    this.#network.heal();
    for (const node of this.nodes) if (node.isPaused) this.pause(node.id);
  }

  /** Id of the node that leads the partition, waited for while there is none; it runs and says so itself. Rejects after
   *  20 s. */
  async leaderOf(topic: string, partition: number): Promise<number> {
    await this.#openIfSole(topic, partition);
    return await soon(`a leader of ${topic}-${partition}`, () => {
      for (const { id, isRunning, running } of this.nodes)
        if (isRunning && running?.broker.cluster.leaderOf(topic, partition)?.nodeId === id)
          return id;
      return null;
    });
  }

  /** A partition with one replica has no election, and no leader before its first use. */
  async #openIfSole(topic: string, partition: number): Promise<void> {
    const broker = this.nodes.find(({ isRunning }) => isRunning)?.running?.broker;
    const replicas = broker?.controller.state.topic(topic)?.assignments[partition];
    if (replicas?.length === 1) await broker?.records.currentBounds(topic, [partition]);
  }

  /** Resolves when every node has its vote in the cluster's metadata, and those that run know it. */
  async formed(): Promise<void> {
    await soon("the cluster to form", () => {
      const controllers = this.nodes.map(({ running }) => running?.broker.controller);
      const leader = controllers.find((controller) => controller?.leads);
      if (leader === undefined) return null;
      // A follower needs the former voters until it has applied the change, which its leader does first.
      const isKnown = this.nodes
        .filter(({ id, isRunning }) => isRunning && leader.state.nodes.has(id))
        .every(({ running }) => isFormed(leader.state, running!.broker.controller.replica.members));
      return isKnown ? true : null;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { id } of this.nodes) if (id !== 0) this.#network.kill(id);
    await Promise.all(this.nodes.map((node) => node.kill()));
    if (this.#scratch !== null) rmSync(this.#scratch, { recursive: true, force: true });
  }
}

/** What is under way when a node stops in order may take so long, ms. */
const graceMs = 1_000;

async function soon<T>(what: string, look: () => T | null | Promise<T | null>): Promise<T> {
  const until = systemWorld.monotonic() + waitMsMax;
  for (;;) {
    const found = await look();
    if (found !== null) return found;
    if (systemWorld.monotonic() > until)
      throw new Error(`Waited ${waitMsMax} ms in vain for ${what}`);
    await sleep(systemWorld, lookMs);
  }
}
