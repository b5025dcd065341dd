// A leader's view of its members, and those who wait for a change of them or for a transfer of the leadership.
//
// Promise: one change at a time; a waiter is settled by the configuration that it wanted, by the end of the term, or (a
// transfer) by its time. Left to others: changes themselves (raft/), which members there should be (cluster).

import type { RawNode } from "../../raft/index.ts";
import type { ConfChange, ConfState, Message, ProposalRefusal } from "../../raft/types.ts";
import { doubted, refuse, type Done, type Refusal } from "../errors.ts";
import { logIndex } from "../quantities.ts";
import type { World } from "../world.ts";
import type { DurableLog } from "./durable-log.ts";
import { nodeOf, replicaOf } from "./identity.ts";
import { MemberLag } from "./liveness/member-lag.ts";
import { changeToward, impossible } from "./membership-change.ts";
import { changePayload, draftBytes, type Payload } from "./payload.ts";
import type { NodeTable } from "./liveness/quiescence.ts";
import type { ReplicaContext } from "./replica-context.ts";
import { accusedReplica } from "./replica-faults.ts";
import type { MemberProgress, MembersTarget, Proposed } from "./replica.ts";
import type { StateSendings } from "./state-sending.ts";

/** The core gives a transfer up after an election timeout. */
const transferMsMax = 2_500;

interface Waiter {
  /** Of an entry. */
  readonly index: number;
  readonly resolve: (done: Done) => void;
}

export class Membership {
  readonly #world: World;
  readonly #liveness: ReplicaContext["liveness"];
  readonly #logId: string;
  readonly #lag = new MemberLag();
  readonly #damaged: ReplicaContext["damaged"];
  /** Members whose logs do not go together with this one any more. */
  readonly #accused = new Set<number>();
  /** The commit index that heartbeats told when this leader last came to rest. */
  #told = { term: 0, commit: 0 };
  #change: Waiter | null = null;
  /** Index of the newest configuration that its members know for good, as far as this replica has seen to it. */
  #confirmed = 0;
  #confirming: Waiter[] = [];
  /** All to one node. */
  #transfers: readonly { readonly to: number; readonly end: (done: Done) => void }[] = [];

  constructor(
    { world, liveness, damaged }: Pick<ReplicaContext, "world" | "liveness" | "damaged">,
    logId: string,
  ) {
    this.#world = world;
    this.#damaged = damaged;
    this.#liveness = liveness;
    this.#logId = logId;
  }

  /** This replica leads from now on. */
  begin(lastIndex: number): void {
    this.#lag.begin(this.#world.monotonic(), lastIndex);
  }

  /** This leader is about to append an entry. */
  appends(): void {
    this.#lag.appends(() => this.#world.monotonic());
  }

