// Nodes as far as metadata goes: controller, planner, reconciler, peers, and logs whose machine is a list of words.

import { DeletionConfirmer } from "../../src/broker/deletion-confirmer.ts";
import { serveCopies } from "../../src/cluster/peer-copies.ts";
import { StrandedRecords } from "../../src/cluster/stranded-records.ts";
import { Quarantine } from "../../src/cluster/quarantine.ts";
import { initialMembersOf } from "../../src/cluster/initial-members.ts";
import { encodeState } from "../../src/cluster/cluster-snapshot.ts";
import type { Command } from "../../src/cluster/commands.ts";
import { Controller, type ControllerAccess } from "../../src/cluster/controller.ts";
import { registerNode } from "../../src/cluster/register-node.ts";
import { MemberService, peersOf } from "../../src/cluster/member-service.ts";
import type { JoinAnswer } from "../../src/cluster/membership.ts";
import { place } from "../../src/cluster/placement.ts";
import { PeerList } from "../../src/cluster/peer-list.ts";
import { refreshMetadata } from "../../src/cluster/refresh-metadata.ts";
import { settingsOrFault } from "../../src/cluster/broker-settings.ts";
import { Leaderships } from "../../src/cluster/leaderships.ts";
import { Planner } from "../../src/cluster/planner.ts";
import { Reconciler, type OwnedLogs } from "../../src/cluster/reconciler.ts";
import { Levels, thisProgram, type Program } from "../../src/levels.ts";
import type { HostOptions } from "../../src/consensus/host.ts";
import type { InitialMembers, Replica } from "../../src/consensus/replica.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import type { Peer } from "../../src/transport/transport.ts";
import { command as said, Words } from "../consensus/cluster.ts";
import type { StoredEntry } from "../journal/simulated-store.ts";
import { VirtualCluster, VirtualNode, type Process } from "../world/virtual-cluster.ts";
import { id, standing } from "./states.ts";

/** As if each level had come with a version. */
const versionOf = ({ levels }: Program): string => `0.${levels[1] - 1}.0`;

/** What runs on a node's host. */
interface Life {
  readonly controller: Controller;
  readonly quarantine: Quarantine;
  readonly planner: Planner;
  readonly reconciler: Reconciler;
  readonly confirmer: DeletionConfirmer;
  readonly peers: PeerList;
  readonly members: MemberService;
}

export class MemoryNode extends VirtualNode<Life> implements OwnedLogs {
  readonly region: string | null;
  /** What its next start runs. */
  program: Program;
  readonly machines = new Map<string, Words>();
  readonly #cluster: MemoryCluster;
  readonly #initialMembers: InitialMembers | null;
  /** The other nodes, as it knew them when its last process ended. */
  #known: readonly Peer[];
  #opening = new Map<string, Promise<Replica | null>>();
  #removing = new Map<string, Promise<void>>();

  constructor(
    cluster: MemoryCluster,
    of: {
      nodeId: number;
      initialMembers: InitialMembers | null;
      region?: string | null;
      peers: readonly Peer[];
    },
  ) {
    super(cluster, of.nodeId);
    this.#cluster = cluster;
    this.program = cluster.program;
    this.region = of.region ?? null;
    cluster.network.locate(this.nodeId, this.region);
    this.#initialMembers = of.initialMembers;
    this.#known = of.peers;
  }

  get life(): Life {
    return this.app ?? this.fail();
  }
  get controller(): Controller {
    return this.life.controller;
  }
  /** It knows that it was removed, or would, were it asked. */
  get removed(): boolean {
    return this.#cluster.living.some(({ state }) => state.removedNodes.has(this.nodeId));
  }
  get stateBytes(): string {
    return Buffer.from(encodeState(this.state)).toString("hex");
  }
  get state() {
    return this.life.controller.state;
  }

  protected override hostOptions(): Partial<HostOptions> {
    return {
      levels: new Levels(this.program),
      onWanted: (logId, incarnation) => void this.#wanted(logId, incarnation),
    };
  }

  protected override peers(): readonly Peer[] {
    return this.#known;
  }

