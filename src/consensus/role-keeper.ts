// What a replica is to those outside of its Raft group: who leads, and whether this one is ready to take proposals.
//
//   follows ---elected---> leads ---own no-op applied, machine loaded, time known---> ready
//      ^                     |                                                          |
//      +--------------- deposed, or its core is lost -----------------------------------+
//
// Promise: the state machine, those who wait and the heartbeats hear of each change in the same order; who stops leading tells
// at once that the fate of its proposals is not known. Left to others: when a core runs, and damage (hosted-replica.ts).

import type { RawNode } from "../../raft/index.ts";
import { doubted, refusalOf, type Fault } from "../errors.ts";
import { logIndex, term, type LocalReplicaId, type LogIndex } from "../quantities.ts";
import type { DurableLog } from "./durable-log.ts";
import { nodeOf } from "./identity.ts";
import type { LeadWaiters } from "./lead-waiters.ts";
import { enterLeadership } from "./liveness/quiescence.ts";
import type { Membership } from "./membership.ts";
import type { Payload } from "./payload.ts";
import type { RaftDriver } from "./raft-driver.ts";
import type { ReplicaContext } from "./replica-context.ts";
import { deposed } from "./replica-faults.ts";
import type { Role, StateMachine } from "./replica.ts";

export interface RoleParts {
  readonly context: ReplicaContext;
  readonly number: LocalReplicaId;
  readonly logId: string;
  readonly log: DurableLog;
  readonly driver: RaftDriver;
  readonly machine: StateMachine;
  readonly membership: Membership;
  readonly waiters: LeadWaiters;
  /** It leads for others to get what it has, and nobody outside of the group takes it for a leader. */
  readonly standsIn: () => boolean;
  /** Heartbeats are to say nothing of this replica. */
  readonly forget: () => void;
  /** Begins to load the machine, and calls becomeReady() afterwards. */
  readonly load: () => void;
}

export class RoleKeeper {
  readonly #parts: RoleParts;
  #role: Role;
  #isReady = false;
  /** Index of the configuration with which the leadership was entered. */
  #enteredAt = 0;

  constructor(parts: RoleParts) {
    const { hardState } = parts.context.journal.state(parts.number);
    this.#parts = parts;
    this.#role = { leader: false, term: hardState.term, leaderId: this.#leaderOr(0) };
  }

  get role(): Role {
    return this.#role;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** The members have changed since enter(). */
  get isReconfigured(): boolean {
    return this.#parts.log.configurations.index !== this.#enteredAt;
  }

  /** Takes over the core's role, if that has changed. */
  follow(node: RawNode<Payload>): void {
    const { context, log, machine, membership, waiters } = this.#parts;
    const { role, lead, term: at } = node.core;
    const before = this.#role;
    const standsIn = this.#parts.standsIn();
    const leader = role === "leader" && !standsIn;
    const leaderId = this.#leaderOr(nodeOf(standsIn ? 0 : lead));
    if (before.leader === leader && before.term === at && before.leaderId === leaderId) return;
    this.#role = { leader, term: term(at), leaderId };
    // A candidate of the same term becomes the leader.
    if (leader && (!before.leader || before.term !== at)) {
      context.counters.elections += 1;
      membership.begin(log.lastIndex);
    }
    this.enter(node);
    const isDeposed = before.leader && (!leader || before.term !== at);
    // First: who hears of the role asks whether it is ready, and hears nothing more while the node is cut off.
    if (isDeposed) this.#isReady = false;
    machine.onRole(this.#role);
    if (isDeposed) this.#deposed();
    membership.ledBy(leaderId);
    if (leaderId !== 0 && leaderId !== context.nodeId) waiters.ledBy(leaderId);
  }

  /** A damaged replica has no core, but others on this node want to know who leads; 0: nobody. */
  ledBy(leaderId: number, at: number): void {
    if (leaderId === this.#role.leaderId && at === this.#role.term) return;
    this.#role = { leader: false, term: term(at), leaderId };
    this.#parts.machine.onRole(this.#role);
    if (leaderId !== 0) this.#parts.waiters.ledBy(leaderId);
  }

  /** Tells the heartbeats who leads. Not of a stand-in: its role stays the same when it steps down, so they would name it for ever. */
  enter(node: RawNode<Payload>): void {
    const { context, log, logId, standsIn, forget } = this.#parts;
    this.#enteredAt = log.configurations.index;
    if (log.isAlone || standsIn()) forget();
    else if (context.liveness !== null) enterLeadership(context.liveness.leaders, logId, node);
  }

  /** Does nothing until all is there that a leader needs. */
  becomeReady(): void {
    const { context, log, machine, waiters, load } = this.#parts;
    if (this.#isReady || !this.#role.leader || log.confirmedTerm !== this.#role.term) return;
    waiters.confirmed();
    if (!log.feed.loaded) {
      if (waiters.any || !log.isAlone) load();
      return;
    }
    if (log.awaitsClock(() => this.becomeReady())) return;
    this.#isReady = true;
    machine.onReady(this.#role.term);
    waiters.ready(this.#role.term, context.nodeId);
  }

  /** Ends the core; what is not committed may or may not come to be, also at a sole voter: its write may be under way. */
  lose(fault: Fault): void {
    const { driver, log, machine, membership, forget } = this.#parts;
    const ran = driver.node !== null;
    const refusal = doubted(refusalOf(fault));
    this.#isReady = false;
    driver.end();
    forget();
    this.#role = { ...this.#role, leader: false, leaderId: this.#leaderOr(0) };
    log.starts.lost(refusal);
    membership.lost(refusal);
    if (ran) machine.onRole(this.#role);
    machine.onLost(this.#undecided(), refusal);
  }

  /** A new leader may have what was proposed here, or not. */
  #deposed(): void {
    const { context, log, logId, machine, membership } = this.#parts;
    const refusal = deposed(logId);
    context.counters.leadershipsLost += 1;
    log.starts.lost(refusal);
    membership.lost(refusal);
    machine.onLost(this.#undecided(), refusal);
  }

  /** The first entry that may be lost, durable or not. A snapshot may have taken the machine on. */
  #undecided(): LogIndex {
    const { commitIndex, feed } = this.#parts.log;
    return logIndex(Math.max(commitIndex, feed.applied) + 1);
  }

  /** A replica that is alone is the only leader there can be, also before it campaigned. */
  #leaderOr(other: number): number {
    return this.#parts.log.isAlone ? this.#parts.context.nodeId : other;
  }
}
