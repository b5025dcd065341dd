// A whole cluster in virtual time on one seed: the real core, host, journal and partitions of every node, over a
// network and disks that fail, under clients that check what they hear.
//
//   [ load: clients and faults ] -> [ heal: nothing is wrong any more ] -> [ everybody agrees ] -> [ whole logs compared ]
//
// Promise: a seed replays exactly (the hash of its trace says so). After every event: the invariants of
// group-invariants, durable-log, committed-log and node.check(). After healing, within bounded virtual time: a leader
// in each group, members as placed, no joint configuration, all logs equal, every client answered. Left to others: see
// each part.

import type { ReplicaIdentity } from "../../../src/consensus/identity.ts";
import { MemoryNetwork } from "../../../src/transport/memory-network.ts";
import { Client } from "./client.ts";
import type { Lost } from "./committed-log.ts";
import { Consumers, paces } from "./consumers.ts";
import { GroupInvariants } from "./group-invariants.ts";
import { History } from "../history.ts";
import { LoneLog } from "./lone-log.ts";
import { Losses, type Votes } from "./losses.ts";
import { Nemesis } from "./nemesis.ts";
import { NodeDisk } from "./node-disk.ts";
import { SimulatedNode, type Group } from "./node.ts";
import { Placement } from "./placement.ts";
import { Stream } from "../../world/random.ts";
import { needCopies, scenarioOf, type FaultKind, type Scenario } from "./scenario.ts";
import { ProcessWorld, VirtualTime } from "../../world/virtual-time.ts";
import { regionOfNode, roundTripsOf } from "../distances.ts";
import { tellViolations, Violation } from "./violation.ts";
import { summaryOf } from "./summary.ts";
import { Table } from "./table.ts";
import { Upgrade } from "./upgrade.ts";
import { readAll } from "./whole-log.ts";

/** The longest that a healed cluster may take to settle. */
const healMsMax = 60_000;
const reconcileEveryMs = 200;
const retainEveryMs = 1_000;
/** Entries on their way under load. */
const lagMax = 10;
/** The longest that one answer of a healed cluster may take. */
const waitMsMax = 20_000;

export interface ClusterResult {
  readonly seed: number;
  readonly virtualMs: number;
  readonly steps: number;
  readonly acknowledged: number;
  readonly reads: number;
  readonly elections: number;
  readonly changes: number;
  readonly crashes: number;
  /** Of compacted logs. */
  readonly copies: number;
  readonly mended: number;
  readonly relayed: number;
  readonly faults: ReadonlyMap<FaultKind, number>;
  /** From the end of the faults until everybody agreed, virtual ms. */
  readonly healedMs: number;
  /** Over the trace. */
  readonly hash: string;
}

export interface ClusterOptions {
  readonly seed: number;
  /** Virtual ms under load; left out: as the seed says. */
  readonly loadMs?: number;
  /** In place of those that the seed enables. */
  readonly faults?: readonly FaultKind[];
  /** Longest rest of a client between two operations; left out: as the seed says. */
  readonly restMsMax?: number;
  /** Members of each consumer group; left out: there are no groups. */
  readonly members?: number;
  /** One more log, which is compacted; and damaged ranges of all logs are mended. */
  readonly compacted?: boolean;
  /** The nodes stand in three regions that are far apart. */
  readonly regions?: boolean;
  /** Unconfirmed tails are copied, as on a node with a folder. Known seeds and those of mutants were found without. */
  readonly copiesTails?: boolean;
  readonly onTrace?: (line: string) => void;
}

/** Runs one seed. Throws with the seed in the message when something does not hold. */
export function simulateCluster(options: ClusterOptions): ClusterResult {
  try {
    return new Cluster(options).run();
  } catch (error) {
    throw new Error(`Seed ${options.seed}: ${String(error)}`, { cause: error });
  }
}