  protected async boot(process: Process): Promise<Life> {
    const { world, journal, host, transport, calls } = process;
    const { nodeId } = this;
    const fresh = host.logIds().includes("controller") ? null : this.#initialMembers;
    const peers = new PeerList({
      world,
      nodeId,
      calls,
      connected: () => transport.links().flatMap((link) => (link.connected ? [link.nodeId] : [])),
      set: (list) => {
        this.#known = list;
        transport.setPeers(list);
      },
    });
    peers.open(this.#known);
    const learnPeers = () => peers.ask();
    const access: ControllerAccess = { world, nodeId, calls, reachable: host.reaches, learnPeers };
    const seated = fresh === null ? access : { ...access, initialMembers: fresh };
    let opened: Controller | null = null;
    serveCopies({ ...process, nodeId }, host, () => opened);
    const stranded = new StrandedRecords({ ...process, nodeId });
    const controller = await Controller.open(host, () => undefined, seated);
    opened = controller;
    const quarantine = await Quarantine.open({ ...process, nodeId, controller, stranded });
    const version = versionOf(this.program);
    const told = { version, peer: { host: "memory", port: nodeId }, ...standing(this.region) };
    await registerNode({ controller, world, nodeId, told });
    peers.follow({
      state: () => controller.state,
      onChange: (listener) => void controller.onChange(listener),
      leaderKnown: () => controller.reachesLeader,
      refresh: () => refreshMetadata(controller),
    });
    // As the broker does it.
    controller.onChange((change) => {
      if (change.kind !== "topicDeleted") return;
      for (const logId of this.logIds())
        if (logId.startsWith(`${change.topic.topicId}/`)) void this.remove(logId);
    });
    // It tries again until the replicas have left the journal.
    const topics = { dropped: () => Promise.resolve() };
    const confirmer = new DeletionConfirmer({ world, controller, journal, topics, nodeId });
    const planner = new Planner({ ...settingsOrFault(), world, controller });
    const damaged = [...journal.replicas()]
      .filter((replica) => replica.damage.length > 0)
      .map(({ logId }) => logId);
    const logs = { logs: this, damaged: damaged.filter((one) => one !== "controller") };
    const known = { world, controller, host, journal, nodeId };
    const reconciler = new Reconciler({ ...known, ...logs, leaderships: new Leaderships(known) });
    const members = new MemberService({
      world,
      journal: process.journal,
      controller,
      nodeId,
      reachable: host.reaches,
      recovery: 0,
    });
    return { controller, members, planner, reconciler, confirmer, peers, quarantine };
  }

  override crash(): void {
    const { planner, reconciler, confirmer, peers, quarantine } = this.app ?? {};
    for (const mover of [planner, reconciler, confirmer, peers, quarantine]) mover?.close();
    super.crash();
    this.#opening.clear();
    this.machines.clear();
  }

  /** The process ends, and a bit flips in an entry of the group that it had stored; false: it had stored none. */
  crashAndDamage(logId: string): boolean {
    const held = [...this.journal.replicas()].find((one) => one.logId === logId);
    this.crash();
    const [entry] = this.#commandsOf(held?.replica);
    return entry !== undefined && entry.withCheckpoint !== true && this.store.flip(entry);
  }

  /** The process ends, and with it the newest `rows` commands of the group and whatever was written after them, as if
   *  they had never been: nothing on the disk tells of it. */
  crashAndLose(logId: string, rows: number): void {
    const held = [...this.journal.replicas()].find((one) => one.logId === logId);
    this.crash();
    const lost = this.#commandsOf(held?.replica).at(-rows);
    if (lost !== undefined) this.store.forget(lost);
  }

  #commandsOf(replica: number | undefined): StoredEntry[] {
    const isWanted = ({ log, kind }: StoredEntry) => log === replica && kind === entryKinds.command;
    return this.store.entries().filter(isWanted);
  }

  incarnationOf(logId: string): number | null {
    const state = [...(this.process?.journal.replicas() ?? [])].find((one) => one.logId === logId);
    return state?.incarnation ?? null;
  }
  *logIds(): Iterable<string> {
    for (const { logId } of this.process?.journal.replicas() ?? [])
      if (logId !== "controller") yield logId;
  }
  wake(logId: string): Promise<Replica | null> {
    const known = this.process?.host.replica(logId);
    if (known !== null && known !== undefined) return Promise.resolve(known);
    const opening =
      this.#opening.get(logId) ?? this.#open(logId).finally(() => this.#opening.delete(logId));
    this.#opening.set(logId, opening);
    return opening;
  }
  async remove(logId: string): Promise<void> {
    this.machines.delete(logId);
    const removing = this.process?.host.remove(logId) ?? Promise.resolve();
    this.#removing.set(logId, removing);
    await removing.finally(() => this.#removing.delete(logId));
  }

  async #open(logId: string): Promise<Replica | null> {
    await this.#removing.get(logId);
    const host = this.process?.host;
    if (host === undefined || !this.alive || this.life.quarantine.holds(logId)) return null;
    const machine = new Words();
    const held = this.incarnationOf(logId) !== null;
    const initialMembers = initialMembersOf(this.state, logId, this.nodeId);
    if (!held && initialMembers === null) return null;
    const replica = held
      ? await host.open(logId, machine)
      : host.create(logId, machine, initialMembers!);
    this.machines.set(logId, machine);
    return replica;
  }

