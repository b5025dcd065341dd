// Going on without a majority that is lost for good. A person asks for it, with the cluster's id: what was answered and lies on
// lost nodes alone is gone. It is a two-phase commit among the survivors, under a ballot as in Paxos: the recovery number.
//
//   survey    each survivor halts its replicas, then tells its copies; the best of each log is to be its only voter,
//             and gets the entries that it has lost and another has (holes.ts); all were read through before (scrub.ts)
//   prepare   each writes down a notice of its order, unless it knows of a higher number, and stays halted until it knows the outcome
//   decide    the holder of the best metadata writes down its order, if that notice is still its latest. This one write is the recovery
//   obey      the others start anew by their orders (recovery-order.ts), when the command or a node that has obeyed says so
//   end       the holder replaces all other replicas: they begin with nothing, as learners
//
// The number becomes part of the cluster's name between nodes, and the highest name wins. What follows from that:
//
//   - Of two commands that share a running survivor, the later notice stops the earlier decision, or is refused.
//   - Nobody bears a name whose holder has not decided: a command that broke off before can neither lead nor stop anybody.
//   - After the decision a crash only delays: each step is on the disk, and may be done again. Before it, the command may be given again.
//   - A node that is called by a higher name obeys its notice of it. Without one, or if its metadata's replica is no longer the one
//     that it told of, it sets its data aside and joins anew: it never votes with what it had.
//
// While the controller has a leader only partitions can be lost, by damage or with removed nodes (lost-majority.ts): the best copy
// of each becomes its only voter, and its others are replaced. That is refused while a member with a replica of the partition is
// silent, or another command is at work among the nodes that answer: two sole voters of one log would both take writes.
// Left to others: a survivor's notices, and how its doubt ends (node/survivor.ts).

import { hasLostVote } from "../consensus/recollection.ts";
import { Fault, refuse, refusalOf, type Refusal } from "../errors.ts";
import type { JournalHealth, ReplicaState } from "../journal/journal.ts";
import { sleep, type World } from "../world.ts";
import { placeOf, initialMembersOf, logIdOf, moveOf } from "./initial-members.ts";
import { ClusterState } from "./cluster-state.ts";
import { controllerLogId, type Controller } from "./controller.ts";
import { canTrade, Holes, holesIn, type HolesParts } from "./holes.ts";
import { bestOf, isIntact, keptCopyOf } from "./lost-majority.ts";
import { lastNodeIdOf, lateSurvivorRefusal } from "./late-survivor.ts";
import { latestState } from "./latest-state.ts";
import { sameNumbers } from "./node-registry.ts";
import type { Quarantine } from "./quarantine.ts";
import { replaceBeside, type RecoveryOrder } from "./recovery-order.ts";
import {
  clusterOrders,
  copiesOf,
  isLostForGood,
  keptOf,
  logIdsOf,
  nextNumber,
  partitionOrders,
  unheardOf,
} from "./recovery-plan.ts";
import type { Copies, Copy, Kept, RecoveryPlan, RecoveryRow, Told } from "./recovery-plan.ts";
import { refreshMetadata } from "./refresh-metadata.ts";
import { Scrub, unreadOf } from "./scrub.ts";
import { noopsOf, standingOf } from "./standing.ts";
import { isSame } from "./topic-state.ts";

const askMs = 5_000;
/** Outlasts several elections. */
const electionMsMax = 5_000;
const lookMs = 50;
const verbs = {
  copies: "recovery-copies",
  halt: "recovery-halt",
  notice: "recovery-notice",
  order: "recovery-order",
} as const;

interface Survey {
  readonly plan: RecoveryPlan;
  readonly told: Told;
}

