// Nodes over a network in memory and in virtual time, each with the real journal on a disk that can crash. What runs on
// a node's host is up to who extends them: a machine of words (consensus/cluster.ts), the metadata's movers
// (cluster/memory-cluster.ts), a whole broker (broker/broker-cluster.ts).
//
//   start():  journal --> transport, calls --> host --> boot(): what runs on it --> alive
//   crash():  its memory is gone, and what was not durable; the others hear that its connections ended
//
// Promise: one seed, one course of events.

import type { SlabPool } from "../../src/bytes/slab.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { createReplicaHost, type Host, type HostOptions } from "../../src/consensus/host.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import type { JournalSettings } from "../../src/journal/settings.ts";
import { MemoryNetwork } from "../../src/transport/memory-network.ts";
import type { MemoryTransport } from "../../src/transport/memory-transport.ts";
import { createCalls, type RpcChannel } from "../../src/transport/rpc-channel.ts";
import type { InPacket, Lane, Peer, TransportEvents } from "../../src/transport/transport.ts";
import { withWallClock, type World } from "../../src/world.ts";
import { ReadErrors } from "../journal/read-errors.ts";
import { SimulatedStore, type StoreVerb } from "../journal/simulated-store.ts";
import { VirtualWorld } from "./virtual-world.ts";

/** One process of a node, as far as its host. */
export interface Process {
  readonly world: World;
  readonly slabs: SlabPool;
  readonly journal: Journal;
  readonly transport: MemoryTransport;
  readonly calls: RpcChannel;
  readonly host: Host;
}

/** What a node needs of its cluster. */
interface Surroundings {
  readonly world: VirtualWorld;
  readonly network: MemoryNetwork;
  readonly journal: Partial<JournalSettings>;
  peers(): readonly Peer[];
}

export abstract class VirtualNode<App> implements TransportEvents {
  readonly nodeId: number;
  store: SimulatedStore;
  /** What a verb of its disk takes, ms, beside a little. */
  readonly diskMs: Partial<Record<StoreVerb, number>> = {};
  readonly readErrors: ReadErrors;
  /** Its wall clock against the others'. */
  clockAheadMs = 0;
  /** The world's uptime when its machine booted. */
  bootedAt = 0;
  /** Null while the node is down, or opens its journal. */
  protected process: Process | null = null;
  /** Null until it has come up. */
  protected app: App | null = null;
  readonly #surroundings: Surroundings;

  constructor(surroundings: Surroundings, nodeId: number) {
    this.#surroundings = surroundings;
    this.nodeId = nodeId;
    this.readErrors = new ReadErrors(surroundings.world.seed, nodeId);
    this.store = this.#emptyStore();
  }

  /** Starts what runs on the host. */
  protected abstract boot(process: Process): Promise<App>;

  /** How its host differs from others'. */
  protected hostOptions(): Partial<HostOptions> {
    return {};
  }

  /** The last moment at which nobody uses the journal. */
  protected async beforeHost(_parts: Pick<Process, "world" | "journal" | "slabs">): Promise<void> {}

  protected peers(): readonly Peer[] {
    return this.#surroundings.peers();
  }