  /** As the owner of the logs does it: only what the metadata gives to this node. */
  async #wanted(logId: string, incarnation: number): Promise<void> {
    if (!this.alive) return;
    if (logId === "controller") {
      this.controller.wanted(incarnation);
      return;
    }
    const held = this.incarnationOf(logId);
    const mine = held ?? initialMembersOf(this.state, logId, this.nodeId)?.incarnation;
    if (mine === incarnation) await this.wake(logId);
  }
}

export class MemoryCluster extends VirtualCluster<MemoryNode> {
  /** What new nodes run. */
  program: Program;
  #requests = 0;

  constructor(seed = 7, program = thisProgram) {
    super(seed, { fileBytesMax: 200_000, fileRowsMax: 1_000, cacheBytesMax: 4_000_000 });
    this.program = program;
  }

  /** The first node forms the cluster, the others join through it, one after the other. */
  static async of(count: number, seed?: number, program?: Program): Promise<MemoryCluster> {
    const cluster = new MemoryCluster(seed, program);
    const first = new MemoryNode(cluster, { nodeId: 1, initialMembers: null, peers: [] });
    cluster.nodes.push(first);
    await cluster.world.until(first.start());
    while (cluster.nodes.length < Math.min(count, 3)) await cluster.join();
    // Else the fourth may get the third one's vote.
    if (count > 3) await cluster.members("1 2 3");
    while (cluster.nodes.length < count) await cluster.join();
    return cluster;
  }

  /** One node a place, as standing() reads it. */
  static async at([region, ...others]: readonly string[], seed?: number): Promise<MemoryCluster> {
    const cluster = new MemoryCluster(seed);
    cluster.nodes.push(
      new MemoryNode(cluster, { nodeId: 1, initialMembers: null, peers: [], region }),
    );
    await cluster.world.until(cluster.node(1).start());
    for (const place of others) await cluster.join(cluster.any, place);
    return cluster;
  }

  /** Any living node. */
  get any(): MemoryNode {
    return this.living[0];
  }

  async join(through: MemoryNode = this.any, region: string | null = null): Promise<MemoryNode> {
    const answer = await this.ask(through, region);
    if (!answer.ok) throw new Error(answer.detail);
    const node = this.#add(answer, region);
    await this.world.until(node.start(), 90_000);
    return node;
  }

  /** Whether a node has joined. One whose start failed is there, and down. */
  async tryJoining(through: MemoryNode): Promise<string> {
    const answer = await this.ask(through);
    if (!answer.ok) return answer.detail;
    const node = this.#add(answer);
    try {
      await this.world.until(node.start(), 90_000);
    } catch (error) {
      node.crash();
      return String(error);
    }
    return `node ${node.nodeId}`;
  }

