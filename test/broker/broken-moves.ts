// Partitions move among one to three replicas, their lines break in the middle of changes, and one node comes back from an older copy.
//
//   bun test/broker/broken-moves.ts [--seeds N] [--from N] [--trace PARTITION]        broken-moves.test.ts runs a few
//
// The other simulators hardly ever stop a change between its entry and its commit. Here each log has lines of its own, which break
// at just such messages. Node 1 holds no partition and never stops, so the restored node is always warned.
//
// Afterwards each partition goes on, by itself or after `cluster recover`, and its replicas agree. They have every acknowledged
// record. The exception is a partition whose only voter was the restored node at its last commit: that keeps what the copy has.
// In every fourth world the node only crashes: there nothing may be lost, and nobody runs `cluster recover`.

import { parseArgs } from "node:util";

import type { Message } from "../../raft/types.ts";
import { logIdOf, placeOf } from "../../src/cluster/initial-members.ts";
import { copyOf } from "../../src/cluster/peer-copies.ts";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { nodeOf, raftIdOf, replicaOf } from "../../src/consensus/identity.ts";
import { releaseBatches, type Payload } from "../../src/consensus/payload.ts";
import { hasLostVote } from "../../src/consensus/recollection.ts";
import { compareEnds } from "../../src/consensus/vote-floor.ts";
import { refuse } from "../../src/errors.ts";
import { Stream } from "../world/random.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

const partitionCount = 16;
const restoredId = 5;
const otherIds = [2, 3, 4];
const holderIds = [...otherIds, restoredId];

interface Acknowledged {
  readonly value: string;
  readonly offset: number;
}

/** One partition, and the lines between its replicas. */
class Log {
  readonly partition: number;
  readonly logId: string;
  acknowledged: Acknowledged[] = [];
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
  /** False: nodes only crash. */
  readonly #forgets: boolean;
  #logs: readonly Log[] = [];
  #written = 0;
  /** Partitions that needed `cluster recover`. */
  recovered = 0;

  constructor(cluster: BrokerCluster, traced: number) {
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
    const replicas = Array.from({ length: partitionCount }, () => random.some(holderIds, first));
    must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
    this.#logs = replicas.map((_, partition) => new Log(this.#topic.topicId, partition));
    for (let left = random.between(1, 2); left > 0; left -= 1) await this.#moveRound(first);
    const node = cluster.node(restoredId);
    const copy = node.store.copy();
    const ends = this.#logs.map(({ logId }) => committedEndOf(node, logId));
    this.#trace("copied");
    for (let left = random.between(1, 3); left > 0; left -= 1) await this.#moveRound(first);
    // Peers learn once a heartbeat how far its disk has come.
    await cluster.world.run(400);
    this.#trace("before the restore");
    const exposed = this.#logs.filter((log) => this.#isAlone(log) || log.wasAlone);
    for (const log of this.#forgets ? exposed : []) {
      const { incarnation, end } = ends[log.partition];
      const kept = incarnation === node.host.incarnationOf(log.logId) ? end : 0;
      log.acknowledged = log.acknowledged.filter(({ offset }) => offset < kept);
    }
    node.crash();
    if (this.#forgets) node.store = copy;
    for (let left = random.between(1, 3); left > 0; left -= 1) await this.#restartRound(first);
    await this.#heal();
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
    if (![0, to].includes(log.unlucky) || !random.chance(log.breakChance)) return entries.length;
    const kind = random.pick(["before", "within", "after", "the answer"]);
    log.broken.add(kind === "the answer" ? lineOf(to, from) : lineOf(from, to));
    if (kind === "within") return random.between(Math.min(1, entries.length), entries.length);
    return kind === "before" ? null : entries.length;
  }

  get #topic() {
    return this.#cluster.node(1).broker.controller.state.topic("t")!;
  }