  /** A member's log does not go together with this one: `why` (liveness/accusation.ts). True: it has lost entries, and
   *  is sent them again, once the message is stepped. False: it must be replaced, and is not heard. */
  forgives(
    node: RawNode<unknown>,
    { from, index, reject }: Message<unknown>,
    why: string,
  ): boolean {
    if (reject && node.core.tracker.isExpendable(from)) {
      node.reportLoss(from, index);
      return true;
    }
    if (this.#accused.has(from)) return false;
    this.#accused.add(from);
    this.#damaged(accusedReplica(this.#logId, replicaOf(from), why));
    return false;
  }

  tick(node: RawNode<unknown>, lastIndex: number): void {
    this.#lag.tick(this.#world.monotonic(), lastIndex, matchesOf(node));
  }

  /** A member whose answer crossed an append may have passed over the commit index in it. Before a log comes to rest
   *  its leader tells it once more, by heartbeats, or that member would show an older state until the next append. */
  commitUntold({ core }: RawNode<unknown>): boolean {
    const { term, commit } = this.#told;
    return core.role === "leader" && (term !== core.term || commit < core.log.committed);
  }

  /** Heartbeats went out while no member that answers lacked anything. */
  commitTold({ core }: RawNode<unknown>): void {
    this.#told = { term: core.term, commit: core.log.committed };
  }

  progress(
    node: RawNode<unknown>,
    lastIndex: number,
    nodes: NodeTable | null,
    sendings: StateSendings | null,
  ): readonly MemberProgress[] {
    const now = this.#world.monotonic();
    const { tracker, id: own } = node.core;
    const found: MemberProgress[] = [];
    for (const [id, { match, state, isLearner, recentActive }] of tracker.members) {
      found.push({
        identity: replicaOf(id),
        voter: !isLearner,
        matchIndex: logIndex(match),
        behindMs: id === own ? 0 : this.#lag.behindMs(id, match, { now, lastIndex }),
        lacksInherited: this.#lag.lacksInherited(match),
        snapshotAgeMs: now - (sendings?.finishedAt.get(id) ?? -Infinity),
        // A log at rest hears nothing of its members: their nodes do.
        active: id === own || (nodes?.active(nodeOf(id)) ?? recentActive),
        follows: state === "replicate",
        damaged: this.#accused.has(id),
        atDamage: sendings?.isAtDamage(id) ?? false,
        full: this.#liveness?.fullDisks.has(nodeOf(id)) ?? false,
        unfit: this.#liveness?.isUnfit(nodeOf(id)) ?? false,
      });
    }
    return found.toSorted((a, b) => a.identity.nodeId - b.identity.nodeId);
  }

  /** Proposes the change that makes the target, at a leader that is ready. */
  change(node: RawNode<Payload>, log: DurableLog, target: MembersTarget): Promise<Done> {
    const planned = this.#plan(log.configurations.state, target);
    if (planned === null) return Promise.resolve({ ok: true });
    if ("ok" in planned) return Promise.resolve(planned);
    const data = changePayload(planned, log.nextOffset, log.clock());
    this.appends();
    const proposed = node.proposeConfChange(planned, { data, bytes: draftBytes(data) });
    if (!proposed.ok) return Promise.resolve(this.#refused(proposed.reason));
    return new Promise((resolve) => void (this.#change = { index: proposed.index, resolve }));
  }

  /** Hands over to the voter on the node, at a leader that is ready. */
  transfer(node: RawNode<unknown>, toNode: number): Promise<Done> {
    const to = node.core.tracker.configuration.voters.incoming.find((id) => nodeOf(id) === toNode);
    if (to === node.core.id) return Promise.resolve({ ok: true });
    if (to === undefined) {
      const detail = `Cannot hand ${this.#logId} to node ${toNode}: it is no voter there`;
      return Promise.resolve(refuse("invalid_request", detail));
    }
    // A full node that lacks entries cannot catch up, and writes would stop for the whole try.
    const isLeftBehind =
      this.#liveness?.fullDisks.has(toNode) === true &&
      node.core.tracker.progress(to)?.state !== "replicate";
    if (isLeftBehind || this.#liveness?.canLead(toNode) === false) {
      const detail = `Cannot hand ${this.#logId} to node ${toNode}: it is not heard, its disk is full or failing, or its lanes are stuck`;
      // At node_unreachable, callers would look for another leader.
      return Promise.resolve(refuse("not_enough_replicas", detail));
    }
    node.transferLeader(to);
    return this.#untilLedBy(toNode);
  }

  /** The change to propose; null when the target is reached; or why there is none. */
  #plan(state: ConfState, target: MembersTarget): ConfChange | Refusal | null {
    const fault = impossible(target);
    if (fault !== null) {
      return refuse("invalid_request", `Cannot change the members of ${this.#logId}: ${fault}`);
    }
    if (this.#change !== null || state.votersOutgoing.length > 0)
      return this.#refused("changeRefused");
    return changeToward(state, target);
  }

  #refused(reason: ProposalRefusal): Refusal {
    const detail = `Cannot change the members of ${this.#logId}`;
    if (reason === "changeRefused")
      return refuse("policy_violation", `${detail}: another change is under way`);
    return refuse(
      "not_leader_or_follower",
      `${detail}: this replica does not lead, or is handing over`,
    );
  }

  /** A majority gets an entry behind the configuration, which the change at this index made. With it comes a commit index
   *  that covers the change, and reaches the disk in one write with the entry. */
  async confirm(configuration: number, append: () => Proposed | Refusal): Promise<Done> {
    if (configuration <= this.#confirmed) return { ok: true };
    const appended = append();
    if (!appended.ok) return appended;
    const { index } = appended;
    const done = await new Promise<Done>(
      (resolve) => void this.#confirming.push({ index, resolve }),
    );
    if (done.ok) this.#confirmed = Math.max(this.#confirmed, configuration);
    return done;
  }

  /** Entries are applied. */
  applied(
    { index, members }: Pick<DurableLog["configurations"], "index" | "members">,
    commitIndex: number,
  ): void {
    const change = this.#change;
    if (change !== null && !members.joint && index >= change.index) {
      this.#change = null;
      change.resolve({ ok: true });
    }
    if (this.#confirming.length === 0) return;
    const confirmed = this.#confirming.filter((one) => one.index <= commitIndex);
    this.#confirming = this.#confirming.filter((one) => one.index > commitIndex);
    for (const { resolve } of confirmed) resolve({ ok: true });
  }

  #untilLedBy(to: number): Promise<Done> {
    const replaced = `Cannot hand ${this.#logId} over: a transfer to node ${to} took its place`;
    for (const one of this.#transfers)
      if (one.to !== to) one.end(refuse("policy_violation", replaced));
    return new Promise((resolve) => {
      const late = `Cannot hand ${this.#logId} to node ${to}: it did not take over within ${transferMsMax} ms`;
      const timer = this.#world.setTimer(transferMsMax, () =>
        end(refuse("request_timed_out", late)),
      );
      const end = (done: Done): void => {
        this.#transfers = this.#transfers.filter((one) => one.end !== end);
        timer.cancel();
        // The node may have been told to campaign already.
        resolve(doubted(done));
      };
      this.#transfers = [...this.#transfers, { to, end }];
    });
  }

  /** Node id of the leader that is known now, 0: none. */
  ledBy(nodeId: number): void {
    for (const { to, end } of this.#transfers) if (to === nodeId) end({ ok: true });
  }

  /** The term is over, or the replica. A transfer ends so as well: its outcome comes with the next leader. */
  lost(refusal: Refusal): void {
    const change = this.#change;
    this.#change = null;
    change?.resolve(refusal);
    for (const { resolve } of this.#confirming.splice(0)) resolve(refusal);
  }
}

function* matchesOf(node: RawNode<unknown>): Iterable<readonly [number, number]> {
  for (const [id, { match }] of node.core.tracker.members) yield [id, match];
}
