// Partitions move among one to three replicas, their lines break in the middle of changes, and one node comes back from an older copy.
//
//   bun test/broker/broken-moves.ts [--seeds N] [--from N] [--step N] [--trace PARTITION] [--twists drawn,A,B]   broken-moves.test.ts runs a few
//
// The other simulators hardly ever stop a change between its entry and its commit. Here each log has lines of its own, which break
// at just such messages. Node 1 holds no partition and never stops, so the restored node is always warned.
//
// Afterwards each partition goes on, by itself or after `cluster recover`, and its replicas agree. They have every record that was
// acknowledged or read, once and at its offset.
// The exception is a partition whose only voter was the restored node at its last commit: that keeps what the copy has,
// and what was committed with a voter that is still there.
// In every fourth world the node only crashes: there nothing may be lost, and `cluster recover` finds nothing to do.

import { parseArgs } from "node:util";

import type { Message } from "../../raft/types.ts";
import { isGone, logIdOf, placeOf } from "../../src/cluster/initial-members.ts";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { nodeOf, raftIdOf, type ReplicaIdentity } from "../../src/consensus/identity.ts";
import { releaseBatches, type Payload } from "../../src/consensus/payload.ts";
import { hasLostVote } from "../../src/consensus/recollection.ts";
import { compareEnds } from "../../src/consensus/vote-floor.ts";
import { refuse } from "../../src/errors.ts";
import { rowKinds } from "../../src/journal/control-rows.ts";
import { Stream } from "../world/random.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { committedEndOf, holdersOf, namesOf, recordsOn, traceReplica } from "./replica-views.ts";

const partitionCount = 16;

/** What else a world may have. One more here would give each seed of `--twists drawn` another world. */
const drawnTwists = [
  "calm", // all moves have ended at the restore, as the docs ask for
  "crashes", // of the restored node, in the middle of its quarantine
  "cuts", // between whole nodes
  "deletions", // of records, so that followers need snapshots
  "full", // the restored node's disk
  "hasty", // `cluster recover` while lines are broken
  "idle", // half of the partitions get no writes in a round
  "lostFlush", // instead of the restore
  "narrow", // half of the moves are to one replica
  "next", // afterwards another node is restored, from a copy of the same time
  "readers", // at each replica
  "removal", // of the restored node, by force
  "twice", // the same copy is put back again, or one from the quarantine
  "wide", // up to five replicas
] as const;
const allTwists = [...drawnTwists, "cancels"] as const; // of moves, at any of their steps
type Twist = (typeof allTwists)[number];

interface Options {
  /** The partition whose replicas are printed after each step. */
  readonly traced?: number;
  readonly twists?: readonly Twist[];
}

interface Acknowledged {
  readonly value: string;
  readonly offset: number;
  /** The voters whose disks had it when it was acknowledged. */
  readonly holders?: readonly ReplicaIdentity[];
}

/** Of the restored node's folder. */
interface Copy {
  readonly store: BrokerNode["store"];
  /** By partition. */
  readonly ends: readonly ReturnType<typeof committedEndOf>[];
}

/** One partition, and the lines between its replicas. */
class Log {
  readonly partition: number;
  readonly logId: string;
  acknowledged: Acknowledged[] = [];
  /** Records before this offset may have been deleted. */
  deletedEnd = 0;
  isIdle = false;
  /** It was alone at a restore. */
  isExposed = false;
  /** The docs allow that it needs `cluster recover`: it has moved at the restore or since, or has a second fault. */
  mayBeLost = false;
  /** `cluster recover` called it lost, without one of those reasons. */
  wasGivenUp = false;
  /** The restored node was its only voter, and nothing has been committed with others since. */
  wasAlone = false;
  /** That a line breaks at a message about a change. */
  breakChance = 0;
  /** Only lines to this node break, so that the others go on; 0: any. */
  unlucky = 0;
  /** Its leader does not tell the metadata who has left. */
  isUnreported = false;
  /** Pairs of node ids, by lineOf(). */
  readonly broken = new Set<string>();
  /** By node id: the index of a change that it was sent, but not its commit. */
  readonly awaited = new Map<number, number>();

  constructor(topicId: string, partition: number) {
    this.partition = partition;
    this.logId = logIdOf({ topicId, partition });
  }
}

const lineOf = (from: number, to: number): string => `${from}>${to}`;