  get alive(): boolean {
    return this.app !== null;
  }
  get host(): Host {
    return this.#running.host;
  }
  get journal(): Journal {
    return this.#running.journal;
  }
  get slabs(): SlabPool {
    return this.#running.slabs;
  }
  get transport(): MemoryTransport {
    return this.#running.transport;
  }
  get calls(): RpcChannel {
    return this.#running.calls;
  }
  get #running(): Process {
    return this.process ?? this.fail();
  }

  protected fail(): never {
    throw new Error(`Node ${this.nodeId} is down`);
  }

  async start(): Promise<void> {
    const { network, world: truth, journal: settings } = this.#surroundings;
    const { nodeId, store } = this;
    const world = {
      ...withWallClock(truth, () => truth.now() + this.clockAheadMs),
      uptime: () => truth.uptime() - this.bootedAt,
    };
    const slabs = createSlabPool();
    const journal = await openJournal({ world, store, slabs, freeBytesMin: 0, ...settings });
    await this.beforeHost({ world, journal, slabs });
    const transport = network.transport(nodeId);
    const calls = createCalls({ world, transport, nodeId });
    const onReach = (other: number, reached: boolean): void => calls.onReach(other, reached);
    const parts = { world, journal, nodeId, transport, slabs, onReach };
    const host = createReplicaHost({ ...parts, ...this.hostOptions() });
    this.process = { world, slabs, journal, transport, calls, host };
    await transport.open(this);
    transport.setPeers(this.peers());
    const app = await this.boot(this.process);
    // A start that a crash interrupted runs on, and must not pass for a later one.
    if (this.store === store) this.app = app;
  }

  /** Its process ends at once, if there is one; what was durable stays. */
  crash(): void {
    this.process = null;
    this.app = null;
    this.#surroundings.network.kill(this.nodeId);
    this.store = this.store.crash("power");
  }

  /** The disk is lost with all that was on it. Only while the node is down. */
  loseDisk(): void {
    this.store = this.#emptyStore();
  }

  onPacket(packet: InPacket): void {
    if (packet.lane === "call") this.process?.calls.onPacket(packet);
    else this.process?.host.onPacket(packet);
  }
  onUp(nodeId: number): void {
    this.process?.calls.onUp(nodeId);
    this.process?.host.onUp(nodeId);
  }
  onBroken(nodeId: number, lane: Lane): void {
    this.process?.calls.onBroken(nodeId, lane);
    this.process?.host.onBroken(nodeId, lane);
  }
  onDown(nodeId: number): void {
    this.process?.calls.onDown(nodeId);
    this.process?.host.onDown(nodeId);
  }

  #emptyStore(): SimulatedStore {
    const { world } = this.#surroundings;
    return new SimulatedStore({
      random: () => world.random(),
      delay: (verb) => {
        this.readErrors.meet(verb, { isStarting: !this.alive });
        const ms = world.random() * 3 + (this.diskMs[verb] ?? 0);
        return new Promise((resolve) => void world.setTimer(ms, resolve));
      },
    });
  }
}

export abstract class VirtualCluster<Node extends VirtualNode<unknown>> {
  readonly world: VirtualWorld;
  readonly network: MemoryNetwork;
  readonly nodes: Node[] = [];
  /** Of every journal that opens from now on. */
  journal: { -readonly [Name in keyof JournalSettings]?: JournalSettings[Name] };

  constructor(seed: number | VirtualWorld, journal: Partial<JournalSettings>) {
    this.world = typeof seed === "number" ? new VirtualWorld(seed) : seed;
    this.network = new MemoryNetwork(this.world, { delay: { minMs: 0.1, maxMs: 2 } });
    this.journal = journal;
  }

  node(nodeId: number): Node {
    const node = this.nodes.find((one) => one.nodeId === nodeId);
    if (node === undefined) throw new Error(`There is no node ${nodeId}`);
    return node;
  }

  get living(): readonly Node[] {
    return this.nodes.filter((node) => node.alive);
  }

  peers(): readonly Peer[] {
    return this.nodes.map(({ nodeId }) => ({ nodeId, host: "memory", port: nodeId }));
  }

  /** The living node that leads the log and is ready, in the newest term; null: none is. */
  leading(logId: string): Node | null {
    const termOf = ({ host }: Node): number => host.replica(logId)!.role.term;
    const leaders = this.living.filter(({ host }) => host.replica(logId)?.ready === true);
    return leaders.toSorted((a, b) => termOf(b) - termOf(a))[0] ?? null;
  }

  /** The region falls silent, and its disks are lost. Nobody hears a connection end. */
  burn(region: string): void {
    this.network.cutOff(region);
    for (const nodeId of this.network.nodesIn(region)) {
      this.node(nodeId).crash();
      this.node(nodeId).loseDisk();
    }
  }

  until<T>(work: T, msMax?: number): Promise<Awaited<T>> {
    return this.world.until(Promise.resolve(work), msMax);
  }

  /** Runs until the question has an answer. */
  async eventually<T>(
    what: string,
    ask: () => T | null | undefined | false,
    msMax = 30_000,
  ): Promise<T> {
    const end = this.world.monotonic() + msMax;
    for (;;) {
      const answer = ask();
      if (answer !== null && answer !== undefined && answer !== false) return answer;
      if (this.world.monotonic() >= end)
        throw new Error(`Waited ${msMax} ms for ${what} (seed ${this.world.seed})`);
      await this.world.run(10);
    }
  }
}