export class Cluster {
  readonly scenario: Scenario;
  readonly time = new VirtualTime();
  readonly network: MemoryNetwork;
  readonly nodes = new Map<number, SimulatedNode>();
  readonly logs = new Map<string, Group>();
  readonly losses = new Losses(this);
  readonly histories: History[] = [];
  readonly #clients: Client[] = [];
  readonly #nemesis: Nemesis;
  readonly #upgrade: Upgrade;
  readonly #consumers: Consumers | null;
  readonly #table: Table | null;
  readonly #mends: boolean;
  readonly #keepsDamage: boolean;
  readonly #copiesTails: boolean;
  readonly #onTrace: ((line: string) => void) | undefined;
  #hash = 0;
  #failure: { readonly error: unknown } | null = null;
  #crashes = 0;
  #healing = false;
  /** Groups that have not taken an append since the healing. */
  #lastAppends = 0;
  /** Of last appends: each has a client of its own. */
  #rounds = 0;
  #lineages = 0;
  #nextNode = 1;

  constructor(options: ClusterOptions) {
    const { seed, loadMs, faults, restMsMax, members, onTrace } = options;
    this.scenario = scenarioOf({
      seed,
      ...(loadMs && { loadMs }),
      ...(faults && { only: faults }),
      ...(restMsMax && { restMsMax }),
    });
    this.#onTrace = onTrace;
    this.#mends = options.compacted === true;
    this.#copiesTails = options.copiesTails === true;
    this.#keepsDamage = this.scenario.faults.includes("lasting-damage");
    const world = new ProcessWorld(this.time, this.#stream("network"));
    this.network = new MemoryNetwork(world, { delay: this.scenario.delay });
    if (options.regions === true) this.network.roundTripMs = roundTripsOf(seed);
    this.#nemesis = new Nemesis(this, this.#stream("faults"));
    this.#upgrade = new Upgrade(this, this.#stream("upgrade"));
    for (let i = 0; i < this.scenario.nodes; i += 1) this.#addNode();
    this.#addGroups();
    this.#consumers = members === undefined ? null : this.#addConsumers(members, options);
    this.#table = options.compacted === true ? this.#addTable() : null;
    tellViolations((error) => this.#fail(error));
    this.time.afterStep = () => this.#check();
  }

  run(): ClusterResult {
    this.trace(JSON.stringify(this.scenario));
    for (const node of this.nodes.values()) node.start();
    this.#reconcileAgain();
    this.#retainAgain();
    this.#startClients();
    this.#nemesis.start();
    this.#upgrade.start();
    this.time.run(this.scenario.loadMs);
    const healedMs = this.#heal();
    this.#checkAllLogs();
    if (this.scenario.faults.includes("bit-flip")) this.#flipTwo();
    return this.#result(healedMs);
  }

  trace(line: string): void {
    const stamped = `${this.time.now.toFixed(3)} ${line}`;
    this.#hash = Bun.hash.xxHash32(stamped, this.#hash);
    this.#onTrace?.(stamped);
  }

  crash(node: SimulatedNode, how: "process" | "power"): void {
    if (!node.up) return;
    this.#crashes += 1;
    this.trace(`n${node.id} crashes (${how})`);
    node.crash(how);
  }

  leads(node: SimulatedNode): boolean {
    return [...this.logs.keys()].some((logId) => node.replica(logId)?.role.leader === true);
  }

  /** Every group has its members as placed, and all of them follow closely: one may be lost. */
  settled(): boolean {
    return [...this.logs.keys()].every((logId) => this.#unsettled(logId, lagMax) === null);
  }

  /** A bit of an entry that the others of its group have. */
  flip(node: SimulatedNode): boolean {
    const harm = node.disk.flip((logId) => this.logs.has(logId) && this.losses.spares(logId, node));
    if (harm === null) return false;
    this.trace(`n${node.id} loses entry ${harm.firstIndex} of ${harm.logId}`);
    return true;
  }

  /** The node is killed, and its folder is one that it had before. */
  putBack(node: SimulatedNode, votes: Votes = "kept"): boolean {
    const copy = node.disk.copyThat((replicas) => this.losses.fits(node, replicas, votes));
    // A member that is lost for good counts until another one has taken its place.
    // Who forgets an election does so while the former leader is down.
    const isWhole =
      votes === "forgotten" ||
      [...this.logs.keys()].every((id) => this.#unsettled(id, Infinity) === null);
    if (copy === null || !node.up || !isWhole) return false;
    this.crash(node, "power");
    node.disk.putBack(copy);
    this.trace(`n${node.id} gets an older copy of its folder`);
    return true;
  }

  /** The node and its disk are gone; another node, with nothing, takes its places. Where others have the same records.
   *  */
  replace(node: SimulatedNode): boolean {
    if (!this.losses.sparesAll(node)) return false;
    this.crash(node, "power");
    this.nodes.delete(node.id);
    const added = this.#addNode();
    this.trace(`n${added.id} replaces n${node.id}`);
    for (const { placement } of this.logs.values()) {
      const voters = placement.target.voters.map((voter) => voter.nodeId);
      if (!voters.includes(node.id)) continue;
      placement.aim(voters.map((id) => (id === node.id ? added.id : id)));
    }
    added.start();
    for (const other of this.nodes.values()) other.peersChanged();
    return true;
  }

  #stream(concern: string): Stream {
    return new Stream(this.scenario.seed, concern);
  }

  #addNode(): SimulatedNode {
    const { time, network, scenario } = this;
    const id = this.#nextNode++;
    network.locate(id, regionOfNode(id));
    this.#lineages += 1;
    const clocks = this.#stream(`clock ${id}`);
    const { clockOffsetMsMax, clockDriftMax, diskSlowness, fileRowsMax, cacheBytesMax } = scenario;
    const copies = scenario.faults.some((kind) => needCopies.has(kind));
    const disk = new NodeDisk(
      { lineage: this.#lineages, time, random: this.#stream(`disk ${id}`) },
      {
        slowness: diskSlowness,
        fileRowsMax,
        cacheBytesMax,
        copies,
        durability: scenario.durability,
        mends: this.#mends,
      },
    );
    const node = new SimulatedNode(id, {
      time,
      network,
      disk,
      random: this.#stream(`node ${id}`),
      clock: {
        offsetMs: clocks.between(-clockOffsetMsMax, clockOffsetMsMax),
        rate: 1 + (clocks.next() * 2 - 1) * clockDriftMax,
      },
      logs: this.logs,
      nodeIds: () => [...this.nodes.keys()],
      trace: (line) => this.trace(line),
      fail: (error) => this.#fail(error),
      losses: this.losses,
      upgrade: this.#upgrade,
      lone: this.#keepsDamage
        ? new LoneLog(time, this.#stream(`lone ${id}`), scenario.loadMs)
        : null,
      ballastBytes: scenario.ballastBytes,
      copiesTails: this.#copiesTails,
    });
    this.nodes.set(id, node);
    return node;
  }

  #addGroups(): void {
    const draw = this.#stream("logs");
    const ids = [...this.nodes.keys()];
    for (let group = 0; group < this.scenario.logs; group += 1) {
      const logId = `topic/${group}`;
      const size = Math.min(ids.length, ids.length === 5 && draw.chance(0.5) ? 5 : 3);
      const first = draw.below(ids.length);
      const members = Array.from({ length: size }, (_, i) => ids[(first + i) % ids.length]);
      const placement = new Placement(
        logId,
        members.sort((a, b) => a - b),
      );
      const history = new History(logId, this.scenario.retention.retentionBytes);
      const invariants = new GroupInvariants(logId, {
        now: () => this.time.wall,
        onLost: (lost) => this.#onLost(history, lost),
      });
      this.logs.set(logId, { placement, invariants });
      this.histories.push(history);
    }
  }

  #addConsumers(members: number, { regions }: ClusterOptions): Consumers {
    const { time, nodes } = this;
    const site = { time, nodes, ...(regions === true ? paces.far : paces.near) };
    const consumers = new Consumers({
      ...site,
      stream: (concern) => this.#stream(concern),
      trace: (line) => this.trace(line),
      fail: (error) => this.#fail(error),
    });
    const { logId, records } = consumers;
    const placement = new Placement(logId, [...nodes.keys()].slice(0, 3));
    const now = (): number => time.wall;
    const invariants = new GroupInvariants(logId, { now, onLost: () => consumers.lose() });
    this.logs.set(logId, { placement, invariants, records });
    time.after(0, () => consumers.start(members));
    return consumers;
  }

  #addTable(): Table {
    const { time, nodes } = this;
    const fail = (error: unknown): void => this.#fail(error);
    const table = new Table({ time, nodes, random: this.#stream("table"), fail });
    this.logs.set(table.logId, table.start());
    return table;
  }

  #onLost(history: History, lost: Lost): void {
    const { logId } = history;
    this.trace(`${logId} goes on from ${lost.index} without what was committed there`);
    history.lose(lost);
  }

  #startClients(): void {
    for (let id = 0; id < this.scenario.clients; id += 1) {
      const client = this.#client(id);
      this.#clients.push(client);
      client.run().catch((error: unknown) => this.#fail(error));
    }
  }

  #client(id: number): Client {
    const { time, nodes, scenario } = this;
    const random = this.#stream(`client ${id}`);
    const trace = (line: string): void => this.trace(line);
    const histories = this.histories;
    return new Client({ time, random, nodes, histories, restMsMax: scenario.restMsMax, trace }, id);
  }

  #reconcileAgain(): void {
    for (const node of this.nodes.values()) {
      node.disk.checkDamage(this.#table?.logId);
      node.reconcile();
      // Only a restart helps a disk that failed.
      if (node.up && !node.paused && node.disk.failed) {
        this.crash(node, "process");
        this.time.after(200, () => node.start());
      } else if (!node.up && this.#healing) node.start();
    }
    this.time.after(reconcileEveryMs, () => this.#reconcileAgain());
  }

  #retainAgain(): void {
    for (const node of this.nodes.values())
      node.retain({ deletes: true, ...this.scenario.retention }, this.#table?.logId);
    this.time.after(retainEveryMs, () => this.#retainAgain());
  }

  #heal(): number {
    const began = this.time.now;
    this.#healing = true;
    this.trace("heal");
    this.#upgrade.end();
    this.#nemesis.end();
    for (const client of this.#clients) client.stop();
    this.#consumers?.heal();
    this.#table?.heal();
    this.#startLastAppends();
    this.#settle();
    return this.time.now - began;
  }

  #settle(): void {
    let looked = -1;
    let problem: string | null = "nobody looked";
    const done = (): boolean => {
      // Looking costs; nothing changes within 20 ms.
      if (this.time.now < looked + 20) return false;
      looked = this.time.now;
      problem = this.#problem();
      return problem === null;
    };
    if (!this.time.runUntil(done, healMsMax)) {
      throw new Violation(
        "liveness",
        `${healMsMax} ms after healing: ${problem}; ${summaryOf(this)}`,
      );
    }
  }

  #problem(): string | null {
    if (this.#clients.some((client) => !client.idle)) return "a client is not answered";
    const problem = this.#consumers?.problem() ?? null;
    if (problem !== null) return problem;
    if (this.#lastAppends > 0) return `${this.#lastAppends} logs take no append`;
    for (const logId of this.logs.keys()) {
      const problem = this.#unsettled(logId);
      if (problem !== null) return `${logId}: ${problem}`;
    }
    for (const { id, disk } of this.#keepsDamage ? this.nodes.values() : []) {
      const files = disk.unmerged();
      if (files !== null)
        return `node ${id} does not merge ${files.length} segments, from ${files[0]} on`;
    }
    return null;
  }

  /** `lag`: so many entries a member may be behind. */
  #unsettled(logId: string, lag = 0): string | null {
    const { target } = this.logs.get(logId)!.placement;
    const replicas = target.voters.map(({ nodeId }) => this.nodes.get(nodeId)?.replica(logId));
    const leader = replicas.find((replica) => replica?.role.leader === true);
    if (leader == null) return "nobody leads";
    const { members, lastIndex } = leader;
    if (members.joint) return "the configuration is joint";
    const have = members.voters.map(({ nodeId, incarnation }) => `${nodeId}.${incarnation}`).sort();
    const want = target.voters.map(({ nodeId, incarnation }) => `${nodeId}.${incarnation}`).sort();
    if (have.join() !== want.join() || members.learners.length > 0)
      return `members are ${have.join()}, wanted ${want.join()}`;
    const behind = replicas.findIndex((one) => one == null || one.commitIndex < lastIndex - lag);
    return behind < 0 ? null : `node ${target.voters[behind].nodeId} is behind`;
  }

  /** An entry each of two of a group's three members is lost when all of them lose power: the third leads, and the two are
   *  replaced. Where the third lacks what the two have it gets that first, from the one what the other has lost. */
  #flipTwo(): void {
    const random = this.#stream("two flips");
    const late = random.chance(0.5) ? this.#leaveBehind(random.pick([...this.nodes.keys()])) : 0;
    for (const [logId, { placement }] of this.logs) {
      const nodeIds = placement.target.voters.map(({ nodeId }) => nodeId);
      // What nobody has read since may be lost on a third one already.
      if (nodeIds.length !== 3 || this.losses.harmed(logId)) continue;
      // Likewise where the third is being replaced just now: no whole copy would be left.
      if (this.#unsettled(logId, Infinity) !== null) continue;
      const spared = nodeIds.indexOf(late);
      nodeIds.splice(spared < 0 ? random.below(3) : spared, 1);
      let lost = 0;
      for (const nodeId of nodeIds) {
        const { disk } = this.nodes.get(nodeId)!;
        const harm = disk.flip((other, index) => other === logId && index !== lost);
        if (harm === null) continue;
        lost = harm.firstIndex;
        this.trace(`n${nodeId} loses entry ${lost} of ${logId}, too`);
      }
    }
    this.network.heal();
    for (const node of this.nodes.values()) {
      this.crash(node, "power");
      node.start();
    }
    this.#startLastAppends();
    this.#settle();
    this.#checkAllLogs();
  }

  /** The others write on without the node. Its id; 0: some group cannot do without it. */
  #leaveBehind(nodeId: number): number {
    const groups = [...this.logs.values()];
    if (groups.some(({ placement }) => placement.target.voters.length < 3)) return 0;
    this.trace(`n${nodeId} is left behind`);
    this.network.isolate(nodeId);
    for (let round = 0; round < 5; round += 1) {
      this.#startLastAppends();
      if (!this.time.runUntil(() => this.#lastAppends === 0, healMsMax))
        throw new Violation("liveness", `no append is taken while node ${nodeId} is away`);
    }
    return nodeId;
  }

  /** Damage that shows when it is read makes a replica be replaced: once more, then. */
  #checkAllLogs(): void {
    while (!this.#checkLogs() || !this.#checkStates() || !this.#checkTable()) this.#settle();
  }

  /** The log of every replica, whole, against what clients saw, and against each other's. False: one was found to be
   *  damaged. */
  #checkLogs(): boolean {
    for (const history of this.histories) {
      const { placement } = this.logs.get(history.logId)!;
      for (const { nodeId } of placement.target.voters) {
        const partition = this.nodes.get(nodeId)?.partition(history.logId);
        // Its damage was found while the others were read. #settle() fails if no successor comes.
        if (partition == null) return false;
        const { identity } = partition.replica;
        if (!this.#caughtUp(nodeId, history.logId)) return false;
        const { logStartOffset, highWatermark } = partition.bounds();
        const records = this.#wait(readAll(partition, { logStartOffset, highWatermark }));
        if (records === "damaged") return this.#damaged(history.logId, identity);
        // The next round judges whether the new log start is allowed.
        if (records === "trimmed") return false;
        const who = `${history.logId} on node ${nodeId}`;
        history.checkLog({ who, logStartOffset, highWatermark, records });
      }
    }
    return true;
  }

  /** Every replica folds the same. False: one was found to be damaged. */
  #checkStates(): boolean {
    if (this.#consumers === null) return true;
    const { logId } = this.#consumers;
    for (const { nodeId } of this.logs.get(logId)!.placement.target.voters) {
      if (!this.#caughtUp(nodeId, logId)) return false;
      // Its watcher compares.
      this.nodes.get(nodeId)!.machine(logId)!.snapshot();
    }
    return true;
  }

  /** False: a replica was found to be damaged. */
  #checkTable(): boolean {
    if (this.#table === null) return true;
    const { logId } = this.#table;
    for (const identity of this.logs.get(logId)!.placement.target.voters) {
      if (!this.#caughtUp(identity.nodeId, logId)) return false;
      const isWhole = this.#wait(this.#table.finish(this.nodes.get(identity.nodeId)!));
      if (!isWhole) return this.#damaged(logId, identity);
    }
    return true;
  }

  /** What is committed need not be applied: a follower may still read its fold, or rest until somebody asks. Behind a
   *  barrier it is, and with it the log start. False: it cannot, for it is damaged. */
  #caughtUp(nodeId: number, logId: string): boolean {
    const replica = this.nodes.get(nodeId)!.replica(logId)!;
    const passed = this.#wait(replica.readBarrier(waitMsMax / 2));
    if (passed.ok) return true;
    if (passed.code === "storage_damaged") return this.#damaged(logId, replica.identity);
    throw new Violation("liveness", `${logId} on node ${nodeId}: no barrier: ${passed.detail}`);
  }

  /** False, after a while in which the damage is noticed. */
  #damaged(logId: string, identity: ReplicaIdentity): false {
    this.losses.excuse(logId, identity, "its records cannot be read");
    this.time.run(reconcileEveryMs * 2);
    return false;
  }

  /** The cluster works: each group takes another append. */
  #startLastAppends(): void {
    const client = this.#client(this.scenario.clients + this.#rounds++);
    for (let group = 0; group < this.scenario.logs; group += 1) {
      this.#lastAppends += 1;
      client.mustAppend(group, healMsMax).then(
        (done) => void (this.#lastAppends -= done ? 1 : 0),
        (error: unknown) => this.#fail(error),
      );
    }
  }

  #wait<T>(promise: Promise<T>): T {
    let outcome:
      | { readonly ok: true; readonly value: T }
      | { readonly ok: false; readonly error: unknown }
      | null = null;
    promise.then(
      (value) => (outcome = { ok: true, value }),
      (error: unknown) => (outcome = { ok: false, error }),
    );
    this.time.runUntil(() => outcome !== null, waitMsMax);
    const settled = outcome as { ok: true; value: T } | { ok: false; error: unknown } | null;
    if (settled === null) throw new Violation("liveness", "a read or an append never ends");
    if (!settled.ok) throw settled.error;
    return settled.value;
  }

  #check(): void {
    if (this.#failure !== null) throw this.#failure.error;
    for (const node of this.nodes.values()) node.check();
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
  }

  #result(healedMs: number): ClusterResult {
    const invariants = [...this.logs.values()].map((group) => group.invariants);
    this.trace(`steps ${this.time.steps}`);
    return {
      seed: this.scenario.seed,
      virtualMs: this.time.now,
      steps: this.time.steps,
      acknowledged: sum(this.histories.map((history) => history.acknowledged)),
      reads: sum(this.histories.map((history) => history.reads)),
      elections: sum(invariants.map((one) => one.elections)),
      changes: sum(invariants.map((one) => one.changes)),
      crashes: this.#crashes,
      copies: sum([...this.nodes.values()].map((node) => node.copies)),
      mended: sum([...this.nodes.values()].map((node) => node.disk.mended)),
      relayed: sum([...this.nodes.values()].map((node) => node.relayed)),
      faults: this.#nemesis.counts,
      healedMs,
      hash: this.#hash.toString(16),
    };
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}