class BrokenMoves {
  readonly #cluster: BrokerCluster;
  readonly #random: Stream;
  readonly #traced: number;
  readonly #twists: readonly Twist[];
  #restoredId = 5;
  #removed: BrokerNode | null = null;
  readonly #holderIds: readonly number[];
  /** False: nodes only crash. */
  readonly #forgets: boolean;
  #logs: readonly Log[] = [];
  #written = 0;
  /** Partitions that needed `cluster recover`. */
  recovered = 0;
  /** Moves that a cancel has turned around. */
  cancelled = 0;

  constructor(cluster: BrokerCluster, { traced = -1, twists = [] }: Options) {
    this.#twists = twists;
    this.#holderIds = cluster.nodes.slice(1).map(({ nodeId }) => nodeId);
    this.#cluster = cluster;
    this.#random = new Stream(cluster.world.seed, "broken moves");
    this.#traced = traced;
    this.#forgets = cluster.world.seed % 4 !== 0;
  }

  /** The broken promises. */
  async run(): Promise<readonly string[]> {
    const [cluster, random] = [this.#cluster, this.#random];
    // A topic keeps as many replicas as it began with.
    const first = random.pick([1, 1, 1, 2]);
    const replicas = Array.from({ length: partitionCount }, () =>
      random.some(this.#holderIds, first),
    );
    must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
    this.#logs = replicas.map((_, partition) => new Log(this.#topic.topicId, partition));
    for (let left = random.between(1, 2); left > 0; left -= 1) await this.#moveRound(first);
    let copy = this.#copy();
    const next = this.#draws("next") ? this.#copy(4) : null;
    for (let left = random.between(1, 3); left > 0; left -= 1) await this.#moveRound(first);
    if (this.#draws("calm")) await this.#heal();
    await this.#restore(copy);
    if (this.#draws("twice")) {
      await this.#restart(cluster.node(this.#restoredId));
      await cluster.world.run(random.below(1_000));
      if (random.chance(0.5)) copy = this.#copy();
      await this.#restartRound(first);
      await this.#restore(copy);
    }
    for (let left = random.between(1, 3); left > 0; left -= 1) await this.#restartRound(first);
    if (next === null && this.#forgets && this.#draws("removal")) await this.#remove();
    await this.#heal();
    if (next !== null) {
      this.#restoredId = 4;
      for (const log of this.#logs) log.wasAlone = false;
      await this.#restore(next);
      await this.#restartRound(first);
      await this.#heal();
    }
    return (await cluster.until(Promise.all(this.#logs.map((log) => this.#faultsOf(log))))).flat();
  }

  logOf(logId: string): Log | undefined {
    return this.#logs[placeOf(logId)?.partition ?? -1];
  }

  /** How many of its entries arrive; null: the message is lost. */
  arriving(log: Log, message: Message<Payload>): number | null {
    const { entries } = message;
    const random = this.#random;
    const [from, to] = [nodeOf(message.from), nodeOf(message.to)];
    log.wasAlone ||= this.#isAlone(log);
    if (log.broken.has(lineOf(from, to))) return null;
    const change = entries.findLast(({ type }) => type === "confChange");
    const commits = message.commit >= (log.awaited.get(to) ?? Infinity);
    if (commits) log.awaited.delete(to);
    if (change !== undefined) log.awaited.set(to, change.index);
    if ((change === undefined && !commits) || log.breakChance === 0) return entries.length;
    if (random.chance(0.3)) this.#cluster.world.defer(() => void this.#write(log, from));
    if (this.#draws("cancels", 0.15)) this.#cancel(log, random.pick([10, 100]));
    if (![0, to].includes(log.unlucky) || !random.chance(log.breakChance)) return entries.length;
    const kind = random.pick(["before", "within", "after", "the answer"]);
    log.broken.add(kind === "the answer" ? lineOf(to, from) : lineOf(from, to));
    if (kind === "within") return random.between(Math.min(1, entries.length), entries.length);
    return kind === "before" ? null : entries.length;
  }

  get #otherIds(): readonly number[] {
    return this.#holderIds.filter((nodeId) => nodeId !== this.#restoredId);
  }

  get #topic() {
    return this.#cluster.node(1).broker.controller.state.topic("t")!;
  }

  #draws(twist: Twist, chance = 1): boolean {
    return this.#twists.includes(twist) && this.#random.chance(chance);
  }

  #copy(nodeId = this.#restoredId): Copy {
    const node = this.#cluster.node(nodeId);
    const ends = this.#logs.map(({ logId }) => committedEndOf(node, logId));
    this.#trace("copied");
    return { store: node.store.copy(), ends };
  }

  /** Leaves the node down. */
  async #restore({ store, ends }: Copy): Promise<void> {
    const node = this.#cluster.node(this.#restoredId);
    // Peers learn once a heartbeat how far its disk has come.
    await this.#cluster.world.run(400);
    this.#trace("before the restore");
    for (const log of this.#logs)
      log.mayBeLost = this.#topic.moves.get(log.partition)?.settled === false || this.#hasMark(log);
    if (!this.#forgets) return node.crash();
    if (this.#draws("lostFlush")) return this.#loseFlush(node);
    const exposed = this.#expose().map((log) => {
      const { incarnation, end } = ends[log.partition];
      return { log, kept: incarnation === node.host.incarnationOf(log.logId) ? end : 0 };
    });
    node.crash();
    node.store = store.copy();
    // Its last report may still let a replica go.
    await this.#cluster.world.run(200);
    for (const { log, kept } of exposed) {
      const { state } = this.#cluster.node(1).broker.controller;
      const isLeft = (one: ReplicaIdentity): boolean =>
        one.nodeId !== node.nodeId && !isGone(state, log.logId, one);
      log.acknowledged = log.acknowledged.filter(
        ({ offset, holders = [] }) => offset < kept || holders.some(isLeft),
      );
    }
  }

  /** It may cost the records that stood in it, where they had no other copy. */
  #loseFlush(node: BrokerNode): void {
    const exposed = new Map(
      this.#expose().map((log) => [Number(node.host.stored(log.logId)?.replica), log]),
    );
    for (const log of this.#logs)
      log.mayBeLost ||= this.#topic.assignments[log.partition].length < 3;
    node.crash();
    // Without its checkpoint a journal does not open.
    const flushes = node.store
      .flushes()
      .filter(({ heads }) => heads.every(({ kind }) => kind !== rowKinds.checkpoint));
    const { heads, garble } = this.#random.pick(flushes.slice(-20));
    garble();
    for (const { log: replica, baseOffset, offsetCount, batchBytes } of heads) {
      const log = exposed.get(replica);
      if (log !== undefined && batchBytes > 0)
        log.acknowledged = log.acknowledged.filter(
          ({ offset }) => offset < baseOffset || offset >= baseOffset + offsetCount,
        );
    }
  }

  async #remove(): Promise<void> {
    const cluster = this.#cluster;
    const node = cluster.node(this.#restoredId);
    this.#expose();
    for (const log of this.#logs) {
      log.mayBeLost = true;
      if (log.isExposed) log.acknowledged = [];
    }
    node.crash();
    await cluster.world.run(5_000);
    must(await cluster.until(cluster.broker(1).cluster.removeNode(node.nodeId, { force: true })));
    this.#removed = node;
  }

  /** The logs that may have records on the restored node alone. */
  #expose(): readonly Log[] {
    const exposed = this.#logs.filter((log) => this.#isAlone(log) || log.wasAlone);
    for (const log of exposed) log.isExposed = true;
    return exposed;
  }

  /** Another node's replica has lost a write. */
  #hasMark({ logId }: Log): boolean {
    const others = this.#otherIds.map((nodeId) => this.#cluster.node(nodeId));
    return others.some((node) => !node.alive || hasLostVote(node.host.stored(logId)));
  }

  async #moveRound(sizeMin: number): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    for (const log of this.#logs) {
      if (random.chance(0.6)) log.broken.clear();
      log.breakChance = random.pick([0, 0.15, 0.3, 0.5]);
      log.isIdle = this.#draws("idle", 0.5);
      log.isUnreported = random.chance(0.5);
      log.unlucky = random.pick([0, ...this.#otherIds]);
    }
    for (const { diskMs } of cluster.nodes.slice(1)) diskMs.append = random.pick([0, 0, 10, 30]);
    if (random.chance(0.25)) {
      const node = cluster.node(random.pick([...this.#holderIds, this.#restoredId]));
      // As after a lost write of some other log.
      const marked = random.chance(0.4) && this.#forgets ? this.#logs : [];
      await cluster.until(Promise.all(marked.map(({ logId }) => node.loseVote(logId))));
      await this.#restart(node);
    }
    this.#suspectLeaders(0.2);
    await this.#move(0.8, sizeMin);
    await cluster.world.run(random.pick([40, 1_200, 1_200, 2_500]));
    await this.#writeAll();
    this.#trace("moved");
  }

  async #restartRound(sizeMin: number): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    for (const log of this.#logs) {
      log.broken.clear();
      log.isIdle = this.#draws("idle", 0.5);
      log.unlucky = random.pick([0, this.#restoredId]);
      const cutOff = random.chance(0.7) ? this.#longestOf(log) : random.pick(this.#otherIds);
      for (const other of random.some(this.#holderIds, random.pick([0, 0, 2, 4, 4])))
        log.broken.add(lineOf(cutOff, other)).add(lineOf(other, cutOff));
    }
    const down = this.#otherIds.filter((nodeId) => !cluster.node(nodeId).alive);
    for (const nodeId of down) await this.#restart(cluster.node(nodeId));
    if (random.chance(0.5)) await this.#restart(cluster.node(random.pick(this.#otherIds)));
    if (random.chance(0.3)) cluster.node(random.pick(this.#otherIds)).crash();
    const node = cluster.node(this.#restoredId);
    if (!node.alive || random.chance(0.6)) await this.#restart(node);
    await this.#disturb(node);
    await this.#move(0.1, sizeMin);
    for (let left = random.between(1, 3); left > 0; left -= 1) {
      await cluster.world.run(1_000);
      this.#suspectLeaders(0.8);
      await cluster.world.run(200);
      await this.#writeAll();
      if (this.#draws("hasty", 0.4)) await this.#recover();
    }
    if (this.#draws("cuts")) cluster.network.heal();
    node.store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    this.#trace("restored");
  }

  async #disturb(node: BrokerNode): Promise<void> {
    const [{ world, network }, random] = [this.#cluster, this.#random];
    while (this.#draws("crashes", 0.7)) {
      await world.run(random.below(random.pick([50, 700])));
      await this.#restart(node);
    }
    while (this.#draws("cuts", 0.6)) {
      const [a, b] = random.some(this.#holderIds, 2);
      network.cut(a, b);
    }
    if (this.#draws("full", 0.7)) {
      const { disk } = node.store;
      disk.capacityBytes = disk.usedBytes() + random.below(20_000);
    }
  }

  async #recover(): Promise<void> {
    const cluster = this.#cluster;
    const { broker } = cluster.node(1);
    this.#trace("before a recovery");
    const plan = await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!));
    if (plan.ok) this.recovered += plan.partitions.length;
    for (const { partition } of plan.ok ? plan.partitions : []) {
      const log = this.#logs[partition];
      log.wasGivenUp ||= !this.#forgets || !(log.mayBeLost || log.isExposed);
    }
    for (const node of cluster.nodes) if (node.order !== null) await this.#restart(node);
  }

  /** Node id. */
  #longestOf({ logId }: Log): number {
    const ends = this.#cluster.living.flatMap(({ nodeId, host }) => {
      const end = host.stored(logId);
      return end === null ? [] : { nodeId, end };
    });
    return ends.sort((a, b) => compareEnds(a.end, b.end)).at(-1)?.nodeId ?? 0;
  }

  /** The nodes hear each other, so a broken line of one log would start no election. */
  #suspectLeaders(share: number): void {
    for (const { logId } of this.#logs.filter(() => this.#random.chance(share)))
      for (const { host } of this.#cluster.living) {
        const replica = host.replica(logId);
        if (replica === null || replica.role.leader) continue;
        replica.leaderGone();
        if (this.#random.chance(0.6)) replica.campaignDue();
      }
  }

  async #restart(node: BrokerNode): Promise<void> {
    if (node.alive) node.crash();
    node.store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    await this.#cluster.until(node.start());
    this.#trace(`node ${node.nodeId} has started`);
  }

  /** Most moves keep the restored node, so that its replica lives through several. */
  async #move(share: number, sizeMin: number): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const moves = this.#logs
      .filter(() => random.chance(share))
      .map(({ partition }) => {
        this.#logs[partition].mayBeLost = true;
        const now = this.#topic.assignments[partition].map(({ nodeId }) => nodeId);
        const first = [this.#restoredId, ...random.some(now, 3)].filter(() => random.chance(0.8));
        const ranked = [...new Set([...first, ...random.some(this.#holderIds, 4)])];
        const sizes = this.#draws("wide", 0.5) ? [4, 5] : [sizeMin, 2, 2, 2, 3, 3, 3];
        const size = this.#draws("narrow", 0.5) ? sizeMin : random.pick(sizes);
        const nodes = random.some(ranked.slice(0, size), sizes.at(-1)!);
        return { topic: "t", partition, nodes };
      });
    await cluster.until(cluster.broker(1).cluster.reassign(moves));
    for (const log of this.#logs) if (this.#draws("cancels", 0.3)) this.#cancel(log, 1_500);
  }

  /** One that is refused excuses nothing. */
  #cancel(log: Log, delayMsMax: number): void {
    const cancel = async (): Promise<void> => {
      const wanted = { topic: "t", partition: log.partition, nodes: null };
      const [outcome] = await this.#cluster.broker(1).cluster.reassign([wanted]);
      if (log.partition === this.#traced) this.#trace(`cancel ${JSON.stringify(outcome)}`);
      if (!outcome.ok) return;
      this.cancelled += 1;
      log.mayBeLost = true;
    };
    this.#cluster.world.setTimer(this.#random.below(delayMsMax), () => void cancel());
  }

  /** At each replica's own node: two of them may take themselves for leaders. */
  async #writeAll(): Promise<void> {
    const writes = this.#logs.flatMap((log) =>
      this.#cluster.living
        .filter(({ host }) => !log.isIdle && host.incarnationOf(log.logId) !== null)
        .map(({ nodeId }) => this.#use(log, nodeId)),
    );
    await this.#cluster.until(Promise.all(writes));
  }

  async #use(log: Log, nodeId: number): Promise<void> {
    const node = this.#cluster.node(nodeId);
    const { broker } = node;
    if (this.#draws("readers") && !log.isExposed)
      for (const [offset, value] of await recordsOn(node, log).catch(() => []))
        if (!log.acknowledged.some((one) => one.offset === offset && one.value === value))
          log.acknowledged.unshift({ value, offset });
    if (!(await this.#write(log, nodeId)) || !this.#draws("deletions", 0.2)) return;
    const { offset } = log.acknowledged.at(-1)!;
    log.deletedEnd = Math.max(log.deletedEnd, offset);
    void broker.records.deleteRecords("t", log.partition, offset);
  }

  async #write(log: Log, nodeId: number, timeoutMs = 200): Promise<boolean> {
    const cluster = this.#cluster;
    if (!cluster.node(nodeId).alive) return false;
    const value = `v${(this.#written += 1)}`;
    const wasAlone = this.#isAlone(log);
    const sent = cluster.append(nodeId, "t", [value], { partition: log.partition, timeoutMs });
    const outcome = await cluster.node(nodeId).whileAlive(sent);
    if (outcome?.ok !== true) return false;
    log.wasAlone = wasAlone || this.#isAlone(log);
    const offset = outcome.baseOffset;
    log.acknowledged.push({ value, offset, holders: holdersOf(cluster, log.logId, outcome) });
    return true;
  }

  #isAlone({ logId }: Log): boolean {
    const node = this.#cluster.node(this.#restoredId);
    const members = node.alive ? node.host.replica(logId)?.members : undefined;
    return members?.voters.length === 1 && members.voters[0].nodeId === this.#restoredId;
  }

  async #heal(): Promise<void> {
    const cluster = this.#cluster;
    for (const log of this.#logs) {
      log.broken.clear();
      Object.assign(log, { breakChance: 0, isUnreported: false, isIdle: false });
    }
    // Real messages are lost only with a connection, which both ends notice.
    for (const from of this.#holderIds)
      for (const to of this.#holderIds) if (from < to) cluster.network.reset(from, to);
    for (const node of cluster.nodes)
      if (!node.alive && node !== this.#removed) await this.#restart(node);
    const { broker } = cluster.node(1);
    const isOver = (): boolean =>
      broker.controller.state.unsettled === 0 &&
      broker.controller.state.nodes.get(this.#restoredId)?.quarantined !== true;
    for (const msMax of [6_000, 15_000, 40_000]) {
      await this.#writeAll();
      if (await cluster.eventually("the moves", isOver, msMax).catch(() => false)) {
        const writes = this.#logs.map((log) => this.#write(log, 1, 3_000));
        if ((await cluster.until(Promise.all(writes))).every(Boolean)) break;
      }
      if (this.#forgets) await this.#recover();
    }
    this.#trace("at the end");
  }

  async #faultsOf(log: Log): Promise<readonly string[]> {
    const [cluster, { partition }] = [this.#cluster, log];
    // One may meet a transfer of the leadership.
    const takesWrite = (await this.#write(log, 1, 8_000)) || (await this.#write(log, 1, 8_000));
    if (!takesWrite) return [`${partition}: takes no write`];
    if (this.#topic.moves.get(partition)?.settled === false) return [`${partition}: still moves`];
    await new Promise<void>((resolve) => void cluster.world.setTimer(1_000, resolve));
    const [all, ...others] = await Promise.all(
      this.#topic.assignments[partition].map(({ nodeId }) => recordsOn(cluster.node(nodeId), log)),
    );
    const lost = log.acknowledged
      .filter(({ offset, value }) => offset >= log.deletedEnd && all.get(offset) !== value)
      .map(({ offset, value }) => `${value}@${offset}`);
    const faults = lost.length > 0 ? [`${partition}: lost ${lost.join(" ")}`] : [];
    if (log.wasGivenUp) faults.push(`${partition}: was recovered`);
    if (new Set(all.values()).size < all.size) faults.push(`${partition}: has a record twice`);
    if (others.some((own) => String([...own]) !== String([...all])))
      faults.push(`${partition}: its replicas have parted`);
    return faults;
  }

  #trace(when: string): void {
    if (this.#traced < 0) return;
    const { partition, logId, broken, acknowledged } = this.#logs[this.#traced];
    const { assignments, moves } = this.#topic;
    const [wanted, leaving] = [assignments[partition], moves.get(partition)?.removing ?? []];
    console.log(
      `${when}: wanted ${namesOf(wanted.map(raftIdOf))} leaving ${namesOf(leaving.map(raftIdOf))}`,
      `broken [${[...broken].join(" ")}] acknowledged ${acknowledged.at(-1)?.value}`,
    );
    for (const node of this.#cluster.living) traceReplica(node, logId);
  }
}

/** One at a time in a process. */
export async function runBrokenMoves(seed: number, options: Options = {}) {
  const nodes = options.twists?.includes("wide") === true ? 6 : 5;
  const world = new BrokenMoves(await BrokerCluster.of(nodes, { seed }), options);
  const { prototype } = HostedReplica;
  // oxlint-disable-next-line typescript/unbound-method -- both are called with their replica
  const { receive, confirmMembers } = prototype;
  prototype.receive = function (message) {
    const log = world.logOf(this.logId);
    if (log === undefined) return receive.call(this, message);
    const count = world.arriving(log, message);
    releaseBatches(message.entries.slice(count ?? 0));
    if (count !== null)
      receive.call(this, { ...message, entries: message.entries.slice(0, count) });
  };
  prototype.confirmMembers = function () {
    if (world.logOf(this.logId)?.isUnreported !== true) return confirmMembers.call(this);
    return Promise.resolve(refuse("request_timed_out", "a test says so"));
  };
  try {
    return { faults: await world.run(), recovered: world.recovered, cancelled: world.cancelled };
  } finally {
    Object.assign(prototype, { receive, confirmMembers });
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      seeds: { type: "string", default: "1" },
      from: { type: "string", default: "1" },
      step: { type: "string", default: "1" },
      trace: { type: "string", default: "-1" },
      twists: { type: "string", default: "" },
    },
  });
  const [from, seeds, step] = [values.from, values.seeds, values.step].map(Number);
  const named = values.twists.split(",");
  const counts = { partitions: seeds * partitionCount, recovered: 0, cancelled: 0, faults: 0 };
  for (let seed = from; seed < from + seeds * step; seed += step) {
    const drawn = new Stream(seed, "twists").some(drawnTwists, named.includes("drawn") ? 3 : 0);
    const twists = [...drawn, ...allTwists.filter((twist) => named.includes(twist))];
    const options = { traced: Number(values.trace), twists };
    const { faults, recovered, cancelled } = await runBrokenMoves(seed, options).catch(
      (error: unknown) => ({ faults: [String(error)], recovered: 0, cancelled: 0 }),
    );
    if (faults.length > 0)
      console.log(`seed ${seed} [${twists.join()}], partition ${faults.join("; ")}`);
    counts.faults += faults.length;
    counts.recovered += recovered;
    counts.cancelled += cancelled;
  }
  console.log(counts);
  process.exit(counts.faults === 0 ? 0 : 1);
}