  async #moveRound(sizeMin: number): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    for (const log of this.#logs) {
      if (random.chance(0.6)) log.broken.clear();
      log.breakChance = random.pick([0, 0.15, 0.3, 0.5]);
      log.isUnreported = random.chance(0.5);
      log.unlucky = random.pick([0, ...otherIds]);
    }
    for (const { diskMs } of cluster.nodes.slice(1)) diskMs.append = random.pick([0, 0, 10, 30]);
    if (random.chance(0.25)) {
      const node = cluster.node(random.pick([...holderIds, restoredId]));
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
      log.unlucky = random.pick([0, restoredId]);
      const cutOff = random.chance(0.7) ? this.#longestOf(log) : random.pick(otherIds);
      for (const other of random.some(holderIds, random.pick([0, 0, 2, 4, 4])))
        log.broken.add(lineOf(cutOff, other)).add(lineOf(other, cutOff));
    }
    const down = otherIds.filter((nodeId) => !cluster.node(nodeId).alive);
    for (const nodeId of down) await this.#restart(cluster.node(nodeId));
    if (random.chance(0.5)) await this.#restart(cluster.node(random.pick(otherIds)));
    if (random.chance(0.3)) cluster.node(random.pick(otherIds)).crash();
    const node = cluster.node(restoredId);
    if (!node.alive || random.chance(0.6)) await this.#restart(node);
    await this.#move(0.1, sizeMin);
    for (let left = random.between(1, 3); left > 0; left -= 1) {
      await cluster.world.run(1_000);
      this.#suspectLeaders(0.8);
      await cluster.world.run(200);
      await this.#writeAll();
    }
    this.#trace("restored");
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
    await this.#cluster.until(node.start());
    this.#trace(`node ${node.nodeId} has started`);
  }

  /** Most moves keep the restored node, so that its replica lives through several. */
  async #move(share: number, sizeMin: number): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const moves = this.#logs
      .filter(() => random.chance(share))
      .map(({ partition }) => {
        const now = this.#topic.assignments[partition].map(({ nodeId }) => nodeId);
        const first = [restoredId, ...random.some(now, 3)].filter(() => random.chance(0.8));
        const ranked = [...new Set([...first, ...random.some(holderIds, 4)])];
        const nodes = random.some(ranked.slice(0, random.pick([sizeMin, 2, 2, 2, 3, 3, 3])), 3);
        return { topic: "t", partition, nodes };
      });
    await cluster.until(cluster.broker(1).cluster.reassign(moves));
  }

  /** At each replica's own node: two of them may take themselves for leaders. */
  async #writeAll(): Promise<void> {
    const writes = this.#logs.flatMap((log) =>
      this.#cluster.living
        .filter(({ host }) => host.incarnationOf(log.logId) !== null)
        .map(({ nodeId }) => this.#write(log, nodeId)),
    );
    await this.#cluster.until(Promise.all(writes));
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
    log.acknowledged.push({ value, offset: outcome.baseOffset });
    return true;
  }

  #isAlone({ logId }: Log): boolean {
    const node = this.#cluster.node(restoredId);
    const members = node.alive ? node.host.replica(logId)?.members : undefined;
    return members?.voters.length === 1 && members.voters[0].nodeId === restoredId;
  }

  async #heal(): Promise<void> {
    const cluster = this.#cluster;
    for (const log of this.#logs) {
      log.broken.clear();
      Object.assign(log, { breakChance: 0, isUnreported: false });
    }
    // Real messages are lost only with a connection, which both ends notice.
    for (const from of holderIds)
      for (const to of holderIds) if (from < to) cluster.network.reset(from, to);
    for (const node of cluster.nodes) if (!node.alive) await this.#restart(node);
    const { broker } = cluster.node(1);
    const isOver = (): boolean =>
      broker.controller.state.unsettled === 0 &&
      !broker.controller.state.nodes.get(restoredId)!.quarantined;
    for (const msMax of [6_000, 15_000, 40_000]) {
      await this.#writeAll();
      if (await cluster.eventually("the moves", isOver, msMax).catch(() => false)) {
        const writes = this.#logs.map((log) => this.#write(log, 1, 3_000));
        if ((await cluster.until(Promise.all(writes))).every(Boolean)) break;
      }
      if (!this.#forgets) continue;
      this.#trace("before a recovery");
      const plan = await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!));
      if (plan.ok) this.recovered += plan.partitions.length;
      for (const node of cluster.nodes) if (node.order !== null) await this.#restart(node);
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
    const all = await cluster.read(1, "t", { partition });
    const lost = log.acknowledged.map(({ value }) => value).filter((one) => !all.includes(one));
    const faults = lost.length > 0 ? [`${partition}: lost ${lost.join(" ")}`] : [];
    for (const { nodeId } of this.#topic.assignments[partition]) {
      const own = await cluster.read(nodeId, "t", { partition, consistency: "local" });
      if (String(own) !== String(all)) faults.push(`${partition}: node ${nodeId} has parted`);
    }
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

/** The offset behind what the node's disk has and knows to be committed. */
function committedEndOf({ host, journal }: BrokerNode, logId: string) {
  const open = host.replica(logId);
  const end = open ? Math.min(open.highWatermark, journal.state(open.number).nextOffset) : 0;
  return { incarnation: host.incarnationOf(logId), end };
}

function traceReplica({ host, nodeId }: BrokerNode, logId: string): void {
  const stored = host.stored(logId);
  if (!stored?.configuration) return;
  const { raftId, lastTerm, lastIndex, configuration } = copyOf(stored, nodeId);
  const { state, index, changes } = configuration;
  const members = [state.voters, state.votersOutgoing, state.learners].map(namesOf).join("");
  const open = host.replica(logId);
  const words = [
    `  ${namesOf([raftId])} term ${stored.hardState.term} ends ${lastTerm}/${lastIndex}`,
    `${members} at ${[index, ...changes].join(", ")}`,
    open === null ? "closed" : open.role.leader && "leads",
    hasLostVote(stored) && "marked",
    stored.voteFloor && `floor ${stored.voteFloor.lastTerm}/${stored.voteFloor.lastIndex}`,
  ];
  console.log(words.filter(Boolean).join(" "));
}

const namesOf = (raftIds: readonly number[]): string =>
  `[${raftIds.map((id) => `${nodeOf(id)}.${replicaOf(id).incarnation}`).join(" ")}]`;

/** One at a time in a process. `traced`: the partition whose replicas are printed after each step. */
export async function runBrokenMoves(seed: number, traced = -1) {
  const world = new BrokenMoves(await BrokerCluster.of(5, { seed }), traced);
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
    return { faults: await world.run(), recovered: world.recovered };
  } finally {
    Object.assign(prototype, { receive, confirmMembers });
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      seeds: { type: "string", default: "1" },
      from: { type: "string", default: "1" },
      trace: { type: "string", default: "-1" },
    },
  });
  const [from, seeds] = [Number(values.from), Number(values.seeds)];
  const counts = { partitions: seeds * partitionCount, recovered: 0, faults: 0 };
  for (let seed = from; seed < from + seeds; seed += 1) {
    const { faults, recovered } = await runBrokenMoves(seed, Number(values.trace)).catch(
      (error: unknown) => ({ faults: [String(error)], recovered: 0 }),
    );
    if (faults.length > 0) console.log(`seed ${seed}, partition ${faults.join("; ")}`);
    counts.faults += faults.length;
    counts.recovered += recovered;
  }
  console.log(counts);
  process.exit(counts.faults === 0 ? 0 : 1);
}
