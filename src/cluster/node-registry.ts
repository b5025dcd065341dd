// The cluster's nodes, inside the controller's state: members, those that were removed, and who votes in the
// controller.
//
//   joinNode --> member --drainNode--> draining --removeNode--> removed (remembered for ever, so that it can be told)
//
// Promise: a node id is given once; a request to join gets one id however often it comes; the controller's wanted
// voters are 1, 3 or 5 members, never another number. Pure, as the whole state. Left to others: who should vote
// (voters.ts), what lies on the nodes (cluster-state.ts), whether a node lives (nobody here knows).

import { nodeIdMax, type ReplicaIdentity } from "../consensus/identity.ts";
import { refuse, type Refusal } from "../errors.ts";
import { firstRange, type LevelRange } from "../levels.ts";
import { limits } from "../limits.ts";
import type { Command, Maintenance, NodeInfo, PeerAddress } from "./commands.ts";

export interface NodeState {
  readonly nodeId: number;
  /** Of its program. */
  readonly version: string;
  /** What its program can do. */
  readonly levels: LevelRange;
  /** Entry time at which it last told something new of itself, ms; one more for each start that has told the same since. */
  readonly registeredAt: number;
  /** Its advertised URL of the HTTP door; null when it told none. */
  readonly http: string | null;
  /** null: it runs without a peer port. */
  readonly peer: PeerAddress | null;
  /** "eu", or "eu/a" with a zone (regions.ts). */
  readonly region: string | null;
  /** null: it is a machine of its own. */
  readonly machine: string | null;
  /** Its kernel's boot id; null: it told none. */
  readonly kernel: string | null;
  /** "host:port" of its Kafka port as clients reach it; null: it told none. */
  readonly kafka: string | null;
  /** Its public key (node-key.ts); null: it told none. */
  readonly key: string | null;
  /** Entry time at which it told that key, ms; greater with each new key. 0 without one. */
  readonly keySince: number;
  /** Its replica of the controller's log: (node id, this). */
  readonly controllerIncarnation: number;
  /** Its disk has lost something, and not all of its partitions' replicas are checked yet (quarantine.ts). Or a recovery has
   *  given it up, and it has not joined anew yet. */
  readonly quarantined: boolean;
  /** The request by which it joined; null for the first node. */
  readonly requestId: string | null;
  /** It is being emptied: nothing new is placed on it, and it will be removed. */
  readonly draining: boolean;
  readonly maintenance: Maintenance;
  /** It has been silent for so long that its replicas are made anew elsewhere (absences.ts). */
  readonly absent: boolean;
  /** No node deletes by configs until it has started again (broker/cleanup-hold.ts). */
  readonly holdsCleanup: boolean;
  /** Entry time of its removal, ms; null: it is a member. */
  readonly removedAt: number | null;
}

/** What one command did to the nodes. */
export type NodeOutcome =
  | { readonly ok: true; readonly node: NodeState | null; readonly before: NodeState | null }
  | Refusal;

export interface NodeData {
  /** Members and removed ones, by ascending id. */
  readonly nodes: readonly NodeState[];
  readonly controllerVoters: readonly number[];
  readonly nextNodeId: number;
}

/** What the cluster holds of a node that it has only just heard of. */
export const newcomer = {
  controllerIncarnation: 1,
  quarantined: false,
  requestId: null,
  draining: false,
  maintenance: "none",
  absent: false,
  holdsCleanup: false,
  removedAt: null,
} as const;

const nothing: NodeOutcome = { ok: true, node: null, before: null };
export const votersAllowed: readonly number[] = [1, 3, 5];

export class NodeRegistry {
  #members = new Map<number, NodeState>();
  #removed = new Map<number, NodeState>();
  /** Node ids by ascending number. Invariant: members; 1, 3 or 5 of them, none only before the first node. */
  #voters: readonly number[] = [];
  /** Invariant: above every id that was ever given. */
  #nextNodeId = 1;

  get members(): ReadonlyMap<number, NodeState> {
    return this.#members;
  }
  get removed(): ReadonlyMap<number, NodeState> {
    return this.#removed;
  }
  get controllerVoters(): readonly number[] {
    return this.#voters;
  }