  #add(
    of: { nodeId: number; incarnation: number; peers: readonly Peer[] },
    region: string | null = null,
  ): MemoryNode {
    const { nodeId, incarnation, peers } = of;
    const initialMembers = { incarnation, voters: [] };
    const node = new MemoryNode(this, { nodeId, initialMembers, region, peers });
    this.nodes.push(node);
    return node;
  }

  /** Nodes that asked to join and did not hear that they had ask again, as they do in life. */
  finishJoining(): void {
    for (const { nodeId, controllerIncarnation: incarnation } of this.any.state.nodes.values()) {
      if (this.nodes.some((node) => node.nodeId === nodeId)) continue;
      this.#add({ nodeId, incarnation, peers: peersOf(this.any.state) });
    }
  }

  ask(through: MemoryNode, region: string | null = null): Promise<JoinAnswer> {
    const request = {
      requestId: `request-${(this.#requests += 1)}`,
      version: versionOf(this.program),
      levels: this.program.levels,
      // Of its own: whoever asks from a silent member's place is that member.
      peer: { host: "memory", port: 1_000 + this.#requests },
      ...standing(region),
      clusterId: null,
    };
    return this.world.until(through.life.members.join(request));
  }

  /** A topic placed by what the node knows. */
  async topic(name: string, of: { partitions?: number; factor?: number } = {}, on = this.any) {
    const { partitions = 1, factor } = of;
    const n = on.state.names.length + on.state.deleted.size + 1;
    const assignments = place(on.state, { partitions, factor: factor ?? 3 });
    await this.submit(on, {
      kind: "createTopic",
      name,
      topicId: id(n),
      assignments,
      configs: {},
      explicitFactor: factor !== undefined,
    });
    return id(n);
  }

  /** Submits a command that must be taken. */
  async submit(node: MemoryNode, command: Command): Promise<void> {
    const applied = await this.world.until(node.controller.submit(command));
    if (!applied.ok) throw new Error(`${command.kind}: ${applied.detail}`);
  }

  /** Proposes a word to the group, at whichever of its nodes leads, until it is committed there: what a leader took
   *  that hands over may be lost, and then it is said again. */
  async say(logId: string, word: string): Promise<MemoryNode> {
    for (let tries = 0; tries < 5; tries += 1) {
      this.#wakeAll(logId);
      const leader = await this.eventually(`a leader of ${logId} that takes ${word}`, () => {
        const one = this.leading(logId);
        const replica = one?.host.replica(logId);
        const taken = replica?.propose(said(replica, word), replica.role.term).ok === true;
        return taken ? one : null;
      });
      const heard = () => this.heard(leader, logId).includes(word);
      const committed = await this.eventually(word, heard, 5_000).catch(() => false);
      if (committed) return leader;
    }
    throw new Error(`${word} is not committed in ${logId} (seed ${this.world.seed})`);
  }

  #wakeAll(logId: string): void {
    for (const node of this.living)
      void node.wake(logId).then(
        (replica) => replica?.leader(20_000).catch(() => undefined),
        () => undefined,
      );
  }

  /** Whether the word was committed within a few seconds; false: it may be yet. */
  async trySaying(logId: string, word: string): Promise<boolean> {
    this.#wakeAll(logId);
    const leads = () => this.leading(logId);
    const leader = await this.eventually("a leader", leads, 2_500).catch(() => null);
    const replica = leader?.host.replica(logId) ?? null;
    if (leader === null || replica === null) return false;
    if (!replica.propose(said(replica, word), replica.role.term).ok) return false;
    const committed = () => leader.alive && this.heard(leader, logId).includes(word);
    return await this.eventually("its commit", committed, 3_000).then(
      () => true,
      () => false,
    );
  }

  /** Runs until the group has these members ("1 2 3 | 4"), as its leader sees it. */
  async members(wanted: string, logId = "controller"): Promise<void> {
    const found = () => {
      const leader = this.leading(logId);
      return leader === null ? "no leader" : membersOf(leader, logId);
    };
    try {
      await this.eventually("members", () => found() === wanted);
    } catch {
      const seed = this.world.seed;
      throw new Error(`Members of ${logId} must be ${wanted}, found ${found()} (seed ${seed})`);
    }
  }

  /** Runs until every living member's state is the same. */
  async agreed(): Promise<void> {
    await this.eventually("one state everywhere", () => {
      const members = this.living.filter(({ nodeId, state }) => state.nodes.has(nodeId));
      return new Set(members.map(({ stateBytes }) => stateBytes)).size === 1;
    });
  }

  heard(node: MemoryNode, logId: string): readonly string[] {
    return node.machines.get(logId)?.said ?? [];
  }
}

function ids(replicas: readonly { readonly nodeId: number }[]): string {
  const sorted = replicas.map(({ nodeId }) => nodeId).toSorted((a, b) => a - b);
  return sorted.join(" ");
}

/** Node ids of a group's applied members: "1 2 3 | 4". */
export function membersOf(node: MemoryNode, logId: string): string {
  const members = node.host.replica(logId)?.members;
  if (members === undefined) return "none";
  const { voters, learners, joint } = members;
  return `${ids(voters)}${learners.length > 0 ? ` | ${ids(learners)}` : ""}${joint ? " joint" : ""}`;
}
