// How a command reaches the controller's leader from whichever node it is submitted on, and how its outcome comes back.
//
//   submit --> this node leads: proposed here
//          \-> another leads: call "controller-submit" --> proposed there --> {index, outcome} --> applied here: settled
//          \-> nobody leads: waits for an election, within the deadline
//
// Promise: a command is sent again only when its first try certainly did nothing, or when doing it twice is doing it
// once (isRepeatable()); it settles when it is applied on this node too, so that the submitter's next read sees it, or,
// when the log refused it, sees what was faster; it never waits longer than submitMsMax. Left to others: proposing and
// applying (controller.ts).

import type { Replica } from "../consensus/replica.ts";
import { refuse, refusalOf, type Code, type Refusal } from "../errors.ts";
import { givenUp, rememberCaller, rememberRight } from "../leaving.ts";
import type { Levels } from "../levels.ts";
import type { CallResult, Calls, IncomingCall } from "../transport/calls.ts";
import { sleep, within, type World } from "../world.ts";
import type { Applied, Change } from "./cluster-state.ts";
import { decodeCommand, encodeCommand, isRepeatable, type Command } from "./commands.ts";

const verb = "controller-submit";

/** A command waits no longer for a leader and its answer: an election takes 1 to 3 s, a slow one several rounds. */
export const submitMsMax = 10_000;
/** A client's wait for the disk of a sole voter: as long as an append's. */
const soleMsMax = 30_000;
/** Between two tries: the first, then twice as long each. */
const pauseMs = { first: 25, max: 500 } as const;

/** Where this node is one of several. */
export interface ClusterAccess {
  readonly world: World;
  readonly nodeId: number;
  readonly calls: Calls;
  /** Whether packets reach the node now; for the words of a refusal alone. */
  readonly reachable: (nodeId: number) => boolean;
}

/** What the route asks of the controller. */
export interface RouteTarget {
  readonly levels: Levels;
  replica(): Replica;
  /** Ids of the cluster's nodes, as far as the metadata here tells. */
  nodes(): Iterable<number>;
  /** Proposes here, where this node leads, and settles with the outcome and its log index. */
  propose(command: Command): Promise<Outcome>;
  /** What came of the command at told.index, once that is applied here; a refusal after timeoutMs. */
  applied(told: CommandResult, timeoutMs: number): Promise<Applied>;
}

export interface Outcome {
  readonly applied: Applied;
  /** 0 for a command that was not committed: refused before, or lost. */
  readonly index: number;
}

/** Refusals after which another try may find a leader. */
const elsewhere: ReadonlySet<Code> = new Set([
  "not_leader_or_follower",
  "node_unreachable",
  "request_timed_out",
  "shutting_down",
  "overloaded",
]);

/** Followers whose disks hang still answer heartbeats, so the leader is not deposed. */
const uncommitted = refuse(
  "request_timed_out",
  "No majority has stored the change in time; it may still take effect",
  { sideEffects: "unknown" },
);

export class ControllerRoute {
  readonly #access: ClusterAccess;
  readonly #target: RouteTarget;
  /** Who leads, as the last refusal said; 0: it did not. */
  #named = 0;
  #guesses = 0;

