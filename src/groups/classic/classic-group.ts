// A classic group while its leader looks after it: members that agree on a protocol and assign partitions by themselves.
//
//   Empty -- first member --> PreparingRebalance -- all have joined --> CompletingRebalance -- the leader syncs --> Stable
//                                    ^-------------- somebody comes, goes, or changes what it wants --------------|
//
// Protocol type and metadata are opaque: consumers, Connect's workers and Schema Registry's nodes are the same here. Only a
// completed rebalance stands in the log; a successor goes on from there. Left to others: when to move (rebalance.ts).

import type { Ticket } from "../../coordinator/machine.ts";
import type { ClassicProtocol, Client, Rebalance } from "../requests.ts";
import type { GroupRecord, ValueOf } from "../record-types.ts";

export type ClassicPhase = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable";

export interface ClassicMember extends Client {
  readonly memberId: string;
  readonly instanceId: string | null;
  sessionTimeoutMs: number;
  rebalanceTimeoutMs: number;
  /** By preference. ClassicGroup.setProtocols() changes them. */
  readonly protocols: readonly ClassicProtocol[];
  /** Of the last completed rebalance: a cooperative member reads on during the next. */
  assignment: Uint8Array;
  /** Its request that waits; null: none does. */
  joining: Ticket | null;
  syncing: Ticket | null;
  /** Joins for the first time: its heartbeats begin when it has joined. */
  isNew: boolean;
}

export const nothing = new Uint8Array(0);

export class ClassicGroup {
  readonly groupId: string;
  phase: ClassicPhase = "Empty";
  generation = 0;
  protocolType = "";
  protocol: string | null = null;
  leader: string | null = null;
  rebalance: Rebalance = { reason: "", time: -1 };
  /** In the order in which they came. */
  readonly members = new Map<string, ClassicMember>();
  /** The static ones of them: one request may name ten thousand. */
  readonly #byInstance = new Map<string, ClassicMember>();
  /** How many members know each protocol: a walk over all at each join makes a rebalance quadratic. */
  readonly #knownBy = new Map<string, number>();
  /** Ids that were given to new members, who have not come back with them yet. */
  readonly expected = new Set<string>();
  /** Members that have joined this generation and not asked for their assignment. */
  readonly unsynced = new Set<string>();
  /** The wait of a new group for further members; null: it is over. */
  initialWait: { leftMs: number; hasGrown: boolean } | null = null;
  /** Whether the node has the metadata on which the assignment was made; null: nobody has asked. */
  isCaughtUp: (() => boolean) | null = null;

  constructor(groupId: string) {
    this.groupId = groupId;
  }