/** What a recovery asks of the node as a whole. */
export interface Survivor {
  /** It has started by an order, whose second half is not done yet. */
  readonly isRecovering: boolean;
  /** That order has chosen the log's copy here. The metadata may call it gone until the second half takes it back. */
  keeps(logId: string): boolean;
  /** For a while its replicas say nothing to those of other nodes, so that they commit nothing. */
  halt(): void;
  /** From halt() until it goes on, or has stopped for its order. */
  readonly isHalted: boolean;
  /** Writes the order down as a notice, and stays halted until the outcome is known. Throws Fault where the halt is over,
   *  or another recovery is under way. */
  expect(order: RecoveryOrder): void;
  /** Number of the latest recovery of which it has a notice; 0: of none. */
  readonly latestNotice: number;
  /** Writes the order down, for the next start. Throws Fault where it has withdrawn, or stops. */
  accept(order: RecoveryOrder): void;
  /** accept(), unless that is done, and starts the node anew. */
  obey(order: RecoveryOrder): void;
}

export interface RecoveryParts extends HolesParts {
  readonly world: World;
  readonly controller: Controller;
  readonly reachable: (nodeId: number) => boolean;
  /** The nodes that this one connects with; its metadata may not name them yet. */
  readonly peerIds?: (() => readonly number[]) | undefined;
  /** Of this node's cluster, from 0. */
  readonly recovery: number;
  readonly survivor: Survivor;
  readonly quarantine?: Pick<Quarantine, "keepSilent" | "doubts"> | null;
}

export class Recovery {
  readonly #parts: RecoveryParts;
  readonly #holes: Holes;
  readonly #scrub: Scrub;
  /** A recovery of partitions was asked for here, and has not given all its orders yet. */
  #isOrdering = false;
  /** It ends with the restart that the order causes. */
  #hasOrder = false;

  constructor(parts: RecoveryParts) {
    this.#parts = parts;
    this.#holes = new Holes(parts);
    this.#scrub = new Scrub(parts);
    const { calls, survivor } = parts;
    calls.serve(verbs.copies, async ({ head }) => {
      const own = await this.#own(head === true);
      return { head: { ...own, copies: [...own.copies] } };
    });
    calls.serve(verbs.halt, async () => {
      await this.#halt();
      return { head: null };
    });
    calls.serve(verbs.notice, ({ head }) => {
      if (parts.controller.reachesLeader) throw stillLed;
      survivor.expect(head as RecoveryOrder);
      return Promise.resolve({ head: null });
    });
    calls.serve(verbs.order, ({ head }) => {
      const order = head as RecoveryOrder;
      if (order.othersStay !== true && parts.controller.reachesLeader) throw stillLed;
      this.#obey(order);
      return Promise.resolve({ head: null });
    });
  }

  get #latest(): number {
    return Math.max(this.#parts.recovery, this.#parts.survivor.latestNotice);
  }

  /** What would be left. Never rejects. */
  async plan(): Promise<RecoveryPlan | Refusal> {
    const found = await this.#surveyAfterElection();
    return "ok" in found ? found : found.plan;
  }