  constructor(access: ClusterAccess, target: RouteTarget) {
    this.#access = access;
    this.#target = target;
    access.calls.serve(verb, (call) => this.#serve(call));
  }

  reaches(nodeId: number): boolean {
    return this.#access.reachable(nodeId);
  }

  /** Settles when the command is applied here. Never rejects. */
  submit(command: Command): Promise<Applied> {
    const lapsed = mayUndo(command) ? rememberRight() : null;
    return this.#send(command, {
      findLeader: (timeoutMs) =>
        lapsed === null ? this.#findLeader(timeoutMs) : this.#findLeaderUnless(lapsed, timeoutMs),
      settle: (told, timeoutMs) => this.#target.applied(told, timeoutMs),
    });
  }

  /** Settles when the command is applied where the controller is led: for a node whose own replica applies nothing.
   *  Never rejects. */
  submitElsewhere(command: Command): Promise<Applied> {
    return this.#send(command, {
      findLeader: () => Promise.resolve(this.#guessLeader()),
      settle: (told) => Promise.resolve(told),
    });
  }

  async #send(command: Command, way: Way): Promise<Applied> {
    const { world } = this.#access;
    const deadline = world.monotonic() + submitMsMax;
    const hasLeft = rememberCaller();
    let pause: number = pauseMs.first;
    // Of all tries: an earlier one may still commit, whatever the last one hears.
    let sideEffects: Refusal["sideEffects"] = "none";
    for (;;) {
      const outcome = await this.#try(command, { deadline, hasLeft }, way);
      if (outcome.ok) return outcome;
      this.#named = Number(outcome.members?.leader ?? 0);
      if (outcome.sideEffects !== "none") sideEffects = outcome.sideEffects;
      if (!mayTryAgain(outcome, command)) return { ...outcome, sideEffects };
      if (deadline - world.monotonic() <= pause) return this.#inVain({ ...outcome, sideEffects });
      await sleep(this.#access.world, pause * (0.5 + world.random() / 2));
      pause = Math.min(pause * 2, pauseMs.max);
    }
  }

  /** One try. A refusal of this node itself, other than that it found no leader, is the last word. */
  async #try(
    command: Command,
    {
      deadline,
      hasLeft,
    }: { readonly deadline: number; readonly hasLeft: (now: number) => boolean },
    { findLeader, settle }: Way,
  ): Promise<Applied & { readonly final?: true }> {
    const { world, nodeId } = this.#access;
    const left = (): number => deadline - world.monotonic();
    const leader = await findLeader(left());
    // The replica here is about to be replaced, so the caller may try again. Not this call: it may stem from a state that is lost.
    if (typeof leader !== "number" && leader.code === "storage_damaged")
      return { ...refuse("not_leader_or_follower", leader.detail), final: true };
    if (typeof leader !== "number") return isElection(leader) ? leader : { ...leader, final: true };
    if (mayUndo(command) && hasLeft(world.monotonic())) return { ...givenUp, final: true };
    if (leader !== nodeId) return await this.#ask({ leader, command, timeoutMs: left(), settle });
    const outcome = await within(world, Math.max(0, left()), this.#target.propose(command));
    const applied = outcome?.applied ?? uncommitted;
    return applied.ok || isElection(applied) ? applied : { ...applied, final: true };
  }

  async #findLeader(timeoutMs: number): Promise<number | Refusal> {
    const replica = this.#target.replica();
    if (replica.ready) return this.#access.nodeId;
    try {
      return await replica.leader(timeoutMs);
    } catch (thrown) {
      return refusalOf(thrown);
    }
  }

  /** `lapsed` is asked when all keys and ACLs are known here. */
  async #findLeaderUnless(lapsed: () => Refusal | null, timeoutMs: number) {
    const { world } = this.#access;
    const deadline = world.monotonic() + timeoutMs;
    const barrier = await this.#target.replica().readBarrier(timeoutMs);
    if (!barrier.ok && barrier.code === "shutting_down") return barrier;
    if (!barrier.ok) return refuse("not_leader_or_follower", barrier.detail);
    return lapsed() ?? (await this.#findLeader(deadline - world.monotonic()));
  }

  /** No leader speaks to a replica that has a successor, so the other nodes are asked in turn. */
  #guessLeader(): number | Refusal {
    const { nodeId, reachable } = this.#access;
    const { role, members, ready } = this.#target.replica();
    if (ready) return nodeId;
    const voters = members.voters.map((voter) => voter.nodeId);
    const known = new Set([this.#named, role.leaderId, ...voters, ...this.#target.nodes()]);
    const others = [...known].filter((other) => other > 0 && other !== nodeId && reachable(other));
    if (others.length === 0) return this.#notLeader(0);
    return others[0] === this.#named ? others[0] : others[this.#guesses++ % others.length];
  }

  async #ask(of: {
    readonly leader: number;
    readonly command: Command;
    readonly timeoutMs: number;
    readonly settle: Settle;
  }): Promise<Applied> {
    const { leader, command, timeoutMs, settle } = of;
    const { calls, world } = this.#access;
    const began = world.monotonic();
    const body = [encodeCommand(command, this.#target.levels)];
    try {
      const question = { to: leader, verb, head: null, body, timeoutMs };
      const answer = await calls.call({ ...question, expires: mayUndo(command) });
      const told = answer.head as CommandResult;
      // A program that tells no index of what was refused is an older one.
      if (!told.ok && !(told.index > 0)) return told;
      const left = timeoutMs - (world.monotonic() - began);
      return await settle(told, left);
    } catch (thrown) {
      return refusalOf(thrown);
    }
  }

  /** Another node asks this one, which must lead: a question is never passed on twice. */
  async #serve(call: IncomingCall): Promise<CallResult> {
    const replica = this.#target.replica();
    if (!replica.role.leader) return { head: this.#notLeader(replica.role.leaderId) };
    const command = decodeCommand(call.body, this.#target.levels);
    // The asker has given up by then, and its call would keep a place that others need.
    const outcome = await within(this.#access.world, submitMsMax, this.#target.propose(command));
    const { applied, index } = outcome ?? { applied: uncommitted, index: 0 };
    const told = applied.ok ? { ok: true, change: briefly(applied.change) } : applied;
    return { head: { ...told, index } };
  }

  #notLeader(leader: number): Refusal {
    const detail = `Cannot change the cluster's metadata: node ${this.#access.nodeId} does not lead the controller`;
    return refuse("not_leader_or_follower", detail, { members: { leader } });
  }

  /** The words for a person: how far the cluster is from a majority. */
  #inVain(last: Refusal): Refusal {
    const { voters } = this.#target.replica().members;
    const { nodeId, reachable } = this.#access;
    const nodes = [...new Set(voters.map((voter) => voter.nodeId))];
    const up = nodes.filter((node) => node === nodeId || reachable(node)).length;
    const leader = this.#target.replica().role.leaderId;
    const known =
      leader === 0 ? "the controller has no leader" : `node ${leader} leads the controller`;
    const detail = `Cannot change the cluster's metadata: ${known}: ${up} of ${nodes.length} voters can be reached. ${last.detail}`;
    const members = { ...last.members, votersReachable: up, voters: nodes.length };
    const code = last.sideEffects === "none" ? "not_leader_or_follower" : "request_timed_out";
    return refuse(code, detail, { sideEffects: last.sideEffects, members });
  }
}

/** The answer's head: the outcome, and the command's log index as in Outcome. */
export type CommandResult = Applied & { readonly index: number };

/** What a command that another node committed comes to here. */
type Settle = (told: CommandResult, timeoutMs: number) => Promise<Applied>;

interface Way {
  readonly findLeader: (timeoutMs: number) => Promise<number | Refusal>;
  readonly settle: Settle;
}

/** A sole voter's submit() waits for its disk without end, as its start must. A client gets a refusal, and the work goes on. */
export async function inTime(world: World, submitted: Promise<Applied>): Promise<Applied> {
  const detail = "Cannot change the cluster's metadata: the disk is late. It may still happen";
  const applied = await within(world, soleMsMax, submitted);
  return applied ?? refuse("request_timed_out", detail, { sideEffects: "unknown" });
}

function mayTryAgain(refusal: Refusal & { readonly final?: true }, command: Command): boolean {
  if (refusal.final === true || !elsewhere.has(refusal.code)) return false;
  return refusal.sideEffects === "none" || isRepeatable(command);
}

/** Not what a node does by itself, perhaps set off by a caller's change. Nor the empty change, which makes the one before it outlast a
 *  crash (security/store.ts). */
function mayUndo(command: Command): boolean {
  if (command.kind === "changeSecurity") return command.changes.length > 0;
  return (
    !isRepeatable(command) || ["createTopic", "drainNode", "removeNode"].includes(command.kind)
  );
}

/** Leadership is elsewhere or nowhere for now. */
function isElection({ code }: Refusal): boolean {
  return code === "not_leader_or_follower" || code === "request_timed_out";
}

/** What the asking node cannot read from its own state machine; a topic it finds there. */
function briefly(change: Change): Change {
  return change.kind === "producerIds" || change.kind === "nodeChanged" ? change : { kind: "none" };
}