  /** As the last completed rebalance left it. */
  static fromRecord(groupId: string, value: ValueOf<"classicGroup">): ClassicGroup {
    const group = new ClassicGroup(groupId);
    const { protocolType, generation, protocol, leader, rebalanceReason, rebalanceTime } = value;
    Object.assign(group, { protocolType, generation, protocol, leader });
    group.rebalance = { reason: rebalanceReason, time: rebalanceTime };
    group.phase = value.members.length === 0 ? "Empty" : "Stable";
    for (const member of value.members) {
      const { sessionTimeout: sessionTimeoutMs, rebalanceTimeout } = member;
      const chosen = { name: protocol ?? "", metadata: member.subscription };
      // A member may repeat the name: each copy of its subscription would count against the node's room.
      const first = member.protocols.findIndex(({ name }) => name === protocol);
      const protocols = member.protocols.map((one, at) => (at === first ? chosen : one));
      group.#put({
        memberId: member.memberId,
        instanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        sessionTimeoutMs,
        rebalanceTimeoutMs: rebalanceTimeout < 0 ? sessionTimeoutMs : rebalanceTimeout,
        protocols: protocols.length > 0 ? protocols : [chosen],
        assignment: member.assignment,
        joining: null,
        syncing: null,
        isNew: false,
      });
    }
    return group;
  }

  /** What a successor has to know. */
  record(time: number): GroupRecord {
    const { groupId: group, protocolType, generation, protocol, leader } = this;
    const members = Array.from(this.members.values(), (member) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeout: member.rebalanceTimeoutMs,
      sessionTimeout: member.sessionTimeoutMs,
      subscription: this.metadataOf(member),
      assignment: member.assignment,
      protocols: (member.protocols.length > 1 ? member.protocols : []).map(
        ({ name, metadata }) => ({
          name,
          metadata: name === protocol ? nothing : metadata,
        }),
      ),
    }));
    const { reason: rebalanceReason, time: rebalanceTime } = this.rebalance;
    return {
      type: "classicGroup",
      key: { group },
      value: {
        protocolType,
        generation,
        protocol,
        leader,
        members,
        currentStateTimestamp: time,
        rebalanceReason,
        rebalanceTime,
      },
    };
  }

  /** What the member says under the protocol that was chosen. */
  metadataOf({ protocols }: ClassicMember): Uint8Array {
    return protocols.find(({ name }) => name === this.protocol)?.metadata ?? nothing;
  }

  withInstance(instanceId: string): ClassicMember | undefined {
    return this.#byInstance.get(instanceId);
  }

  /** Whether there is a protocol that everybody knows, who asks among them. */
  supports(protocolType: string, protocols: readonly ClassicProtocol[]): boolean {
    if (protocolType === "" || protocols.length === 0) return false;
    if (this.members.size === 0) return true;
    const common = this.#commonProtocols();
    return protocolType === this.protocolType && protocols.some(({ name }) => common.has(name));
  }

  /** Of those that everybody knows the one that most prefer. At least one member. */
  preferredProtocol(): string {
    const common = this.#commonProtocols();
    const votes = new Map(Array.from(common, (name) => [name, 0]));
    for (const { protocols } of this.members.values()) {
      const vote = protocols.find(({ name }) => common.has(name))?.name ?? "";
      votes.set(vote, (votes.get(vote) ?? 0) + 1);
    }
    const [[first]] = [...votes].sort(([, a], [, b]) => b - a);
    return first;
  }

  /** In the order of the first member, which breaks ties. */
  #commonProtocols(): Set<string> {
    const [first] = this.members.values();
    const names = first.protocols.map(({ name }) => name);
    return new Set(names.filter((name) => this.#knownBy.get(name) === this.members.size));
  }

  setProtocols(member: ClassicMember, protocols: readonly ClassicProtocol[]): void {
    this.#countProtocols(member, -1);
    this.#countProtocols(Object.assign(member, { protocols }), 1);
  }

  #countProtocols(member: ClassicMember | undefined, change: 1 | -1): void {
    for (const name of new Set(member?.protocols.map((one) => one.name))) {
      const count = (this.#knownBy.get(name) ?? 0) + change;
      if (count === 0) this.#knownBy.delete(name);
      else this.#knownBy.set(name, count);
    }
  }

  get haveAllJoined(): boolean {
    if (this.expected.size > 0) return false;
    for (const { joining } of this.members.values()) if (joining === null) return false;
    return true;
  }

  /** The longest that any member allows itself. */
  get rebalanceTimeoutMs(): number {
    let longest = 0;
    for (const { rebalanceTimeoutMs } of this.members.values())
      longest = Math.max(longest, rebalanceTimeoutMs);
    return longest;
  }

  add(member: ClassicMember, protocolType: string): void {
    if (this.members.size === 0) this.protocolType = protocolType;
    this.#put(member);
    this.leader ??= member.memberId;
    this.expected.delete(member.memberId);
  }

  #put(member: ClassicMember): void {
    this.#countProtocols(this.members.get(member.memberId), -1);
    this.#countProtocols(member, 1);
    this.members.set(member.memberId, member);
    if (member.instanceId !== null) this.#byInstance.set(member.instanceId, member);
  }

  remove(memberId: string): void {
    const instanceId = this.members.get(memberId)?.instanceId ?? null;
    if (instanceId !== null) this.#byInstance.delete(instanceId);
    this.#countProtocols(this.members.get(memberId), -1);
    this.members.delete(memberId);
    this.expected.delete(memberId);
    this.unsynced.delete(memberId);
    if (this.leader === memberId) this.leader = this.members.keys().next().value ?? null;
  }
}