  register(command: Command & { kind: "registerNode" }, time: number): NodeOutcome {
    const { nodeId } = command;
    if (this.#removed.has(nodeId)) return removedNode(nodeId, "register");
    const fault = toldFault("register", command) ?? idFault(nodeId);
    if (fault !== null) return fault;
    const before = this.#members.get(nodeId) ?? null;
    if (before !== null && isOvertaken(command, before))
      return refuse("precondition_failed", `Cannot register node ${nodeId}: it has done so since`);
    // Not the time: a restart would put off the rise of the level (committed-level.ts).
    if (before !== null && command.expected !== undefined && tellsSame(command, before))
      return this.#put({ ...before, registeredAt: before.registeredAt + 1 }, before);
    const known = { ...(before ?? newcomer), ...keyOf(command, before, time) };
    const node = { ...known, ...told(command), nodeId, registeredAt: time };
    return this.#put(node, before);
  }

  /** `incarnation` is the one that the node's controller replica gets. */
  join(command: Command & { kind: "joinNode" }, time: number, incarnation: number): NodeOutcome {
    const { requestId } = command;
    const known = this.byRequest(requestId);
    if (known !== null && known.removedAt !== null) return removedNode(known.nodeId, "join");
    if (known !== null) return { ok: true, node: known, before: known };
    const fault = toldFault("join", command) ?? requestFault(requestId) ?? this.#full();
    if (fault !== null) return fault;
    const given = { nodeId: this.#nextNodeId, controllerIncarnation: incarnation, requestId };
    const node = { ...newcomer, ...keyOf(command, null, time), ...told(command), ...given };
    return this.#put({ ...node, registeredAt: time }, null);
  }

  drain(nodeId: number): NodeOutcome {
    const before = this.#members.get(nodeId);
    if (before === undefined)
      return this.#removed.has(nodeId) ? nothing : unknownNode(nodeId, "drain or remove");
    if (before.draining) return nothing;
    if (this.#staying(nodeId) === 0) return this.#last(nodeId);
    return this.#put({ ...before, draining: true }, before);
  }

  mark(command: Command & { kind: "markNode" }): NodeOutcome {
    const before = this.#members.get(command.nodeId);
    if (before === undefined) return unknownNode(command.nodeId, "change");
    const { maintenance = before.maintenance, absent = before.absent } = command;
    const { holdsCleanup = before.holdsCleanup } = command;
    return this.#put({ ...before, maintenance, absent, holdsCleanup }, before);
  }

  remove(nodeId: number, time: number): NodeOutcome {
    const before = this.#members.get(nodeId);
    if (before === undefined)
      return this.#removed.has(nodeId) ? nothing : unknownNode(nodeId, "remove");
    if (this.#members.size === 1) return this.#last(nodeId);
    if (this.#voters.includes(nodeId)) {
      const detail = `Cannot remove node ${nodeId}: it is a wanted voter of the controller`;
      return refuse("policy_violation", detail, { members: { voters: this.#voters } });
    }
    const node = { ...before, removedAt: time };
    this.#members.delete(nodeId);
    this.#removed.set(nodeId, node);
    return { ok: true, node, before };
  }

  setVoters({ voters, expected }: Command & { kind: "setControllerVoters" }): NodeOutcome {
    const sorted = [...voters].sort((a, b) => a - b);
    const refusal = this.#votersFault(sorted, expected);
    if (refusal !== null) return refusal;
    this.#voters = sorted;
    return nothing;
  }

  /** Gives the node's controller replica another incarnation when it still has that one; tells the node either way. */
  replaceController(
    command: Command & { kind: "replaceControllerReplica" },
    fresh: number,
  ): NodeOutcome {
    const { nodeId, incarnation, quarantined = false } = command;
    const before = this.#members.get(nodeId);
    if (before === undefined) return unknownNode(nodeId, "replace the controller's replica of");
    // Told again: who asks may not have heard the first answer.
    if (before.controllerIncarnation !== incarnation) return { ok: true, node: before, before };
    return this.#put({ ...before, controllerIncarnation: fresh, quarantined }, before);
  }

  endQuarantine({ nodeId, incarnation }: ReplicaIdentity): NodeOutcome {
    const before = this.#members.get(nodeId);
    if (before?.controllerIncarnation !== incarnation) return nothing;
    return this.#put({ ...before, quarantined: false }, before);
  }

  /** Member or removed; null: no node joined by it. Cost: the nodes. */
  byRequest(requestId: string): NodeState | null {
    for (const nodes of [this.#members, this.#removed])
      for (const node of nodes.values()) if (node.requestId === requestId) return node;
    return null;
  }

  /** Wanted configuration of the controller's log. */
  controllerTarget(): {
    readonly voters: readonly ReplicaIdentity[];
    readonly learners: readonly ReplicaIdentity[];
  } {
    const nodes = [...this.#members.values()].sort((a, b) => a.nodeId - b.nodeId);
    const votes = ({ nodeId }: NodeState): boolean => this.#voters.includes(nodeId);
    return {
      voters: nodes.filter(votes).map(controllerReplica),
      learners: nodes.filter((node) => !votes(node)).map(controllerReplica),
    };
  }

  data(): NodeData {
    const nodes = [...this.#members.values(), ...this.#removed.values()];
    nodes.sort((a, b) => a.nodeId - b.nodeId);
    return { nodes, controllerVoters: this.#voters, nextNodeId: this.#nextNodeId };
  }

  static of({ nodes, controllerVoters, nextNodeId }: NodeData): NodeRegistry {
    const registry = new NodeRegistry();
    for (const node of nodes)
      (node.removedAt === null ? registry.#members : registry.#removed).set(node.nodeId, node);
    registry.#voters = controllerVoters;
    registry.#nextNodeId = nextNodeId;
    return registry;
  }

  #put(node: NodeState, before: NodeState | null): NodeOutcome {
    this.#members.set(node.nodeId, node);
    this.#nextNodeId = Math.max(this.#nextNodeId, node.nodeId + 1);
    if (this.#voters.length === 0) this.#voters = [node.nodeId];
    return { ok: true, node, before };
  }

  /** Members that would be there without this one and without those that leave. */
  #staying(without: number): number {
    return [...this.#members.values()].filter((n) => !n.draining && n.nodeId !== without).length;
  }

  #last(nodeId: number): Refusal {
    const why =
      this.#members.size === 1
        ? "it is the last one"
        : "all others are being removed. Add a node first";
    return refuse("policy_violation", `Cannot remove node ${nodeId}: ${why}`);
  }

  #full(): Refusal | null {
    const { nodesMax } = limits;
    if (this.#members.size < nodesMax && this.#nextNodeId <= nodeIdMax) return null;
    const detail = `Cannot join: the cluster has ${this.#members.size} of at most ${nodesMax} nodes, and ${this.#nextNodeId - 1} of ${nodeIdMax} node ids were given`;
    return refuse("policy_violation", detail, { members: { nodesMax } });
  }

  #votersFault(voters: readonly number[], expected: readonly number[]): Refusal | null {
    const what = `Cannot make ${voters.join(", ")} the controller's voters`;
    if (!sameNumbers(expected, this.#voters))
      return refuse("precondition_failed", `${what}: they are ${this.#voters.join(", ")} by now`);
    if (!votersAllowed.includes(voters.length) || new Set(voters).size !== voters.length)
      return refuse("invalid_request", `${what}: 1, 3 or 5 nodes are wanted, each once`);
    const stranger = voters.find((nodeId) => !this.#members.has(nodeId));
    if (stranger === undefined) return null;
    return refuse("invalid_request", `${what}: node ${stranger} is no member`);
  }
}

/** It stays a member, and keeps only the replicas that no other machine can take. */
export const isEvacuated = ({ maintenance, absent }: NodeState): boolean =>
  absent || maintenance === "drain";

/** Equal as sets, given without doubles. */
export function sameNumbers(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((n) => b.includes(n));
}

function controllerReplica({ nodeId, controllerIncarnation }: NodeState): ReplicaIdentity {
  return { nodeId, incarnation: controllerIncarnation };
}

/** The command that gives the node this row in place of `before`, and of no later one: the process that told it may be dead
 *  when it is committed, and its successor would pass for replaced. Nothing else that the object holds gets into the log. */
export function registrationOf(node: NodeInfo, before: NodeState): Command {
  const { nodeId, registeredAt: expected, controllerIncarnation: incarnation } = before;
  return { kind: "registerNode", nodeId, expected, incarnation, ...knownFields(node) };
}

function isOvertaken(command: Command & { kind: "registerNode" }, row: NodeState): boolean {
  const { expected = row.registeredAt, incarnation = row.controllerIncarnation } = command;
  return expected !== row.registeredAt || incarnation !== row.controllerIncarnation;
}

export const tellsSame = (node: NodeInfo, row: NodeState): boolean =>
  JSON.stringify(knownFields(node)) === JSON.stringify(knownFields(row));

/** The command that makes the node a member. Nothing else that the object holds gets into the log. */
export function admissionOf(node: NodeInfo & { readonly requestId: string }): Command {
  return { kind: "joinNode", requestId: node.requestId, ...knownFields(node) };
}

/** Why what came from the peer port must not be proposed; null: it may. A command that throws when it is applied stops
 *  the metadata of every member, at every start. */
export function malformedNode(action: string, node: NodeInfo): Refusal | null {
  const { peer, levels = firstRange } = node;
  if (typeof peer?.host === "string" && typeof peer.port === "number" && Array.isArray(levels))
    return toldFault(action, node);
  return refuse("invalid_request", `Cannot ${action} a node: its peer or its levels are malformed`);
}

function knownFields(node: NodeInfo): NodeInfo {
  const peer = node.peer ? { host: node.peer.host, port: node.peer.port } : null;
  return { ...told(node), peer, key: node.key ?? null };
}

function told({ version, levels, ...place }: NodeInfo): Required<Omit<NodeInfo, "key">> {
  const {
    http = null,
    peer = null,
    region = null,
    kafka = null,
    machine = null,
    kernel = null,
  } = place;
  return { version, levels: levels ?? firstRange, http, peer, region, kafka, machine, kernel };
}

function keyOf({ key = null }: NodeInfo, before: NodeState | null, time: number) {
  const had = { key: before?.key ?? null, keySince: before?.keySince ?? 0 };
  if (key === null || key === had.key) return had;
  return { key, keySince: Math.max(time, had.keySince + 1) };
}

/** A node tells this of itself, so that it has bounds. */
function toldFault(action: string, told: NodeInfo): Refusal | null {
  const { version, http, peer, region, kafka, levels = [1, 1] } = told;
  const rows: readonly (readonly [string, string, number])[] = [
    ["version", version, limits.nodeTextCharsMax],
    ["http", http ?? "", limits.nodeUrlCharsMax],
    ["peer host", peer?.host ?? "", limits.nodeTextCharsMax],
    ["region", region ?? "", limits.nodeTextCharsMax],
    ["machine", told.machine ?? "", limits.nodeTextCharsMax],
    ["boot id", told.kernel ?? "", limits.nodeTextCharsMax],
    ["key", told.key ?? "", limits.nodeTextCharsMax],
    ["kafka address", kafka ?? "", limits.nodeTextCharsMax + 8],
  ];
  for (const [name, text, max] of rows)
    if (typeof text !== "string" || text.length > max)
      return refuse(
        "invalid_request",
        `Cannot ${action} a node: its ${name} has over ${max} characters`,
      );
  if (!isRange(levels))
    return refuse("invalid_request", `Cannot ${action} a node: its levels are no range`);
  const port = peer?.port ?? 1;
  if (Number.isInteger(port) && port >= 1 && port <= 65_535) return null;
  return refuse("invalid_request", `Cannot ${action} a node: its peer port is no port: ${port}`);
}

function isRange([oldest, newest]: LevelRange): boolean {
  return Number.isSafeInteger(oldest) && Number.isSafeInteger(newest) && oldest <= newest;
}

function requestFault(requestId: string): Refusal | null {
  const max = limits.nodeTextCharsMax;
  if (typeof requestId === "string" && requestId.length >= 8 && requestId.length <= max)
    return null;
  return refuse("invalid_request", `Cannot join: a request id of 8 to ${max} characters is wanted`);
}

function idFault(nodeId: number): Refusal | null {
  if (Number.isInteger(nodeId) && nodeId >= 1 && nodeId <= nodeIdMax) return null;
  return refuse("invalid_request", `Cannot register node ${nodeId}: 1 to ${nodeIdMax} is wanted`);
}

function removedNode(nodeId: number, action: string): Refusal {
  const detail = `Cannot ${action}: node ${nodeId} was removed from the cluster; its id is never used again. Start with an empty data folder to join anew`;
  return refuse("policy_violation", detail, { members: { nodeId, removed: true } });
}

export function unknownNode(nodeId: number, action: string): Refusal {
  const detail = `Cannot ${action} node ${nodeId}: it is no member of the cluster`;
  return refuse("invalid_request", detail, { members: { nodeId } });
}

/** The registry before its first node. */
export const noNodes: NodeData = { nodes: [], controllerVoters: [], nextNodeId: 1 };
