// Causes the faults of a scenario, one after the other, each for a while; and ends them all.
//
// Promise: in each group no more than one permanent loss (a disk, an entry) at a time, where it can do without, and
// only when every group has settled after the last: more is more than any quorum survives. Everything else may meet
// everything else. Left to others: what a fault does (node.ts, node-disk.ts, memory-network.ts).

import type { Cluster } from "./cluster.ts";
import type { Replica } from "../../../src/consensus/replica.ts";
import { loneLogId } from "./lone-log.ts";
import type { SimulatedNode } from "./node.ts";
import { forgottenElection, olderFolder, partedLogs } from "./older-folder.ts";
import type { FaultKind } from "./scenario.ts";
import type { Stream } from "../../world/random.ts";
import { tugOfWar } from "./tug-of-war.ts";
import type { Clock } from "../../world/virtual-time.ts";

/** Others count with what a clock said last until its node has told them anew, or is silent to them. */
const toldMsMax = 1_500;
/** Long enough for a stamp from before it to be found too early, and too short for anything to expire. */
const downtimeMs = 1_800_000;

export class Nemesis {
  readonly counts = new Map<FaultKind, number>();
  readonly #cluster: Cluster;
  readonly #random: Stream;
  #ended = false;
  /** Some clock is far off: of two, nobody could tell which ones are right. */
  #leapt: { readonly clock: Clock; readonly ms: number; isBack: boolean } | null = null;
  /** A fault of several steps is under way. */
  #scripted = false;

  constructor(cluster: Cluster, random: Stream) {
    this.#cluster = cluster;
    this.#random = random;
  }

  start(): void {
    const { faults, durability, loadMs } = this.#cluster.scenario;
    if (durability === "os") this.#later(this.#random.below(loadMs), () => this.#crash("power"));
    if (faults.length > 0) this.#later(this.#restMs(), () => this.#next(faults));
  }

  /** Nothing is wrong any more: the network is whole, disks are fast, everybody runs. */
  end(): void {
    this.#ended = true;
    const { network, nodes } = this.#cluster;
    network.heal();
    this.#leapBack();
    for (const node of nodes.values()) {
      node.disk.heal();
      node.interruptions?.heal();
      node.resume();
      node.start();
    }
  }