  /** Succeeds when this node has its order, and every other survivor at least a notice; this node then starts anew. `shown`: the
   *  survivors that the person has agreed to; left out: whoever answers. Never rejects. */
  async recover(clusterId: string, shown?: readonly number[]): Promise<RecoveryPlan | Refusal> {
    const found = await this.#surveyAfterElection();
    if ("ok" in found) return found;
    const { plan } = found;
    if (clusterId !== plan.clusterId)
      return refuse("invalid_request", `Cannot recover ${clusterId}: this is ${plan.clusterId}`);
    if (shown !== undefined && !sameNumbers(plan.survivors, shown))
      return otherSurvivors(plan, shown);
    if (plan.controller?.best === null)
      return refuse("policy_violation", "Cannot recover: no survivor has the cluster's metadata");
    const bestOn = new Set(plan.partitions.map(({ best }) => best?.replica.nodeId));
    for (const [nodeId, { diskTrouble }] of found.told)
      if (diskTrouble !== undefined && (plan.controller !== null || bestOn.has(nodeId)))
        return unfitSurvivor(nodeId, diskTrouble);
    try {
      if (await this.#scrub.read(unreadIn(found)))
        return await this.recover(clusterId, plan.survivors);
      if (plan.controller !== null) return await this.#recoverCluster(plan.survivors);
      return await this.#recoverPartitions(found);
    } catch (thrown) {
      return refusalOf(thrown);
    }
  }

  /** Survivors may still be a partition's majority. What they committed after its copy was chosen would be lost, so they halt
   *  first. */
  async #recoverCluster(survivors: readonly number[]): Promise<RecoveryPlan | Refusal> {
    const { world, nodeId, survivor } = this.#parts;
    const others = survivors.filter((other) => other !== nodeId);
    await Promise.all([this.#halt(), ...others.map((to) => this.#tell(to, verbs.halt, null))]);
    const found = await this.#survey();
    if ("ok" in found) return found;
    const { plan, told } = found;
    const isUnread = unreadIn(found).some(({ isBest }) => isBest);
    if (isUnread || !plan.controller?.best || !sameNumbers(plan.survivors, survivors))
      return changedMeanwhile("the cluster");
    const filled = await this.#fillHoles(found);
    const orders = clusterOrders(plan, told, nextNumber(told, { nodeId, now: world.now() }));
    const own = orders.get(nodeId)!;
    survivor.expect(own);
    for (const to of others) await this.#tell(to, verbs.notice, orders.get(to));
    const holder = plan.controller.best.replica.nodeId;
    const order = (to: number) => this.#tell(to, verbs.order, orders.get(to));
    if (holder === nodeId) survivor.accept(own);
    else await order(holder);
    await Promise.allSettled(others.filter((to) => to !== holder).map(order));
    survivor.obey(own);
    return filled;
  }

  /** Each command shows itself before it looks for another, so of two at once at least one sees the other. */
  async #recoverPartitions({ plan, told }: Survey): Promise<RecoveryPlan | Refusal> {
    if (this.#isBusy) return underWay;
    this.#isOrdering = true;
    try {
      const { controller, nodeId, recovery } = this.#parts;
      // A partition without a copy begins there, whichever node is asked.
      const home = controller.leaderId;
      const filled = await this.#fillHoles({ plan, told });
      if (!(await this.#isStillLost(plan, home))) return changedMeanwhile("a partition");
      const stay = keptOf(plan.partitions, home);
      const orders = partitionOrders(plan, stay, recovery);
      await this.#replaceOthers(stay);
      for (const [to, order] of orders) if (to !== nodeId) await this.#tell(to, verbs.order, order);
      const own = orders.get(nodeId);
      if (own !== undefined) this.#obey(own);
      return filled;
    } finally {
      this.#isOrdering = false;
    }
  }

  /** Resolves with the plan, its best copies with the holes that stay. */
  async #fillHoles({ plan, told }: Survey): Promise<RecoveryPlan> {
    const fill = async ({ logId, best, ...row }: RecoveryRow): Promise<RecoveryRow> => ({
      ...row,
      logId,
      best: best && (await this.#holes.save(logId, best, copiesOf(told, logId))),
    });
    return { ...plan, partitions: await Promise.all(plan.partitions.map(fill)) };
  }

  get #isBusy(): boolean {
    return this.#isOrdering || this.#hasOrder;
  }

  #obey(order: RecoveryOrder): void {
    this.#parts.survivor.obey(order);
    this.#hasOrder = true;
  }

  async #tell(to: number, verb: string, head: unknown): Promise<void> {
    await this.#parts.calls.call({ to, verb, head, timeoutMs: askMs, expires: true });
  }

  /** Resolves when the journal tells all that the replicas here have sent to others, and what a start would lack of the metadata. */
  async #halt(): Promise<void> {
    const { controller, journal, survivor } = this.#parts;
    if (controller.reachesLeader) throw stillLed;
    survivor.halt();
    // An empty write settles behind those that are queued for its log.
    const writes = [...journal.replicas()].map(({ replica }) => journal.enqueue({ replica }));
    await Promise.all([...writes, this.#scrub.secureMetadata(controller.replica)]);
  }

  /** Nodes are asked one after another, so a log whose leader changes its voters meanwhile can look lost once.
   *  And another command may end meanwhile, which only the metadata shows. */
  async #isStillLost({ partitions, survivors }: RecoveryPlan, home: number): Promise<boolean> {
    const { controller } = this.#parts;
    if (!(await refreshMetadata(controller))) return false;
    const moves = partitions.map(({ logId }) => moveOf(controller.state, logId));
    const again = await this.plan();
    if (!again.ok || again.controller !== null || !(await refreshMetadata(controller)))
      return false;
    const [before, now] = [keptOf(partitions, home), keptOf(again.partitions, home)];
    const holds = ({ logId }: RecoveryRow, n: number): boolean =>
      logId in now &&
      isSame(now[logId], before[logId]) &&
      moveOf(controller.state, logId) === moves[n];
    return controller.leaderId === home && survivors.includes(home) && partitions.every(holds);
  }

  /** Entries tell changes of voters, not their outcome: a copy that followed the new sole voter would apply them to the voters
   *  that it knows, and could find itself the only one. */
  async #replaceOthers(stay: Kept): Promise<void> {
    for (const [logId, kept] of Object.entries(stay))
      await replaceBeside(this.#parts.controller, placeOf(logId)!, kept);
  }

  /** A majority of the controller may only be between two leaders, as when one restarts for the recovery of a partition. To go on
   *  would give that node up. Not refused outright: halted nodes, or full disks, elect nobody. */
  async #surveyAfterElection(): Promise<Survey | Refusal> {
    const { controller, world } = this.#parts;
    const found = await this.#survey();
    if ("ok" in found || found.plan.controller === null) return found;
    if (!isIntact(copiesOf(found.told, controllerLogId))) return found;
    const end = world.monotonic() + electionMsMax;
    while (!controller.reachesLeader && world.monotonic() < end) await sleep(world, lookMs);
    return await this.#survey();
  }