  #next(faults: readonly FaultKind[]): void {
    const kind = this.#random.pick(faults);
    if (this.#cause(kind)) {
      this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
      this.#cluster.trace(`fault ${kind}`);
    }
    this.#later(this.#restMs(), () => this.#next(faults));
  }

  /** False when it made no sense now. */
  #cause(kind: FaultKind): boolean {
    const table: Readonly<Record<FaultKind, () => boolean>> = {
      loss: () => this.#lose(),
      delay: () => this.#delay(),
      "cut-one-way": () => this.#link((from, to) => this.#network.cutOneWay(from, to)),
      cut: () => this.#link((from, to) => this.#network.cut(from, to)),
      split: () => this.#split(),
      isolate: () => this.#isolate(),
      clog: () => this.#clog(),
      reset: () => this.#link((from, to) => this.#network.reset(from, to)),
      crash: () => this.#crash("process"),
      "power-cut": () => this.#crash("power"),
      "crash-at-commit": () => this.#crashAtCommit(),
      "power-cut-all": () => this.#powerCutAll(),
      downtime: () => this.#downtime(),
      stop: () => this.#stop(),
      pause: () => this.#pause(),
      "clock-jump": () => this.#jump(),
      "clock-leap": () => this.#leap(),
      "disk-failed": () => this.#fail("storage_failed"),
      "disk-full": () => this.#fail("storage_full"),
      "disk-hang": () => this.#hang(),
      "disk-slow": () => this.#slow(),
      "reads-held": () => this.#holdReads(),
      "bit-flip": () => this.#flip(),
      "older-folder": () => this.#putBack(olderFolder),
      "forgotten-election": () => this.#putBack(forgottenElection),
      "parted-logs": () => this.#putBack(partedLogs),
      membership: () => this.#change(),
      transfer: () => this.#transfer(),
      "tug-of-war": () => this.#tugOfWar(),
      "replace-node": () => this.#replace(),
      "crash-behind-write": () => this.#crashBehindWrite(),
      "writes-refused": () => this.#refuseWrites(),
      "lasting-damage": () => this.#node().disk.flip((logId) => logId === loneLogId) !== null,
      "large-states": () => this.#saveStates(),
      purge: () => this.#purge(),
    };
    return table[kind]();
  }

  get #network() {
    return this.#cluster.network;
  }

  #restMs(): number {
    return this.#random.next() * 2 * this.#cluster.scenario.faultEveryMs;
  }

  /** Mostly short, sometimes longer than any timeout. */
  #durationMs(): number {
    return this.#random.chance(0.7)
      ? this.#random.between(50, 1_500)
      : this.#random.between(1_500, 8_000);
  }

  #later(ms: number, fn: () => void): void {
    this.#cluster.time.after(ms, () => this.#ended || fn());
  }

  #node(): SimulatedNode {
    return this.#random.pick([...this.#cluster.nodes.values()]);
  }

  /** Half of the time one that leads something. */
  #victim(): SimulatedNode {
    const leaders = [...this.#cluster.nodes.values()].filter((node) => this.#cluster.leads(node));
    return leaders.length > 0 && this.#random.chance(0.5)
      ? this.#random.pick(leaders)
      : this.#node();
  }

  #link(fault: (from: number, to: number) => void): boolean {
    const from = this.#victim().id;
    const to = this.#node().id;
    if (from === to) return false;
    fault(from, to);
    this.#later(this.#durationMs(), () => this.#network.heal(from, to));
    return true;
  }

  #lose(): boolean {
    const chance = this.#random.next() * 0.2;
    return this.#link((from, to) => this.#network.lose(from, to, chance));
  }

  #delay(): boolean {
    const maxMs = this.#random.pick([20, 100, 500]);
    return this.#link((from, to) => this.#network.delay(from, to, { minMs: maxMs / 4, maxMs }));
  }

  #clog(): boolean {
    const from = this.#victim().id;
    const to = this.#node().id;
    if (from === to) return false;
    this.#network.clog(from, to);
    this.#later(this.#durationMs(), () => this.#network.unclog(from, to));
    return true;
  }

  /** In two parts, one way or both. */
  #split(): boolean {
    const ids = [...this.#cluster.nodes.keys()];
    const side = new Map(ids.map((id) => [id, this.#random.chance(0.5)]));
    const bothWays = this.#random.chance(0.7);
    for (const from of ids) {
      for (const to of ids) {
        if (side.get(from) === side.get(to) || (!bothWays && side.get(from) === true)) continue;
        this.#network.cutOneWay(from, to);
      }
    }
    this.#later(this.#durationMs(), () => this.#network.heal());
    return true;
  }

  #isolate(): boolean {
    const { id } = this.#victim();
    const others = [...this.#cluster.nodes.keys()].filter((other) => other !== id);
    this.#network.isolate(id, others);
    this.#later(this.#durationMs(), () => {
      for (const other of others) this.#network.heal(id, other);
    });
    return true;
  }

  #crash(how: "process" | "power"): boolean {
    const node = this.#victim();
    if (!node.up) return false;
    this.#cluster.crash(node, how);
    this.#later(this.#durationMs() / 2, () => node.start());
    return true;
  }

  #crashAtCommit(): boolean {
    const node = this.#victim();
    if (!node.up) return false;
    const how = this.#random.pick(["process", "power"] as const);
    node.disk.atNextCommit(() => {
      if (this.#ended) return;
      this.#cluster.crash(node, how);
      this.#later(this.#durationMs() / 2, () => node.start());
    });
    return true;
  }

  #crashBehindWrite(): boolean {
    const node = this.#node();
    const { interruptions } = node;
    if (interruptions === null) return false;
    interruptions.onLastWrite = () => {
      if (node.interruptions !== interruptions) return;
      this.#cluster.crash(node, "process");
      this.#later(this.#durationMs() / 2, () => node.start());
    };
    if (this.#random.chance(0.3)) node.saveStates();
    return true;
  }

  /** A state may be due in the turn of any write. */
  #refuseWrites(): boolean {
    const node = this.#victim();
    const { interruptions } = node;
    if (interruptions === null) return false;
    interruptions.onRefused = () => this.#random.chance(0.3) && node.saveStates();
    this.#later(this.#durationMs() / 4, () => (interruptions.onRefused = null));
    return true;
  }

  /** The whole room goes dark at one moment. */
  #powerCutAll(): boolean {
    for (const node of this.#cluster.nodes.values()) {
      this.#cluster.crash(node, "power");
      this.#later(this.#random.next() * 500, () => node.start());
    }
    return true;
  }

  /** Once, all nodes are off for long. One comes back late, and another perhaps with a clock that has lost days. */
  #downtime(): boolean {
    const { time, nodes, scenario } = this.#cluster;
    // A log that has shrunk to one voter cannot tell a slow clock from a right one (agreed-clock.ts).
    const mayShrink = scenario.faults.includes("membership");
    if (time.skippedMs > 0 || (mayShrink && scenario.faults.includes("clock-leap"))) return false;
    const [late, slow] = [this.#node(), this.#node()];
    // Nor can nodes that have no entry yet.
    const haveEntries = [...nodes.values()].every((node) => node.hasEntries);
    for (const node of nodes.values()) {
      this.#cluster.crash(node, "power");
      const afterMs = node === late ? this.#durationMs() : this.#random.next() * 500;
      this.#later(afterMs, () => node.start());
    }
    time.skippedMs = downtimeMs;
    if (nodes.size >= 3 && !mayShrink && haveEntries && this.#leapt === null)
      this.#setOff(slow.clock, -40 * 24 * 3_600_000);
    return true;
  }

  #stop(): boolean {
    const node = this.#victim();
    if (!node.up || node.paused) return false;
    void node.stop().then(() => this.#later(this.#durationMs() / 2, () => node.start()));
    return true;
  }

  #pause(): boolean {
    const node = this.#victim();
    if (!node.up) return false;
    node.pause();
    this.#later(this.#durationMs(), () => node.resume());
    return true;
  }

  #jump(): boolean {
    this.#node().clock.offsetMs += this.#random.between(-20_000, 20_000);
    return true;
  }

  /** One clock alone is hours or weeks ahead, or behind, for a while. */
  #leap(): boolean {
    if (this.#leapt !== null) return false;
    const { clock } = this.#victim();
    const ms = this.#random.pick([-40, -1, 1, 2, 40, 40]) * this.#random.between(2, 24) * 3_600_000;
    this.#setOff(clock, ms);
    return true;
  }

  #setOff(clock: Clock, ms: number): void {
    clock.offsetMs += ms;
    this.#leapt = { clock, ms, isBack: false };
    this.#later(this.#durationMs(), () => this.#leapBack());
  }

  #leapBack(): void {
    const leapt = this.#leapt;
    if (leapt === null || leapt.isBack) return;
    leapt.clock.offsetMs -= leapt.ms;
    leapt.isBack = true;
    this.#later(toldMsMax, () => (this.#leapt = null));
  }

  #fail(code: "storage_failed" | "storage_full"): boolean {
    this.#victim().disk.failNext(this.#random.chance(0.2) ? "create" : "append", code);
    return true;
  }

  #hang(): boolean {
    this.#victim().disk.hang(this.#durationMs());
    return true;
  }

  #slow(): boolean {
    this.#victim().disk.slow(this.#durationMs(), this.#random.pick([5, 20, 60]));
    return true;
  }

  /** Often long enough for the node to lose its leadership and to get it back. */
  #holdReads(): boolean {
    const victims = this.#random.chance(0.3) ? [this.#victim()] : [...this.#cluster.nodes.values()];
    for (const { disk } of victims) disk.holdReads();
    this.#later(this.#durationMs(), () => {
      for (const { disk } of victims) disk.releaseReads();
    });
    return true;
  }

  #flip(): boolean {
    if (!this.#cluster.settled()) return false;
    return this.#cluster.flip(this.#victim());
  }

  #putBack(script: typeof olderFolder): boolean {
    const members = this.#three(this.#random.pick([...this.#cluster.logs.keys()]));
    // Who holds what a group has lost must be replaced before the next one loses anything.
    if (members === null || this.#scripted || !this.#cluster.settled()) return false;
    this.#scripted = true;
    script({
      cluster: this.#cluster,
      random: this.#random,
      members,
      later: (ms, fn) => this.#later(ms, fn),
      ended: () => (this.#scripted = false),
    });
    return true;
  }

  /** The group's leader and its two followers, in any order. */
  #three(logId: string): readonly [number, number, number] | null {
    const leader = this.#leaderOf(logId);
    const voters = leader?.members.voters.map(({ nodeId }) => nodeId) ?? [];
    const first = leader?.identity.nodeId;
    if (first === undefined || voters.length !== 3) return null;
    // One may have been replaced for good while the configuration still names it.
    if (!voters.every((id) => this.#cluster.nodes.has(id))) return null;
    const others = voters.filter((id) => id !== first);
    const [second, third] = this.#random.chance(0.5) ? others : others.reverse();
    return [first, second, third];
  }

  #change(): boolean {
    const { nodes, logs } = this.#cluster;
    const ids = [...nodes.keys()];
    const logId = this.#random.pick([...logs.keys()]);
    // What may be damaged must have two others beside it.
    const harmed = this.#cluster.losses.harmed(logId);
    const size = this.#random.pick(harmed ? [3, 3, 5, 4] : [1, 3, 3, 5, 2, 4]);
    const wanted: number[] = [];
    while (wanted.length < Math.min(size, ids.length)) {
      const id = this.#random.pick(ids);
      if (!wanted.includes(id)) wanted.push(id);
    }
    logs.get(logId)!.placement.aim(wanted);
    return true;
  }

  #transfer(): boolean {
    const replica = this.#leaderOf(this.#random.pick([...this.#cluster.logs.keys()]));
    if (replica === null) return false;
    void replica.transferLeadership(this.#random.pick(replica.members.voters).nodeId);
    return true;
  }

  #saveStates(): boolean {
    const node = this.#victim();
    node.saveStates();
    return node.up;
  }

  /** Whoever applies it has no entry left to compare with a leader's. */
  #purge(): boolean {
    const history = this.#random.pick(this.#cluster.histories);
    const leader = this.#leaderOf(history.logId);
    if (leader === null) return false;
    const { identity, logId, highWatermark } = leader;
    history.deleting(highWatermark);
    void this.#cluster.nodes.get(identity.nodeId)!.partition(logId)!.deleteRecords(highWatermark);
    return true;
  }

  #leaderOf(logId: string): Replica | null {
    const replicas = [...this.#cluster.nodes.values()].map((node) => node.replica(logId));
    return replicas.find((replica) => replica?.ready === true) ?? null;
  }

  #tugOfWar(): boolean {
    const logId = this.#random.pick([...this.#cluster.logs.keys()]);
    const members = this.#three(logId);
    if (members === null || this.#scripted) return false;
    this.#scripted = true;
    tugOfWar({
      network: this.#network,
      random: this.#random,
      members,
      replica: (nodeId) => this.#cluster.nodes.get(nodeId)?.replica(logId) ?? null,
      later: (ms, fn) => this.#later(ms, fn),
      disks: members.map((id) => this.#cluster.nodes.get(id)!.disk),
      ended: () => (this.#scripted = false),
    });
    return true;
  }

  /** A disk is lost for good; a new node takes its place. */
  #replace(): boolean {
    if (!this.#cluster.settled()) return false;
    return this.#cluster.replace(this.#victim());
  }
}