  async #survey(): Promise<Survey | Refusal> {
    const { controller, nodeId, reachable, peerIds } = this.#parts;
    const { state, reachesLeader: isLed } = controller;
    const told = new Map<number, Copies>([[nodeId, await this.#own(this.#isOrdering)]]);
    // Without a leader the metadata here may be older than a survivor.
    const peers = (peerIds?.() ?? []).filter((peer) => !state.removedNodes.has(peer));
    const members = [...new Set([...state.nodes.keys(), ...peers])];
    for (const other of members) {
      const copies = other !== nodeId && reachable(other) ? await this.#ask(other) : null;
      if (copies === null) continue;
      if (!("ok" in copies)) told.set(other, copies);
      else if (!isLed && reachable(other)) return muteSurvivor(other, copies);
    }
    const witness = members.find((member) => told.get(member)?.isLed === true);
    if (!isLed && witness !== undefined) return ledElsewhere(witness);
    const isRival = (other: number) => other !== nodeId && told.get(other)?.isBusy === true;
    if (isLed && members.some(isRival)) return underWay;
    const silent = new Set(members.filter((member) => !told.has(member)));
    const partitions: RecoveryRow[] = [];
    for (const name of state.names) {
      const { topicId, assignments } = state.topic(name)!;
      for (let partition = 0; partition < assignments.length; partition += 1) {
        const logId = logIdOf({ topicId, partition });
        const copies = copiesOf(told, logId);
        if (!isLed || isLostForGood(state, logId, { told, silent }))
          partitions.push({
            logId,
            topic: name,
            partition,
            // Of equal copies all commands choose the same: without a halt, they may not know of each other.
            best: keptCopyOf(isLed ? copies.toSorted(byNodeId) : copies),
            isIntact: isIntact(copies),
          });
      }
    }
    if (!isLed) partitions.push(...unheardOf(told, partitions, state));
    if (isLed && partitions.length === 0) return nothingLost(silent);
    // A successor that was never filled would go on without topics and members.
    const best = bestOf(copiesOf(told, controllerLogId).filter(({ lastIndex }) => lastIndex > 0));
    const own = { logId: controllerLogId, best };
    const clusterId = state.clusterId ?? "";
    const survivors = [...told.keys()];
    if (!isLed && best !== null) {
      const holder = best.replica.nodeId;
      const { lastNodeId = null } = told.get(holder)!;
      const refusal = lateSurvivorRefusal(survivors, { nodeId: holder, lastNodeId });
      if (refusal !== null) return refusal;
    }
    const plan = {
      ok: true,
      clusterId,
      survivors,
      controller: isLed ? null : own,
      partitions,
    } as const;
    return { plan, told };
  }

  async #own(isForOrder: boolean): Promise<Copies> {
    const { controller, journal, quarantine } = this.#parts;
    if (isForOrder) quarantine?.keepSilent();
    const own = { recovery: this.#latest, copies: this.#copiesHere(), isBusy: this.#isBusy };
    const diskTrouble = troubleOf(journal.health());
    if (controller.reachesLeader) return { ...own, diskTrouble, isLed: true };
    const read = await latestState(controller, journal);
    const named = logIdsOf(read instanceof ClusterState ? read : controller.state);
    const elsewhere = named.filter((logId) => !own.copies.has(logId));
    if (read instanceof Fault)
      return { ...own, elsewhere, diskTrouble: diskTrouble ?? `fails a read (${read.message})` };
    return { ...own, elsewhere, diskTrouble, lastNodeId: read && lastNodeIdOf(read) };
  }

  /** Null: it stops, or starts and does not know the verb yet, and so is no survivor. */
  async #ask(to: number): Promise<Copies | Refusal | null> {
    const { calls } = this.#parts;
    try {
      const asked = { to, verb: verbs.copies, head: this.#isOrdering, timeoutMs: askMs };
      const told = (await calls.call(asked)).head as Omit<Copies, "copies"> & {
        readonly copies: readonly (readonly [string, Copy])[];
      };
      return { ...told, copies: new Map(told.copies) };
    } catch (thrown) {
      const refusal = refusalOf(thrown);
      return ["shutting_down", "invalid_request"].includes(refusal.code) ? null : refusal;
    }
  }

  /** An open replica may have stepped aside for what its journal does not show: a parted log, a damaged state, or holes that have
   *  been filled since. */
  #partOf(log: ReplicaState, byJournal: Copy["part"]): Copy["part"] {
    const open = this.#parts.host.replica(log.logId);
    if (this.#isGivenUp(log) || open?.isHalted === true) return "none";
    return byJournal === "leads" && open?.damaged === true ? "votes" : byJournal;
  }

  /** The quarantine has marked it and keeps it closed, however few voters its outdated configuration names. */
  #isGivenUp(log: ReplicaState): boolean {
    const { quarantine } = this.#parts;
    return log.voteFloor === null && hasLostVote(log) && quarantine?.doubts(log.logId) === true;
  }

  /** A partition that belongs here and was never used is an empty copy: perhaps nobody has ever written to it. */
  #copiesHere(): ReadonlyMap<string, Copy> {
    const { journal, nodeId, controller } = this.#parts;
    const copies = new Map<string, Copy>();
    for (const logId of logIdsOf(controller.state)) {
      const initialMembers = initialMembersOf(controller.state, logId, nodeId);
      if (initialMembers === null) continue;
      const { incarnation, voters } = initialMembers;
      const empty = { lastTerm: 0, lastIndex: 0, nextOffset: 0, lastTime: 0 };
      const standing = { part: "leads", voters: voters.length === 0 ? [] : [voters] } as const;
      copies.set(logId, { replica: { nodeId, incarnation }, ...empty, ...standing });
    }
    for (const log of journal.replicas()) {
      const { logId, incarnation, lastTerm, lastIndex, nextOffset, lastTime } = log;
      // It is open, but its voters reach the journal only with its first write.
      const isUnused = log.configuration === null && lastIndex + log.damage.length === 0;
      if (isUnused && copies.get(logId)?.replica.incarnation === incarnation) continue;
      const replica = { nodeId, incarnation };
      const standing = standingOf({ journal, nodeId }, log);
      const part = this.#partOf(log, standing.part);
      const end = { lastTerm, lastIndex, nextOffset, lastTime, ...this.#scrub.of(log) };
      copies.set(logId, {
        replica,
        ...end,
        ...noopsOf(log),
        ...standing,
        part,
        holes: holesIn(log),
        canTrade: canTrade(log),
      });
    }
    return copies;
  }
}

const stillLed = new Fault(
  "policy_violation",
  "Cannot recover the cluster: its controller has a leader",
);

const underWay = refuse(
  "policy_violation",
  "Cannot recover: another recovery is under way. If a partition gets no leader, run the command again",
);

function ledElsewhere(witness: number): Refusal {
  const detail = `${stillLed.message}, which node ${witness} reaches. Ask there, and check this node's connections`;
  return refuse("policy_violation", detail);
}

function changedMeanwhile(what: string): Refusal {
  const detail = `Cannot recover: ${what} has changed meanwhile; run the command again`;
  return refuse("policy_violation", detail);
}

function otherSurvivors({ survivors: nodes }: RecoveryPlan, shown: readonly number[]): Refusal {
  const detail = `Cannot recover: the survivors must be nodes [${shown.join(", ")}], got [${nodes.join(", ")}]. Nothing was changed. Wait for a node that is restarting, then run the command again`;
  return refuse("precondition_failed", detail, { members: { nodes } });
}

/** Its answer may need its disk. To go on would give up what it alone has. */
function muteSurvivor(nodeId: number, { detail: why }: Refusal): Refusal {
  const detail = `Cannot recover: node ${nodeId} is running, but has not told what it has (${why}). Run the command again; or stop that node, so that it counts as lost`;
  return refuse("policy_violation", detail, { members: { nodeId } });
}

function troubleOf({ state, isStopped, detail, oldestFlushMs }: JournalHealth): string | undefined {
  if (state === "failed") return `has failed (${detail})`;
  if (isStopped === true) return `is full to the last byte (${detail})`;
  return oldestFlushMs > askMs ? "hangs" : undefined;
}

/** Its halt would fail, and leave the others halted; its restart would be the end of it; unread metadata hides late survivors. */
function unfitSurvivor(nodeId: number, trouble: string): Refusal {
  const detail = `Cannot recover: the disk of node ${nodeId} ${trouble}. Nothing was changed. Make room there, or mend the disk and restart the node; or stop it, so that it counts as lost`;
  return refuse("policy_violation", detail, { members: { nodeId } });
}

const unreadIn = ({ plan, told }: Survey) => unreadOf(plan.partitions, (id) => copiesOf(told, id));
const byNodeId = (a: Copy, b: Copy): number => a.replica.nodeId - b.replica.nodeId;

function nothingLost(silent: ReadonlySet<number>): Refusal {
  const detail = "Cannot recover: the cluster has a leader, and nothing is lost for good";
  const away = silent.size > 0 ? ` as long as node ${[...silent].join(" and ")} may come back` : "";
  const hint =
    "A node that is lost: rivulet cluster remove NODE. One whose disk has failed or hangs counts as whole until you stop it";
  return refuse("policy_violation", `${detail}${away}. ${hint}`);
}
